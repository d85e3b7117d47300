//! Mail over SMTP. `from` and `to` decide who sends and who gets a mail; `headers` only change what it shows.

mod addresses;
mod content;
mod login;
pub mod sender;
mod server;
mod session;

use super::IntegrationKind;
use super::destination::DestinationFields;
use super::text::{FieldExpander, TextMarkup};
use crate::notifications::error::{DeliveryResult, NotificationError, invalid};
use crate::notifications::message::{NotificationMessage, truncate};
use crate::notifications::shared_fields::{ConfigContext, TemplateField, required};
use addresses::parse_address_list;
use content::{MailContent, mail_header_name};
use jiff::Timestamp;
use lettre::Address;
use login::SmtpLogin;
use outbound::{AddressPolicy, TlsConfigKeys, non_empty};
use serde::Deserialize;
use server::{OutgoingMail, SmtpEncryption, SmtpServer};
use std::collections::BTreeMap;
use std::path::PathBuf;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

const IMPLICIT_TLS_PORT: u16 = 465;
const THREAD_HEADERS: [&str; 2] = ["References", "In-Reply-To"];

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct EmailConfig {
    pub send_resolved: Option<bool>,
    to: Option<String>,
    #[serde(deserialize_with = "non_empty")]
    from: Option<String>,
    #[serde(deserialize_with = "non_empty")]
    smarthost: Option<String>,
    #[serde(deserialize_with = "non_empty")]
    hello: Option<String>,
    #[serde(deserialize_with = "non_empty")]
    auth_username: Option<String>,
    #[serde(deserialize_with = "non_empty")]
    auth_identity: Option<String>,
    #[serde(deserialize_with = "non_empty")]
    auth_password: Option<String>,
    auth_password_file: Option<PathBuf>,
    #[serde(deserialize_with = "non_empty")]
    auth_secret: Option<String>,
    auth_secret_file: Option<PathBuf>,
    require_tls: Option<bool>,
    force_implicit_tls: Option<bool>,
    tls_config: Option<TlsConfigKeys>,
    headers: BTreeMap<String, TemplateField>,
    text: Option<TemplateField>,
    html: Option<TemplateField>,
    threading: MailThreadingConfig,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct MailThreadingConfig {
    enabled: bool,
    #[serde(deserialize_with = "non_empty")]
    thread_by_date: Option<String>,
}

pub struct EmailIntegration {
    config: EmailConfig,
    from: TemplateField,
    to: TemplateField,
    server: SmtpServer,
}

impl IntegrationKind for EmailIntegration {
    type Config = EmailConfig;

    fn new(config: EmailConfig, context: &ConfigContext<'_>) -> Result<Self, NotificationError> {
        config.headers.keys().try_for_each(|name| mail_header_name(name).map(drop))?;
        config.check_threading()?;
        let from = address_field("from", config.from.as_ref().or(context.global.smtp_from.as_ref()), context)?;
        let to = address_field("to", config.to.as_ref(), context)?;
        Ok(EmailIntegration { from, to, server: config.server(context)?, config })
    }

    fn destination_fields(&self) -> DestinationFields<'_> {
        DestinationFields::default().with_templates([&self.from, &self.to])
    }

    async fn notify(&self, message: &NotificationMessage<'_>, policy: AddressPolicy<'_>) -> DeliveryResult {
        self.server.deliver(&self.compose(message)?, policy).await
    }
}

impl EmailConfig {
    fn check_threading(&self) -> Result<(), NotificationError> {
        if !self.threading.enabled {
            return Ok(());
        }
        if !matches!(self.threading.thread_by_date.as_deref(), None | Some("daily" | "none")) {
            return invalid("threading: thread_by_date must be daily or none");
        }
        match self.headers.keys().find(|name| THREAD_HEADERS.iter().any(|own| own.eq_ignore_ascii_case(name))) {
            Some(name) => invalid(format!("headers: {name} cannot be set with threading")),
            None => Ok(()),
        }
    }

    fn server(&self, context: &ConfigContext<'_>) -> Result<SmtpServer, NotificationError> {
        let global = context.global;
        let smarthost = required("smarthost", self.smarthost.as_ref().or(global.smtp_smarthost.as_ref()))?;
        let address = smarthost.rsplit_once(':').map(|(host, port)| (host, parse_port(port)));
        let Some((host, port)) = address.filter(|(_, port)| port.is_some() || !context.is_checked_early()) else {
            return invalid(format!("smarthost is {smarthost:?}; write host:port"));
        };
        let hello = inherit(&self.hello, &global.smtp_hello).unwrap_or_else(|| "localhost".to_owned());
        if !hello.bytes().all(|byte| byte.is_ascii_graphic()) {
            return invalid(format!("hello is {hello:?}; write a host name"));
        }
        let is_implicit = self.force_implicit_tls.or(global.smtp_force_implicit_tls);
        let encryption = if is_implicit.unwrap_or(port == Some(IMPLICIT_TLS_PORT)) {
            SmtpEncryption::Implicit
        } else if self.require_tls.or(global.smtp_require_tls).unwrap_or(true) {
            SmtpEncryption::StartTls
        } else {
            SmtpEncryption::Optional
        };
        Ok(SmtpServer {
            host: host.trim_matches(['[', ']']).to_owned(),
            port,
            hello,
            login: self.login(context)?,
            encryption,
            tls: context.origin().tls(self.tls_config.as_ref().unwrap_or(&global.smtp_tls_config))?,
        })
    }

    fn login(&self, context: &ConfigContext<'_>) -> Result<Option<SmtpLogin>, NotificationError> {
        let global = context.global;
        let password =
            context.secret("smtp_auth_password", &global.smtp_auth_password, &global.smtp_auth_password_file)?;
        let password = context.secret("auth_password", &self.auth_password, &self.auth_password_file)?.or(password);
        let secret = context.secret("smtp_auth_secret", &global.smtp_auth_secret, &global.smtp_auth_secret_file)?;
        let secret = context.secret("auth_secret", &self.auth_secret, &self.auth_secret_file)?.or(secret);
        let identity = inherit(&self.auth_identity, &global.smtp_auth_identity).unwrap_or_default();
        let user = inherit(&self.auth_username, &global.smtp_auth_username);
        Ok(user.map(|user| SmtpLogin { user, identity, password, secret }))
    }
}

impl EmailIntegration {
    fn compose(&self, message: &NotificationMessage<'_>) -> Result<OutgoingMail, NotificationError> {
        let from = message.try_expand(&self.from, false)?;
        let to = message.try_expand(&self.to, false)?;
        let sender = required("from", parse_addresses("from", &from)?.into_iter().next())?;
        let recipients = parse_addresses("to", &to)?;
        // Mail systems drop a repetition with the same id.
        let id = xxh3_64_with_seed(message.tenant.as_bytes(), message.planned.id);
        let id = format!("<{id:016x}.ouro@{}>", sender.domain());
        let mut content = MailContent::automatic(&from, &to, &message.text_or(&None, "email.default.subject"), &id)?;
        if self.config.threading.enabled {
            let thread = format!("<{}.ouro@{}>", self.thread_name(message), sender.domain());
            THREAD_HEADERS.iter().try_for_each(|name| content.set_header(name, &thread))?;
        }
        for (name, value) in message.texts(&self.config.headers) {
            content.set_header(&name, &value)?;
        }
        let text = match (&self.config.text, &self.config.html) {
            // The default text would show labels and annotations that the author of the HTML has left out.
            (None, Some(_)) => String::new(),
            (text, _) => message.text_or(text, "email.default.text"),
        };
        let html = FieldExpander::new(message, TextMarkup::Html).text_or(&self.config.html, "email.default.html");
        Ok(OutgoingMail { sender, recipients, content: content.format(&text, &html) })
    }

    /// The mails of a group answer the same mail, which does not exist. Days are those of UTC.
    fn thread_name(&self, message: &NotificationMessage<'_>) -> String {
        let group = xxh3_64_with_seed(message.planned.group_key.as_bytes(), xxh3_64(message.tenant.as_bytes()));
        if self.config.threading.thread_by_date.as_deref() == Some("none") {
            return format!("group-{group:016x}");
        }
        let time = Timestamp::from_millisecond(message.planned.planned_at).unwrap_or_default();
        format!("group-{group:016x}-{}", time.strftime("%Y-%m-%d"))
    }
}

fn inherit(own: &Option<String>, global: &Option<String>) -> Option<String> {
    own.clone().or_else(|| global.clone()).filter(|text| !text.is_empty())
}

fn parse_port(text: &str) -> Option<u16> {
    match text {
        "smtp" => Some(25),
        "smtps" | "submissions" => Some(IMPLICIT_TLS_PORT),
        "submission" => Some(587),
        number => number.parse().ok(),
    }
}

fn address_field(
    key: &str,
    text: Option<&String>,
    context: &ConfigContext<'_>,
) -> Result<TemplateField, NotificationError> {
    let text = required(key, text)?;
    if context.is_checked_early() && !text.contains("{{") {
        parse_addresses(key, text)?;
    }
    text.clone().try_into()
}

fn parse_addresses(key: &str, text: &str) -> Result<Vec<Address>, NotificationError> {
    match parse_address_list(text) {
        Some(list) => Ok(list.into_iter().map(|item| item.address).collect()),
        None => invalid(format!("{key}: {:?} is not a list of mail addresses", truncate(text.to_owned(), 200))),
    }
}

#[cfg(test)]
mod tests;
