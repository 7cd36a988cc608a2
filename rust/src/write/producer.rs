//! The queue of a client's writes to one stream. A task on the background runtime sends
//! them, one request at a time.

use std::{
    collections::{BTreeMap, HashMap},
    sync::{Arc, Mutex},
};

use futures::future::OptionFuture;
use tokio::{runtime::Handle, sync::oneshot};

use super::{
    batch::{Batch, Capacity},
    owner::Owner,
    session::Session,
};
use crate::{
    Error, Position, Result,
    lock::lock,
    stream::Remote,
    transport::{Author, Transport, Wait, background},
};

/// Unused producers are kept up to about this number, because a stream stores each producer id.
const IDLE_MAX: usize = 10_000;

type Reply = oneshot::Sender<Result<Position>>;

/// The producers of a client, so that all handles to a stream share one order.
#[derive(Default)]
pub(crate) struct Producers(Mutex<Registry>);

#[derive(Default)]
struct Registry {
    by_path: HashMap<String, Arc<Producer>>,
    /// How many were left after the last eviction.
    kept: usize,
}

impl Producers {
    pub fn of(&self, remote: &Arc<Remote>) -> Arc<Producer> {
        let Registry { by_path, kept } = &mut *lock(&self.0);
        if by_path.len() >= *kept + IDLE_MAX {
            by_path.retain(|_, producer| {
                Arc::strong_count(producer) > 1
                    || producer.session.try_lock().is_ok_and(|session| session.must_fence())
            });
            *kept = by_path.len();
        }
        let create = || {
            let author = Arc::<Author>::default();
            let session = Session::new(remote.clone(), author.clone()).into();
            let transport = remote.transport.clone();
            Arc::new(Producer { queue: Mutex::default(), session, author, transport })
        };
        by_path.entry(remote.paths.key.clone()).or_insert_with(create).clone()
    }
}

pub(crate) struct Producer {
    queue: Mutex<Queue>,
    session: tokio::sync::Mutex<Session>,
    author: Arc<Author>,
    transport: Arc<Transport>,
}

#[derive(Default)]
struct Queue {
    /// By ticket. Each belongs to a live future, so callers bound the queue's memory.
    waiting: BTreeMap<u64, (Batch, Reply)>,
    last_ticket: u64,
    has_task: bool,
    /// Whether this client may have deleted the stream since the last request.
    was_deleted: bool,
}

impl Queue {
    fn note_wait(&mut self, wait: Wait) {
        let owner = Owner::behind(wait);
        for (batch, _) in self.waiting.values_mut() {
            batch.owner.get_or_insert_with(|| owner.clone());
        }
    }
}

impl Producer {
    /// Queues a batch on the first poll, and returns the position after it.
    pub(super) async fn write(self: &Arc<Self>, batch: Batch) -> Result<Position> {
        let (reply, result) = oneshot::channel();
        let _ticket = self.enqueue(batch, reply, background()?);
        result.await.unwrap_or_else(|_| {
            Err(Error::unreachable("the task that sends the appends has panicked")
                .maybe_applied_if(true))
        })
    }

    /// Makes the next request begin a new epoch, because a new stream knows no sequence numbers.
    pub(crate) fn note_deletion(&self) {
        lock(&self.queue).was_deleted = true;
    }

    fn enqueue(self: &Arc<Self>, mut batch: Batch, reply: Reply, runtime: Handle) -> Ticket<'_> {
        let mut queue = lock(&self.queue);
        if queue.has_task && self.author.is_waiting() {
            batch.owner = Some(Owner::from_now(self.transport.clone(), &runtime));
        }
        queue.last_ticket += 1;
        let number = queue.last_ticket;
        queue.waiting.insert(number, (batch, reply));
        let has_task = queue.has_task;
        drop(queue);
        if !has_task {
            // The detour through the caller's runtime lets its next appends join the first request.
            let starter = Starter { producer: self.clone(), runtime };
            tokio::spawn(async move { drop(starter) });
        }
        Ticket { producer: self, number }
    }

    /// Takes the batches for the next request. If there are none, the task has to end.
    fn dequeue(&self) -> Option<(Vec<Batch>, Vec<Reply>)> {
        let mut queue = lock(&self.queue);
        queue.has_task = !queue.waiting.is_empty();
        if let Some(wait) = self.author.take_report() {
            queue.note_wait(wait);
        }
        let (_, (first, reply)) = queue.waiting.pop_first()?;
        let mut capacity = Capacity::new(&first.options);
        let mut fits = |batch: &Batch| batch.messages.iter().all(|message| capacity.take(message));
        let has_room = fits(&first);
        let (mut batches, mut replies) = (vec![first], vec![reply]);
        while has_room
            && let Some(entry) = queue.waiting.first_entry()
            && batches.last().is_some_and(|last| last.combines_with(&entry.get().0))
            && fits(&entry.get().0)
        {
            let (batch, reply) = entry.remove();
            batches.push(batch);
            replies.push(reply);
        }
        Some((batches, replies))
    }
}

/// Removes a batch from the queue when its future is dropped.
struct Ticket<'a> {
    producer: &'a Producer,
    number: u64,
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        lock(&self.producer.queue).waiting.remove(&self.number);
    }
}

/// Starts the task when it is dropped, which also happens if the caller's runtime shuts down.
struct Starter {
    producer: Arc<Producer>,
    runtime: Handle,
}

impl Drop for Starter {
    fn drop(&mut self) {
        let mut queue = lock(&self.producer.queue);
        let is_needed = !queue.has_task && !queue.waiting.is_empty();
        queue.has_task |= is_needed;
        drop(queue);
        if is_needed {
            self.runtime.spawn(Task { producer: self.producer.clone(), is_done: false }.run());
        }
    }
}

struct Task {
    producer: Arc<Producer>,
    is_done: bool,
}

impl Task {
    async fn run(mut self) {
        let mut session = self.producer.session.lock().await;
        while let Some((batches, mut replies)) = self.producer.dequeue() {
            if std::mem::take(&mut lock(&self.producer.queue).was_deleted) {
                session.restart();
            }
            let owner = batches.first().and_then(|batch| batch.owner.clone());
            self.producer.author.begin(OptionFuture::from(owner.map(Owner::into_wait)).await);
            let all_dropped = async {
                for reply in &mut replies {
                    reply.closed().await;
                }
            };
            let results = tokio::select! {
                results = session.store(&batches) => results,
                () = all_dropped => continue,
            };
            for (reply, result) in replies.into_iter().zip(results) {
                // This only fails if the caller has dropped its future.
                let _ = reply.send(result);
            }
        }
        self.is_done = true;
    }
}

impl Drop for Task {
    /// After a panic, the waiting callers fail, and the next write starts another task.
    fn drop(&mut self) {
        if !self.is_done {
            let mut queue = lock(&self.producer.queue);
            queue.has_task = false;
            queue.waiting.clear();
        }
    }
}
