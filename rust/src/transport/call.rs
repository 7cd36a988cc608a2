//! The attempts of one call.

use std::{
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use reqwest::{
    Method,
    header::{AUTHORIZATION, CACHE_CONTROL, HeaderMap, HeaderValue},
};
use tokio::time::{Instant, error::Elapsed, timeout};

use super::{
    Author, Request, Response, Token, Transport, background::with_background, download::Download,
    is_other_user, token::header_of,
};
use crate::{Error, Result, error::BoxError};

const BACKOFF_MIN: Duration = Duration::from_millis(100);
const BACKOFF_MAX: Duration = Duration::from_secs(5);
/// After this time without a byte, the node may be dead. It doubles with each timeout.
const TIMEOUT_MIN: Duration = Duration::from_secs(3);
const TIMEOUT_MAX: Duration = Duration::from_secs(24);
/// reqwest doesn't report the progress of an upload, so each such part adds one timeout.
const UPLOAD_STEP_BYTES: f64 = 256.0 * 1024.0;
/// Keeps an endless response from filling the memory.
const RESPONSE_BYTES_MAX: usize = 1 << 30;
/// Refusals that the server only sends after it has accepted the token.
const AFTER_AUTHENTICATION: [u16; 4] = [404, 409, 410, 412];

pub(crate) struct Call<'a> {
    transport: &'a Transport,
    started: Instant,
    is_endless: bool,
    node: usize,
    failures: usize,
    timeout: Duration,
    maybe_applied: bool,
    was_unauthorized: bool,
    /// Set if it writes, or is part of a write, with tokens from a provider.
    author: Option<Arc<Author>>,
    /// What has arrived of the last response, if it broke off.
    broken: Option<Response>,
    download: Download,
}

impl<'a> Call<'a> {
    pub fn new(transport: &'a Transport) -> Self {
        Self {
            transport,
            started: Instant::now(),
            is_endless: false,
            node: 0,
            failures: 0,
            timeout: TIMEOUT_MIN,
            maybe_applied: false,
            was_unauthorized: false,
            author: None,
            broken: None,
            download: Download::default(),
        }
    }

    /// A call that outlasts any outage, and expired tokens from a provider.
    pub fn endless(transport: &'a Transport) -> Self {
        Self { is_endless: true, ..Self::new(transport) }
    }

    pub fn has_failed(&self) -> bool {
        self.failures > 0
    }

    /// Sends a request once, to the current node.
    pub async fn attempt(&mut self, request: &Request) -> Result<Response> {
        with_background(self.send_once(request)).await
    }

    /// Like [`attempt`](Self::attempt), for a snapshot. It goes on after each break that follows some
    /// progress, and a later attempt of this call continues where it has stopped.
    pub async fn download(&mut self, request: &Request) -> Result<Response> {
        loop {
            let rest = self.download.resume(request);
            let (response, failure) = match self.attempt(&rest).await {
                Ok(response) => (response, None),
                Err(error) if error.status() == Some(416) && self.download.restart() => continue,
                Err(error) => match self.take_broken() {
                    Some(response) => (response, Some(error)),
                    None => return Err(error),
                },
            };
            if let Some(whole) = self.download.add(response, failure.is_none()) {
                return Ok(whole);
            }
            if !self.download.advance() {
                let problem = "the snapshot doesn't have its announced length";
                return Err(failure.unwrap_or_else(|| Error::unreachable(problem)));
            }
            self.note_progress();
        }
    }

    /// Returns what has arrived of the last response, if it was a success whose body broke off.
    pub fn take_broken(&mut self) -> Option<Response> {
        self.broken.take().filter(Response::is_success)
    }

    /// Tells the call that it has made progress, so that the time for retries starts again.
    pub fn note_progress(&mut self) {
        self.started = Instant::now();
    }

    async fn send_once(&mut self, request: &Request) -> Result<Response> {
        let Transport { has_responded, current, .. } = self.transport;
        self.node = current.load(Relaxed);
        self.broken = None;
        if self.author.is_none() && self.transport.has_provider() {
            self.author = request.author.clone().or_else(|| request.is_write().then(Arc::default));
        }
        let token = self.token().await?;
        let built = self.build(request, &token)?;
        let response = match self.exchange(built, request).await {
            Ok(response) => response,
            Err(cause) => return Err(self.network_error(request, cause)),
        };
        if response.is_success() || AFTER_AUTHENTICATION.contains(&response.status) {
            self.note_accepted(&token);
        }
        if response.is_success() {
            has_responded.store(true, Relaxed);
            return Ok(response);
        }
        if let (403, Some(Token::Cached(cache))) = (response.status, &self.transport.token) {
            cache.renew(&token);
        }
        let mut error = response.to_error(request);
        error.0.is_transient |= match response.status {
            // A network's login page, or an ingress without a backend. Before the first success,
            // the URL is probably wrong.
            200..=399 | 404 => error.code() == "unexpected_response" && has_responded.load(Relaxed),
            401 if self.transport.has_provider() => {
                if token.is_empty() {
                    error.0.message = "the token provider has returned no token".into();
                }
                self.note_rejected(&token)
            }
            _ => false,
        };
        Err(error)
    }

    /// Returns the token for an attempt. A server that needs none also accepts an empty one.
    async fn token(&self) -> Result<String> {
        let token = self.transport.current_token().await.inspect_err(|_| {
            self.wait_for_token("");
        })?;
        if self.author.as_ref().is_some_and(|author| !author.admits(&token)) {
            let message = "the user has changed while a write waited for a token";
            return Err(Error::new("unauthorized", message));
        }
        Ok(token)
    }

    fn note_accepted(&self, token: &str) {
        if token.is_empty() || !self.transport.has_provider() {
            return;
        }
        self.transport.accepted.set(token.into());
        if let Some(author) = &self.author {
            author.note_accepted();
        }
    }

    /// Returns whether to ask the provider again after a 401.
    fn note_rejected(&mut self, token: &str) -> bool {
        // Before the first success, the token is probably wrong, unless it is an old one of a cache.
        let mut may_have_expired = self.transport.has_responded.load(Relaxed);
        if let Some(Token::Cached(cache)) = &self.transport.token {
            cache.forget(token);
            may_have_expired = true;
        }
        // The token may have expired on its way, so any call asks once more.
        let is_first = !std::mem::replace(&mut self.was_unauthorized, true);
        self.wait_for_token(token) || (may_have_expired && (is_first || self.is_endless))
    }

    /// Lets a write wait if a token of its user has worked before. Returns whether it waits.
    fn wait_for_token(&self, rejected: &str) -> bool {
        let accepted = self.transport.accepted.get().filter(|one| !is_other_user(one, rejected));
        let (Some(author), Some(accepted)) = (&self.author, accepted) else { return false };
        author.wait_for(accepted);
        true
    }

    /// Fails over, and returns the pause before the next attempt, or the call's final error.
    pub fn backoff(&mut self, error: Error) -> Result<Duration> {
        let Transport { nodes, current, retry_for, .. } = self.transport;
        let error = error.maybe_applied_if(self.maybe_applied);
        self.maybe_applied = error.maybe_applied();
        if !error.is_transient() {
            return Err(error);
        }
        self.failures += 1;
        // Another call may have failed over already.
        let next = (self.node + 1) % nodes.len();
        let _ = current.compare_exchange(self.node, next, Relaxed, Relaxed);
        if self.failures < nodes.len() && error.status() != Some(429) {
            return Ok(Duration::ZERO);
        }
        let rounds = (self.failures / nodes.len()).min(10);
        let ceiling = BACKOFF_MAX.min(BACKOFF_MIN * (1 << rounds));
        // Many clients get the same `Retry-After`, and only the backoff spreads their retries.
        let pause = error.0.retry_after + ceiling.mul_f64(fastrand::f64());
        // Writes don't take turns at waiting for a token.
        let waiting = self.author.as_ref().filter(|author| author.is_waiting());
        let since = waiting.and_then(|author| author.waiting_since()).unwrap_or(self.started);
        let left = retry_for.saturating_sub(since.min(self.started).elapsed());
        match self.is_endless {
            true => Ok(pause),
            false if left > error.0.retry_after => Ok(pause.min(left)),
            false => Err(error),
        }
    }

    fn url_of(&self, request: &Request) -> String {
        self.transport.nodes.get(self.node).cloned().unwrap_or_default() + &request.target
    }

    fn build(&self, request: &Request, token: &str) -> Result<reqwest::Request> {
        let mut headers = HeaderMap::new();
        for (name, value) in &request.headers {
            let valid = HeaderValue::try_from(value).ok();
            let valid = valid.filter(|_| value.is_ascii() && value.trim() == value);
            let rule = "must be printable ASCII, without spaces around it";
            headers.insert(*name, valid.ok_or_else(|| Error::invalid(format!("{name} {rule}")))?);
        }
        if !token.is_empty() {
            headers.insert(AUTHORIZATION, header_of(token)?);
        }
        let mut builder = self.transport.http.request(request.method.clone(), self.url_of(request));
        if request.is_write() {
            // Some gateways refuse an empty POST without this header.
            headers.insert("content-length", request.body.len().into());
            builder = builder.body(request.body.clone());
        } else if !request.target.contains("incarnation=") {
            // A cache can have the data of an earlier stream with this name.
            headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-cache"));
        }
        let built = builder.headers(headers).build();
        built.map_err(|cause| Error::invalid("the request is invalid").caused_by(cause))
    }

    async fn exchange(
        &mut self,
        built: reqwest::Request,
        request: &Request,
    ) -> Result<Response, BoxError> {
        let url = built.url().clone();
        let upload = self.timeout.mul_f64(request.body.len() as f64 / UPLOAD_STEP_BYTES);
        let limit = self.timeout + upload + request.wait;
        let mut response = timeout(limit, self.transport.http.execute(built)).await??;
        // A custom client follows redirects, which can turn an append into a successful read.
        if request.is_write() && *response.url() != url {
            return Err("the write was redirected: use the final URL of the server".into());
        }
        let mut body = Vec::new();
        // The response to a HEAD can name an encoding, but has nothing to decode.
        let ending = match request.method {
            Method::HEAD => Ok(()),
            _ => read_body(&mut response, &mut body, self.timeout).await,
        };
        let headers = std::mem::take(response.headers_mut());
        let response = Response { status: response.status().as_u16(), headers, body: body.into() };
        if let Err(cause) = ending {
            self.broken = Some(response);
            return Err(cause);
        }
        Ok(response)
    }

    fn network_error(&mut self, request: &Request, cause: BoxError) -> Error {
        if cause.is::<Elapsed>() {
            self.timeout = TIMEOUT_MAX.min(self.timeout * 2);
        }
        let was_sent = !cause.downcast_ref().is_some_and(reqwest::Error::is_connect);
        Error::unreachable(format!("{} {} failed", request.method, self.url_of(request)))
            .maybe_applied_if(was_sent && request.is_write())
            .caused_by(cause)
    }
}

/// Adds the decoded bytes to `body` as they arrive.
async fn read_body(
    response: &mut reqwest::Response,
    body: &mut Vec<u8>,
    silence: Duration,
) -> Result<(), BoxError> {
    while let Some(chunk) = timeout(silence, response.chunk()).await?? {
        if body.len() + chunk.len() > RESPONSE_BYTES_MAX {
            body.clear();
            return Err("the response is larger than 1 GiB".into());
        }
        body.extend_from_slice(&chunk);
    }
    Ok(())
}
