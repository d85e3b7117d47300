//! An HTTP server that hands each request to the test, which writes the response piece by piece.

use reqwest::Url;
use serde_json::{Value, json};
use std::path::Path;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, UnixListener};

trait MockConnection: AsyncRead + AsyncWrite + Unpin + Send {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send> MockConnection for T {}

pub enum MockServer {
    Tcp(TcpListener),
    Unix(UnixListener),
}

/// Dropping it ends the response.
pub struct MockRequest {
    pub url: Url,
    pub head: String,
    connection: Box<dyn MockConnection>,
}

impl MockServer {
    pub async fn on_loopback() -> MockServer {
        MockServer::Tcp(TcpListener::bind("127.0.0.1:0").await.unwrap())
    }

    pub fn at_socket(path: &Path) -> MockServer {
        MockServer::Unix(UnixListener::bind(path).unwrap())
    }

    pub fn url(&self) -> String {
        match self {
            MockServer::Tcp(listener) => format!("http://{}", listener.local_addr().unwrap()),
            MockServer::Unix(listener) => {
                format!("unix://{}", listener.local_addr().unwrap().as_pathname().unwrap().display())
            }
        }
    }

    pub async fn next(&self) -> MockRequest {
        let mut connection = tokio::time::timeout(Duration::from_secs(120), self.accept()).await.expect("a request");
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            head.push(connection.read_u8().await.unwrap().into());
        }
        let url = Url::parse(&format!("http://mock{}", head.split(' ').nth(1).unwrap())).unwrap();
        MockRequest { url, head, connection }
    }

    async fn accept(&self) -> Box<dyn MockConnection> {
        match self {
            MockServer::Tcp(listener) => Box::new(listener.accept().await.unwrap().0),
            MockServer::Unix(listener) => Box::new(listener.accept().await.unwrap().0),
        }
    }
}

impl MockRequest {
    /// Empty if it is absent.
    pub fn parameter(&self, name: &str) -> String {
        self.url.query_pairs().find(|(key, _)| key == name).map(|(_, value)| value.into_owned()).unwrap_or_default()
    }

    pub fn is_watch(&self) -> bool {
        self.parameter("watch") == "true"
    }

    pub async fn begin(mut self, status: u16) -> MockRequest {
        self.write(format!("HTTP/1.1 {status} Mock\r\nConnection: close\r\n\r\n")).await;
        self
    }

    pub async fn write(&mut self, bytes: impl AsRef<[u8]>) {
        self.connection.write_all(bytes.as_ref()).await.unwrap();
    }

    pub async fn respond(self, status: u16, body: &Value) {
        self.begin(status).await.write(body.to_string()).await;
    }

    pub async fn send_event(&mut self, kind: &str, object: &Value) {
        self.write(format!("{}\n", json!({"type": kind, "object": object}))).await;
    }
}
