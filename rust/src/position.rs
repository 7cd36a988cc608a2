//! Places in a stream, and their text form.

use std::{fmt, str::FromStr, sync::Arc};

use serde::{Deserialize, Serialize};

use crate::{Error, Result};

/// Offsets count bytes, but each recovery from a backup raises later ones by this much.
pub(crate) const RECOVERY_STEP: u64 = 1 << 40;

/// A place between two messages. Save it with serde or `to_string()`, and resume from it later.
///
/// It includes the stream's incarnation, so it is rejected if the stream was deleted and created
/// again. The default is the beginning of any stream. Plain offsets of other clients parse, too.
///
/// ```
/// # use ursula_client::Position;
/// let position: Position = "00000000000000000042~6b912369.q.4".parse()?;
/// assert_eq!(position.incarnation(), Some("6b912369.q.4"));
/// assert_eq!(Position::default().to_string(), "-1");
/// # Ok::<(), ursula_client::Error>(())
/// ```
#[derive(Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Position {
    /// None is the beginning.
    pub(crate) offset: Option<u64>,
    pub(crate) incarnation: Option<Arc<str>>,
    /// Messages after `offset` that were read too. Only needed if a proxy rewrites JSON.
    pub(crate) skip: usize,
}

impl Position {
    /// The offset for the HTTP API and other clients. The offsets of a stream sort as strings.
    pub fn offset(&self) -> String {
        self.offset.map_or_else(|| "-1".into(), |offset| format!("{offset:020}"))
    }

    /// Identifies the stream. A new stream with the same name has another incarnation.
    pub fn incarnation(&self) -> Option<&str> {
        self.incarnation.as_deref()
    }

    /// The number of recoveries before the data at this position was written.
    pub(crate) fn recoveries(&self) -> u64 {
        self.offset.unwrap_or(0) / RECOVERY_STEP
    }

    /// Whether this is an offset with no bytes before it.
    pub(crate) fn is_first(&self) -> bool {
        self.offset == Some(self.recoveries() * RECOVERY_STEP)
    }

    /// Another position in the same incarnation.
    pub(crate) fn moved_to(&self, offset: Option<u64>) -> Self {
        Self { offset, incarnation: self.incarnation.clone(), skip: 0 }
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.offset())?;
        if self.skip > 0 {
            write!(f, "_{}", self.skip)?;
        }
        self.incarnation().map_or(Ok(()), |incarnation| write!(f, "~{incarnation}"))
    }
}

impl fmt::Debug for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Position({self})")
    }
}

impl FromStr for Position {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self> {
        parse(text.trim_start_matches('\u{feff}').trim())
            .ok_or_else(|| Error::invalid(format!("{text:?} is not a position")))
    }
}

fn parse(text: &str) -> Option<Position> {
    let (place, incarnation) = match text.split_once('~') {
        Some((_, id)) if id.is_empty() || !id.bytes().all(|b| b.is_ascii_graphic()) => return None,
        Some((place, id)) => (place, Some(id.into())),
        None => (text, None),
    };
    let (offset, skip) = place.split_once('_').unwrap_or((place, "0"));
    let offset = match offset {
        "-1" => None,
        // A shorter one, as in a half-written file, would lead to an earlier place.
        digits if digits.len() == 20 => Some(digits.parse().ok()?),
        _ => return None,
    };
    Some(Position { offset, incarnation, skip: skip.parse().ok()? })
}

impl From<Position> for String {
    fn from(position: Position) -> Self {
        position.to_string()
    }
}

impl TryFrom<String> for Position {
    type Error = Error;

    fn try_from(text: String) -> Result<Self> {
        text.parse()
    }
}
