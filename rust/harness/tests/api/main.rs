//! What the contract doesn't cover. `URSULA_URL` names a server without authentication.

mod managing;
mod mock;
mod parts;
mod reading;
mod recoveries;
mod responses;
mod runtimes;
mod token_cache;
mod writing;

use futures::TryStreamExt;
use serde::de::DeserializeOwned;
use ursula_client::{Client, JsonStream, Result};

fn url() -> String {
    std::env::var("URSULA_URL").expect("set URSULA_URL to a test server")
}

fn client() -> Client {
    Client::new(url()).unwrap()
}

fn unique() -> String {
    format!("test-{}", fastrand::u64(..))
}

async fn created<T>() -> JsonStream<T> {
    let stream = client().json(format!("{}/ü ?#%/a", unique())).unwrap();
    assert!(stream.create().await.unwrap());
    stream
}

async fn content<T: DeserializeOwned + 'static>(stream: &JsonStream<T>) -> Vec<T> {
    stream.read().live(false).await.unwrap().try_collect().await.unwrap()
}

fn code<T: std::fmt::Debug>(result: Result<T>) -> String {
    result.unwrap_err().code().into()
}
