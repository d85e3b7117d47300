//! Commands and replies of SMTP (RFC 5321).
//!
//! lettre's client is not used: it takes no TLS configuration of ours, hides CRAM-MD5 among a server's mechanisms, and
//! buffers a line of any length from a server that a tenant has chosen.

use crate::notifications::error::NotificationError;
use outbound::{LoadedTls, SentSecrets};
use rustls::pki_types::ServerName;
use std::sync::Arc;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

const MAX_REPLY_BYTES: u64 = 64 << 10;

trait MailStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> MailStream for T {}

pub struct SmtpSession {
    stream: BufReader<Box<dyn MailStream>>,
    /// The lines of the reply to EHLO, in upper case.
    extensions: Vec<String>,
    pub is_encrypted: bool,
    pub secrets: SentSecrets,
    /// Errors then have only the codes of replies, because their words can quote an address in any form.
    pub hides_recipients: bool,
}

pub struct SmtpReply {
    pub code: u16,
    pub lines: Vec<String>,
}

impl SmtpSession {
    pub fn new(stream: TcpStream) -> SmtpSession {
        let stream: Box<dyn MailStream> = Box::new(stream);
        SmtpSession {
            stream: BufReader::new(stream),
            extensions: Vec::new(),
            is_encrypted: false,
            secrets: SentSecrets::default(),
            hides_recipients: false,
        }
    }

    /// Drops what was received before the handshake, since anyone could have sent it.
    pub async fn encrypt(self, host: &str, tls: LoadedTls) -> Result<SmtpSession, NotificationError> {
        let connector = TlsConnector::from(Arc::new(tls.client_config()?));
        let name = tls.server_name.map_or_else(|| ServerName::try_from(host.to_owned()), Ok);
        let connected = connector.connect(name.map_err(NotificationError::undelivered)?, self.stream.into_inner());
        let stream = connected
            .await
            .map_err(|error| NotificationError::from_connection(error, "set force_implicit_tls to false"))?;
        let stream: Box<dyn MailStream> = Box::new(stream);
        Ok(SmtpSession { stream: BufReader::new(stream), extensions: Vec::new(), is_encrypted: true, ..self })
    }

    pub async fn read_greeting(&mut self) -> Result<(), NotificationError> {
        let reply = self.read_reply().await?;
        self.expect("the connection", reply, 2).map(drop)
    }

    /// Falls back to HELO for a server without extensions.
    pub async fn say_hello(&mut self, name: &str) -> Result<(), NotificationError> {
        let reply = self.exchange(format!("EHLO {name}\r\n").as_bytes()).await?;
        if matches!(reply.code, 500..=504 | 550) {
            return self.command("HELO", &format!("HELO {name}"), 2).await.map(drop);
        }
        self.extensions = self.expect("EHLO", reply, 2)?.lines.iter().skip(1).map(|line| line.to_uppercase()).collect();
        Ok(())
    }

    /// Returns the parameters of an extension that the server has.
    pub fn extension(&self, name: &str) -> Option<Vec<&str>> {
        self.extensions.iter().find_map(|line| {
            let mut words = line.split([' ', '=']);
            (words.next() == Some(name)).then(|| words.collect())
        })
    }

    /// Expects a reply whose first digit is `class`. `subject` names the command in errors.
    pub async fn command(&mut self, subject: &str, line: &str, class: u16) -> Result<SmtpReply, NotificationError> {
        let reply = self.exchange(format!("{line}\r\n").as_bytes()).await?;
        self.expect(subject, reply, class)
    }

    /// `content` ends with CRLF.
    pub async fn send_data(&mut self, content: &[u8]) -> Result<(), NotificationError> {
        self.command("DATA", "DATA", 3).await?;
        let mut data = Vec::with_capacity(content.len());
        for line in content.split_inclusive(|byte| *byte == b'\n') {
            if line.starts_with(b".") {
                data.push(b'.');
            }
            data.extend(line);
        }
        data.extend(b".\r\n");
        let reply = self.exchange(&data).await?;
        self.expect("the mail", reply, 2).map(drop)
    }

    pub async fn exchange(&mut self, bytes: &[u8]) -> Result<SmtpReply, NotificationError> {
        self.stream.write_all(bytes).await.map_err(NotificationError::undelivered)?;
        self.stream.flush().await.map_err(NotificationError::undelivered)?;
        self.read_reply().await
    }

    pub fn expect(&self, subject: &str, reply: SmtpReply, class: u16) -> Result<SmtpReply, NotificationError> {
        if reply.code / 100 == class {
            return Ok(reply);
        }
        let mut reason = format!("the mail server did not accept {subject}: {}", reply.code);
        if !self.hides_recipients {
            reason += &format!(" {}", self.secrets.excerpt(&reply.lines.join(" ")));
        }
        Err(if reply.code / 100 == 5 {
            NotificationError::Refused(reason)
        } else {
            NotificationError::Undelivered(reason)
        })
    }

    async fn read_reply(&mut self) -> Result<SmtpReply, NotificationError> {
        let failed = |why: &str| NotificationError::Undelivered(format!("the mail server {why}"));
        let mut stream = (&mut self.stream).take(MAX_REPLY_BYTES);
        let mut lines = Vec::new();
        loop {
            let mut bytes = Vec::new();
            stream.read_until(b'\n', &mut bytes).await.map_err(NotificationError::undelivered)?;
            if !bytes.ends_with(b"\n") {
                return Err(failed(if stream.limit() == 0 {
                    "sent too long a reply"
                } else {
                    "closed the connection"
                }));
            }
            let line = String::from_utf8_lossy(&bytes);
            let code = line.get(..3).and_then(|code| code.parse().ok()).ok_or_else(|| failed("does not speak SMTP"))?;
            lines.push(line.get(4..).unwrap_or_default().trim().to_owned());
            if bytes.get(3) != Some(&b'-') {
                return Ok(SmtpReply { code, lines });
            }
        }
    }
}
