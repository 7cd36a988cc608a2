//! Requests that can be sent to any node, and their paths.

use std::time::Duration;

use bytes::Bytes;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::Method;

use crate::{Error, Result};

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

#[derive(Clone, Debug, Default)]
pub(crate) struct Request {
    pub method: Method,
    /// The path and the query.
    pub target: String,
    pub headers: Vec<(&'static str, String)>,
    pub body: Bytes,
    /// How long the server may hold a long-poll.
    pub wait: Duration,
}

impl Request {
    pub fn new(method: Method, path: impl Into<String>) -> Self {
        Self { method, target: path.into(), ..Self::default() }
    }

    /// Adds a parameter, if it has a value.
    pub fn query(mut self, name: &str, value: Option<impl ToString>) -> Self {
        if let Some(value) = value {
            let separator = if self.target.contains('?') { "&" } else { "?" };
            self.target.extend([separator, name, "="]);
            self.target.extend(utf8_percent_encode(&value.to_string(), ESCAPED));
        }
        self
    }

    /// Sets a header, if it has a value. The last value wins.
    pub fn header(mut self, name: &'static str, value: Option<impl ToString>) -> Self {
        self.headers.extend(value.map(|value| (name, value.to_string())));
        self
    }

    /// Sets the header of a limit. None removes the limit.
    pub fn limit(self, name: &'static str, value: Option<u64>) -> Self {
        self.header(name, Some(value.map_or("none".into(), |value| value.to_string())))
    }

    pub fn body(self, content_type: &str, body: impl Into<Bytes>) -> Self {
        Self { body: body.into(), ..self }.header("content-type", Some(content_type))
    }

    pub fn long_poll(self, wait: Duration) -> Self {
        Self { wait, ..self }
            .query("live", Some("long-poll"))
            .query("timeout_ms", Some(wait.as_millis()))
    }

    pub fn is_write(&self) -> bool {
        !self.method.is_safe()
    }
}

/// Rounds up, so that nothing is deleted early.
pub(crate) fn seconds(duration: Duration) -> u64 {
    duration.as_secs().saturating_add((duration.subsec_nanos() > 0).into())
}

/// The paths of one stream.
#[derive(Debug)]
pub(crate) struct Paths {
    /// `/v1/stream/demo/a/b`, to create, append and read.
    pub stream: String,
    pub batch: String,
    /// `/demo/a%2Fb`, the prefix for snapshots and folds.
    pub bucketed: String,
}

impl Paths {
    pub fn new(name: &str) -> Result<Self> {
        let path = encode_name(name)?;
        let (bucket, rest) = path.split_once('/').unwrap_or(("_default", &path));
        Ok(Self {
            stream: format!("/v1/stream/{path}"),
            batch: format!("/v1/append-batch/{path}"),
            bucketed: format!("/{bucket}/{}", rest.replace('/', "%2F")),
        })
    }
}

/// Encodes each segment of a name. Refuses those that would lead to another path.
pub(crate) fn encode_name(name: &str) -> Result<String> {
    let segments = name.split('/').map(|segment| match segment {
        "" | "." | ".." => {
            Err(Error::invalid(format!("{name:?} has a segment that is empty, `.` or `..`")))
        }
        _ => Ok(utf8_percent_encode(segment, ESCAPED).to_string()),
    });
    Ok(segments.collect::<Result<Vec<_>>>()?.join("/"))
}
