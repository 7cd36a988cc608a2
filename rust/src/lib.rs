#![doc = include_str!("../README.md")]
#![forbid(unsafe_code)]
#![warn(missing_docs, missing_debug_implementations)]
// No response may cause a panic.
#![warn(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing, clippy::panic)]

mod bootstrap;
mod bucket;
mod client;
mod create;
mod error;
mod finite;
mod fold;
mod format;
mod limit;
mod listing;
mod lock;
mod position;
mod read;
mod snapshot;
mod stream;
mod token_cache;
mod transport;
mod write;

pub use bootstrap::Bootstrap;
pub use bucket::{Bucket, BucketInfo};
pub use bytes::Bytes;
pub use client::{Client, ClientBuilder};
pub use create::{CreateBucket, CreateStream};
pub use error::{Error, Result};
pub use fold::SetFold;
pub use format::{Decode, Encode, Format, Json, Raw};
pub use limit::Limit;
pub use listing::ListedStream;
pub use position::Position;
pub use read::{Event, Events, Read, Reader};
/// The version of `reqwest` that [`ClientBuilder::http_client`] takes.
pub use reqwest;
pub use snapshot::{Page, Snapshot};
pub use stream::{ByteStream, DurableStream, JsonStream, StreamInfo};
pub use token_cache::CachedToken;
pub use write::Condition;
