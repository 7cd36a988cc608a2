//! Messages that share a request, and their wire format.

use std::{sync::Arc, time::Instant};

use reqwest::Method;

use super::owner::Owner;
use crate::{
    Condition, Error, Position, Result,
    format::{is_json, json_array},
    transport::{Paths, Request},
};

/// Below the 1 MiB that nginx accepts by default.
const BYTES_MAX: usize = 512 * 1024;
const JSON_MESSAGES_MAX: usize = 8192;
/// The default of the server's `--max-batch-items`.
const BYTE_MESSAGES_MAX: usize = 512;

/// The write of one caller. Without messages, it closes the stream.
#[derive(Default)]
pub(super) struct Batch {
    pub messages: Vec<Vec<u8>>,
    pub options: Options,
    pub sender: Sender,
    /// Who has made the write. Only set if it was held up by a write that waited for a token.
    pub owner: Option<Owner>,
}

/// The end of a stored batch, and a time before it was stored.
pub(super) type Receipt = (Position, Instant);

/// Each sender is told if a recovery has lost its previous batch.
#[derive(Default)]
pub(super) enum Sender {
    /// Single appends and closes count as one sender.
    #[default]
    Client,
    Writer {
        previous: Option<Receipt>,
    },
}

#[derive(Clone, Default, PartialEq)]
pub(super) struct Options {
    /// None for bytes of any type.
    pub content_type: Option<Arc<str>>,
    pub incarnation: Option<Arc<str>>,
    pub condition: Option<Condition>,
}

impl Batch {
    pub fn combines_with(&self, other: &Self) -> bool {
        let are_appends = !self.messages.is_empty() && !other.messages.is_empty();
        let is_same_user = match (&self.owner, &other.owner) {
            (Some(one), Some(other)) => one.is_same_user(other),
            (one, other) => one.is_none() && other.is_none(),
        };
        are_appends
            && is_same_user
            && self.options.condition.is_none()
            && self.options == other.options
    }

    /// By how much the batch advances the offset. The server stores a comma after a JSON message.
    pub fn stored_size(&self) -> u64 {
        let comma = usize::from(self.options.is_json());
        self.messages.iter().map(|message| (message.len() + comma) as u64).sum()
    }
}

impl Options {
    fn is_json(&self) -> bool {
        self.content_type.as_deref().is_some_and(is_json)
    }

    /// Builds an append, without the producer's headers.
    pub fn request(
        &self,
        paths: &Paths,
        content_type: &str,
        messages: &[&[u8]],
    ) -> Result<Request> {
        let (path, body) = match messages {
            _ if self.is_json() => (&paths.stream, json_array(messages)),
            [message] => (&paths.stream, message.to_vec()),
            _ => (&paths.batch, length_prefixed(messages)?),
        };
        let request = Request::new(Method::POST, path)
            .body(content_type, body)
            .header("stream-incarnation", self.incarnation.as_deref());
        Ok(match &self.condition {
            Some(Condition::EndsAt(end)) => {
                request.header("if-match", Some(format!("\"{:020}\"", end.offset.unwrap_or(0))))
            }
            Some(Condition::Seq(seq)) => request.header("stream-seq", Some(seq)),
            None => request,
        })
    }
}

fn length_prefixed(messages: &[&[u8]]) -> Result<Vec<u8>> {
    let mut body = Vec::new();
    for message in messages {
        let length = u32::try_from(message.len());
        body.extend(length.map_err(|_| Error::invalid("the message is too large"))?.to_be_bytes());
        body.extend_from_slice(message);
    }
    Ok(body)
}

/// The room that is left in a request.
pub(super) struct Capacity {
    messages: usize,
    bytes: usize,
}

impl Capacity {
    pub fn new(options: &Options) -> Self {
        let messages = if options.is_json() { JSON_MESSAGES_MAX } else { BYTE_MESSAGES_MAX };
        Self { messages, bytes: BYTES_MAX }
    }

    /// Takes room for a message, and returns whether there was enough.
    pub fn take(&mut self, message: &[u8]) -> bool {
        let fits = self.messages > 0 && self.bytes >= message.len();
        self.messages = self.messages.saturating_sub(1);
        self.bytes = self.bytes.saturating_sub(message.len());
        fits
    }

    pub fn is_full(&self) -> bool {
        self.messages == 0 || self.bytes == 0
    }
}
