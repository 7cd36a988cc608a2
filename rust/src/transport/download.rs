//! Keeps the part of a snapshot that has arrived, so that a retry asks only for the rest.

use std::mem;

use serde::de::IgnoredAny;

use super::{Request, Response};
use crate::format::is_json;

/// The decoded bytes that have arrived, which are all of one version.
#[derive(Default)]
pub(super) struct Download {
    target: String,
    body: Vec<u8>,
    tag: String,
    /// The greatest length so far. Only getting past it is progress, so restarts have a backoff.
    farthest: usize,
}

impl Download {
    /// Returns the request for the bytes that are missing.
    pub fn resume(&mut self, request: &Request) -> Request {
        if self.target != request.target {
            *self = Self { target: request.target.clone(), ..Self::default() };
        }
        let has_begun = !self.body.is_empty();
        request
            .clone()
            .header("range", has_begun.then(|| format!("bytes={}-", self.body.len())))
            .header("if-range", has_begun.then_some(&self.tag))
            .header("accept-encoding", has_begun.then_some("identity"))
    }

    /// Drops the bytes so far. Returns whether there were any.
    pub fn restart(&mut self) -> bool {
        !mem::take(&mut self.body).is_empty()
    }

    /// Adds a response, which may have broken off. Returns the whole body once it is complete.
    pub fn add(&mut self, response: Response, has_ended: bool) -> Option<Response> {
        let total = match (response.status, range_of(&response)) {
            (206, Some((from, total))) if from == self.body.len() => Some(total),
            (206, _) => {
                self.restart();
                return None;
            }
            _ => {
                self.restart();
                response.snapshot_length()
            }
        };
        self.body.extend_from_slice(&response.body);
        let length = self.body.len();
        if total == Some(length) || (has_ended && (total.is_none() || is_rewritten(&response))) {
            return Some(Response { body: mem::take(self).body.into(), ..response });
        }
        self.tag = response.header("etag").unwrap_or("").trim_start_matches("W/").into();
        if self.tag.is_empty() || !self.tag.is_ascii() || total.is_some_and(|total| length > total)
        {
            self.restart();
        }
        None
    }

    /// Returns whether the last response has brought it further than any before.
    pub fn advance(&mut self) -> bool {
        let has_advanced = self.body.len() > self.farthest;
        self.farthest = self.farthest.max(self.body.len());
        has_advanced
    }
}

/// Returns where a partial body begins, and the whole length.
fn range_of(response: &Response) -> Option<(usize, usize)> {
    let (span, total) =
        response.header("content-range")?.strip_prefix("bytes ")?.split_once('/')?;
    Some((span.split_once('-')?.0.parse().ok()?, total.parse().ok()?))
}

/// An app's own proxy may change the length of JSON. An array or object shows that it is whole.
fn is_rewritten(response: &Response) -> bool {
    response.status == 200
        && response.header("content-type").is_some_and(is_json)
        && matches!(response.body.trim_ascii_start().first(), Some(b'[' | b'{'))
        && response.json::<IgnoredAny>().is_ok()
}
