//! The handle to a stream, and its metadata. `create`, `write`, `read` and `snapshot` add methods.

use std::{
    fmt,
    marker::PhantomData,
    sync::Arc,
    time::{Duration, SystemTime},
};

use jiff::Timestamp;
use reqwest::Method;

use crate::{
    Client, Error, Format, Json, Limit, Position, Raw, Result,
    format::{JSON_TYPE, check_format},
    transport::{Paths, Request, Resource, Response, Transport},
    write::Producer,
};

/// A handle to a stream, from [`Client::json`] or [`Client::bytes`]. Clones are cheap.
pub struct DurableStream<F> {
    pub(crate) remote: Arc<Remote>,
    pub(crate) producer: Arc<Producer>,
    /// None for bytes of any type.
    pub(crate) content_type: Option<Arc<str>>,
    format: PhantomData<fn() -> F>,
}

/// A stream of JSON messages. Each `T` is one message, even if it is an array.
pub type JsonStream<T> = DurableStream<Json<T>>;

/// A stream of text or bytes. Its readers yield chunks of one or more whole messages.
pub type ByteStream = DurableStream<Raw>;

/// The settings of a stream, and where it ends.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StreamInfo {
    /// The stream's content type.
    pub content_type: String,
    /// The offset after the last message.
    pub end: Position,
    /// Whether the stream is closed.
    pub closed: bool,
    /// The value of the last [`Condition::Seq`](crate::Condition::Seq).
    pub seq: Option<String>,
    /// The position of a snapshot that waits for a subscription. Readers don't get it yet.
    pub pending_snapshot: Option<Position>,
    /// The stream is deleted after this time without a read or an append.
    pub ttl: Option<Duration>,
    /// The stream is deleted at this time.
    pub expires_at: Option<SystemTime>,
    /// The retention by age.
    pub max_age: Option<Duration>,
    /// The retention by size.
    pub max_bytes: Option<u64>,
}

impl<F: Format> DurableStream<F> {
    pub(crate) fn new(client: &Client, name: &str) -> Result<Self> {
        let transport = client.transport.clone();
        let remote = Arc::new(Remote { transport, name: name.into(), paths: Paths::new(name)? });
        Ok(Self {
            producer: client.producers.of(&remote),
            remote,
            content_type: F::IS_JSON.then(|| JSON_TYPE.into()),
            format: PhantomData,
        })
    }

    /// The full name, such as `shop/orders`.
    pub fn name(&self) -> &str {
        &self.remote.name
    }

    /// Describes the stream, or returns `None` if it doesn't exist.
    pub async fn info(&self) -> Result<Option<StreamInfo>> {
        self.info_from(&self.remote.head()).await
    }

    async fn info_from(&self, request: &Request) -> Result<Option<StreamInfo>> {
        let head = match self.remote.send(request).await {
            Err(error) if error.is_gone() => return Ok(None),
            response => response?,
        };
        let expires_at = head.optional::<Timestamp>("stream-expires-at")?;
        let pending = "stream-pending-snapshot-offset";
        Ok(Some(StreamInfo {
            content_type: head.required("content-type")?,
            end: head.end()?,
            closed: head.has("stream-closed"),
            seq: head.optional("stream-seq")?,
            pending_snapshot: head.has(pending).then(|| head.position(pending)).transpose()?,
            ttl: head.optional("stream-ttl")?.map(Duration::from_secs),
            expires_at: expires_at
                .map(|time| time.max(Timestamp::UNIX_EPOCH).try_into())
                .transpose()
                .map_err(Error::malformed)?,
            max_age: head.optional("stream-max-age")?.map(Duration::from_secs),
            max_bytes: head.optional("stream-max-bytes")?,
        }))
    }

    /// Changes the retention by age.
    pub async fn set_max_age(&self, age: impl Into<Limit<Duration>>) -> Result<()> {
        self.set_limit("stream-max-age", age.into().in_seconds()).await
    }

    /// Changes the retention by size.
    pub async fn set_max_bytes(&self, bytes: impl Into<Limit<u64>>) -> Result<()> {
        self.set_limit("stream-max-bytes", bytes.into()).await
    }

    /// Deletes the stream, if it exists.
    pub async fn delete(&self) -> Result<()> {
        // Before, because this future can be dropped, and after, because of appends meanwhile.
        self.producer.note_deletion();
        let result = self.delete_incarnation().await;
        self.producer.note_deletion();
        result
    }

    async fn delete_incarnation(&self) -> Result<()> {
        // With the incarnation, a retry can't delete a stream that was created meanwhile.
        let author = Arc::default();
        let incarnation = match self.info_from(&self.remote.head().by(&author)).await {
            Ok(Some(info)) => info.end.incarnation,
            Ok(None) => return Ok(()),
            Err(error) if error.code() == "forbidden" => None,
            Err(error) => return Err(error),
        };
        let request = self.remote.request(Method::DELETE).header("stream-incarnation", incarnation);
        match self.remote.send(&request.by(&author)).await {
            Err(error) if !error.is_gone() => Err(error),
            _ => Ok(()),
        }
    }

    async fn set_limit(&self, name: &'static str, value: Limit<u64>) -> Result<()> {
        self.remote.send(&self.remote.request(Method::PATCH).limit(name, value)).await.map(drop)
    }
}

impl ByteStream {
    /// Sets the content type, such as `text/plain`. Without it, a new stream gets
    /// `application/octet-stream`, and appends look up the type of an existing one.
    ///
    /// # Errors
    ///
    /// `content_type_mismatch` for `application/json`, which needs a [`JsonStream`].
    pub fn with_content_type(self, content_type: &str) -> Result<Self> {
        check_format(content_type, false)?;
        Ok(Self { content_type: Some(content_type.into()), ..self })
    }
}

impl<F> Clone for DurableStream<F> {
    fn clone(&self) -> Self {
        Self {
            remote: self.remote.clone(),
            producer: self.producer.clone(),
            content_type: self.content_type.clone(),
            format: PhantomData,
        }
    }
}

impl<F> fmt::Debug for DurableStream<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("DurableStream").field(&self.remote).finish()
    }
}

/// Where a stream is, and how to reach it.
pub(crate) struct Remote {
    pub transport: Arc<Transport>,
    pub name: String,
    pub paths: Paths,
}

impl Remote {
    pub fn request(&self, method: Method) -> Request {
        Request::new(method, &self.paths.stream)
    }

    /// A request for the stream's metadata. Caches pass a HEAD on as a GET, which only has the same
    /// headers with `offset=now`.
    pub fn head(&self) -> Request {
        self.request(Method::HEAD).query("offset", Some("now"))
    }

    /// A request for a resource of the stream, such as `state`.
    pub fn request_for(&self, method: Method, resource: Resource) -> Result<Request> {
        Ok(Request::new(method, self.paths.below(resource)?))
    }

    pub async fn send(&self, request: &Request) -> Result<Response> {
        self.transport.send(request).await
    }

    /// Sends a write, which only counts if its response says where the stream ends.
    pub async fn write(&self, request: &Request) -> Result<Response> {
        let response = self.send(request).await?;
        response.end().map_err(|error| error.maybe_applied_if(true))?;
        Ok(response)
    }
}

impl fmt::Debug for Remote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.name.fmt(f)
    }
}
