//! Retention limits.

use std::time::Duration;

use crate::transport::seconds;

/// A retention limit: an age, or a size in bytes. A `T` and an `Option<T>` convert into it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Limit<T> {
    /// Messages beyond this are deleted.
    Of(T),
    /// No limit, even if the stream's bucket has one.
    Unlimited,
    /// The limit of the stream's bucket. On a bucket, no limit.
    Inherit,
    /// Like `Inherit`, but fails with `invalid_retention` if that would lower the stream's limit.
    /// `None` converts into this.
    Unset,
}

impl<T> From<T> for Limit<T> {
    fn from(limit: T) -> Self {
        Self::Of(limit)
    }
}

impl<T> From<Option<T>> for Limit<T> {
    fn from(limit: Option<T>) -> Self {
        limit.map_or(Self::Unset, Self::Of)
    }
}

impl Limit<Duration> {
    pub(crate) fn in_seconds(self) -> Limit<u64> {
        match self {
            Self::Of(age) => Limit::Of(seconds(age)),
            Self::Unlimited => Limit::Unlimited,
            Self::Inherit => Limit::Inherit,
            Self::Unset => Limit::Unset,
        }
    }
}

impl Limit<u64> {
    /// The value of its header.
    pub(crate) fn text(self) -> String {
        match self {
            Self::Of(limit) => limit.to_string(),
            Self::Unlimited => "unlimited".into(),
            Self::Inherit => "inherit".into(),
            Self::Unset => "none".into(),
        }
    }
}
