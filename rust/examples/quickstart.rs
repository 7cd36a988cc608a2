//! Appends to `demo/rust`, and prints what it reads back.
//!
//! ```sh
//! cargo run --example quickstart -- http://127.0.0.1:4437
//! ```

use futures::TryStreamExt;
use serde::{Deserialize, Serialize};
use ursula_client::{Client, Result};

#[derive(Serialize, Deserialize)]
struct Greeting {
    text: String,
}

#[tokio::main]
async fn main() -> Result<()> {
    let url = std::env::args().nth(1).unwrap_or("http://127.0.0.1:4437".into());
    let greetings = Client::new(url)?.json::<Greeting>("demo/rust")?;
    greetings.create().await?;
    greetings.append(Greeting { text: "Hello from Rust".into() }).await?;

    let mut reader = greetings.read().live(false).await?;
    while let Some(greeting) = reader.try_next().await? {
        println!("{}", greeting.text);
    }
    Ok(())
}
