use std::time::{Duration, UNIX_EPOCH};

use futures::future::try_join_all;
use ursula_client::Position;

use super::*;

const HOUR: Duration = Duration::from_secs(3600);

#[tokio::test]
async fn a_stream_reports_its_settings() -> Result<()> {
    let stream = client().json::<u8>(unique())?;
    assert_eq!(stream.info().await?, None);
    let create = stream.create().ttl(HOUR - Duration::from_millis(1)).max_age(HOUR).max_bytes(5000);
    assert_eq!((create.clone().await?, create.await?), (true, false));
    stream.set_max_age(None).await?;
    let end = stream.append(1).await?;
    let info = stream.info().await?.unwrap();
    assert_eq!((info.ttl, info.max_age, info.max_bytes), (Some(HOUR), None, Some(5000)));
    assert_eq!(info.end, end);

    stream.delete().await?;
    let time = UNIX_EPOCH + Duration::from_millis(4_000_000_000_123);
    stream.create().expires_at(time).await?;
    assert_eq!(stream.info().await?.unwrap().expires_at, Some(time));
    assert_eq!(code(stream.read().start_at(end).await), "incarnation_mismatch");
    stream.append(2).await?;
    assert_eq!(content(&stream).await, [2]);
    Ok(())
}

#[tokio::test]
async fn a_bucket_lists_all_pages_and_is_only_deleted_when_empty() -> Result<()> {
    let (client, name) = (client(), unique());
    let bucket = client.bucket(&name)?;
    assert!(bucket.create().max_age(HOUR).await?);
    assert_eq!(bucket.info().await?.unwrap().max_age, Some(HOUR));
    assert!(client.buckets().try_collect::<Vec<_>>().await?.contains(&name));
    bucket.delete().await?;
    assert_eq!(bucket.info().await?, None);

    let names: Vec<_> = (0..1001).map(|n| format!("{name}/a+&/{n:04}")).collect();
    for some in names.chunks(50).chain([&[format!("{name}/b")][..]]) {
        try_join_all(some.iter().map(async |name| client.bytes(name)?.create().await)).await?;
    }
    assert_eq!(bucket.streams("a+&").map_ok(|one| one.name).try_collect::<Vec<_>>().await?, names);
    assert_eq!(code(bucket.delete().await), "bucket_not_empty");
    Ok(())
}

#[test]
fn invalid_input_is_refused_without_a_request() {
    for url in ["localhost:4437", "http://kim:secret@a", "http://a/?b", "http://a/v1/stream/b"] {
        assert_eq!(code(Client::new(url)), "invalid_input");
    }
    for name in ["", "/a", "a//b", "a/../b"] {
        assert_eq!(code(client().bytes(name)), "invalid_input");
    }
    for text in ["", "0000", "now", "00000000000000000001~", "99999999999999999999"] {
        assert_eq!(code(text.parse::<Position>()), "invalid_input");
    }
}
