//! Lists buckets and streams, page by page.

use std::time::SystemTime;

use futures::{StreamExt, TryStreamExt, stream::BoxStream};
use jiff::Timestamp;
use reqwest::Method;
use serde::{Deserialize, de::DeserializeOwned};

use crate::{Bucket, Client, Error, Result, transport::Request};

/// A stream in a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ListedStream {
    /// The full name, such as `shop/orders`.
    pub name: String,
    /// The stream's content type.
    pub content_type: String,
    /// The size of the retained messages, in bytes.
    pub bytes: u64,
    /// Whether the stream is closed.
    pub closed: bool,
    /// When the stream was created.
    pub created_at: SystemTime,
    /// The time of the last write.
    pub last_write_at: SystemTime,
}

#[derive(Deserialize)]
struct Listing<T> {
    #[serde(alias = "buckets", alias = "streams")]
    rows: Vec<T>,
    next_cursor: Option<String>,
}

#[derive(Deserialize)]
struct BucketRow {
    bucket_id: String,
}

#[derive(Deserialize)]
struct StreamRow {
    stream_id: String,
    content_type: String,
    status: String,
    bytes: u64,
    created_at_ms: i64,
    last_write_at_ms: i64,
}

impl Client {
    /// Yields the names of all buckets, sorted.
    pub fn buckets(&self) -> BoxStream<'static, Result<String>> {
        let rows = rows::<BucketRow>(self.clone(), Request::new(Method::GET, "/"));
        rows.map_ok(|row| row.bucket_id).boxed()
    }
}

impl Bucket {
    /// Yields the streams whose name within the bucket starts with `prefix`, sorted by name.
    pub fn streams(&self, prefix: &str) -> BoxStream<'static, Result<ListedStream>> {
        let path = format!("{}/streams", self.path);
        let request = Request::new(Method::GET, path).query("prefix", Some(prefix));
        let (bucket, prefix) = (self.name().to_owned(), prefix.to_owned());
        rows(self.client.clone(), request).map(move |row| listed(row?, &bucket, &prefix)).boxed()
    }
}

fn listed(row: StreamRow, bucket: &str, prefix: &str) -> Result<ListedStream> {
    // If a proxy drops the query, a program must not delete other streams.
    if !row.stream_id.starts_with(prefix) {
        return Err(Error::unexpected("ignores the prefix"));
    }
    let time =
        |ms| Timestamp::from_millisecond(ms).and_then(TryInto::try_into).map_err(Error::malformed);
    Ok(ListedStream {
        name: format!("{bucket}/{}", row.stream_id),
        content_type: row.content_type,
        bytes: row.bytes,
        closed: row.status == "Closed",
        created_at: time(row.created_at_ms.max(0))?,
        last_write_at: time(row.last_write_at_ms.max(0))?,
    })
}

fn rows<T>(client: Client, request: Request) -> BoxStream<'static, Result<T>>
where
    T: DeserializeOwned + Send + 'static,
{
    Box::pin(async_stream::try_stream! {
        let mut after = None;
        loop {
            let request = request.clone().query("after", after.as_ref());
            let page: Listing<T> = client.transport.send(&request).await?.json()?;
            if after.is_some() && page.next_cursor == after {
                Err(Error::unexpected("repeats a page"))?;
            }
            for row in page.rows {
                yield row;
            }
            after = page.next_cursor;
            if after.is_none() {
                break;
            }
        }
    })
}
