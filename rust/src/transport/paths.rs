//! Converts names to paths. No other module puts a name or an argument into a path.
//!
//! Some names look like routes: `/shop/streams/fold` is the fold of the bucket `shop`, and not that
//! of its stream `streams`. These functions fail instead of returning such a path.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use crate::{Error, Result};

pub(super) const ESCAPED: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// The paths of one stream.
#[derive(Debug)]
pub(crate) struct Paths {
    /// `/v1/stream/demo/a/b`, to create, append and read.
    pub stream: String,
    pub batch: String,
    /// `demo/a%2Fb`. It is the same for the two names of a stream in the default bucket.
    pub key: String,
}

/// What a stream has besides its messages.
#[derive(Clone, Copy)]
pub(crate) enum Resource {
    Bootstrap,
    Checkpoint,
    /// A new checkpoint at this offset.
    CheckpointAt(u64),
    Fold,
    /// The snapshot at this offset.
    Snapshot(u64),
    State,
}

impl Paths {
    pub fn new(name: &str) -> Result<Self> {
        let path = encode_name(name)?;
        let (bucket, rest) = path.split_once('/').unwrap_or(("_default", &path));
        if bucket == "__ds" {
            return Err(Error::invalid(format!("{name:?} is reserved for subscriptions")));
        }
        Ok(Self {
            stream: format!("/v1/stream/{path}"),
            batch: format!("/v1/append-batch/{path}"),
            key: format!("{bucket}/{}", rest.replace('/', "%2F")),
        })
    }

    /// A path such as `/demo/a%2Fb/state`.
    pub fn below(&self, resource: Resource) -> Result<String> {
        let key = self.key.as_str();
        let last = match resource {
            Resource::Bootstrap => "bootstrap",
            Resource::Checkpoint => "checkpoint",
            Resource::CheckpointAt(offset) => &format!("checkpoint/{offset:020}"),
            Resource::Fold => "fold",
            Resource::Snapshot(offset) => &format!("snapshot/{offset:020}"),
            Resource::State => "state",
        };
        let is_taken = matches!(key, "v1/stream" | "v1/append-batch")
            || key.starts_with("__ursula/")
            || (key.ends_with("/streams") && matches!(resource, Resource::Fold))
            || (matches!(key, "v1/state" | "v1/streams") && last.starts_with("checkpoint"))
            || (key == "v1/proxy" && !matches!(resource, Resource::Snapshot(_)));
        if is_taken {
            let message = format!("the stream {key} has no route for {last:?}: use another name");
            return Err(Error::invalid(message));
        }
        Ok(format!("/{key}/{last}"))
    }
}

/// The path of a bucket, such as `/demo`.
pub(crate) fn bucket_path(name: &str) -> Result<String> {
    if name.contains('/') {
        return Err(Error::invalid(format!("{name:?} names a stream, not a bucket")));
    }
    if matches!(name, "metrics" | "healthz" | "readyz") {
        return Err(Error::invalid(format!("{name:?} is a reserved name")));
    }
    Ok(format!("/{}", encode_name(name)?))
}

/// Encodes each segment of a name. Refuses those that would lead to another path.
fn encode_name(name: &str) -> Result<String> {
    let segments = name.split('/').map(|segment| match segment {
        "" | "." | ".." => {
            Err(Error::invalid(format!("{name:?} has a segment that is empty, `.` or `..`")))
        }
        _ => Ok(utf8_percent_encode(segment, ESCAPED).to_string()),
    });
    Ok(segments.collect::<Result<Vec<_>>>()?.join("/"))
}
