use futures::{StreamExt, stream};
use ursula_client::{Condition, Position};

use super::{mock::*, *};

/// By how much a recovery raises offsets.
const STEP: u64 = 1 << 40;

/// A stream that loses each first append of an epoch. `HEAD` gets this status.
async fn losing(head_status: u16) -> Result<JsonStream<u8>> {
    let server = mock(move |head| match head {
        _ if head.starts_with("HEAD") => {
            response(head_status, STEP, &["stream-truncated-offset: 0"], "")
        }
        _ if head.contains("producer-seq: 1") => refusal(409, STEP, "producer_gap"),
        _ => response(200, 2, &[], ""),
    });
    server.await.build()?.json("a")
}

#[tokio::test]
async fn an_append_reports_lost_ones_even_if_its_token_cannot_read() -> Result<()> {
    for numbers in [losing(200).await?, losing(403).await?] {
        numbers.append(1).await?;
        assert_eq!(code(numbers.append(2).await), "stream_truncated");
        numbers.append(1).await?;
    }
    Ok(())
}

#[tokio::test]
async fn a_close_reports_lost_appends() -> Result<()> {
    let numbers = losing(200).await?;
    numbers.append(1).await?;
    assert_eq!(code(numbers.close().await), "stream_truncated");
    numbers.close().await.map(drop)
}

#[tokio::test]
async fn a_writer_fails_even_if_another_caller_notices_the_loss() -> Result<()> {
    let numbers = losing(200).await?;
    let second = stream::once(async {
        assert_eq!(code(numbers.close().await), "stream_truncated");
        2
    });
    assert_eq!(code(numbers.append_all(stream::iter([1]).chain(second)).await), "stream_truncated");
    Ok(())
}

#[tokio::test]
async fn an_empty_stream_ends_at_the_default_position() -> Result<()> {
    let server = mock(|head| match head.contains(&STEP.to_string()) {
        true => response(200, STEP + 2, &[], ""),
        false => refusal(412, STEP, "offset_mismatch"),
    });
    let numbers = server.await.build()?.json::<u8>("a")?;
    numbers.append_if(1, Condition::EndsAt(Position::default())).await.map(drop)
}

#[tokio::test]
async fn each_message_has_its_offset_on_both_sides_of_a_recovery() -> Result<()> {
    let offset_after = |count: u64| 2 * count + if count < 30 { 0 } else { STEP };
    let server = mock(move |head| {
        let number = |name| head.split_once(name)?.1.split(['&', ' ']).next()?.parse::<u64>().ok();
        let first = number("offset=").unwrap_or(0) % STEP / 2;
        let count = (number("max_bytes=").unwrap_or(100) / 2).clamp(1, 50 - first);
        let body = serde_json::json!(vec![1; count as usize]).to_string();
        response(200, offset_after(first + count), &[], &body)
    });
    let mut reader = server.await.build()?.json::<u8>("a")?.read().await?;
    for count in 1..=50 {
        reader.try_next().await?;
        assert_eq!(reader.position().offset().parse(), Ok(offset_after(count)));
    }
    Ok(())
}

#[tokio::test]
async fn a_reader_reports_messages_that_a_recovery_has_lost() -> Result<()> {
    let recovered = mock(|_| response(200, (1 << 40) + 4, &["stream-truncated-offset: 2"], "[7]"));
    let numbers = recovered.await.build()?.json::<u8>("a")?;
    let mut reader = numbers.read().start_at("00000000000000000008".parse()?).await?;
    assert_eq!(code(reader.try_next().await), "stream_truncated");
    assert_eq!(reader.position().offset(), "00000000000000000002");
    assert_eq!(reader.try_next().await?, Some(7));
    Ok(())
}

#[tokio::test]
async fn an_append_fails_even_if_a_writer_notices_the_loss() -> Result<()> {
    let numbers = losing(200).await?;
    numbers.append(1).await?;
    assert_eq!(code(numbers.append_all(stream::iter([2])).await), "stream_truncated");
    assert_eq!(code(numbers.append(3).await), "stream_truncated");
    numbers.append(1).await.map(drop)
}

#[tokio::test]
async fn a_new_epoch_hides_no_recovery_from_a_token_that_cannot_read() -> Result<()> {
    let server = mock(|head| match head {
        _ if head.starts_with("HEAD") => response(403, 0, &[], ""),
        _ if head.contains("producer-seq: 1") => Vec::new(),
        _ if head.contains("producer-epoch: 0") => response(200, 2, &[], ""),
        _ => response(200, STEP + 2, &[], ""),
    });
    let numbers = server.await.build()?.json::<u8>("a")?;
    numbers.append(1).await?;
    assert_eq!(code(numbers.append(2).await), "unreachable");
    let error = numbers.append(3).await.unwrap_err();
    assert_eq!((error.code(), error.maybe_applied()), ("stream_truncated", true));
    Ok(())
}
