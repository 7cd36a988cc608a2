//! Follows one incarnation of a stream with long-polls.
//!
//! Unlike server-sent events, they return text byte for byte, and hold no data for a slow consumer.

use std::{mem, time::Duration};

use bytes::Bytes;
use futures::Stream;
use reqwest::Method;
use tokio::time::{Instant, sleep, sleep_until};

use super::{Event, POLL, Settings, Start, messages::Messages};
use crate::{
    Error, Position, Result, Snapshot,
    transport::{Call, Request, Resource, Response},
};

/// A poll without news takes at least this long, so that no proxy can cause a busy loop.
const IDLE_MIN: Duration = Duration::from_millis(250);
/// So many identical responses in a row, each without waiting, are not from the server.
const REPEATS_MAX: u32 = 10;
/// How often to follow a beginning that retention or new snapshots keep moving, before a backoff.
const TRIMS_MAX: usize = 3;

/// An event, and the position after it.
pub(super) type Step = (Event<Bytes>, Position);

pub(super) struct Cursor {
    settings: Settings,
    /// Where the reader was opened.
    start: Position,
    /// The position after `fetched`.
    position: Position,
    fetched: Fetched,
    /// Whether a fetch at the beginning looks for the checkpoint, and reports a cut as a gap.
    wants_checkpoint: bool,
    /// `Stream-Cursor`, which lets a cache serve many readers with one response.
    cache_key: Option<String>,
    repeats: u32,
    /// Replaces `max_bytes` while the offsets just ahead jump because of a recovery.
    limit: Option<usize>,
    is_up_to_date: bool,
    is_over: bool,
}

/// The result of one fetch.
#[derive(Default)]
struct Fetched {
    /// What happened before the messages.
    notices: Vec<Step>,
    messages: Messages,
    has_caught_up: bool,
}

/// Whether a response reaches the end of the stream.
struct End {
    is_up_to_date: bool,
    is_closed: bool,
}

impl End {
    fn of(response: &Response) -> Self {
        Self {
            is_up_to_date: response.has("stream-up-to-date"),
            is_closed: response.has("stream-closed"),
        }
    }
}

impl Cursor {
    /// Makes the first fetch.
    pub async fn open(settings: Settings, start: Start) -> Result<Self> {
        let remote = settings.remote.clone();
        let wants_checkpoint = matches!(start, Start::Checkpoint);
        let start = match start {
            Start::At(position) => position,
            Start::Checkpoint => Position::default(),
            Start::End => remote.send(&remote.head()).await?.end()?,
        };
        let mut cursor = Self {
            settings,
            position: start.clone(),
            start,
            fetched: Fetched::default(),
            wants_checkpoint,
            cache_key: None,
            repeats: 0,
            limit: None,
            is_up_to_date: false,
            is_over: false,
        };
        let mut call = Call::new(&remote.transport);
        while let Err(error) = cursor.fetch(&mut call).await {
            sleep(call.backoff(error)?).await;
        }
        Ok(cursor)
    }

    pub fn start(&self) -> Position {
        Position { incarnation: self.position.incarnation.clone(), ..self.start }
    }

    pub fn into_steps(mut self) -> impl Stream<Item = Result<Step>> {
        let transport = self.settings.remote.transport.clone();
        async_stream::try_stream! {
            loop {
                let Fetched { notices, messages, has_caught_up } = mem::take(&mut self.fetched);
                for notice in notices {
                    yield notice;
                }
                for (message, position) in messages {
                    yield (Event::Message(message), position);
                }
                let position = self.position.clone();
                if has_caught_up {
                    yield (Event::UpToDate, position.clone());
                }
                if self.is_over {
                    break;
                }
                let mut call = Call::endless(&transport);
                let mut reported = String::new();
                while let Err(error) = self.fetch(&mut call).await {
                    let pause = sleep(call.backoff(error.clone())?);
                    if reported != error.code() {
                        reported = error.code().into();
                        yield (Event::Disconnected(error), position.clone());
                    }
                    pause.await;
                }
                if call.has_failed() {
                    yield (Event::Reconnected, position);
                }
            }
        }
    }

    /// Fills `fetched`. The offset only moves if this succeeds.
    async fn fetch(&mut self, call: &mut Call<'_>) -> Result<()> {
        let mut from = self.position.offset;
        if from.is_none() && self.wants_checkpoint && self.load_checkpoint(call).await? {
            return Ok(());
        }
        for _ in 0..TRIMS_MAX {
            match self.read(call, from).await {
                Err(error) if error.code() == "offset_trimmed" => {}
                result => return result,
            }
            let head = self.head(call).await?;
            if let Some(cut) = head.cut()?.filter(|cut| cut.offset < self.position.offset) {
                self.position = self.position.moved_to(cut.offset);
                self.fetched.notices.push((Event::Truncated(cut), self.position.clone()));
                return Ok(());
            }
            match head.optional("stream-snapshot-offset")? {
                None => from = head.optional("stream-earliest-offset")?,
                Some(offset) => match self.load_state(call, Resource::Snapshot(offset)).await {
                    Err(error) if error.code() == "snapshot_not_found" => {}
                    result => return result,
                },
            }
        }
        let mut error = Error::new("offset_trimmed", "the beginning of the stream keeps moving");
        error.0.is_transient = true;
        Err(error)
    }

    /// Asks where the stream begins, and whether a recovery has cut it before the position.
    async fn head(&mut self, call: &mut Call<'_>) -> Result<Response> {
        if self.position.offset.is_some() {
            match self.send(call, self.request(Method::HEAD, self.position.offset)).await {
                // A cache may have passed it on as a GET, which refuses a trimmed offset.
                Err(error) if error.status() == Some(410) => {}
                result => return result,
            }
        }
        self.send(call, self.settings.remote.head()).await
    }

    /// Returns false if there is none, or if it is deleted during the download.
    async fn load_checkpoint(&mut self, call: &mut Call<'_>) -> Result<bool> {
        if self.settings.remote.paths.below(Resource::Checkpoint).is_err() {
            return Ok(false);
        }
        match self.load_state(call, Resource::Checkpoint).await {
            // By status, because a missing stream, or a proxy without this route, has another code.
            Err(error) if error.status() == Some(404) => Ok(false),
            result => result.map(|()| true),
        }
    }

    async fn load_state(&mut self, call: &mut Call<'_>, resource: Resource) -> Result<()> {
        let request = self.settings.remote.request_for(Method::GET, resource)?;
        let request = request.query("incarnation", self.position.incarnation());
        let response = self.pin(call.download(&request).await?)?;
        let end = End::of(&response);
        let snapshot = Snapshot::parse(response)?;
        if snapshot.position.offset <= self.position.offset {
            return Err(Error::unexpected("has an outdated snapshot"));
        }
        self.position = self.position.moved_to(snapshot.position.offset);
        self.is_up_to_date = false;
        self.fetched.notices.push((Event::Snapshot(snapshot), self.position.clone()));
        self.note_end(end);
        Ok(())
    }

    async fn read(&mut self, call: &mut Call<'_>, from: Option<u64>) -> Result<()> {
        let mut request = self
            .request(Method::GET, from)
            .query("max_bytes", self.limit.or(self.settings.max_bytes));
        // A gap, or the end of an outage, is reported without waiting for a message.
        let waits = self.is_up_to_date && from == self.position.offset && !call.has_failed();
        if waits {
            request = request.long_poll(POLL).query("cursor", self.cache_key.as_ref());
        }
        let earliest_end = Instant::now() + IDLE_MIN;
        let (response, messages) = loop {
            let response = self.send(call, request).await?;
            let messages = Messages::parse(&response, from, self.settings.is_json)?;
            let limit = self.limit.unwrap_or(response.body.len());
            if !messages.spans_recovery() || limit <= 1 {
                break (response, messages);
            }
            // Fetch less, until each message has a known offset. In a stream that was created
            // after the recovery, the jump is at the beginning.
            self.limit = Some(from.map_or(1, |_| limit / 2));
            request = self.request(Method::GET, from).query("max_bytes", self.limit);
        };
        if from.is_none()
            || messages.position().recoveries() != response.end()?.recoveries()
            || from != self.position.offset
        {
            self.limit = None;
        }
        self.accept(&response, messages, from)?;

        let cache_key = response.optional("stream-cursor")?;
        let is_stuck = self.position.offset == from && (waits || !self.is_up_to_date);
        if is_stuck && !self.is_over && Instant::now() < earliest_end {
            self.repeats += u32::from(cache_key == self.cache_key);
            if self.repeats >= REPEATS_MAX {
                return Err(Error::unexpected("neither advances nor waits"));
            }
            sleep_until(earliest_end).await;
        } else {
            self.repeats = 0;
        }
        self.cache_key = cache_key;
        Ok(())
    }

    fn accept(
        &mut self,
        response: &Response,
        mut messages: Messages,
        from: Option<u64>,
    ) -> Result<()> {
        let cut = response.cut()?;
        let has_gap = match self.position.offset {
            Some(_) => from != self.position.offset,
            None if self.wants_checkpoint => {
                let first = from.or(response.optional("stream-first-offset")?).unwrap_or(0);
                !self.position.moved_to(Some(first)).is_first()
            }
            None => false,
        };
        let notices: Vec<Step> = [cut.map(Event::Truncated), has_gap.then_some(Event::Gap)]
            .into_iter()
            .filter_map(|event| Some((event?, messages.position().clone())))
            .collect();
        let mut skip = if notices.is_empty() { self.position.skip } else { 0 };
        skip -= messages.by_ref().take(skip).count();

        self.position = Position { skip, ..self.position.moved_to(response.end()?.offset) };
        self.fetched = Fetched { notices, messages, has_caught_up: false };
        self.note_end(End::of(response));
        Ok(())
    }

    fn note_end(&mut self, End { is_up_to_date, is_closed }: End) {
        self.fetched.has_caught_up = is_up_to_date && !self.is_up_to_date;
        self.is_up_to_date = is_up_to_date;
        self.is_over = is_up_to_date && (is_closed || !self.settings.is_live);
    }

    fn request(&self, method: Method, from: Option<u64>) -> Request {
        let offset = self.position.moved_to(from).offset();
        self.settings.remote.request(method).query("offset", Some(offset))
    }

    /// Sends a request once.
    async fn send(&mut self, call: &mut Call<'_>, request: Request) -> Result<Response> {
        let request = request.query("incarnation", self.position.incarnation());
        self.pin(call.attempt(&request).await?)
    }

    /// The first response pins the incarnation.
    fn pin(&mut self, response: Response) -> Result<Response> {
        if let Some(found) = response.header("stream-incarnation")
            && **self.position.incarnation.get_or_insert_with(|| found.into()) != *found
        {
            let message = "the stream was deleted and created again";
            return Err(Error::new("incarnation_mismatch", message));
        }
        Ok(response)
    }
}
