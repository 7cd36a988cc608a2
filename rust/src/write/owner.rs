//! Remembers who has made a write while an earlier one waits for a token. When its turn comes,
//! another user may have logged in.

use std::sync::Arc;

use futures::{
    FutureExt,
    future::{BoxFuture, Shared, ready},
};
use tokio::{runtime::Handle, time::Instant};

use crate::transport::{Transport, Wait, is_other_user};

/// The user who has made a write, and since when that write has waited.
#[derive(Clone)]
pub(super) struct Owner {
    /// A token of the user who has made the write.
    token: Shared<BoxFuture<'static, String>>,
    since: Instant,
}

impl Owner {
    /// For a write that was already queued when the wait began.
    pub fn behind(Wait { token, since }: Wait) -> Self {
        let token = ready(token).boxed().shared();
        // `peek()` only sees a result that was polled.
        token.clone().now_or_never();
        Self { token, since }
    }

    /// For a write that is made during the wait. The next user may already have logged in.
    pub fn from_now(transport: Arc<Transport>, runtime: &Handle) -> Self {
        let last = transport.accepted.get();
        let find = async move {
            let current = transport.current_token().await.ok().filter(|token| !token.is_empty());
            current.or(last).unwrap_or_default()
        };
        let token = find.boxed().shared();
        runtime.spawn(token.clone());
        Self { token, since: Instant::now() }
    }

    pub async fn into_wait(self) -> Wait {
        Wait { token: self.token.await, since: self.since }
    }

    /// Whether both writes are known to be of one user, as far as tokens tell.
    pub fn is_same_user(&self, other: &Self) -> bool {
        let tokens = self.token.peek().zip(other.token.peek());
        tokens.is_some_and(|(one, other)| !is_other_user(one, other))
    }
}
