//! Appends that are stored exactly once and in order.
//!
//! `producer` queues and combines the writes of all callers, `session` numbers their requests, and
//! `writer` feeds a source into the queue.

mod batch;
mod owner;
mod producer;
mod session;
mod writer;

use batch::{Batch, Options};
use futures::future::BoxFuture;
pub(crate) use producer::{Producer, Producers};

use crate::{DurableStream, Encode, Format, Position, Result};

/// What must hold for [`DurableStream::append_if`] to store its message.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Condition {
    /// The stream ends at this position. Otherwise, the error is `offset_mismatch`.
    EndsAt(Position),
    /// This string sorts after the stream's previous one, so pad numbers with zeros. Otherwise, the
    /// error is `stream_seq_conflict`.
    Seq(String),
}

impl<F: Format> DurableStream<F> {
    /// Stores a message exactly once, and returns the position after it. If it needed a retry while
    /// another client was appending, that position can be a later one.
    ///
    /// Appends are stored in the order in which their futures are first polled, and queued appends
    /// are batched. The future borrows nothing, so you can spawn it.
    ///
    /// # Errors
    ///
    /// `stream_not_found`, `stream_closed`, or any other code of the server. If
    /// [`maybe_applied`](crate::Error::maybe_applied) is true, it is as if the future was dropped.
    ///
    /// # Cancel safety
    ///
    /// If you drop the future, the message is stored once or not at all, and never after a later
    /// append of this client. Other appends are not affected.
    pub fn append<M>(&self, message: M) -> BoxFuture<'static, Result<Position>>
    where
        F: Encode<M>,
    {
        self.append_encoded(F::encode(message), None)
    }

    /// Like [`append`](Self::append), but only if a condition holds (optimistic concurrency). A
    /// retry never conflicts with its own first attempt.
    pub fn append_if<M>(
        &self,
        message: M,
        condition: Condition,
    ) -> BoxFuture<'static, Result<Position>>
    where
        F: Encode<M>,
    {
        self.append_encoded(F::encode(message), Some(condition))
    }

    /// Closes the stream after the appends in progress, and returns its end. Its readers then end,
    /// and its writers fail with `stream_closed`. Closing a closed stream succeeds.
    pub async fn close(&self) -> Result<Position> {
        self.producer.write(Batch::default()).await
    }

    fn append_encoded(
        &self,
        message: Result<Vec<u8>>,
        condition: Option<Condition>,
    ) -> BoxFuture<'static, Result<Position>> {
        let producer = self.producer.clone();
        let incarnation = match &condition {
            Some(Condition::EndsAt(end)) => end.incarnation.clone(),
            _ => None,
        };
        let options = Options { content_type: self.content_type.clone(), incarnation, condition };
        Box::pin(async move {
            producer.write(Batch { messages: vec![message?], options, ..Batch::default() }).await
        })
    }
}
