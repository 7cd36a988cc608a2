//! Binds folds, and reads their states.

use std::sync::Arc;

use futures::future::BoxFuture;
use reqwest::Method;

use crate::{
    DurableStream, Error, Format, Result, Snapshot,
    format::{JSON_TYPE, to_json},
    stream::Remote,
    transport::Resource,
};

impl<F: Format> DurableStream<F> {
    /// Enables a built-in fold (a server-side reducer), such as `json-merge-patch`.
    ///
    /// # Errors
    ///
    /// `fold_exists` if the stream has another fold, or `fold_state_needed` if the change needs
    /// [`discard_state`](SetFold::discard_state).
    pub fn set_fold(&self, builtin: &str) -> SetFold {
        let (remote, builtin) = (self.remote.clone(), builtin.into());
        SetFold { remote, builtin, replaces: false, discards: false }
    }

    /// Returns the state of the stream's fold, including all appends that have finished.
    ///
    /// # Errors
    ///
    /// `fold_failed` if the fold has stopped at a message.
    pub async fn state(&self) -> Result<Snapshot> {
        let state = self.read_state(None).await?;
        // The server doesn't refuse the state of a Yjs document, which providers need.
        let Some(reason) = &state.fold_error else { return Ok(state) };
        let mut error = Error::new("fold_failed", format!("the fold has stopped: {reason}"));
        error.0.status = Some(409);
        Err(error)
    }

    /// Like [`state`](Self::state), but returns the last good state of a fold that has failed. Use
    /// it if you go on to read the messages after the state.
    pub async fn last_good_state(&self) -> Result<Snapshot> {
        self.read_state(Some("handling=lenient")).await
    }

    async fn read_state(&self, preference: Option<&str>) -> Result<Snapshot> {
        let request = self.remote.request_for(Method::GET, Resource::State)?;
        Snapshot::parse(self.remote.send(&request.header("prefer", preference)).await?)
    }
}

/// The settings for [`DurableStream::set_fold`].
#[derive(Clone, Debug)]
#[must_use = "nothing is set until you await this"]
pub struct SetFold {
    remote: Arc<Remote>,
    builtin: String,
    replaces: bool,
    discards: bool,
}

impl SetFold {
    /// Replaces a different fold. The same built-in keeps the state.
    pub fn replace(self) -> Self {
        Self { replaces: true, ..self }
    }

    /// Discards the state, even if it is all that remains of deleted messages.
    pub fn discard_state(self) -> Self {
        Self { discards: true, ..self }
    }
}

impl IntoFuture for SetFold {
    type Output = Result<()>;
    type IntoFuture = BoxFuture<'static, Result<()>>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let body = to_json(&serde_json::json!({ "builtin": self.builtin }))?;
            let request = self
                .remote
                .request_for(Method::PUT, Resource::Fold)?
                .header("stream-replace", self.replaces.then_some(true))
                .header("stream-discard-state", self.discards.then_some(true));
            self.remote.send(&request.body(JSON_TYPE, body)).await.map(drop)
        })
    }
}
