use std::{cell::Cell, error::Error, time::Duration};

use futures::{
    StreamExt,
    future::{join_all, try_join_all},
    stream,
};
use serde_json::value::RawValue;
use tokio::{runtime::Runtime, time::timeout};
use ursula_client::Condition;

use super::{mock::*, *};

#[tokio::test(flavor = "multi_thread")]
async fn appends_and_sources_keep_their_order_across_requests() -> Result<()> {
    let numbers = created::<u32>().await;
    let writer = numbers.clone();
    let task = tokio::spawn(async move {
        try_join_all((0..20_000).map(|n| writer.append(n))).await?;
        writer.append_all(stream::iter(20_000..40_000)).await
    });
    task.await.unwrap()?;
    assert!(content(&numbers).await.into_iter().eq(0..40_000));
    Ok(())
}

#[tokio::test]
async fn combined_appends_return_the_positions_of_readers() -> Result<()> {
    let stream = created::<Box<RawValue>>().await;
    let values = ["1", r#"[ "é \" \\", 2 ]"#, "[]"].map(|text| RawValue::from_string(text.into()));
    let ends = try_join_all(values.map(|value| stream.append(value.unwrap()))).await?;
    let mut reader = stream.read().await?;
    for (end, text) in ends.iter().zip(["1", r#"["é \" \\",2]"#, "[]"]) {
        assert_eq!(reader.try_next().await?.unwrap().get(), text);
        assert_eq!(reader.position(), end);
    }
    Ok(())
}

#[tokio::test]
async fn a_conditional_batch_is_stored_whole_or_not_at_all() -> Result<()> {
    let stream = created::<Vec<u32>>().await;
    let start = Condition::EndsAt(stream.append(vec![]).await?);
    let events: Vec<_> = (0..20_000).map(|n| vec![n; 8]).collect();
    let end = stream.append_batch_if(&events, start.clone()).await?;
    let stale = stream.append_batch_if(&events, start).await.unwrap_err();
    assert_eq!((stale.code(), stale.position()), ("offset_mismatch", Some(&end)));
    let empty = stream.append_batch_if(&events[..0], Condition::EndsAt(end));
    assert_eq!(code(empty.await), "invalid_input");
    assert_eq!(content(&stream).await[1..], events);
    Ok(())
}

#[tokio::test]
async fn a_batch_that_is_too_large_is_not_split() -> Result<()> {
    let mut responses = [refusal(413, 0, "payload_too_large")].into_iter();
    let client = mock(move |_| responses.next().unwrap_or(response(200, 4, &[], ""))).await;
    let stream = client.build()?.json::<u32>("a/b")?;
    let batch = stream.append_batch_if([1, 2], Condition::Seq("1".into()));
    assert_eq!(code(batch.await), "payload_too_large");
    Ok(())
}

#[tokio::test]
async fn a_refused_message_fails_no_other_caller() -> Result<()> {
    let stream = client().bytes(unique())?;
    stream.create().await?;
    let results = join_all(["a", "", "b", "c"].map(|text| stream.append(text))).await;
    assert_eq!(results.iter().map(Result::is_ok).collect::<Vec<_>>(), [true, false, true, true]);
    assert_eq!(stream.last(9).await?.messages, ["a", "b", "c"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn dropped_appends_neither_repeat_nor_overtake() -> Result<()> {
    let numbers = created::<u64>().await;
    let mut confirmed = Vec::new();
    for n in 0..600 {
        let mut append = numbers.append(n);
        if n % 3 == 0 {
            append.await?;
            confirmed.push(n);
        } else {
            futures::FutureExt::now_or_never(&mut append);
            std::thread::sleep(Duration::from_micros(3 * n));
        }
    }
    let stored = content(&numbers).await;
    assert!(stored.is_sorted_by(|one, next| one < next), "{stored:?}");
    assert!(confirmed.iter().all(|n| stored.contains(n)));
    Ok(())
}

#[test]
fn a_client_outlives_a_runtime_with_an_append_in_progress() -> Result<()> {
    let numbers = Runtime::new().unwrap().block_on(created::<u8>());
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    runtime.block_on(async { futures::FutureExt::now_or_never(numbers.append(1)) });
    drop(runtime);
    Runtime::new().unwrap().block_on(async {
        numbers.append(2).await?;
        assert_eq!(content(&numbers).await, [2]);
        Ok(())
    })
}

#[tokio::test]
async fn a_close_stops_a_writer_whose_source_is_idle() -> Result<()> {
    let numbers = created::<u8>().await;
    let (written, closed) =
        tokio::join!(numbers.append_all(stream::iter([1]).chain(stream::pending())), async {
            numbers.read().await?.try_next().await?;
            numbers.close().await
        });
    let error = written.unwrap_err();
    assert_eq!((error.code(), error.maybe_applied()), ("stream_closed", true));
    closed.map(drop)
}

#[tokio::test]
async fn a_writer_returns_the_error_of_its_source() {
    let numbers = created::<u8>().await;
    let source = stream::iter(["1", "x", "2"].map(str::parse::<u8>));
    let error = numbers.try_append_all(source).await.unwrap_err();
    assert!(error.source().unwrap().is::<std::num::ParseIntError>());
    assert_eq!(content(&numbers).await, [1]);
}

#[tokio::test]
async fn a_writer_stops_polling_its_source_while_the_server_is_slow() -> Result<()> {
    let busy = mock(|_| response(429, 0, &[], "")).await;
    let stream = busy.retry_for(Duration::MAX).build()?.bytes("a")?;
    let bytes = Cell::new(0);
    let source = stream::repeat([0; 4096]).inspect(|chunk| bytes.set(bytes.get() + chunk.len()));
    timeout(Duration::from_millis(500), stream.append_all(source)).await.unwrap_err();
    assert!((1..=1 << 20).contains(&bytes.get()));
    Ok(())
}

#[tokio::test]
async fn a_retried_conditional_append_returns_its_own_end() -> Result<()> {
    let stream = mock(|_| response(204, 90, &[], "")).await.build()?.json::<u8>("a")?;
    let end = stream.append_if(1, Condition::EndsAt("00000000000000000010".parse()?)).await?;
    assert_eq!(end.offset(), "00000000000000000012");
    Ok(())
}

#[tokio::test]
async fn nan_is_refused_in_any_shape_with_its_field() {
    #[derive(serde::Serialize)]
    struct Price(Option<f32>);

    #[derive(serde::Serialize)]
    enum Sale {
        Single(Price),
        Pair(u8, (f64, f64)),
        Order { totals: Vec<f64> },
    }

    #[derive(serde::Serialize)]
    struct Row {
        sale: Sale,
    }

    let stream = created::<Row>().await;
    for (sale, field) in [
        (Sale::Single(Price(Some(f32::NAN))), "sale: Single: NaN"),
        (Sale::Pair(1, (0.0, f64::INFINITY)), "sale: inf"),
        (Sale::Order { totals: vec![f64::NEG_INFINITY] }, "sale: totals: -inf"),
    ] {
        let error = stream.append(Row { sale }).await.unwrap_err();
        assert_eq!((error.code(), error.maybe_applied()), ("invalid_input", false));
        assert!(error.to_string().contains(field), "{error}");
    }
    stream.append(Row { sale: Sale::Single(Price(None)) }).await.unwrap();
}
