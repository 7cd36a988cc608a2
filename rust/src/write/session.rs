//! The producer protocol: numbered requests, so that the server recognizes retries.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use reqwest::Method;
use uuid::Uuid;

use super::batch::{Batch, Options, Receipt, Sender};
use crate::{
    Condition, Error, Position, Result,
    format::{BYTES_TYPE, check_format},
    position::RECOVERY_STEP,
    stream::Remote,
    transport::{Author, Request, Response},
};

/// How long an abandoned request may still reach the server.
const IN_FLIGHT_MAX: Duration = Duration::from_secs(600);

pub(super) struct Session {
    remote: Arc<Remote>,
    author: Arc<Author>,
    id: Uuid,
    epoch: u64,
    sequence: u64,
    /// Set while the server may have used up `sequence`. The next write then needs a new epoch.
    unsettled_since: Option<Instant>,
    /// Set if the server may have forgotten `sequence`. The next write then needs a new epoch, too.
    needs_epoch: bool,
    /// The end of the last append, to notice if a recovery has lost it.
    last: Option<Position>,
    /// The previous batch of [`Sender::Client`].
    previous: Option<Receipt>,
    /// Where recoveries have cut the stream, and when that was noticed.
    cuts: Vec<(Position, Instant)>,
    /// For bytes of any type: the last known type of the stream.
    byte_type: String,
}

impl Session {
    pub fn new(remote: Arc<Remote>, author: Arc<Author>) -> Self {
        Self {
            remote,
            author,
            id: Uuid::new_v4(),
            epoch: 0,
            sequence: 0,
            unsettled_since: None,
            needs_epoch: false,
            last: None,
            previous: None,
            cuts: Vec::new(),
            byte_type: BYTES_TYPE.into(),
        }
    }

    /// Whether an abandoned request could be stored after the writes of another session.
    pub fn must_fence(&self) -> bool {
        self.unsettled_since.is_some_and(|since| since.elapsed() < IN_FLIGHT_MAX)
    }

    /// Keeps the id, so that the new epoch fences an abandoned request.
    pub fn restart(&mut self) {
        self.needs_epoch = true;
    }

    /// Stores batches with the same options, and returns a result for each. Safe to cancel.
    pub async fn store(&mut self, batches: &[Batch]) -> Vec<Result<Position>> {
        let Some(Batch { options, .. }) = batches.first() else { return Vec::new() };
        let messages: Vec<&[u8]> =
            batches.iter().flat_map(|batch| &batch.messages).map(Vec::as_slice).collect();
        let (last, began) = (self.last.clone(), Instant::now());
        let cut = batches.iter().find_map(|batch| self.cut_before(batch));
        let stored = match (&cut, batches, &*messages) {
            (Some(cut), ..) => Err(Error::truncated(cut.clone())),
            (.., []) => self.close().await,
            (_, [_], _) => self.append_in_parts(options, &messages).await,
            _ => self.append(options, &messages).await,
        };
        let results = match stored.and_then(|response| positions(batches, &response, last)) {
            Ok(positions) => positions.into_iter().map(Ok).collect(),
            // One caller's message must not fail the others.
            Err(error) if batches.len() > 1 && (cut.is_some() || depends_on_body(&error)) => {
                let (first, second) = batches.split_at(batches.len() / 2);
                let mut results = Box::pin(self.store(first)).await;
                results.extend(Box::pin(self.store(second)).await);
                return results;
            }
            Err(error) => vec![Err(error); batches.len()],
        };
        for (batch, result) in batches.iter().zip(&results) {
            match (&batch.sender, result) {
                (Sender::Client, Ok(end)) => self.previous = Some((end.clone(), began)),
                (Sender::Client, Err(error)) if error.code() == "stream_truncated" => {
                    self.previous = None
                }
                _ => {}
            }
        }
        results
    }

    fn request(&self, method: Method) -> Request {
        self.remote.request(method).by(&self.author)
    }

    /// Sends no producer headers, because the stream may already be closed.
    async fn close(&mut self) -> Result<Response> {
        // Readers would take a truncated stream for complete.
        self.confirm_last(None).await?;
        let request = self.request(Method::POST).header("stream-closed", Some(true));
        let response = self.remote.write(&request).await?;
        self.confirm_after(&response).await?;
        Ok(response)
    }

    /// Splits a request that is refused for its body, and stops at the first refused message.
    async fn append_in_parts(&mut self, options: &Options, messages: &[&[u8]]) -> Result<Response> {
        match self.append(options, messages).await {
            Err(error) if messages.len() > 1 && depends_on_body(&error) => {
                let (first, second) = messages.split_at(messages.len() / 2);
                let end = Box::pin(self.append_in_parts(options, first)).await?.end()?;
                let options = Options { incarnation: end.incarnation, ..options.clone() };
                let result = Box::pin(self.append_in_parts(&options, second)).await;
                result.map_err(|error| error.maybe_applied_if(true))
            }
            result => result,
        }
    }

    async fn append(&mut self, options: &Options, messages: &[&[u8]]) -> Result<Response> {
        let content_type = options.content_type.as_deref().unwrap_or(&self.byte_type);
        let request = options.request(&self.remote.paths, content_type, messages)?;
        match self.post(request).await {
            Err(error) if error.code() == "content_type_mismatch" => {
                if options.content_type.is_some() {
                    return Err(error);
                }
                let head = self.remote.send(&self.remote.head().by(&self.author)).await;
                let found: String =
                    head.map_err(|cause| error.caused_by(cause))?.required("content-type")?;
                check_format(&found, false)?;
                self.byte_type = found;
                self.post(options.request(&self.remote.paths, &self.byte_type, messages)?).await
            }
            // After a recovery, an empty stream doesn't end at offset 0.
            Err(error) if error.code() == "offset_mismatch" => {
                let (Some(Condition::EndsAt(Position { offset: None, .. })), Some(end)) =
                    (&options.condition, error.position().filter(|end| end.is_first()))
                else {
                    return Err(error);
                };
                let condition = Some(Condition::EndsAt(end.clone()));
                Box::pin(self.append(&Options { condition, ..options.clone() }, messages)).await
            }
            result => result,
        }
    }

    async fn post(&mut self, request: Request) -> Result<Response> {
        loop {
            if self.needs_epoch || self.unsettled_since.is_some() {
                self.confirm_last(None).await?;
                // The new epoch fences the unsettled request, so that it can't arrive after this one.
                (self.epoch, self.sequence, self.needs_epoch) = (self.epoch + 1, 0, false);
            }
            let numbered = request
                .clone()
                .by(&self.author)
                .header("producer-id", Some(self.id.simple()))
                .header("producer-epoch", Some(self.epoch))
                .header("producer-seq", Some(self.sequence));
            // Set in advance, because this future can be dropped during the request.
            let earlier = self.unsettled_since.replace(Instant::now());
            let mut error = match self.remote.write(&numbered).await {
                Ok(response) => {
                    if self.sequence == 0 {
                        self.confirm_after(&response).await?;
                    }
                    self.sequence += 1;
                    self.unsettled_since = None;
                    self.last = response.end().ok();
                    return Ok(response);
                }
                Err(error) => error,
            };
            let is_unsettled = error.maybe_applied();
            match error.code() {
                // The server has forgotten the producer, as after a recovery or in a new stream.
                "producer_gap" | "producer_epoch_start" if self.sequence > 0 => {
                    let confirmed = self.confirm_last(error.position()).await;
                    confirmed.map_err(|error| error.maybe_applied_if(is_unsettled))?;
                    if !is_unsettled {
                        continue;
                    }
                }
                // The server looks for duplicates before these checks, so no attempt was stored.
                "content_type_mismatch" | "offset_mismatch" | "stream_seq_conflict" => {
                    error.0.maybe_applied = false;
                }
                _ => {}
            }
            if !is_unsettled {
                self.unsettled_since = earlier;
            }
            return Err(error);
        }
    }

    /// Fails once if a recovery has lost the last append. A new epoch would hide that.
    ///
    /// `tail` is the end of a stream that may have forgotten this producer.
    async fn confirm_last(&mut self, tail: Option<&Position>) -> Result<()> {
        let Some(last) = &self.last else { return Ok(()) };
        let request = self.request(Method::HEAD).query("offset", Some(last.offset()));
        let cut = match self.remote.send(&request.query("incarnation", last.incarnation())).await {
            Err(error) if error.is_gone() => None,
            // A token that can only append sees that there was a recovery, but not where it has cut.
            Err(error) if matches!(error.status(), Some(401 | 403)) => tail
                .filter(|tail| tail.incarnation == last.incarnation)
                .filter(|tail| tail.offset < last.offset || tail.recoveries() > last.recoveries())
                .map(|_| last.moved_to(None)),
            // A cache has passed it on as a GET, which refuses an offset beyond the tail.
            Err(error) if error.status() == Some(400) && error.position().is_some() => {
                error.position().cloned()
            }
            response => response?.cut()?,
        };
        let Some(cut) = cut else { return Ok(()) };
        self.last = None;
        self.cuts.push((cut.clone(), Instant::now()));
        Err(Error::truncated(cut))
    }

    /// Checks again if a write without a sequence check shows that there was a recovery.
    async fn confirm_after(&mut self, response: &Response) -> Result<()> {
        let end = response.end()?;
        if self.last.as_ref().is_some_and(|last| last.recoveries() < end.recoveries()) {
            self.confirm_last(Some(&end)).await.map_err(|error| error.maybe_applied_if(true))?;
        }
        Ok(())
    }

    /// The cut that has lost the sender's previous batch, if another sender has noticed it.
    fn cut_before(&self, batch: &Batch) -> Option<Position> {
        let (end, time) = match &batch.sender {
            Sender::Client => self.previous.as_ref()?,
            Sender::Writer { previous } => previous.as_ref()?,
        };
        let mut later = self.cuts.iter().filter(|(_, noticed)| time <= noticed).map(|(cut, _)| cut);
        later.find(|cut| cut.offset < end.offset).cloned()
    }
}

/// Whether nothing was stored, and one message or the size of all may be the reason.
fn depends_on_body(error: &Error) -> bool {
    matches!(error.status(), Some(400 | 413)) && !error.maybe_applied()
}

/// The position after each batch. `previous` is the end of the session's append before them.
fn positions(
    batches: &[Batch],
    response: &Response,
    previous: Option<Position>,
) -> Result<Vec<Position>> {
    let end = response.end()?;
    let tail = end.offset.unwrap_or(0);
    let start = tail.saturating_sub(batches.iter().map(Batch::stored_size).sum());
    // A duplicate gets 204 and the current tail, which can include the appends of others.
    let is_exact =
        response.status == 200 || start == 0 || previous == Some(end.moved_to(Some(start)));
    let mut offset = match batches.first().and_then(|batch| batch.options.condition.as_ref()) {
        _ if is_exact => start,
        Some(Condition::EndsAt(expected)) => {
            start - start.saturating_sub(expected.offset.unwrap_or(0)) % RECOVERY_STEP
        }
        _ => return Ok(vec![end; batches.len()]),
    };
    let ends = batches.iter().map(|batch| {
        offset += batch.stored_size();
        end.moved_to(Some(offset.min(tail)))
    });
    Ok(ends.collect())
}
