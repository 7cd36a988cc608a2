//! Parses responses, without trusting them: a proxy can cut or replace any part.

use std::{str::FromStr, time::Duration};

use bytes::Bytes;
use reqwest::{Method, header::HeaderMap};
use serde::Deserialize;

use super::Request;
use crate::{Error, Position, Result, format::is_json};

const RETRY_AFTER_SECONDS_MAX: u64 = 60;

/// A complete response.
pub(crate) struct Response {
    pub status: u16,
    pub headers: HeaderMap,
    pub body: Bytes,
}

#[derive(Deserialize)]
struct Refusal {
    error: Reason,
}

#[derive(Deserialize)]
struct Reason {
    code: String,
    message: String,
}

impl Response {
    pub fn has(&self, name: &str) -> bool {
        self.headers.contains_key(name)
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        str::from_utf8(self.headers.get(name)?.as_bytes()).ok()
    }

    pub fn required<T: FromStr>(&self, name: &str) -> Result<T> {
        let value = self.header(name).and_then(|text| text.parse().ok());
        value.ok_or_else(|| Error::unexpected(format!("has no valid {name}")))
    }

    pub fn optional<T: FromStr>(&self, name: &str) -> Result<Option<T>> {
        self.has(name).then(|| self.required(name)).transpose()
    }

    /// The position in a header that has an offset.
    pub fn position(&self, name: &str) -> Result<Position> {
        let incarnation = self.header("stream-incarnation").map(Into::into);
        Ok(Position { offset: Some(self.required(name)?), incarnation, skip: 0 })
    }

    /// The end of the messages in the response, or else of the stream.
    pub fn end(&self) -> Result<Position> {
        self.position("stream-next-offset")
    }

    /// Where a recovery has cut the stream, if the request was for a later offset.
    pub fn cut(&self) -> Result<Option<Position>> {
        let name = "stream-truncated-offset";
        self.has(name).then(|| self.position(name)).transpose()
    }

    /// The decoded length of the snapshot. A proxy may remove the header.
    pub fn snapshot_length(&self) -> Option<usize> {
        self.required("stream-snapshot-length").ok()
    }

    pub fn json<'a, T: Deserialize<'a>>(&'a self) -> Result<T> {
        serde_json::from_slice(&self.body).map_err(Error::malformed)
    }

    /// Whether the status is 2xx, and this isn't the login page of a network.
    pub(super) fn is_success(&self) -> bool {
        let is_html = self.header("content-type").is_some_and(|name| name.contains("html"));
        (200..300).contains(&self.status) && (!is_html || self.has("stream-next-offset"))
    }

    pub(super) fn to_error(&self, request: &Request) -> Error {
        let status = self.status;
        let (mut error, is_unknown) = match self.json() {
            Ok(Refusal { error: Reason { code, message } }) => {
                // The server refuses with 503 and 507. A gateway can use the same JSON.
                let is_of_gateway = status >= 500 && !matches!(status, 503 | 507);
                (Error::new(&code, message), is_of_gateway || code == "outcome_unknown")
            }
            Err(_) => (self.error_without_code(request), !(400..500).contains(&status)),
        };
        error.0.is_transient = match error.code() {
            "bucket_busy" | "path_reserved" | "outcome_unknown" => true,
            "bucket_full" | "cold_damaged" => false,
            _ => matches!(status, 408 | 429 | 500..),
        };
        let retry_after: u64 = self.required("retry-after").unwrap_or(0);
        error.0.retry_after = Duration::from_secs(retry_after.min(RETRY_AFTER_SECONDS_MAX));
        error.0.status = Some(status);
        error.0.position = self.end().ok();
        error.maybe_applied_if(is_unknown && request.is_write())
    }

    fn error_without_code(&self, request: &Request) -> Error {
        let status = self.status;
        let problem = format!("to {} {} has status {status}", request.method, request.target);
        // A response to HEAD never has a body.
        let code = match (&request.method, status) {
            (&Method::HEAD, 401) => "unauthorized",
            (&Method::HEAD, 403) => "forbidden",
            (&Method::HEAD, 404) if self.header("content-type").is_some_and(is_json) => {
                "stream_not_found"
            }
            (&Method::HEAD, 410) => "stream_gone",
            (&Method::HEAD, 412) => "incarnation_mismatch",
            _ => return Error::unexpected(problem),
        };
        Error::new(code, format!("the response {problem}"))
    }
}
