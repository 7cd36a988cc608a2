//! Loads a whole stream: with one request if it is small, or else with some that survive a bad link.

use std::collections::VecDeque;

use reqwest::Method;
use tokio::time::sleep;

use crate::{
    Decode, DurableStream, Error, Position, Result, Snapshot,
    position::RECOVERY_STEP,
    read::Messages,
    snapshot::decode,
    transport::{Call, Request, Resource, Response},
};

/// A larger snapshot and its messages have their own requests.
const INLINE_BYTES_MAX: u64 = 64 * 1024;
/// Shorter responses help with a connection that often breaks.
const SHORT_PAGE_BYTES: usize = 128 * 1024;

/// The result of [`DurableStream::bootstrap`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Bootstrap<T> {
    /// The stream's snapshot, if it has one.
    pub snapshot: Option<Snapshot>,
    /// The messages after the snapshot.
    pub messages: Vec<T>,
    /// The position from which to resume reading.
    pub position: Position,
}

impl<F: Decode> DurableStream<F> {
    /// Loads the snapshot and all later messages into memory. For a long stream,
    /// [`Reader::events`](crate::Reader::events) yields the same piece by piece.
    pub async fn bootstrap(&self) -> Result<Bootstrap<F::Message>> {
        let mut call = Call::new(&self.remote.transport);
        let mut limit = Some(INLINE_BYTES_MAX);
        loop {
            match self.load(&mut call, limit).await {
                Ok(bootstrap) => return Ok(bootstrap),
                Err(mut error) => {
                    if matches!(error.code(), "snapshot_not_found" | "offset_trimmed") {
                        // Snapshots may follow each other faster than two requests.
                        if limit.take().is_some() {
                            continue;
                        }
                        error.0.is_transient = true;
                    }
                    sleep(call.backoff(error)?).await;
                }
            }
        }
    }

    async fn load(&self, call: &mut Call<'_>, limit: Option<u64>) -> Result<Bootstrap<F::Message>> {
        let request = self.remote.request_for(Method::GET, Resource::Bootstrap)?;
        let response = match call.attempt(&request.query("limit", limit)).await {
            Ok(response) if response.status == 204 => return self.load_apart(call, response).await,
            Ok(response) => response,
            Err(error) => match call.take_broken() {
                Some(head) if head.has("stream-snapshot-offset") => {
                    return self.load_apart(call, head).await;
                }
                _ => return Err(error),
            },
        };
        let mut parts = response.parts()?.into_iter();
        let first = parts.next().ok_or_else(|| Error::unexpected("has no parts"))?;
        if response.snapshot_length().is_some_and(|length| length != first.body.len()) {
            return self.load_apart(call, response).await;
        }
        let snapshot = snapshot_position(&response)?.map(|position| Snapshot {
            data: first.body,
            position,
            fold_error: None,
        });
        let messages = parts.map(decode::<F>).collect::<Result<_>>()?;
        Ok(Bootstrap { snapshot, messages, position: response.end()? })
    }

    /// Loads what the headers of a bootstrap describe.
    async fn load_apart(
        &self,
        call: &mut Call<'_>,
        head: Response,
    ) -> Result<Bootstrap<F::Message>> {
        let end = head.end()?;
        // From -1, a compacted stream would return its rows instead of its messages.
        let mut from = head.optional("stream-earliest-offset")?.unwrap_or(0);
        let mut snapshot = None;
        if let Some(offset) = snapshot_position(&head)?.and_then(|position| position.offset) {
            let request = self.remote.request_for(Method::GET, Resource::Snapshot(offset))?;
            let request = request.query("incarnation", end.incarnation());
            // A retry of the whole load continues the download.
            let response = call.download(&request).await?;
            (snapshot, from) = (Some(Snapshot::parse(response)?), offset);
        }
        let start = end.moved_to(Some(from));
        let request = self.remote.request(Method::GET).query("incarnation", end.incarnation());
        let mut pages = Pages { call, request, max_bytes: None };
        let (messages, position) = match F::IS_JSON {
            true => pages.forward::<F>(start, &end).await?,
            false => (pages.backward::<F>(&start, &end).await?, end),
        };
        Ok(Bootstrap { snapshot, messages, position })
    }
}

fn snapshot_position(bootstrap: &Response) -> Result<Option<Position>> {
    let name = "stream-snapshot-offset";
    (bootstrap.header(name) != Some("-1")).then(|| bootstrap.position(name)).transpose()
}

/// The reads of the messages after a snapshot.
struct Pages<'a, 'b> {
    call: &'a mut Call<'b>,
    request: Request,
    max_bytes: Option<usize>,
}

impl Pages<'_, '_> {
    /// Reads JSON up to `end` or beyond.
    async fn forward<F: Decode>(
        &mut self,
        mut at: Position,
        end: &Position,
    ) -> Result<(Vec<F::Message>, Position)> {
        let mut messages = Vec::new();
        while at.offset < end.offset {
            let page = self.get(self.request.clone().query("offset", Some(at.offset()))).await?;
            if let Some(cut) = page.cut()? {
                return Err(Error::truncated(cut));
            }
            for (message, _) in Messages::parse(&page, at.offset, true)? {
                messages.push(F::decode(message)?);
            }
            let next = page.end()?.offset;
            if next <= at.offset {
                return Err(Error::unexpected("doesn't advance"));
            }
            at = at.moved_to(next);
        }
        Ok((messages, at))
    }

    /// Only parts keep messages of bytes apart, and only a read of the last messages has them.
    async fn backward<F: Decode>(
        &mut self,
        start: &Position,
        end: &Position,
    ) -> Result<Vec<F::Message>> {
        let bytes_before = |position: &Position| position.offset.unwrap_or(0) % RECOVERY_STEP;
        let mut messages = VecDeque::new();
        let mut at = end.clone();
        while bytes_before(&at) > bytes_before(start) {
            let request = self.request.clone().header("accept", Some("multipart/mixed"));
            let request = request.query("last", Some(u32::MAX)).query("until", Some(at.offset()));
            let page = self.get(request).await?;
            let first = page.position("stream-first-offset")?;
            if first.offset >= at.offset || page.end()?.offset != at.offset {
                return Err(Error::new("offset_trimmed", "the first messages have been deleted"));
            }
            for part in page.parts()?.into_iter().rev() {
                messages.push_front(decode::<F>(part)?);
            }
            at = first;
        }
        Ok(messages.into())
    }

    async fn get(&mut self, request: Request) -> Result<Response> {
        loop {
            match self.call.attempt(&request.clone().query("max_bytes", self.max_bytes)).await {
                Ok(page) => {
                    self.call.note_progress();
                    return Ok(page);
                }
                Err(error) => sleep(self.call.backoff(error)?).await,
            }
            self.max_bytes = Some(SHORT_PAGE_BYTES);
        }
    }
}
