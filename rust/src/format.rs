//! Converts messages to bytes and back.

use std::{borrow::Borrow, io, marker::PhantomData};

use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};

use crate::{Error, Result, finite::Finite};

pub(crate) const JSON_TYPE: &str = "application/json";
pub(crate) const BYTES_TYPE: &str = "application/octet-stream";

mod private {
    pub trait Sealed {
        const IS_JSON: bool;
    }
}

/// What a stream holds: [`Json`] or [`Raw`]. This trait is sealed.
pub trait Format: private::Sealed {}

/// A format that can store an `M`: `T` or `&T` for [`Json<T>`], and any `AsRef<[u8]>` for [`Raw`].
pub trait Encode<M>: Format {
    /// Returns the bytes of the message, which must be compact JSON for [`Json`].
    fn encode(message: M) -> Result<Vec<u8>>;
}

/// A format that can be read.
pub trait Decode: Format {
    /// `T` for [`Json<T>`], and [`Bytes`] for [`Raw`].
    type Message;

    /// Parses a message.
    fn decode(bytes: Bytes) -> Result<Self::Message>;
}

/// The format of a [`JsonStream`](crate::JsonStream).
#[derive(Debug)]
pub struct Json<T>(PhantomData<fn(T) -> T>);

impl<T> private::Sealed for Json<T> {
    const IS_JSON: bool = true;
}

impl<T> Format for Json<T> {}

impl<T: Serialize, M: Borrow<T>> Encode<M> for Json<T> {
    fn encode(message: M) -> Result<Vec<u8>> {
        to_json(message.borrow())
    }
}

impl<T: DeserializeOwned> Decode for Json<T> {
    type Message = T;

    fn decode(bytes: Bytes) -> Result<T> {
        from_json(&bytes)
    }
}

/// The format of a [`ByteStream`](crate::ByteStream).
#[derive(Debug)]
pub enum Raw {}

impl private::Sealed for Raw {
    const IS_JSON: bool = false;
}

impl Format for Raw {}

impl<M: AsRef<[u8]>> Encode<M> for Raw {
    fn encode(message: M) -> Result<Vec<u8>> {
        Ok(message.as_ref().to_vec())
    }
}

impl Decode for Raw {
    type Message = Bytes;

    fn decode(bytes: Bytes) -> Result<Bytes> {
        Ok(bytes)
    }
}

pub(crate) fn is_json(content_type: &str) -> bool {
    content_type.split(';').next().is_some_and(|name| name.trim().eq_ignore_ascii_case(JSON_TYPE))
}

/// Fails if a stream of this content type was opened in the other format.
pub(crate) fn check_format(content_type: &str, expects_json: bool) -> Result<()> {
    if is_json(content_type) == expects_json {
        return Ok(());
    }
    let method = if expects_json { "bytes" } else { "json" };
    let message = format!("a stream of {content_type} needs Client::{method}()");
    Err(Error::new("content_type_mismatch", message))
}

/// The server makes each element a message, so that an array stays one.
pub(crate) fn json_array(messages: &[impl Borrow<[u8]>]) -> Vec<u8> {
    [b"[", &*messages.join(&b','), b"]"].concat()
}

pub(crate) fn from_json<T: DeserializeOwned>(bytes: &[u8]) -> Result<T> {
    serde_json::from_slice(bytes).map_err(|cause| {
        let name = std::any::type_name::<T>();
        Error::new("unreadable_message", format!("the JSON is not a {name}")).caused_by(cause)
    })
}

pub(crate) fn to_json<T: Serialize + ?Sized>(value: &T) -> Result<Vec<u8>> {
    let mut json = serde_json::Serializer::with_formatter(Vec::with_capacity(128), Minified);
    match Finite(value).serialize(&mut json) {
        Ok(()) => Ok(json.into_inner()),
        Err(cause) => {
            Err(Error::invalid(format!("the value has no JSON form: {cause}")).caused_by(cause))
        }
    }
}

/// Removes white space from a `RawValue`, as the server would, so that sizes match offsets.
struct Minified;

impl serde_json::ser::Formatter for Minified {
    fn write_raw_fragment<W>(&mut self, writer: &mut W, fragment: &str) -> io::Result<()>
    where
        W: io::Write + ?Sized,
    {
        let (mut in_string, mut is_escaped) = (false, false);
        let mut bytes = fragment.as_bytes().to_vec();
        bytes.retain(|&byte| {
            in_string ^= byte == b'"' && !is_escaped;
            is_escaped = byte == b'\\' && !is_escaped;
            in_string || !byte.is_ascii_whitespace()
        });
        writer.write_all(&bytes)
    }
}
