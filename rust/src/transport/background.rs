//! The runtime that drives the connections, append queues and token providers of all clients.
//!
//! Callers share these. On the runtime of one caller, they would end or stall together with it.

use std::{
    future::poll_fn,
    pin::pin,
    sync::{Mutex, PoisonError},
    thread::available_parallelism,
};

use tokio::runtime::{Builder, Handle, Runtime};

use crate::{Error, Result};

/// Callers parse responses themselves, so a few threads are enough.
const THREADS_MAX: usize = 4;

static RUNTIME: Mutex<Option<Runtime>> = Mutex::new(None);

/// Returns the runtime. Its threads start on first use, and run until the process ends.
pub(crate) fn background() -> Result<Handle> {
    let mut slot = RUNTIME.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(runtime) = &*slot {
        return Ok(runtime.handle().clone());
    }
    // With a single thread, a token provider that blocks would hold up all requests.
    let threads = available_parallelism().map_or(2, |cores| cores.get().clamp(2, THREADS_MAX));
    let runtime = Builder::new_multi_thread()
        .worker_threads(threads)
        .thread_name("ursula-client")
        .enable_all()
        .build()
        .map_err(|cause| Error::unreachable("the client's threads can't start").caused_by(cause))?;
    Ok(slot.insert(runtime).handle().clone())
}

/// Polls a future in the caller's task, but gives its sockets, timers and tasks to the runtime.
pub(super) async fn with_background<T>(future: impl Future<Output = Result<T>>) -> Result<T> {
    let runtime = background()?;
    let mut future = pin!(future);
    poll_fn(|context| {
        let _entered = runtime.enter();
        future.as_mut().poll(context)
    })
    .await
}
