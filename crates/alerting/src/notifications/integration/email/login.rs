//! Logs in to a mail server with PLAIN (RFC 4616), LOGIN or CRAM-MD5 (RFC 2195).

use super::session::{SmtpReply, SmtpSession};
use crate::notifications::error::NotificationError;
use base64::prelude::{BASE64_STANDARD, Engine};
use hmac::{Hmac, KeyInit, Mac};
use md5::Md5;
use outbound::SecretSource;

const SUBJECT: &str = "the login";
const CHALLENGE_CODE: u16 = 334;

pub struct SmtpLogin {
    pub user: String,
    /// The user to act as, for PLAIN.
    pub identity: String,
    pub password: Option<SecretSource>,
    /// For CRAM-MD5.
    pub secret: Option<SecretSource>,
}

impl SmtpLogin {
    /// Uses the first of the server's mechanisms that has its credentials. A server without AUTH needs no login.
    /// `is_private` says whether a password would be safe from others.
    pub async fn log_in(&self, session: &mut SmtpSession, is_private: bool) -> Result<(), NotificationError> {
        let Some(mechanisms) = session.extension("AUTH") else { return Ok(()) };
        let mechanisms: Vec<String> = mechanisms.into_iter().map(str::to_owned).collect();
        let mut obstacle = "Ouro supports PLAIN, LOGIN and CRAM-MD5";
        for mechanism in &mechanisms {
            match (mechanism.as_str(), &self.password, &self.secret) {
                ("CRAM-MD5", _, Some(secret)) => return self.use_cram_md5(session, &secret.read().await?).await,
                ("CRAM-MD5", None, None) => obstacle = "auth_password and auth_secret are missing",
                ("CRAM-MD5", Some(_), None) if mechanisms.len() == 1 => obstacle = "auth_secret is missing",
                ("PLAIN" | "LOGIN", None, _) => obstacle = "auth_password is missing",
                ("PLAIN" | "LOGIN", _, _) if !is_private => obstacle = "a password is not sent without TLS",
                ("PLAIN", Some(password), _) => return self.use_plain(session, &password.read().await?).await,
                ("LOGIN", Some(password), _) => return self.use_login(session, &password.read().await?).await,
                _ => {}
            }
        }
        let offered = session.secrets.excerpt(&mechanisms.join(" "));
        Err(NotificationError::Refused(format!("cannot log in to the mail server with {offered}: {obstacle}")))
    }

    async fn use_plain(&self, session: &mut SmtpSession, password: &str) -> Result<(), NotificationError> {
        session.secrets.add(password);
        let response = BASE64_STANDARD.encode(format!("{}\0{}\0{password}", self.identity, self.user));
        session.secrets.add(&response);
        let mut reply = session.exchange(format!("AUTH PLAIN {response}\r\n").as_bytes()).await?;
        // Some servers ignore a response in the command, and ask for it.
        if reply.code == CHALLENGE_CODE {
            reply = session.exchange(format!("{response}\r\n").as_bytes()).await?;
        }
        session.expect(SUBJECT, reply, 2).map(drop)
    }

    async fn use_login(&self, session: &mut SmtpSession, password: &str) -> Result<(), NotificationError> {
        session.secrets.add(password);
        session.command(SUBJECT, "AUTH LOGIN", 3).await?;
        respond(session, &self.user, 3).await?;
        respond(session, password, 2).await.map(drop)
    }

    async fn use_cram_md5(&self, session: &mut SmtpSession, secret: &str) -> Result<(), NotificationError> {
        let reply = session.command(SUBJECT, "AUTH CRAM-MD5", 3).await?;
        let challenge = BASE64_STANDARD.decode(reply.lines.concat()).map_err(NotificationError::undelivered)?;
        let hmac = Hmac::<Md5>::new_from_slice(secret.as_bytes()).map_err(NotificationError::undelivered)?;
        let digest = u128::from_be_bytes(hmac.chain_update(challenge).finalize().into_bytes().into());
        respond(session, &format!("{} {digest:032x}", self.user), 2).await.map(drop)
    }
}

async fn respond(session: &mut SmtpSession, text: &str, class: u16) -> Result<SmtpReply, NotificationError> {
    let response = BASE64_STANDARD.encode(text);
    session.secrets.add(&response);
    session.command(SUBJECT, &response, class).await
}
