use std::{
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    time::Duration,
};

use futures::stream;
use serde_json::{Value, json};
use ursula_client::Event;

use super::{mock::*, *};

const COMPLETE: [&str; 2] = ["stream-up-to-date: true", "stream-closed: true"];

#[tokio::test]
async fn live_text_arrives_byte_for_byte() -> Result<()> {
    let stream = client().bytes(unique())?.with_content_type("text/plain")?;
    stream.create().await?;
    stream.append("old").await?;
    let reader = stream.read().start_at_end().await?;
    let chunks = tokio::spawn(reader.try_collect::<Vec<_>>());
    let text = "é🐻\r\n\r \n".as_bytes();
    stream.append_all(stream::iter(text.chunks(1).chain([&[][..]]))).await?;
    stream.close().await?;
    assert_eq!(chunks.await.unwrap()?.concat(), text);
    assert_eq!(code(client().json::<u8>(stream.name())?.read().await), "content_type_mismatch");
    Ok(())
}

#[tokio::test]
async fn a_reader_reports_what_it_cannot_yield_and_continues() -> Result<()> {
    let stream = created::<Value>().await;
    stream.publish_snapshot(&0, &stream.append(json!(1)).await?).await?;
    stream.append_all(stream::iter([json!("two"), json!(3)])).await?;
    let mut reader = client().json::<u8>(stream.name())?.read().await?;
    assert_eq!(code(reader.try_next().await), "snapshot_ignored");
    assert_eq!(code(reader.try_next().await), "unreadable_message");
    assert_eq!(reader.try_next().await?, Some(3));
    Ok(())
}

#[tokio::test]
async fn a_bootstrap_has_the_snapshot_and_later_messages() -> Result<()> {
    let numbers = created::<u8>().await;
    assert_eq!(numbers.bootstrap().await?.snapshot, None);
    assert!(numbers.last(1).await?.messages.is_empty());
    let first = numbers.append(1).await?;
    let after_two = numbers.append(2).await?;
    let end = numbers.append_all(stream::iter([3, 4])).await?;
    assert!(numbers.publish_snapshot_bytes("\r\n--", &after_two).await?);
    assert!(!numbers.publish_snapshot(&1, &first).await?);
    let found = numbers.bootstrap().await?;
    assert_eq!(found.snapshot.unwrap().data, "\r\n--");
    assert_eq!((found.messages, found.position), (vec![3, 4], end));
    Ok(())
}

#[tokio::test]
async fn a_large_bootstrap_has_all_messages() -> Result<()> {
    let texts = created::<String>().await;
    let all: Vec<_> = (0..100).map(|n| format!("{n:01000}")).collect();
    let first = texts.append(String::new()).await?;
    let end = texts.append_all(stream::iter(all.clone())).await?;
    assert_eq!(texts.bootstrap().await?.messages[1..], all);
    assert!(texts.publish_snapshot(&all, &first).await?);
    let found = texts.bootstrap().await?;
    assert_eq!(found.snapshot.unwrap().json::<Vec<String>>()?, all);
    assert_eq!((found.messages, found.position), (all, end));
    Ok(())
}

#[tokio::test]
async fn a_large_bootstrap_keeps_messages_of_bytes_apart() -> Result<()> {
    let chunks = client().bytes(format!("{}/a", unique()))?;
    chunks.create().await?;
    let all = [1, 2, 3].map(|byte| vec![byte; 1_500_000]);
    for chunk in all.clone() {
        chunks.append(chunk).await?;
    }
    assert!(chunks.bootstrap().await?.messages == all);
    Ok(())
}

#[tokio::test]
async fn a_fold_has_the_state_at_the_end() -> Result<()> {
    let stream = created::<Value>().await;
    stream.set_fold("json-merge-patch").await?;
    let end = stream.append_all(stream::iter([json!({ "a": 1 }), json!({ "b": 2 })])).await?;
    let state = stream.state().await?;
    assert_eq!((state.json()?, state.position), (json!({ "a": 1, "b": 2 }), end));
    Ok(())
}

#[tokio::test]
async fn positions_resume_within_json_that_a_proxy_has_shortened() -> Result<()> {
    let proxy = mock(|_| response(200, 60, &COMPLETE, "[1,2,3]")).await;
    let numbers = proxy.build()?.json::<u8>("a")?;
    let mut saved = json!("0".repeat(20));
    for expected in 1..=3 {
        let mut reader = numbers.read().start_at(serde_json::from_value(saved).unwrap()).await?;
        assert_eq!(reader.try_next().await?, Some(expected));
        saved = json!(reader.position());
    }
    Ok(())
}

#[tokio::test]
async fn a_reader_fetches_nothing_ahead_of_a_slow_consumer() -> Result<()> {
    static END: AtomicU64 = AtomicU64::new(0);
    let endless = mock(|_| response(200, END.fetch_add(2, Relaxed) + 2, &[], "[1]")).await;
    let mut reader = endless.build()?.json::<u8>("a")?.read().await?;
    for count in 1..=3 {
        reader.try_next().await?;
        tokio::time::sleep(Duration::from_millis(50)).await;
        assert_eq!(END.load(Relaxed), 2 * count);
    }
    Ok(())
}

#[tokio::test]
async fn a_binary_checkpoint_starts_a_live_reader_and_keeps_the_messages() -> Result<()> {
    let numbers = created::<u32>().await;
    let end = numbers.append(1).await?;
    assert!(numbers.save_checkpoint_bytes(vec![0xff], &end).await?);
    let mut events = numbers.read().start_at_checkpoint().await?.events();
    let Some(Event::Snapshot(state)) = events.try_next().await? else { panic!("no checkpoint") };
    assert_eq!((&*state.data, &state.position), (&[0xff][..], &end));
    assert!(matches!(events.try_next().await?, Some(Event::UpToDate)));
    numbers.append(2).await?;
    assert!(matches!(events.try_next().await?, Some(Event::Message(2))));
    assert_eq!(content(&numbers).await, [1, 2]);
    Ok(())
}
