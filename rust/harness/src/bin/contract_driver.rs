//! The driver for `tests/contract/`, whose `protocol.ts` defines the commands.

use std::{
    collections::HashMap,
    error::Error as _,
    fmt,
    future::pending,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures::{StreamExt, TryStreamExt, future::join_all, stream};
use serde_json::{Value, json, value::RawValue};
use tokio::{
    io::{AsyncBufReadExt, BufReader, stdin},
    sync::Notify,
    time::{sleep, timeout},
};
use ursula_client::{
    Bytes, CachedToken, Client, Condition, Decode, DurableStream, Encode, Event, Limit, Position,
    Read, Result,
};

const FEATURES: [&str; 4] = ["call control", "json text", "listings", "timed waits"];

#[derive(Default)]
struct Driver {
    client: Mutex<Option<Client>>,
    calls: Mutex<HashMap<Value, Arc<Call>>>,
    /// What the token provider returns, and how often it was called.
    token: Arc<Mutex<(String, u64)>>,
    cache: Mutex<Option<CachedToken>>,
}

#[derive(Default)]
struct Call {
    id: Value,
    cancel: Notify,
    resume: Notify,
}

impl Call {
    fn emit(&self, event: Value) {
        println!("{}", json!({ "id": self.id, "event": event }));
    }

    fn emit_batch(&self, position: &Position, field: &str, value: Value) {
        let mut batch =
            json!({ "messages": [], "offset": position, "skipped": false, "snapshot": null });
        batch[field] = value;
        self.emit(json!({ "batch": batch }));
    }
}

// With one thread, tasks start in the order of their commands.
#[tokio::main(flavor = "current_thread")]
async fn main() {
    let driver = Arc::new(Driver::default());
    let mut lines = BufReader::new(stdin()).lines();
    while let Some(line) = lines.next_line().await.unwrap() {
        let command: Value = serde_json::from_str(&line).unwrap();
        let call = Arc::new(Call { id: command["id"].clone(), ..Call::default() });
        driver.calls.lock().unwrap().insert(call.id.clone(), call.clone());
        let driver = driver.clone();
        tokio::spawn(async move {
            let outcome = tokio::select! {
                result = driver.run_all(&command, &call) => outcome(result),
                () = call.cancel.notified() => json!({ "error": { "kind": "cancelled" } }),
            };
            driver.calls.lock().unwrap().remove(&call.id);
            println!("{}", json!({ "id": call.id, "outcome": outcome }));
        });
    }
}

fn outcome(result: Result<Value>) -> Value {
    match result {
        Ok(value) => json!({ "value": value }),
        Err(error) => json!({ "error": {
            "kind": if error.code() == "source_failed" { "other" } else { "client" },
            "message": format!("{error:?}"),
            "code": error.code(),
            "maybeApplied": error.maybe_applied(),
            "isTokenError": error.source().is_some_and(|source| source.is::<LoginDown>()),
        } }),
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

fn millis(value: &Value) -> Option<Duration> {
    value.as_u64().map(Duration::from_millis)
}

impl Driver {
    async fn run_all(&self, command: &Value, call: &Call) -> Result<Value> {
        let Some(commands) = command["commands"].as_array() else {
            return self.run(command, call).await;
        };
        let results = join_all(commands.iter().map(|one| self.run(one, call))).await;
        Ok(results.into_iter().map(outcome).collect())
    }

    async fn run(&self, command: &Value, call: &Call) -> Result<Value> {
        let other = self.calls.lock().unwrap().get(&command["call"]).cloned();
        match text(&command["op"]) {
            "features" => return Ok(json!(FEATURES)),
            "connect" => self.connect(command)?,
            "reset" => self.calls.lock().unwrap().values().for_each(|one| one.cancel.notify_one()),
            "setToken" => *self.token.lock().unwrap() = (text(&command["token"]).into(), 0),
            "clearToken" => self.cache.lock().unwrap().as_ref().unwrap().clear(),
            "tokenCalls" => return Ok(self.token.lock().unwrap().1.into()),
            "cancel" => other.unwrap_or_default().cancel.notify_one(),
            "resume" => other.unwrap_or_default().resume.notify_one(),
            _ => {
                let client = self.client.lock().unwrap().clone().unwrap();
                return match command["stream"].as_str() {
                    None => on_bucket(&client, command).await,
                    Some(name) if command["op"] == "storeNumber" => {
                        store_number(&client, name, command).await
                    }
                    // Only a JSON stream has this method.
                    Some(name) if command["op"] == "appendAtomically" => {
                        let messages = command["messages"].as_array().unwrap();
                        let condition = Condition::EndsAt(text(&command["ifMatch"]).parse()?);
                        let batch =
                            client.json::<Value>(name)?.append_batch_if(messages, condition);
                        Ok(batch.await?.offset().into())
                    }
                    Some(name) if command["bytes"] == true => {
                        on_stream(client.bytes(name)?, command, call).await
                    }
                    Some(name) if command["jsonText"] == true => {
                        on_stream(client.json::<Box<RawValue>>(name)?, command, call).await
                    }
                    Some(name) => on_stream(client.json::<Value>(name)?, command, call).await,
                };
            }
        }
        Ok(Value::Null)
    }

    fn connect(&self, command: &Value) -> Result<()> {
        let urls = command["urls"].as_array().unwrap().iter().map(text);
        let mut builder = Client::builder(urls).token(text(&command["token"]));
        if let Some(limit) = millis(&command["retryMs"]) {
            builder = builder.retry_for(limit);
        }
        if command["tokenFunction"] == true {
            let state = self.token.clone();
            *state.lock().unwrap() = (text(&command["token"]).into(), 0);
            let provider = move || {
                let (token, calls) = &mut *state.lock().unwrap();
                *calls += 1;
                provide(token.clone())
            };
            builder = if command["cachesToken"] == true {
                let cache = CachedToken::new(provider);
                *self.cache.lock().unwrap() = Some(cache.clone());
                builder.cached_token(cache)
            } else {
                builder.token_provider(provider)
            };
        }
        *self.client.lock().unwrap() = Some(builder.build()?);
        Ok(())
    }
}

#[derive(Debug)]
struct LoginDown(&'static str);

impl fmt::Display for LoginDown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}

impl std::error::Error for LoginDown {}

async fn provide(token: String) -> Result<String, LoginDown> {
    match &*token {
        "throw" => Err(LoginDown("the login is down")),
        "hang" => pending().await,
        "none" => Ok(String::new()),
        _ => Ok(token),
    }
}

async fn on_bucket(client: &Client, command: &Value) -> Result<Value> {
    let bucket = client.bucket(text(&command["bucket"]))?;
    let setting = |name: &str| command[name].as_u64().map(|value| (value > 0).then_some(value));
    let folder = &command["folder"];
    Ok(match text(&command["op"]) {
        "configure" => {
            let mut create = bucket.create();
            if let Some(seconds) = setting("defaultTtlSeconds") {
                create = create.default_ttl(seconds.map(Duration::from_secs));
            }
            if let Some(bytes) = setting("folderQuota") {
                create = create.folder_quota(bytes);
            }
            create.await.map(drop)?.into()
        }
        "setQuota" => bucket.set_quota(text(folder), setting("quota").flatten()).await?.into(),
        "usage" => {
            let usage = bucket.usage(text(folder)).await?;
            json!({ "bytes": usage.bytes, "quota": usage.folder_quota })
        }
        "list" => json!(bucket.streams("").map_ok(|one| one.name).try_collect::<Vec<_>>().await?),
        op => panic!("unknown command {op}"),
    })
}

async fn store_number(client: &Client, name: &str, command: &Value) -> Result<Value> {
    let number: f64 = text(&command["number"]).parse().unwrap();
    let value = HashMap::from([("order", HashMap::from([("total", [1.0, number])]))]);
    let stream = client.json::<HashMap<&str, HashMap<&str, [f64; 2]>>>(name)?;
    match command["offset"].as_str() {
        Some(offset) => drop(stream.publish_snapshot(&value, &offset.parse()?).await?),
        None => drop(stream.append(value).await?),
    }
    Ok(Value::Null)
}

fn limit<T>(value: &Value, of: fn(u64) -> T) -> Option<Limit<T>> {
    match value.as_str() {
        Some("inherit") => Some(Limit::Inherit),
        Some("unlimited") => Some(Limit::Unlimited),
        _ => value.as_u64().map(|number| (number > 0).then(|| of(number)).into()),
    }
}

/// Converts between a message and its form in the driver's protocol.
trait Plain {
    fn from_plain(value: &Value) -> Self;
    fn into_plain(self) -> Value;
}

impl Plain for Value {
    fn from_plain(value: &Value) -> Self {
        value.clone()
    }
    fn into_plain(self) -> Value {
        self
    }
}

impl Plain for Box<RawValue> {
    fn from_plain(value: &Value) -> Self {
        RawValue::from_string(text(value).into()).unwrap()
    }
    fn into_plain(self) -> Value {
        self.get().into()
    }
}

impl Plain for Bytes {
    fn from_plain(value: &Value) -> Self {
        text(value).to_owned().into()
    }
    fn into_plain(self) -> Value {
        String::from_utf8_lossy(&self).into()
    }
}

async fn on_stream<F, M>(stream: DurableStream<F>, command: &Value, call: &Call) -> Result<Value>
where
    F: Decode<Message = M> + Encode<M> + 'static,
    M: Plain,
{
    Ok(match text(&command["op"]) {
        "create" => stream.create().await.map(drop)?.into(),
        "createWith" => {
            let messages = command["messages"].as_array().unwrap().iter().map(M::from_plain);
            stream.create_with(messages).await?.into()
        }
        "close" => stream.close().await.map(drop)?.into(),
        "delete" => stream.delete().await?.into(),
        "retain" => match limit(&command["maxAgeSeconds"], Duration::from_secs) {
            Some(age) => stream.set_max_age(age).await?.into(),
            None => stream.set_max_bytes(limit(&command["maxBytes"], |n| n).unwrap()).await?.into(),
        },
        "append" => {
            let message = M::from_plain(&command["message"]);
            let append = match (command["ifMatch"].as_str(), command["seq"].as_str()) {
                (Some(end), _) => stream.append_if(message, Condition::EndsAt(end.parse()?)),
                (_, Some(seq)) => stream.append_if(message, Condition::Seq(seq.into())),
                _ => stream.append(message),
            };
            append.await?.offset().into()
        }
        "appendSource" => {
            let messages = command["messages"].as_array().unwrap();
            let mut items: Vec<_> = messages.iter().map(M::from_plain).map(Ok).collect();
            items.extend((command["fails"] == true).then(|| Err("the source failed".to_owned())));
            let source = stream::iter(items).then(|item| async {
                sleep(Duration::from_millis(5)).await;
                item
            });
            stream.try_append_all(source).await.map(drop)?.into()
        }
        "read" => read(stream, command, call).await?.into(),
        "loop" => {
            let mut reader = start(&stream, command, call).await?.live(false).await?;
            while let Some(next) = reader.next().await {
                let (field, value) = match next {
                    Err(gap) if gap.code() == "messages_skipped" && command["onGap"] == true => {
                        ("skipped", true.into())
                    }
                    next => ("messages", json!([next?.into_plain()])),
                };
                call.emit_batch(reader.position(), field, value);
            }
            Value::Null
        }
        "last" => {
            let page = stream.last(command["count"].as_u64().unwrap() as usize).await?;
            page.messages.into_iter().map(M::into_plain).collect()
        }
        "state" if command["lenient"] == true => stream.last_good_state().await?.json()?,
        "state" => stream.state().await?.json()?,
        "setFold" => {
            let mut set =
                stream.set_fold(command["builtin"].as_str().unwrap_or("json-merge-patch"));
            if command["replace"] == true {
                set = set.replace();
            }
            if command["discardState"] == true {
                set = set.discard_state();
            }
            set.await?.into()
        }
        op @ ("publishSnapshot" | "saveCheckpoint") => {
            let parts = [&command["offset"], &command["incarnation"]].map(Value::as_str);
            let position = parts.into_iter().flatten().collect::<Vec<_>>().join("~").parse()?;
            match op {
                "publishSnapshot" => stream.publish_snapshot(&command["state"], &position).await?,
                _ => stream.save_checkpoint(&command["state"], &position).await?,
            }
            .into()
        }
        "deleteCheckpoint" => stream.delete_checkpoint().await?.into(),
        "pendingSnapshot" => {
            stream.info().await?.unwrap().pending_snapshot.map(|at| at.offset()).into()
        }
        op => panic!("unknown command {op}"),
    })
}

/// Returns a reader at the command's `from`, and emits the state of a fold.
async fn start<F: Decode>(
    stream: &DurableStream<F>,
    command: &Value,
    call: &Call,
) -> Result<Read<F>> {
    Ok(match command["from"].as_str().unwrap_or("-1") {
        "checkpoint" => stream.read().start_at_checkpoint(),
        "state" => {
            let state = stream.last_good_state().await?;
            call.emit_batch(&state.position, "snapshot", state.json()?);
            stream.read().start_at(state.position)
        }
        offset => stream.read().start_at(offset.parse()?),
    })
}

/// Emits a batch for each event. `stopAfter` and `pauseAfter` count those with a message.
async fn read<F>(stream: DurableStream<F>, command: &Value, call: &Call) -> Result<()>
where
    F: Decode<Message: Plain> + 'static,
{
    let mut read = start(&stream, command, call).await?.live(command["live"] != false);
    if let Some(bytes) = command["maxBytes"].as_u64() {
        read = read.max_bytes(bytes as usize);
    }
    let mut events = read.await?.events();
    let limit = millis(&command["timeoutMs"]).unwrap_or(Duration::MAX);
    let mut count = 0;
    while command["stopAfter"] != count {
        let Ok(next) = timeout(limit, events.try_next()).await else {
            call.emit(json!({ "timeout": true }));
            continue;
        };
        let Some(event) = next? else { break };
        let position = events.position();
        match event {
            Event::Message(message) => {
                call.emit_batch(position, "messages", json!([message.into_plain()]));
                count += 1;
                if command["pauseAfter"] == count {
                    call.resume.notified().await;
                }
            }
            Event::Snapshot(state) => call.emit_batch(position, "snapshot", state.json()?),
            Event::Gap => call.emit_batch(position, "skipped", true.into()),
            Event::Disconnected(reason) => call.emit(json!({ "wait": reason.code() })),
            Event::Reconnected => call.emit(json!({ "wait": null })),
            _ => call.emit_batch(position, "messages", json!([])),
        }
    }
    Ok(())
}
