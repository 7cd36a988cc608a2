//! Requests that can be sent to any node.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use percent_encoding::utf8_percent_encode;
use reqwest::Method;

use super::{Author, paths::ESCAPED};
use crate::Limit;

#[derive(Clone, Debug, Default)]
pub(crate) struct Request {
    pub method: Method,
    /// The path and the query.
    pub target: String,
    pub headers: Vec<(&'static str, String)>,
    pub body: Bytes,
    /// How long the server may hold a long-poll.
    pub wait: Duration,
    /// Who it writes for. A read that is part of a write needs one to wait for a token, too.
    pub author: Option<Arc<Author>>,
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
    pub fn limit(self, name: &'static str, value: impl Into<Limit<u64>>) -> Self {
        self.header(name, Some(value.into().text()))
    }

    pub fn body(self, content_type: &str, body: impl Into<Bytes>) -> Self {
        Self { body: body.into(), ..self }.header("content-type", Some(content_type))
    }

    pub fn long_poll(self, wait: Duration) -> Self {
        Self { wait, ..self }
            .query("live", Some("long-poll"))
            .query("timeout_ms", Some(wait.as_millis()))
    }

    pub fn by(self, author: &Arc<Author>) -> Self {
        Self { author: Some(author.clone()), ..self }
    }

    pub fn is_write(&self) -> bool {
        !self.method.is_safe()
    }
}

/// Rounds up, so that nothing is deleted early.
pub(crate) fn seconds(duration: Duration) -> u64 {
    duration.as_secs().saturating_add((duration.subsec_nanos() > 0).into())
}
