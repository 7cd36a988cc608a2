//! The two views of a reader: messages, and events.

use std::{
    fmt,
    marker::PhantomData,
    pin::Pin,
    task::{Context, Poll, ready},
};

use futures::{
    Stream, StreamExt,
    stream::{BoxStream, FusedStream},
};
use sync_wrapper::SyncWrapper;

use super::cursor::{Cursor, Step};
use crate::{Decode, Error, Position, Result, Snapshot};

/// A [`Stream`] of each message, once and in order. It reconnects after any outage, and only
/// fetches while you poll it.
///
/// Every missed message is reported as an error. After `messages_skipped`, `snapshot_ignored`,
/// `stream_truncated` and `unreadable_message`, you can keep polling. Any other error is the last
/// item. [`events`](Self::events) has the details of the first three.
///
/// # Cancel safety
///
/// Dropping the future of `next()`, as `select!` and `timeout()` do, loses nothing.
#[must_use = "streams do nothing unless polled"]
pub struct Reader<F>(Events<F>);

/// A [`Reader`] that also yields snapshots, gaps and outages, as [`Event`]s.
#[must_use = "streams do nothing unless polled"]
pub struct Events<F> {
    /// None after the last item.
    steps: Option<SyncWrapper<BoxStream<'static, Result<Step>>>>,
    position: Position,
    format: PhantomData<fn() -> F>,
}

/// An item of [`Events`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Event<T> {
    /// The next message.
    Message(T),
    /// A snapshot has replaced the next messages, and all that you have read. A checkpoint arrives
    /// like this, too.
    Snapshot(Snapshot),
    /// Retention has deleted the next messages. The oldest one that is left follows.
    Gap,
    /// A recovery from a backup has lost the messages that you read after this position.
    Truncated(Position),
    /// The reader has caught up with the end of the stream.
    UpToDate,
    /// The reader is retrying for this reason. It is reported again if its code changes.
    Disconnected(Error),
    /// The outage is over.
    Reconnected,
}

impl<F> Reader<F> {
    pub(super) fn new(cursor: Cursor) -> Self {
        let position = cursor.start();
        Self(Events {
            steps: Some(cursor.into_steps().boxed().into()),
            position,
            format: PhantomData,
        })
    }

    /// The position after the last item. A reader that starts there gets the next message.
    pub fn position(&self) -> &Position {
        self.0.position()
    }

    /// Continues with events instead of plain messages.
    pub fn events(self) -> Events<F> {
        self.0
    }
}

impl<F> Events<F> {
    /// The position after the last item. A reader that starts there gets the next message.
    pub fn position(&self) -> &Position {
        &self.position
    }
}

impl<F: Decode> Stream for Events<F> {
    type Item = Result<Event<F::Message>>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let Some(steps) = &mut self.steps else { return Poll::Ready(None) };
        let (event, position) = match ready!(steps.get_mut().poll_next_unpin(cx)) {
            Some(Ok(step)) => step,
            end => {
                self.steps = None;
                return Poll::Ready(end.and_then(Result::err).map(Err));
            }
        };
        self.position = position;
        Poll::Ready(Some(Ok(match event {
            Event::Message(bytes) => Event::Message(F::decode(bytes)?),
            Event::Snapshot(snapshot) => Event::Snapshot(snapshot),
            Event::Gap => Event::Gap,
            Event::Truncated(cut) => Event::Truncated(cut),
            Event::UpToDate => Event::UpToDate,
            Event::Disconnected(reason) => Event::Disconnected(reason),
            Event::Reconnected => Event::Reconnected,
        })))
    }
}

impl<F: Decode> Stream for Reader<F> {
    type Item = Result<F::Message>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        while let Some(event) = ready!(self.0.poll_next_unpin(cx)) {
            return Poll::Ready(Some(match event? {
                Event::Message(message) => Ok(message),
                Event::Snapshot(_) => Err(Error::new(
                    "snapshot_ignored",
                    "a snapshot has replaced the next messages: use events() or bootstrap()",
                )),
                Event::Gap => Err(Error::new(
                    "messages_skipped",
                    "retention has deleted the next messages: poll again for those that are left",
                )),
                Event::Truncated(cut) => Err(Error::truncated(cut)),
                Event::UpToDate | Event::Disconnected(_) | Event::Reconnected => continue,
            }));
        }
        Poll::Ready(None)
    }
}

impl<F: Decode> FusedStream for Events<F> {
    fn is_terminated(&self) -> bool {
        self.steps.is_none()
    }
}

impl<F: Decode> FusedStream for Reader<F> {
    fn is_terminated(&self) -> bool {
        self.0.is_terminated()
    }
}

impl<F> fmt::Debug for Events<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Events").field(self.position()).finish()
    }
}

impl<F> fmt::Debug for Reader<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Reader").field(self.position()).finish()
    }
}
