//! Hands a mail to the smarthost.

use super::login::SmtpLogin;
use super::session::SmtpSession;
use crate::notifications::error::{DeliveryResult, NotificationError, invalid};
use lettre::Address;
use outbound::{AddressPolicy, TlsClientConfig};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::TcpStream;

/// For each address of the server.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);
const QUIT_TIMEOUT: Duration = Duration::from_secs(4);

pub struct SmtpServer {
    pub host: String,
    /// `None` if the configuration has a placeholder.
    pub port: Option<u16>,
    pub hello: String,
    pub login: Option<SmtpLogin>,
    pub encryption: SmtpEncryption,
    pub tls: TlsClientConfig,
}

#[derive(Clone, Copy, PartialEq)]
pub enum SmtpEncryption {
    /// TLS from the start.
    Implicit,
    StartTls,
    /// STARTTLS only to protect a password.
    Optional,
}

pub struct OutgoingMail {
    pub sender: Address,
    pub recipients: Vec<Address>,
    pub content: Vec<u8>,
}

impl OutgoingMail {
    /// `session` is that of [`SmtpServer::begin_mail`].
    pub async fn finish(&self, mut session: SmtpSession) -> DeliveryResult {
        for recipient in &self.recipients {
            let subject = if session.hides_recipients { "a recipient" } else { &format!("the recipient {recipient}") };
            session.command(subject, &format!("RCPT TO:<{recipient}>"), 2).await?;
        }
        session.send_data(&self.content).await?;
        // The mail is delivered. Waiting for the goodbye would widen the time in which a crash repeats it.
        tokio::spawn(async move { tokio::time::timeout(QUIT_TIMEOUT, session.exchange(b"QUIT\r\n")).await });
        Ok(())
    }
}

impl SmtpServer {
    /// If the server refuses one recipient, none gets the mail: the next attempt would repeat it to the others.
    pub async fn deliver(&self, mail: &OutgoingMail, policy: AddressPolicy<'_>) -> DeliveryResult {
        mail.finish(self.begin_mail(mail, policy).await?).await
    }

    /// Connects, logs in and names the sender.
    pub async fn begin_mail(
        &self,
        mail: &OutgoingMail,
        policy: AddressPolicy<'_>,
    ) -> Result<SmtpSession, NotificationError> {
        let mut session = self.open_session(policy).await?;
        let OutgoingMail { sender, recipients, content } = mail;
        let is_ascii = content.is_ascii() && recipients.iter().chain([sender]).all(|address| address.user().is_ascii());
        let parameter = if !is_ascii && session.extension("SMTPUTF8").is_some() { " SMTPUTF8" } else { "" };
        session.command(&format!("the sender {sender}"), &format!("MAIL FROM:<{sender}>{parameter}"), 2).await?;
        Ok(session)
    }

    async fn open_session(&self, policy: AddressPolicy<'_>) -> Result<SmtpSession, NotificationError> {
        let Some(port) = self.port else { return invalid("the port of smarthost is not a number") };
        let addresses = policy.resolve(&self.host, port).await?;
        let is_local = addresses.iter().all(|address| address.ip().is_loopback());
        let stream = connect(&addresses).await.map_err(|error| {
            NotificationError::Undelivered(format!("cannot connect to {}:{port}: {error}", self.host))
        })?;
        let mut session = SmtpSession::new(stream);
        if self.encryption == SmtpEncryption::Implicit {
            session = session.encrypt(&self.host, self.tls.load().await?).await?;
        }
        session.read_greeting().await?;
        session.say_hello(&self.hello).await?;
        if self.needs_starttls(&session, is_local)? {
            session.command("STARTTLS", "STARTTLS", 2).await?;
            session = session.encrypt(&self.host, self.tls.load().await?).await?;
            session.say_hello(&self.hello).await?;
        }
        if let Some(login) = &self.login {
            let is_private = session.is_encrypted || is_local;
            login.log_in(&mut session, is_private).await?;
        }
        Ok(session)
    }

    fn needs_starttls(&self, session: &SmtpSession, is_local: bool) -> Result<bool, NotificationError> {
        let is_offered = session.extension("STARTTLS").is_some();
        match self.encryption {
            SmtpEncryption::Implicit => Ok(false),
            SmtpEncryption::StartTls if is_offered => Ok(true),
            SmtpEncryption::StartTls => Err(NotificationError::Refused(
                "the mail server does not offer STARTTLS; set require_tls to false to send without it".to_owned(),
            )),
            SmtpEncryption::Optional => {
                let has_password = self.login.as_ref().is_some_and(|login| login.password.is_some());
                Ok(is_offered && has_password && !is_local)
            }
        }
    }
}

async fn connect(addresses: &[SocketAddr]) -> io::Result<TcpStream> {
    let mut last_error = io::ErrorKind::AddrNotAvailable.into();
    for address in addresses {
        match tokio::time::timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await {
            Ok(Ok(stream)) => return stream.set_nodelay(true).map(|()| stream),
            Ok(Err(error)) => last_error = error,
            Err(elapsed) => last_error = elapsed.into(),
        }
    }
    Err(last_error)
}
