//! Bearer tokens, whose provider can fail or hang.

use std::{fmt, sync::Arc, time::Duration};

use futures::future::BoxFuture;
use reqwest::header::HeaderValue;
use tokio::time::timeout;

use crate::{Error, Result, error::BoxError};

/// How long an attempt waits for the provider.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// When a call of the provider is cancelled.
const CALL_MAX: Duration = Duration::from_secs(120);

type Provider = dyn Fn() -> BoxFuture<'static, Result<String, BoxError>> + Send + Sync;

#[derive(Clone)]
pub(crate) enum Token {
    Fixed(String),
    Provided(Arc<Provider>),
}

impl Token {
    /// The value of `Authorization`.
    pub async fn header(&self) -> Result<HeaderValue> {
        let token = match self {
            Self::Fixed(token) => token,
            Self::Provided(provider) => &call(provider.clone()).await.map_err(|cause| {
                Error::unreachable("the token provider failed").caused_by(cause)
            })?,
        };
        let mut value = HeaderValue::try_from(format!("Bearer {}", token.trim()))
            .map_err(|_| Error::invalid("the token has a control character"))?;
        value.set_sensitive(true);
        Ok(value)
    }
}

async fn call(provider: Arc<Provider>) -> Result<String, BoxError> {
    // A task of its own, because cancelling a refresh halfway can lose the refresh token.
    let task = tokio::spawn(async move { timeout(CALL_MAX, provider()).await? });
    timeout(WAIT_MAX, task).await??
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("<redacted>")
    }
}
