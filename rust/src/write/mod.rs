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

use crate::{DurableStream, Encode, Error, Format, Json, JsonStream, Position, Result};

/// What must hold for [`DurableStream::append_if`] or [`JsonStream::append_batch_if`] to succeed.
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

impl<T> JsonStream<T> {
    /// Like [`append_if`](Self::append_if), for several messages: all are stored in a row, or none
    /// is. Returns the position after the last one.
    ///
    /// # Errors
    ///
    /// `invalid_input` without any message. The messages are one request, so together they must fit
    /// the server's limit for a body.
    pub fn append_batch_if<M>(
        &self,
        messages: impl IntoIterator<Item = M>,
        condition: Condition,
    ) -> BoxFuture<'static, Result<Position>>
    where
        Json<T>: Encode<M>,
    {
        let encoded: Result<Vec<_>> = messages.into_iter().map(Json::<T>::encode).collect();
        // As one message of the queue, they are never split between requests.
        let joined = encoded.and_then(|messages| match messages.is_empty() {
            true => Err(Error::invalid("a batch needs at least one message")),
            false => Ok(messages.join(&b',')),
        });
        self.append_encoded(joined, Some(condition))
    }
}
