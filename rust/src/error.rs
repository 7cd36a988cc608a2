//! The crate's error type.

use std::{error::Error as StdError, fmt, sync::Arc, time::Duration};

use crate::Position;

/// The result of a call.
pub type Result<T, E = Error> = std::result::Result<T, E>;

pub(crate) type BoxError = Box<dyn StdError + Send + Sync>;

/// Why a call failed. Match on [`code`](Self::code), and check
/// [`maybe_applied`](Self::maybe_applied) before you retry a write.
#[derive(Clone)]
pub struct Error(pub(crate) Box<Details>);

#[derive(Clone, Default)]
pub(crate) struct Details {
    pub code: String,
    pub message: String,
    pub status: Option<u16>,
    pub maybe_applied: bool,
    pub is_transient: bool,
    pub retry_after: Duration,
    pub position: Option<Position>,
    pub source: Option<Arc<dyn StdError + Send + Sync>>,
}

impl Error {
    /// The server's error code, such as `stream_not_found`, or one of the client's:
    ///
    /// | Code | Meaning |
    /// | --- | --- |
    /// | `unreachable` | No node responded in time, or the token provider failed. Its error is the `source()`. |
    /// | `unexpected_response` | The response isn't from Ursula, or a proxy has damaged it. |
    /// | `invalid_input` | A URL, name, position or message is invalid. It wasn't sent. |
    /// | `source_failed` | The source of `try_append_all` yielded an error. |
    /// | `unreadable_message` | A message or snapshot doesn't deserialize into your type. |
    /// | `messages_skipped` | Retention deleted messages before the reader got them. |
    /// | `snapshot_ignored` | A snapshot replaced messages before the reader got them. |
    /// | `stream_truncated` | A recovery from a backup lost messages that you read or wrote. |
    pub fn code(&self) -> &str {
        &self.0.code
    }

    /// The HTTP status, if the request was rejected with one.
    pub fn status(&self) -> Option<u16> {
        self.0.status
    }

    /// Whether the write may have taken effect. If false, it hasn't and never will.
    pub fn maybe_applied(&self) -> bool {
        self.0.maybe_applied
    }

    /// Whether the same call can succeed later. The client has already retried it.
    pub fn is_transient(&self) -> bool {
        self.0.is_transient
    }

    /// The end of the stream for `offset_mismatch`, or the truncation point for `stream_truncated`.
    pub fn position(&self) -> Option<&Position> {
        self.0.position.as_ref()
    }

    pub(crate) fn new(code: &str, message: impl Into<String>) -> Self {
        Self(Box::new(Details { code: code.into(), message: message.into(), ..Details::default() }))
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::new("invalid_input", message)
    }

    pub(crate) fn unreachable(message: impl Into<String>) -> Self {
        let mut error = Self::new("unreachable", message);
        error.0.is_transient = true;
        error
    }

    pub(crate) fn no_token(cause: impl Into<BoxError>) -> Self {
        let cause = cause.into();
        Self::unreachable(format!("the token provider failed: {cause}")).caused_by(cause)
    }

    pub(crate) fn unexpected(problem: impl fmt::Display) -> Self {
        let advice = "check the URL, and that proxies pass on queries, headers and bodies";
        Self::new("unexpected_response", format!("the response {problem}: {advice}"))
    }

    pub(crate) fn malformed(cause: impl Into<BoxError>) -> Self {
        Self::unexpected("is malformed").caused_by(cause)
    }

    pub(crate) fn truncated(cut: Position) -> Self {
        let message = format!("a recovery from a backup has lost the messages after {cut}");
        Self::new("stream_truncated", message).at(cut)
    }

    pub(crate) fn at(mut self, position: Position) -> Self {
        self.0.position = Some(position);
        self
    }

    pub(crate) fn caused_by(mut self, cause: impl Into<BoxError>) -> Self {
        self.0.source = Some(cause.into().into());
        self
    }

    pub(crate) fn maybe_applied_if(mut self, condition: bool) -> Self {
        self.0.maybe_applied |= condition;
        self
    }

    /// Whether the stream, or the requested incarnation of it, doesn't exist.
    pub(crate) fn is_gone(&self) -> bool {
        matches!(
            self.code(),
            "stream_not_found" | "stream_gone" | "bucket_not_found" | "incarnation_mismatch"
        )
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.0.code, self.0.message)
    }
}

impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Error")
            .field("code", &self.0.code)
            .field("message", &self.0.message)
            .field("maybe_applied", &self.0.maybe_applied)
            .field("source", &self.0.source)
            .finish_non_exhaustive()
    }
}

impl StdError for Error {
    fn source(&self) -> Option<&(dyn StdError + 'static)> {
        Some(self.0.source.as_deref()?)
    }
}
