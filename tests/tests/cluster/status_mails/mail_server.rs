//! An SMTP server that keeps the mails that it gets. It refuses addresses that begin with `gone`, and quotes them.

use model::lock;
use ouro_tests::client::wait_until;
use std::sync::{Arc, Mutex};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

#[derive(Clone)]
pub struct TestMailServer {
    pub address: String,
    /// While it is set, new connections get no greeting.
    pub is_stalled: watch::Sender<bool>,
    mails: Arc<Mutex<Vec<ReceivedMail>>>,
}

#[derive(Debug)]
pub struct ReceivedMail {
    /// Unfolded.
    headers: String,
    pub text: String,
}

impl TestMailServer {
    pub async fn start() -> TestMailServer {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address").to_string();
        let server = TestMailServer { address, is_stalled: watch::Sender::new(false), mails: Arc::default() };
        let served = server.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(served.clone().serve(stream));
            }
        });
        server
    }

    /// Waits for `count` mails, and returns all that have arrived.
    pub async fn take(&self, count: usize) -> Vec<ReceivedMail> {
        wait_until(&format!("{count} mails arrive"), async || lock(&self.mails).len() >= count).await;
        std::mem::take(&mut *lock(&self.mails))
    }

    async fn serve(self, stream: TcpStream) -> std::io::Result<()> {
        self.is_stalled.subscribe().wait_for(|is_stalled| !is_stalled).await.expect("a sender");
        let (reader, mut writer) = stream.into_split();
        let mut lines = BufReader::new(reader).lines();
        writer.write_all(b"220 ready\r\n").await?;
        while let Some(command) = lines.next_line().await? {
            if command.starts_with("RCPT TO:<gone") {
                writer.write_all(format!("550 unknown user in {command}\r\n").as_bytes()).await?;
                continue;
            }
            if command == "DATA" {
                writer.write_all(b"354 go on\r\n").await?;
                let mut content = String::new();
                while let Some(line) = lines.next_line().await?.filter(|line| line != ".") {
                    content += &format!("{line}\n");
                }
                lock(&self.mails).push(ReceivedMail::parse(&content));
            }
            writer.write_all(b"250 ok\r\n").await?;
        }
        Ok(())
    }
}

impl ReceivedMail {
    /// Decodes only the ASCII of quoted-printable text.
    fn parse(content: &str) -> ReceivedMail {
        let (headers, text) = content.split_once("\n\n").expect("a body");
        ReceivedMail { headers: headers.replace("\n ", " "), text: text.replace("=\n", "").replace("=3D", "=") }
    }

    pub fn header(&self, name: &str) -> &str {
        let value = self.headers.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        value.unwrap_or_else(|| panic!("no {name} in {self:?}")).trim()
    }
}
