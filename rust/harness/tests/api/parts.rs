use futures::stream;
use serde_json::{Value, json};

use super::{mock::*, *};

/// The messages in a multipart response with this body.
async fn messages_in(body: &str) -> Result<Vec<Vec<u8>>> {
    let reply = response(200, 0, &["content-type: multipart/mixed; boundary=\"b\""], body);
    let page = mock(move |_| reply.clone()).await.build()?.bytes("a")?.last(9).await?;
    Ok(page.messages.into_iter().map(Vec::from).collect())
}

#[tokio::test]
async fn parts_may_have_padding_and_other_headers_but_must_be_complete() -> Result<()> {
    let body = "preamble\r\n--b \r\nOther: 1\r\nCONTENT-TYPE:a/b\r\n\r\n\r\n\r\n--\r\n\
                --b\r\nContent-Type: a/b\r\n\r\nx--b\r\n--b--";
    assert_eq!(messages_in(body).await?, [&b"\r\n\r\n--"[..], b"x--b"]);
    for end in 0..body.len() {
        assert_eq!(code(messages_in(&body[..end]).await), "unexpected_response");
    }
    for body in ["--b\r\n\r\nx\r\n--b--", "--bx\r\nContent-Type: a/b\r\n\r\nx\r\n--b--"] {
        assert_eq!(code(messages_in(body).await), "unexpected_response");
    }
    Ok(())
}

#[tokio::test]
async fn the_last_messages_of_json_stay_apart_and_follow_the_snapshot() -> Result<()> {
    let values = created::<Value>().await;
    let first = values.append(json!(0)).await?;
    let all = [json!([1, [2]]), json!("],"), json!([])];
    let end = values.append_all(stream::iter(all.clone())).await?;
    assert!(values.publish_snapshot(&0, &first).await?);
    assert_eq!(values.last(9).await?.messages, all);
    let page = values.last(2).await?;
    assert_eq!((&page.messages[..], page.position), (&all[1..], end));
    assert_eq!(code(client().bytes(values.name())?.last(1).await), "content_type_mismatch");
    Ok(())
}
