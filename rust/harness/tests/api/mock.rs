//! A server that sends whatever a test says.

use std::time::Duration;

use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    net::TcpListener,
};
use ursula_client::{Client, ClientBuilder};

/// `respond` gets the head of each request, and returns the bytes of the response.
pub async fn mock(mut respond: impl FnMut(&str) -> Vec<u8> + Send + 'static) -> ClientBuilder {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        while let Ok((socket, _)) = listener.accept().await {
            let (mut socket, mut head) = (BufReader::new(socket), String::new());
            while socket.read_line(&mut head).await.is_ok_and(|length| length > 2) {}
            let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
            let _ = socket.read_exact(&mut vec![0; length.unwrap_or("0").parse().unwrap()]).await;
            let _ = socket.write_all(&respond(&head)).await;
        }
    });
    Client::builder([url]).retry_for(Duration::ZERO)
}

/// A response of a JSON stream. `headers` has further lines.
pub fn response(status: u16, end: u64, headers: &[&str], body: &str) -> Vec<u8> {
    let first =
        format!("HTTP/1.1 {status} X\r\nconnection: close\r\nstream-next-offset: {end:020}");
    [&[&*first], headers, &["content-type: application/json", "", body]]
        .concat()
        .join("\r\n")
        .into()
}

pub fn refusal(status: u16, end: u64, code: &str) -> Vec<u8> {
    let body = serde_json::json!({ "error": { "code": code, "message": "" } });
    response(status, end, &[], &body.to_string())
}
