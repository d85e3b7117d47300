//! Sends plain mails through the operator's server, to people whose addresses no log may have.

use super::content::MailContent;
use super::server::{OutgoingMail, SmtpServer};
use super::{EmailConfig, parse_addresses};
use crate::notifications::error::NotificationError;
use crate::notifications::shared_fields::{ConfigContext, ConfigSource, GlobalConfig, required};
use lettre::Address;
use outbound::AddressPolicy;
use std::path::Path;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

const MAX_ADDRESS_BYTES: usize = 254;

pub struct MailSender {
    server: SmtpServer,
    from: String,
    sender: Address,
}

/// None of its texts is a template.
pub struct PlainMail {
    /// Becomes the `Message-ID`, by which mail systems drop a repetition.
    pub id: u128,
    pub to: String,
    pub subject: String,
    pub text: String,
    /// A POST to it stops these mails (RFC 8058).
    pub unsubscribe_url: String,
}

/// No text has the recipient's address.
#[derive(Debug, thiserror::Error)]
pub enum MailFailure {
    /// The server has seen nothing of the mail, and would fail for any other.
    #[error("{0}")]
    Server(String),
    /// Another attempt may succeed. If the server has not answered, it may have the mail all the same.
    #[error("{0}")]
    Deferred(String),
    #[error("{0}")]
    Rejected(String),
}

impl MailSender {
    /// `fields` are those of an item of `email_configs`. Only the sender and the server are read.
    pub fn new(fields: serde_json::Value) -> Result<MailSender, NotificationError> {
        let config = serde_json::from_value::<EmailConfig>(fields);
        let config = config.map_err(|error| NotificationError::Invalid(error.to_string()))?;
        let source = ConfigSource::Operator { folder: Path::new("") };
        let server = config.server(&ConfigContext { global: &GlobalConfig::default(), source })?;
        let from = required("from", config.from)?;
        let sender = required("from", parse_addresses("from", &from)?.into_iter().next())?;
        Ok(MailSender { server, from, sender })
    }

    /// Makes one attempt, which ends within `timeout`.
    pub async fn send(&self, mail: &PlainMail, timeout: Duration) -> Result<(), MailFailure> {
        let deadline = Instant::now() + timeout;
        let late = format!("the mail server has not answered within {timeout:?}");
        let outgoing = self.compose(mail).map_err(|_| MailFailure::Rejected("the address is invalid".into()))?;

        let mut session = match timeout_at(deadline, self.server.begin_mail(&outgoing, AddressPolicy::Any)).await {
            Ok(begun) => begun.map_err(|error| MailFailure::Server(error.to_string()))?,
            Err(_) => return Err(MailFailure::Server(late)),
        };
        session.hides_recipients = true;
        match timeout_at(deadline, outgoing.finish(session)).await {
            Ok(Ok(())) => Ok(()),
            // Postfix refuses a sender or a relay only when it hears the recipient, and the operator can mend that.
            Ok(Err(NotificationError::Refused(reason)))
                if !["530", "553", "554"].iter().any(|code| reason.ends_with(code)) =>
            {
                Err(MailFailure::Rejected(reason))
            }
            Ok(Err(error)) => Err(MailFailure::Deferred(error.to_string())),
            Err(_) => Err(MailFailure::Deferred(late)),
        }
    }

    fn compose(&self, mail: &PlainMail) -> Result<OutgoingMail, NotificationError> {
        let recipient = required("to", mail.to.parse::<Address>().ok())?;
        let id = format!("<{:032x}.ouro@{}>", mail.id, self.sender.domain());
        let mut content = MailContent::automatic(&self.from, &mail.to, &mail.subject, &id)?;
        content.set_header("List-Unsubscribe", &format!("<{}>", mail.unsubscribe_url))?;
        content.set_header("List-Unsubscribe-Post", "List-Unsubscribe=One-Click")?;
        let content = content.format(&mail.text, "");
        Ok(OutgoingMail { sender: self.sender.clone(), recipients: vec![recipient], content })
    }
}

/// Whether it is one address without a name, quotes or routes.
pub fn is_plain_address(text: &str) -> bool {
    let Some((user, domain)) = text.split_once('@') else { return false };
    text.len() <= MAX_ADDRESS_BYTES && is_dotted_name(user, "+-_'=") && is_dotted_name(domain, "-")
}

fn is_dotted_name(text: &str, punctuation: &str) -> bool {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || punctuation.contains(letter);
    text.split('.').all(|word| !word.is_empty() && word.chars().all(is_allowed))
}
