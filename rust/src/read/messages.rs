//! Splits the response to a read into messages, and finds the position after each.

use std::{ops::Range, vec};

use bytes::Bytes;
use serde_json::value::RawValue;

use crate::{
    Error, Position, Result, format::check_format, position::RECOVERY_STEP, transport::Response,
};

/// Yields each message of a response with the position after it.
#[derive(Default)]
pub(crate) struct Messages {
    body: Bytes,
    ranges: vec::IntoIter<Range<usize>>,
    /// The position before the next message.
    position: Position,
    end: Position,
    /// Whether sizes add up to offsets. They don't across a recovery, or if a proxy rewrites JSON.
    is_exact: bool,
}

impl Messages {
    /// Checks that the body has all messages from `start` to the response's offset.
    pub fn parse(response: &Response, start: Option<u64>, is_json: bool) -> Result<Self> {
        let end = response.end()?;
        let start = response.cut()?.map_or(start, |cut| cut.offset);
        let ranges = split(response, is_json)?;
        // The server stores a comma after each JSON message.
        let size: u64 = ranges.iter().map(|one| one.len() as u64 + u64::from(is_json)).sum();
        let first = start.or(response.optional("stream-first-offset")?).unwrap_or(0);
        let missing = end.offset.and_then(|end| end.checked_sub(first)?.checked_sub(size));
        let is_whole = missing.is_some_and(|missing| missing % RECOVERY_STEP == 0);
        // From the beginning, a compacted stream returns its rows, which have no offsets.
        let are_rows = response.header("etag").is_some_and(|tag| tag.contains(":rows:"));
        let has_offsets = !is_json || start.is_some() || (is_whole && !are_rows);
        // An app's own proxy may remove fields, so complete JSON can be shorter.
        let is_rewritten = is_json && size > 0 && missing.is_some();
        if has_offsets && !is_whole && !is_rewritten {
            return Err(Error::unexpected("has a body that doesn't match its offsets"));
        }
        Ok(Self {
            body: response.body.clone(),
            ranges: ranges.into_iter(),
            position: end.moved_to(has_offsets.then_some(first)),
            end,
            is_exact: missing == Some(0),
        })
    }

    /// Whether offsets jump at an unknown place among the messages.
    pub fn spans_recovery(&self) -> bool {
        let has_offsets = self.position.offset.is_some();
        has_offsets && self.ranges.len() > 1 && self.position.recoveries() != self.end.recoveries()
    }

    pub fn position(&self) -> &Position {
        &self.position
    }
}

impl Iterator for Messages {
    type Item = (Bytes, Position);

    fn next(&mut self) -> Option<Self::Item> {
        let message = self.body.slice(self.ranges.next()?);
        match &mut self.position.offset {
            _ if self.ranges.len() == 0 => self.position = self.end.clone(),
            Some(offset) if self.is_exact => *offset += message.len() as u64 + 1,
            Some(_) => self.position.skip += 1,
            // The rows of a compacted stream can only be read again as a whole.
            None => {}
        }
        Some((message, self.position.clone()))
    }
}

fn split(response: &Response, is_json: bool) -> Result<Vec<Range<usize>>> {
    if response.status == 204 {
        return Ok(Vec::new());
    }
    check_format(&response.required::<String>("content-type")?, is_json)?;
    let body = &response.body;
    if !is_json {
        return Ok(Vec::from_iter((!body.is_empty()).then_some(0..body.len())));
    }
    let ranges = response.json::<Vec<&RawValue>>()?.into_iter().map(|value| {
        let start = value.get().as_ptr().addr() - body.as_ptr().addr();
        start..start + value.get().len()
    });
    Ok(ranges.collect())
}
