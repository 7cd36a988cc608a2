//! Readers. `cursor` sends their requests, and `messages` splits the responses.

mod cursor;
mod messages;
mod reader;

use std::{fmt, marker::PhantomData, sync::Arc, time::Duration};

use cursor::Cursor;
use futures::future::BoxFuture;
pub(crate) use messages::Messages;
pub use reader::{Event, Events, Reader};

use crate::{Decode, DurableStream, Position, Result, stream::Remote};

/// How long the server holds a long-poll.
pub(crate) const POLL: Duration = Duration::from_secs(20);

impl<F: Decode> DurableStream<F> {
    /// Opens a [`Reader`]. By default, it starts at the beginning and follows the stream until it is
    /// closed.
    ///
    /// # Errors
    ///
    /// `stream_not_found`, or `incarnation_mismatch` for a position in an earlier stream.
    pub fn read(&self) -> Read<F> {
        let settings = Settings {
            remote: self.remote.clone(),
            is_json: F::IS_JSON,
            is_live: true,
            max_bytes: None,
        };
        Read { settings, start: Start::At(Position::default()), format: PhantomData }
    }
}

/// The settings for [`DurableStream::read`].
#[must_use = "nothing is read until you await this"]
pub struct Read<F> {
    settings: Settings,
    start: Start,
    format: PhantomData<fn() -> F>,
}

#[derive(Debug)]
enum Start {
    At(Position),
    Checkpoint,
    End,
}

#[derive(Debug)]
struct Settings {
    remote: Arc<Remote>,
    is_json: bool,
    is_live: bool,
    max_bytes: Option<usize>,
}

impl<F> Read<F> {
    /// Starts with the message after this position.
    pub fn start_at(self, position: Position) -> Self {
        Self { start: Start::At(position), ..self }
    }

    /// Starts with the [checkpoint](DurableStream::save_checkpoint), which [`Reader::events`] yields
    /// as an [`Event::Snapshot`]. Without one, starts at the beginning, with an [`Event::Gap`] if
    /// retention has cut that.
    pub fn start_at_checkpoint(self) -> Self {
        Self { start: Start::Checkpoint, ..self }
    }

    /// Starts with the first message that is appended after the reader has opened.
    pub fn start_at_end(self) -> Self {
        Self { start: Start::End, ..self }
    }

    /// With false, the reader ends once it has caught up.
    pub fn live(mut self, live: bool) -> Self {
        self.settings.is_live = live;
        self
    }

    /// How much to fetch at once: by default 4 MiB, and always at least one message.
    pub fn max_bytes(mut self, bytes: usize) -> Self {
        self.settings.max_bytes = Some(bytes);
        self
    }
}

impl<F: 'static> IntoFuture for Read<F> {
    type Output = Result<Reader<F>>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move { Ok(Reader::new(Cursor::open(self.settings, self.start).await?)) })
    }
}

impl<F> fmt::Debug for Read<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Read").field(&self.settings).field(&self.start).finish()
    }
}
