//! Creates streams and buckets.

use std::{
    sync::Arc,
    time::{Duration, SystemTime},
};

use futures::future::BoxFuture;
use jiff::Timestamp;
use reqwest::Method;
use uuid::Uuid;

use crate::{
    Bucket, DurableStream, Encode, Error, Format, Limit, Result,
    format::{BYTES_TYPE, json_array},
    stream::Remote,
    transport::{Request, seconds},
};

impl<F: Format> DurableStream<F> {
    /// Creates the stream, and its bucket if necessary. Resolves to false if it already exists,
    /// which includes a retry after a lost response.
    ///
    /// # Errors
    ///
    /// `stream_exists` if it is closed, or has another content type or lifetime.
    pub fn create(&self) -> CreateStream {
        let request = Request::new(Method::PUT, &self.remote.paths.stream)
            .header("content-type", self.content_type.as_deref().or(Some(BYTES_TYPE)));
        CreateStream {
            remote: self.remote.clone(),
            request,
            expires_at: None,
            body: Ok(Vec::new()),
        }
    }

    /// Like [`create`](Self::create), and stores the first messages together with the stream.
    /// Resolves to false if the stream already exists, and then stores none of them.
    ///
    /// # Errors
    ///
    /// `invalid_input` for more than one message of a [`ByteStream`](crate::ByteStream).
    pub fn create_with<M>(&self, messages: impl IntoIterator<Item = M>) -> CreateStream
    where
        F: Encode<M>,
    {
        let encoded: Result<Vec<_>> = messages.into_iter().map(F::encode).collect();
        let body = encoded.and_then(|messages| match messages.len() {
            1.. if F::IS_JSON => Ok(json_array(&messages)),
            0 | 1 => Ok(messages.concat()),
            _ => Err(Error::invalid("several first messages must be JSON: join the bytes")),
        });
        CreateStream { body, ..self.create() }
    }
}

/// The settings for [`DurableStream::create`]. Durations are rounded up to whole seconds.
#[derive(Clone, Debug)]
#[must_use = "nothing is created until you await this"]
pub struct CreateStream {
    remote: Arc<Remote>,
    request: Request,
    expires_at: Option<SystemTime>,
    /// The first messages.
    body: Result<Vec<u8>>,
}

impl CreateStream {
    /// Deletes the stream after this time without a read or an append.
    pub fn ttl(self, ttl: Duration) -> Self {
        self.with("stream-ttl", seconds(ttl))
    }

    /// Deletes the stream at this time.
    pub fn expires_at(self, time: SystemTime) -> Self {
        Self { expires_at: Some(time), ..self }
    }

    /// Deletes messages that are older than this.
    pub fn max_age(self, age: impl Into<Limit<Duration>>) -> Self {
        self.with("stream-max-age", age.into().in_seconds())
    }

    /// Deletes the oldest messages when the stream exceeds this size.
    pub fn max_bytes(self, bytes: impl Into<Limit<u64>>) -> Self {
        self.with("stream-max-bytes", bytes)
    }

    fn with(self, name: &'static str, value: impl Into<Limit<u64>>) -> Self {
        Self { request: self.request.limit(name, value), ..self }
    }
}

impl IntoFuture for CreateStream {
    type Output = Result<bool>;
    type IntoFuture = BoxFuture<'static, Result<bool>>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let time = self.expires_at.map(Timestamp::try_from).transpose();
            let time = time.map_err(|_| Error::invalid("expires_at is out of range"))?;
            let request = self.request.header("stream-expires-at", time.map(|t| format!("{t:.3}")));
            let mut request = Request { body: self.body?.into(), ..request };
            if !request.body.is_empty() {
                // After a lost response, the stream exists. The server then names the producer if
                // it was this one.
                request = request
                    .header("producer-id", Some(Uuid::new_v4().simple()))
                    .header("producer-epoch", Some(0))
                    .header("producer-seq", Some(0));
            }
            let response = self.remote.write(&request).await?;
            Ok(response.status == 201 || response.has("producer-seq"))
        })
    }
}

impl Bucket {
    /// Creates the bucket, or changes its settings. Resolves to false if it already exists.
    pub fn create(&self) -> CreateBucket {
        CreateBucket { bucket: self.clone(), request: Request::new(Method::PUT, &self.path) }
    }
}

/// The settings for [`Bucket::create`]. `None` removes a setting, and omitted settings are
/// unchanged.
#[derive(Clone, Debug)]
#[must_use = "nothing is created until you await this"]
pub struct CreateBucket {
    bucket: Bucket,
    request: Request,
}

impl CreateBucket {
    /// The TTL of new streams that are created without a lifetime.
    pub fn default_ttl(self, ttl: impl Into<Option<Duration>>) -> Self {
        self.with("stream-default-ttl", ttl.into().map(seconds))
    }

    /// The storage quota of each top-level folder, in bytes.
    pub fn folder_quota(self, bytes: impl Into<Option<u64>>) -> Self {
        self.with("stream-folder-quota", bytes.into())
    }

    /// The retention by age, for streams without their own.
    pub fn max_age(self, age: impl Into<Limit<Duration>>) -> Self {
        self.with("stream-max-age", age.into().in_seconds())
    }

    /// The retention by size, for streams without their own.
    pub fn max_bytes(self, bytes: impl Into<Limit<u64>>) -> Self {
        self.with("stream-max-bytes", bytes)
    }

    fn with(self, name: &'static str, value: impl Into<Limit<u64>>) -> Self {
        Self { request: self.request.limit(name, value), ..self }
    }
}

impl IntoFuture for CreateBucket {
    type Output = Result<bool>;
    type IntoFuture = BoxFuture<'static, Result<bool>>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move { self.bucket.put(&self.request).await })
    }
}
