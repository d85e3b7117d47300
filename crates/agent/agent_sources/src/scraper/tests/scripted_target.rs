//! An HTTP server that gives each request the next response of a script, or else `a 1`.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

pub struct ScriptedResponse {
    /// The status and the headers.
    pub head: String,
    pub body: ScriptedBody,
}

pub enum ScriptedBody {
    Whole(Vec<u8>),
    /// The pieces by their number.
    Endless(Box<dyn Fn(u64) -> Vec<u8> + Send + Sync>),
    /// Nothing follows the head.
    Stalled,
}

impl ScriptedResponse {
    pub fn with_head(head: &str, body: impl Into<Vec<u8>>) -> ScriptedResponse {
        ScriptedResponse { head: head.to_owned(), body: ScriptedBody::Whole(body.into()) }
    }

    pub fn endless(head: &str, piece: impl Fn(u64) -> Vec<u8> + Send + Sync + 'static) -> ScriptedResponse {
        ScriptedResponse { head: head.to_owned(), body: ScriptedBody::Endless(Box::new(piece)) }
    }
}

impl From<&str> for ScriptedResponse {
    fn from(body: &str) -> ScriptedResponse {
        ScriptedResponse::with_head("200 OK", body)
    }
}

#[derive(Clone)]
pub struct ScriptedTarget {
    pub address: String,
    responses: Arc<Mutex<VecDeque<ScriptedResponse>>>,
    requests: Arc<Mutex<Vec<String>>>,
}

impl ScriptedTarget {
    pub async fn start() -> ScriptedTarget {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let target = ScriptedTarget { address, responses: Arc::default(), requests: Arc::default() };
        let server = target.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(server.clone().answer(stream));
            }
        });
        target
    }

    pub fn add_response(&self, response: ScriptedResponse) {
        self.responses.lock().unwrap().push_back(response);
    }

    /// The head of each request.
    pub fn requests(&self) -> Vec<String> {
        self.requests.lock().unwrap().clone()
    }

    async fn answer(self, mut stream: TcpStream) -> std::io::Result<()> {
        let mut request = String::new();
        while !request.ends_with("\r\n\r\n") {
            request.push(stream.read_u8().await?.into());
        }
        self.requests.lock().unwrap().push(request);
        let response = self.responses.lock().unwrap().pop_front().unwrap_or_else(|| "a 1".into());
        stream.write_all(format!("HTTP/1.1 {}\r\nconnection: close\r\n\r\n", response.head).as_bytes()).await?;
        match response.body {
            ScriptedBody::Whole(body) => stream.write_all(&body).await?,
            ScriptedBody::Endless(piece) => {
                for number in 0..u64::MAX {
                    stream.write_all(&piece(number)).await?;
                }
            }
            ScriptedBody::Stalled => std::future::pending().await,
        }
        Ok(())
    }
}
