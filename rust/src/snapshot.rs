//! Catches up without reading all history: snapshots, checkpoints and the newest messages.

use bytes::Bytes;
use reqwest::Method;
use serde::{
    Serialize,
    de::{DeserializeOwned, IgnoredAny},
};

use crate::{
    Decode, DurableStream, Error, Format, Position, Result,
    format::{BYTES_TYPE, JSON_TYPE, check_format, from_json, is_json, to_json},
    read::Messages,
    transport::{Part, Resource, Response},
};

/// The state that results from all messages before a position.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Snapshot {
    /// The state.
    pub data: Bytes,
    /// The position from which to resume reading.
    pub position: Position,
    /// In the last good state of a fold: why it can't process the next message.
    pub fold_error: Option<String>,
}

impl Snapshot {
    /// Deserializes the state. An empty one counts as `null`.
    ///
    /// # Errors
    ///
    /// `unreadable_message` if it isn't an `S`.
    pub fn json<S: DeserializeOwned>(&self) -> Result<S> {
        from_json(if self.data.is_empty() { b"null" } else { &self.data })
    }

    pub(crate) fn parse(response: Response) -> Result<Self> {
        // The server says so if a state is empty.
        let is_empty = response.status == 204 || response.header("content-length") == Some("0");
        if !is_empty && is_json(&response.required::<String>("content-type")?) {
            response.json::<IgnoredAny>()?;
        }
        Ok(Self {
            position: response.end()?,
            fold_error: response.optional("stream-fold-error")?,
            data: response.body,
        })
    }
}

/// The result of [`DurableStream::last`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Page<T> {
    /// Consecutive messages, oldest first.
    pub messages: Vec<T>,
    /// The position from which to resume reading.
    pub position: Position,
}

impl<F: Format> DurableStream<F> {
    /// Stores a JSON snapshot, and **deletes all messages before `position`** as soon as
    /// subscriptions have processed them. Returns true once it is stored, and false if there is
    /// another snapshot at this position or a later one.
    pub async fn publish_snapshot<S>(&self, state: &S, position: &Position) -> Result<bool>
    where
        S: Serialize + ?Sized,
    {
        self.put_state(Resource::Snapshot, JSON_TYPE, to_json(state)?.into(), position).await
    }

    /// Like [`publish_snapshot`](Self::publish_snapshot), for a binary state.
    pub async fn publish_snapshot_bytes(
        &self,
        state: impl Into<Bytes>,
        position: &Position,
    ) -> Result<bool> {
        self.put_state(Resource::Snapshot, BYTES_TYPE, state.into(), position).await
    }

    /// Caches a JSON state for readers that [start at the checkpoint](crate::Read::start_at_checkpoint).
    /// The stream keeps its messages. Returns false if it has a later checkpoint or snapshot.
    ///
    /// # Errors
    ///
    /// `history_limited` if retention applies to the stream.
    pub async fn save_checkpoint<S>(&self, state: &S, position: &Position) -> Result<bool>
    where
        S: Serialize + ?Sized,
    {
        self.put_state(Resource::CheckpointAt, JSON_TYPE, to_json(state)?.into(), position).await
    }

    /// Like [`save_checkpoint`](Self::save_checkpoint), for a binary state.
    pub async fn save_checkpoint_bytes(
        &self,
        state: impl Into<Bytes>,
        position: &Position,
    ) -> Result<bool> {
        self.put_state(Resource::CheckpointAt, BYTES_TYPE, state.into(), position).await
    }

    /// Deletes the checkpoint. Returns false if there was none, also after a retry.
    pub async fn delete_checkpoint(&self) -> Result<bool> {
        let request = self.remote.request_for(Method::DELETE, Resource::Checkpoint)?;
        match self.remote.send(&request).await {
            Err(error) if error.status() == Some(404) || error.is_gone() => Ok(false),
            response => response.map(|_| true),
        }
    }

    async fn put_state(
        &self,
        resource: fn(u64) -> Resource,
        content_type: &str,
        data: Bytes,
        at: &Position,
    ) -> Result<bool> {
        let Some(offset) = at.offset.filter(|_| at.skip == 0) else {
            return Err(Error::invalid("this position has no exact offset: use a later one"));
        };
        let request = self.remote.request_for(Method::PUT, resource(offset))?;
        let request = request.header("stream-incarnation", at.incarnation());
        match self.remote.send(&request.body(content_type, data)).await {
            Err(error) if matches!(error.code(), "snapshot_conflict" | "offset_trimmed") => {
                Ok(false)
            }
            response => response.map(|_| true),
        }
    }
}

impl<F: Decode> DurableStream<F> {
    /// Returns the newest `count` messages, or fewer if they exceed 4 MiB.
    pub async fn last(&self, count: usize) -> Result<Page<F::Message>> {
        let request = self.remote.request(Method::GET).query("last", Some(count));
        // Only parts keep messages of bytes apart. For JSON, they would only cost time.
        let accept = (!F::IS_JSON).then_some("multipart/mixed");
        let response = self.remote.send(&request.header("accept", accept)).await?;
        let messages: Vec<_> = if F::IS_JSON {
            let first = response.required("stream-first-offset")?;
            let messages = Messages::parse(&response, Some(first), true)?;
            messages.map(|(message, _)| F::decode(message)).collect::<Result<_>>()?
        } else {
            response.parts()?.into_iter().map(decode::<F>).collect::<Result<_>>()?
        };
        if messages.len() > count {
            return Err(Error::unexpected("has too many messages"));
        }
        Ok(Page { messages, position: response.end()? })
    }
}

pub(crate) fn decode<F: Decode>(part: Part) -> Result<F::Message> {
    let content_type = part.content_type.ok_or_else(|| Error::unexpected("has no content-type"))?;
    check_format(content_type, F::IS_JSON)?;
    F::decode(part.body)
}
