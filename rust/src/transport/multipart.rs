//! Splits a complete `multipart/mixed` response, without copying. A streaming parser allocates
//! headers for each part, which costs many times as much as decoding a small message.

use bytes::Bytes;
use httparse::{EMPTY_HEADER, Status, parse_headers};
use memchr::{memchr, memmem::Finder};

use super::Response;
use crate::{Error, Result};

const HEADERS_MAX: usize = 32;

/// One part of a response.
pub(crate) struct Part<'a> {
    pub content_type: Option<&'a str>,
    pub body: Bytes,
}

impl Response {
    pub fn parts(&self) -> Result<Vec<Part<'_>>> {
        let content_type: mime::Mime = self.required("content-type")?;
        let boundary = content_type.get_param(mime::BOUNDARY);
        let boundary = boundary.ok_or_else(|| Error::unexpected("isn't multipart"))?;
        split(&self.body, boundary.as_str()).ok_or_else(|| Error::unexpected("is malformed"))
    }
}

fn split<'a>(body: &'a Bytes, boundary: &str) -> Option<Vec<Part<'a>>> {
    let delimiter = format!("\r\n--{boundary}");
    let finder = Finder::new(&delimiter);
    // The first delimiter may have no line break before it.
    let mut rest = match body.strip_prefix(delimiter.trim_start().as_bytes()) {
        Some(rest) => rest,
        None => body.get(finder.find(body)? + delimiter.len()..)?,
    };
    let mut headers = [EMPTY_HEADER; HEADERS_MAX];
    let mut parts = Vec::new();
    while !rest.starts_with(b"--") {
        let (part, after) = rest.split_at(finder.find(rest)?);
        let (padding, part) = part.split_at(memchr(b'\n', part)? + 1);
        let Ok(Status::Complete((length, headers))) = parse_headers(part, &mut headers) else {
            return None;
        };
        if !padding.trim_ascii().is_empty() {
            return None;
        }
        let header = headers.iter().find(|one| one.name.eq_ignore_ascii_case("content-type"));
        let content_type = header.and_then(|one| str::from_utf8(one.value).ok());
        parts.push(Part { content_type, body: body.slice_ref(part.get(length..)?) });
        rest = after.get(delimiter.len()..)?;
    }
    Some(parts)
}
