//! Appends a source: one batch is in flight while the next one fills.

use std::{
    convert::Infallible,
    future::pending,
    mem,
    pin::pin,
    sync::Arc,
    time::{Duration, Instant},
};

use futures::{Stream, StreamExt};
use reqwest::Method;

use super::batch::{Batch, Capacity, Options, Sender};
use crate::{
    DurableStream, Encode, Error, Format, Position, Result, error::BoxError, read::POLL,
    stream::Remote,
};

/// After this time without a message, the writer watches for the end of its stream.
const IDLE: Duration = Duration::from_secs(1);
/// A long-poll at this offset gets no messages, but ends when the stream does.
const BEYOND_END: u64 = (1 << 53) - 1;

impl<F: Format> DurableStream<F> {
    /// Appends the messages of a source as they come, such as the tokens of an LLM. Returns the
    /// position after the last one, and leaves the stream open.
    ///
    /// It buffers at most 1 MiB, and doesn't poll the source while the buffer is full
    /// (backpressure). Empty chunks of bytes are skipped.
    ///
    /// # Errors
    ///
    /// `stream_closed` if somebody closes the stream, even while the source is idle. After any
    /// error, the stream has a prefix of the source, without gaps or duplicates.
    /// [`maybe_applied`](Error::maybe_applied) is only false if that prefix is empty.
    ///
    /// # Cancel safety
    ///
    /// If you drop the future, the stream also has a prefix of the source.
    pub async fn append_all<M>(&self, source: impl Stream<Item = M>) -> Result<Position>
    where
        F: Encode<M>,
    {
        self.try_append_all(source.map(Ok::<M, Infallible>)).await
    }

    /// Like [`append_all`](Self::append_all), for a source that can fail.
    ///
    /// # Errors
    ///
    /// If the source fails, all earlier messages are stored. The error then has the code
    /// `source_failed`, and the original error as its `source()`.
    pub async fn try_append_all<M, E>(
        &self,
        source: impl Stream<Item = Result<M, E>>,
    ) -> Result<Position>
    where
        F: Encode<M>,
        E: Into<BoxError>,
    {
        let source = pin!(source.map(|item| match item {
            Ok(message) => F::encode(message),
            Err(cause) => Err(Error::new("source_failed", "the source failed").caused_by(cause)),
        }));
        let mut last = None;
        let result = self.drain(source, &mut last).await;
        result.map_err(|error| error.maybe_applied_if(last.is_some()))?;
        match last {
            Some(position) => Ok(position),
            None => {
                let head = self.remote.head().by(&Arc::default());
                self.remote.send(&head).await?.end()
            }
        }
    }

    /// Stores all of a source, and keeps `last` at the end of what is stored.
    async fn drain(
        &self,
        source: impl Stream<Item = Result<Vec<u8>>> + Unpin,
        last: &mut Option<Position>,
    ) -> Result<()> {
        let mut options = Options { content_type: self.content_type.clone(), ..Options::default() };
        let capacity = Capacity::new(&options);
        let mut buffer = Buffer { source, messages: Vec::new(), capacity, end: None };
        let mut previous = None;
        loop {
            tokio::select! {
                biased;
                () = buffer.wait() => {}
                error = watch(&self.remote, options.incarnation.as_deref()) => return Err(error),
            }
            if buffer.messages.is_empty() {
                return buffer.end.unwrap_or(Ok(()));
            }
            buffer.capacity = Capacity::new(&options);
            let batch = Batch {
                owner: None,
                messages: mem::take(&mut buffer.messages),
                options: options.clone(),
                sender: Sender::Writer { previous },
            };
            let queued = Instant::now();
            let position = tokio::select! {
                biased;
                result = self.producer.write(batch) => result?,
                never = buffer.fill() => match never {},
            };
            options.incarnation.clone_from(&position.incarnation);
            previous = Some((position.clone(), queued));
            *last = Some(position);
        }
    }
}

/// The next batch. Its methods are safe to cancel.
struct Buffer<S> {
    source: S,
    messages: Vec<Vec<u8>>,
    capacity: Capacity,
    /// How the source has ended.
    end: Option<Result<()>>,
}

impl<S: Stream<Item = Result<Vec<u8>>> + Unpin> Buffer<S> {
    /// Waits for a first message, or for the end of the source.
    async fn wait(&mut self) {
        while self.messages.is_empty() && self.end.is_none() {
            self.pull().await;
        }
    }

    async fn fill(&mut self) -> Infallible {
        while !self.capacity.is_full() && self.end.is_none() {
            self.pull().await;
        }
        pending().await
    }

    async fn pull(&mut self) {
        // A source that is always ready must not keep the thread from sending.
        tokio::task::coop::consume_budget().await;
        match self.source.next().await {
            Some(Ok(message)) if message.is_empty() => {}
            Some(Ok(message)) => {
                self.capacity.take(&message);
                self.messages.push(message);
            }
            Some(Err(error)) => self.end = Some(Err(error)),
            None => self.end = Some(Ok(())),
        }
    }
}

/// Resolves when the stream is closed or deleted. It also keeps a stream with a TTL alive.
async fn watch(remote: &Remote, incarnation: Option<&str>) -> Error {
    loop {
        tokio::time::sleep(IDLE).await;
        let request = remote.request(Method::GET).query("offset", Some(BEYOND_END));
        match remote.send(&request.query("incarnation", incarnation).long_poll(POLL)).await {
            Ok(response) if response.has("stream-closed") => {
                return Error::new("stream_closed", "somebody has closed the stream");
            }
            Err(error) if error.is_gone() => return error,
            // The token may only be able to append. The next append reports any real problem.
            Err(error) if error.code() == "forbidden" => return pending().await,
            _ => {}
        }
    }
}
