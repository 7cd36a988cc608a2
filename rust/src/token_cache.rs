//! Keeps a token until shortly before it expires. The client can't do that by itself, because only
//! the program knows when its user logs out.

use std::{
    fmt,
    sync::{Arc, Mutex},
    time::{Duration, SystemTime},
};

use futures::{
    FutureExt,
    future::{BoxFuture, Shared},
};
use tokio::time::Instant;

use crate::{
    Error, Result,
    error::BoxError,
    lock::lock,
    transport::{Provider, background, lifetime_of},
};

/// A token is renewed this long before it expires, but not in the first 3/4 of its lifetime.
const RENEW_BEFORE: Duration = Duration::from_secs(60);
/// How often a token without a known lifetime is renewed.
const UNKNOWN_RENEW: Duration = Duration::from_secs(60);
/// The pause between two renewals of one token.
const RENEW_AGAIN: Duration = Duration::from_secs(5);
/// The pause between two renewals after a 403, which most new tokens get, too.
const FORBIDDEN_RENEW: Duration = Duration::from_secs(30);
/// An older fetch may hang, so new calls start another. Requests ask again after ten seconds.
const SHARE_MAX: Duration = Duration::from_secs(9);

/// A token provider that isn't called for each request. Clones share their token.
///
/// Concurrent requests share one call. A JWT is renewed in the background shortly before it expires,
/// even if the machine's clock is wrong. A token without `iat` and `exp` is renewed after a minute.
/// If the provider fails or hangs, the old token is used while it is valid. If the provider returns
/// an empty token, or the server responds with 401, the old one is forgotten. A 403 starts a
/// renewal, at most every 30 seconds.
///
/// ```
/// use ursula_client::{CachedToken, Client};
///
/// let token = CachedToken::new(|| async { std::fs::read_to_string("/run/secrets/ursula") });
/// let client = Client::builder(["http://127.0.0.1:4437"]).cached_token(token.clone()).build()?;
/// token.clear(); // after a logout or a change of user
/// # Ok::<(), ursula_client::Error>(())
/// ```
#[derive(Clone)]
pub struct CachedToken {
    provider: Provider,
    state: Arc<Mutex<State>>,
}

type Fetch = Shared<BoxFuture<'static, Result<String>>>;

#[derive(Default)]
struct State {
    kept: Option<Kept>,
    /// The newest fetch, while it is in flight.
    fetch: Option<(Fetch, Stopwatch)>,
    /// Fetches are numbered, so that a late result replaces no newer one, and undoes no `clear()`.
    started: u64,
    settled: u64,
    cleared: u64,
    /// When a 403 has last started a renewal.
    forbidden: Option<Stopwatch>,
}

/// A token, with times that count from its fetch.
struct Kept {
    token: String,
    age: Stopwatch,
    lifetime: Option<Duration>,
    renew_at: Duration,
}

impl CachedToken {
    /// Wraps a provider like that of [`ClientBuilder::token_provider`](crate::ClientBuilder::token_provider).
    pub fn new<F, E>(provider: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Result<String, E>> + Send + 'static,
        E: Into<BoxError> + 'static,
    {
        Self { provider: Provider::new(provider), state: Arc::default() }
    }

    /// Returns the token, which is empty if the provider has none.
    ///
    /// # Errors
    ///
    /// `unreachable` if there is no valid token and the provider fails.
    pub async fn get(&self) -> Result<String> {
        let fetch = {
            let mut state = lock(&self.state);
            match state.kept.as_mut().filter(|kept| kept.is_valid()) {
                Some(kept) => {
                    let token = kept.token.clone();
                    let age = kept.age.elapsed();
                    if age >= kept.renew_at {
                        kept.renew_at = age + RENEW_AGAIN;
                        // If an error lasts, callers get it once the token has expired.
                        drop(self.shared_fetch(&mut state));
                    }
                    return Ok(token);
                }
                None => self.shared_fetch(&mut state)?,
            }
        };
        fetch.await
    }

    /// Forgets the token. The result of a fetch in flight only goes to the calls that wait for it.
    pub fn clear(&self) {
        let mut state = lock(&self.state);
        state.cleared = state.started;
        state.kept = None;
        state.fetch = None;
        state.forbidden = None;
    }

    /// Renews a token that has got 403 in the background. A new one may have more permissions.
    pub(crate) fn renew(&self, token: &str) {
        let mut state = lock(&self.state);
        let is_kept = state.kept.as_ref().is_some_and(|kept| kept.token == token);
        if is_kept && state.forbidden.is_none_or(|last| last.elapsed() >= FORBIDDEN_RENEW) {
            state.forbidden = Some(Stopwatch::start());
            drop(self.shared_fetch(&mut state));
        }
    }

    /// Forgets a token that the server has rejected.
    pub(crate) fn forget(&self, token: &str) {
        lock(&self.state).kept.take_if(|kept| kept.token == token);
    }

    /// The fetch runs whether or not anybody waits for it.
    fn shared_fetch(&self, state: &mut State) -> Result<Fetch> {
        if let Some((fetch, age)) = &state.fetch
            && age.elapsed() < SHARE_MAX
        {
            return Ok(fetch.clone());
        }
        state.started += 1;
        let number = state.started;
        let age = Stopwatch::start();
        let cache = self.clone();
        let task = background()?.spawn(async move {
            let fetched = cache.provider.call().await;
            lock(&cache.state).settle(number, age, fetched)
        });
        let fetch = task.map(|joined| joined.map_err(Error::no_token)?).boxed().shared();
        state.fetch = Some((fetch.clone(), age));
        Ok(fetch)
    }
}

impl State {
    fn settle(&mut self, number: u64, age: Stopwatch, fetched: Result<String>) -> Result<String> {
        if number <= self.cleared {
            return fetched;
        }
        if number == self.started {
            self.fetch = None;
        }
        let token = fetched?;
        if number < self.settled {
            return Ok(self.kept.as_ref().map(|kept| kept.token.clone()).unwrap_or_default());
        }
        self.settled = number;
        // A provider may return the same JWT again, which doesn't make it last longer.
        if !self.kept.as_ref().is_some_and(|kept| kept.token == token && kept.lifetime.is_some()) {
            self.kept = (!token.is_empty()).then(|| Kept::new(token.clone(), age));
        }
        Ok(token)
    }
}

impl Kept {
    fn new(token: String, age: Stopwatch) -> Self {
        let lifetime = lifetime_of(&token);
        let renew_at = lifetime.map_or(UNKNOWN_RENEW, |all| all - RENEW_BEFORE.min(all / 4));
        Self { token, age, lifetime, renew_at }
    }

    fn is_valid(&self) -> bool {
        self.lifetime.is_none_or(|lifetime| self.age.elapsed() < lifetime)
    }
}

/// The wall clock can be set back, and the monotonic one can stop while the machine sleeps.
#[derive(Clone, Copy)]
struct Stopwatch(SystemTime, Instant);

impl Stopwatch {
    fn start() -> Self {
        Self(SystemTime::now(), Instant::now())
    }

    fn elapsed(&self) -> Duration {
        self.0.elapsed().unwrap_or_default().max(self.1.elapsed())
    }
}

impl fmt::Debug for CachedToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CachedToken").finish_non_exhaustive()
    }
}
