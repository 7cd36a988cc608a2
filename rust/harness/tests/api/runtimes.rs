//! Callers that share a client, but not a Tokio runtime.

use std::{
    sync::atomic::{AtomicBool, Ordering::SeqCst},
    thread,
    time::Duration,
};

use futures::FutureExt;
use tokio::{
    runtime::{Builder, Runtime},
    time::{sleep, timeout},
};

use super::*;

fn runtime() -> Runtime {
    Builder::new_current_thread().enable_all().build().unwrap()
}

/// Without retries, a connection that depends on another runtime fails the call.
fn impatient() -> ursula_client::ClientBuilder {
    Client::builder([url()]).retry_for(Duration::ZERO)
}

#[test]
fn appends_succeed_with_a_runtime_for_each_call() -> Result<()> {
    let numbers = impatient().build()?.json::<u32>(unique())?;
    runtime().block_on(numbers.create().into_future())?;
    let threads = [0, 20, 40, 60].map(|first| {
        let numbers = numbers.clone();
        thread::spawn(move || {
            (first..first + 20).try_for_each(|n| runtime().block_on(numbers.append(n)).map(drop))
        })
    });
    threads.into_iter().try_for_each(|thread| thread.join().unwrap())?;
    let mut stored = runtime().block_on(content(&numbers));
    stored.sort();
    assert!(stored.into_iter().eq(0..80));
    Ok(())
}

#[test]
fn a_runtime_that_stays_alive_without_running_holds_up_nobody() -> Result<()> {
    let numbers = impatient().build()?.json::<u32>(unique())?;
    let (idle, other) = (runtime(), runtime());
    idle.block_on(numbers.create().into_future())?;
    let mut first = numbers.append(1);
    assert!(idle.block_on(async { (&mut first).now_or_never() }).is_none());
    other.block_on(async {
        timeout(Duration::from_secs(30), numbers.append(2)).await.unwrap()?;
        assert_eq!(content(&numbers).await, [1, 2]);
        first.await.map(drop)
    })
}

#[test]
fn an_append_finishes_in_another_runtime_than_its_first() -> Result<()> {
    let numbers = runtime().block_on(created::<u32>());
    let mut append = numbers.append(1);
    assert!(runtime().block_on(async { (&mut append).now_or_never() }).is_none());
    runtime().block_on(async { timeout(Duration::from_secs(30), append).await.unwrap() })?;
    assert_eq!(runtime().block_on(content(&numbers)), [1]);
    Ok(())
}

#[test]
fn the_refresh_of_a_token_outlives_the_runtime_of_its_caller() -> Result<()> {
    static IS_REFRESHED: AtomicBool = AtomicBool::new(false);
    let provider = || async {
        sleep(Duration::from_millis(50)).await;
        IS_REFRESHED.store(true, SeqCst);
        Ok::<_, String>("token".into())
    };
    let numbers = impatient().token_provider(provider).build()?.json::<u32>(unique())?;
    assert!(runtime().block_on(async { numbers.info().now_or_never() }).is_none());
    assert!((0..3000).any(|_| {
        thread::sleep(Duration::from_millis(10));
        IS_REFRESHED.load(SeqCst)
    }));
    Ok(())
}
