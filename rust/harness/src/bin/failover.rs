//! Counts in three streams until standard input ends, and checks what readers get. A reader prints
//! its stream's name as it advances. `tests/rust/failover_test.ts` kills nodes meanwhile.

use std::time::Duration;

use futures::{StreamExt, TryStreamExt, future::try_join_all, stream};
use tokio::{io::AsyncReadExt, time::sleep};
use ursula_client::{Client, Condition, JsonStream, Position, Result};

#[tokio::main]
async fn main() -> Result<()> {
    let client = Client::builder(std::env::args().skip(1)).build()?;
    let input = tokio::spawn(async { tokio::io::stdin().read_u8().await });
    let counts = try_join_all(["together", "conditional", "source"].map(async |name| {
        let numbers = client.json(name)?;
        numbers.create().await?;
        let (written, followed) =
            tokio::try_join!(write(&numbers, || !input.is_finished()), read(&numbers))?;
        assert_eq!([followed, read(&numbers).await?], [written; 2], "{name}");
        Result::<u64>::Ok(written)
    }));
    println!("{} messages", counts.await?.iter().sum::<u64>());
    Ok(())
}

async fn write(numbers: &JsonStream<u64>, is_running: impl Fn() -> bool) -> Result<u64> {
    let mut counter = 0..;
    let mut end = Position::default();
    while is_running() {
        match numbers.name() {
            "together" => {
                try_join_all(counter.by_ref().take(20).map(|n| numbers.append(n))).await?;
            }
            "conditional" => {
                end = numbers.append_if(counter.next().unwrap(), Condition::EndsAt(end)).await?;
            }
            _ => {
                let source = stream::iter(counter.by_ref().take(500)).then(async |n| {
                    sleep(Duration::from_millis(1)).await;
                    n
                });
                numbers.append_all(source).await?;
            }
        }
    }
    numbers.close().await?;
    Ok(counter.start)
}

async fn read(numbers: &JsonStream<u64>) -> Result<u64> {
    let mut reader = numbers.read().await?;
    let mut count = 0;
    while let Some(number) = reader.try_next().await? {
        assert_eq!(number, count, "{}", numbers.name());
        count += 1;
        if count % 50 == 0 {
            println!("{}", numbers.name());
        }
    }
    Ok(count)
}
