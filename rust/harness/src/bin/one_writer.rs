//! The Rust side of the benchmark `one-writer`. `bench/load/one_writer.ts` does the same.

use std::{fs::read_to_string, time::Instant};

use futures::{future::try_join_all, stream};
use serde::{Deserialize, Serialize};
use ursula_client::{Client, JsonStream, Result};

#[derive(Deserialize)]
struct Plan {
    url: String,
    seconds: u64,
    window: usize,
}

#[derive(Serialize)]
struct Token {
    r#type: &'static str,
    id: &'static str,
    delta: &'static str,
    t: u64,
}

#[tokio::main]
async fn main() -> Result<()> {
    let plan: Plan = serde_json::from_str(&std::env::args().nth(1).unwrap()).unwrap();
    let tokens = Client::new(&plan.url)?.json("bench/one")?;
    tokens.create().await?;
    write(&tokens, &plan).await?;
    let (began, began_cpu) = (Instant::now(), cpu_micros());
    let count = write(&tokens, &plan).await? as f64;
    let figures = serde_json::json!({
        "messages/s": count / began.elapsed().as_secs_f64(),
        "writer µs": (cpu_micros() - began_cpu) / count,
        "peak MB": proc_field("status", "VmHWM:", 0) * 1024.0 / 1e6,
    });
    println!("{figures}");
    Ok(())
}

/// Returns the number of stored messages.
async fn write(tokens: &JsonStream<Token>, plan: &Plan) -> Result<u64> {
    let began = Instant::now();
    let has_time = || began.elapsed().as_secs() < plan.seconds;
    let mut count = 0;
    let mut next = || {
        count += 1;
        Token { r#type: "text-delta", id: "0", delta: " the", t: 10_u64.pow(13) + count }
    };
    if plan.window == 0 {
        tokens.append_all(stream::iter(std::iter::from_fn(|| has_time().then(&mut next)))).await?;
    }
    while has_time() {
        try_join_all((0..plan.window).map(|_| tokens.append(next()))).await?;
    }
    Ok(count)
}

/// User and system time, which Linux counts in ticks of 10 ms.
fn cpu_micros() -> f64 {
    (proc_field("stat", ")", 11) + proc_field("stat", ")", 12)) * 10_000.0
}

fn proc_field(file: &str, after: &str, index: usize) -> f64 {
    let text = read_to_string(format!("/proc/self/{file}")).unwrap();
    text.split_once(after).unwrap().1.split_whitespace().nth(index).unwrap().parse().unwrap()
}
