//! Sends requests, with timeouts, retries and failover.

mod author;
mod background;
mod call;
mod download;
mod jwt;
mod multipart;
mod paths;
mod request;
mod response;
mod token;

use std::{
    sync::atomic::{AtomicBool, AtomicUsize},
    time::Duration,
};

pub(crate) use author::{Author, Wait};
pub(crate) use background::background;
pub(crate) use call::Call;
pub(crate) use jwt::{is_other_user, lifetime_of};
pub(crate) use multipart::Part;
pub(crate) use paths::{Paths, Resource, bucket_path};
pub(crate) use request::{Request, seconds};
pub(crate) use response::Response;
pub(crate) use token::{AcceptedToken, Provider, Token};

use crate::Result;

/// The nodes of a cluster. One of them gets all requests until it fails.
#[derive(Debug)]
pub(crate) struct Transport {
    pub http: reqwest::Client,
    /// Base URLs, at least one.
    pub nodes: Vec<String>,
    pub token: Option<Token>,
    pub accepted: AcceptedToken,
    pub retry_for: Duration,
    /// The index of the node in use.
    pub current: AtomicUsize,
    pub has_responded: AtomicBool,
}

impl Transport {
    /// Returns the token for the next attempt, which is empty if there is none.
    pub async fn current_token(&self) -> Result<String> {
        match &self.token {
            Some(token) => token.get().await,
            None => Ok(String::new()),
        }
    }

    pub fn has_provider(&self) -> bool {
        matches!(self.token, Some(Token::Provided(_) | Token::Cached(_)))
    }

    /// Sends an idempotent request until it succeeds, is refused, or `retry_for` is over.
    pub async fn send(&self, request: &Request) -> Result<Response> {
        let mut call = Call::new(self);
        loop {
            match call.attempt(request).await {
                Ok(response) => return Ok(response),
                Err(error) => tokio::time::sleep(call.backoff(error)?).await,
            }
        }
    }
}
