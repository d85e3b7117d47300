//! The parts of a configuration that all integrations share: global defaults, secrets and templates.

use crate::notifications::error::{NotificationError, invalid};
use crate::notifications::route::ConfigDuration;
use crate::templates::NotificationTemplate;
use model::ByteSize;
use outbound::{ConfigOrigin, HttpClientConfig, SecretSource, TlsConfigKeys};
use serde::{Deserialize, Deserializer};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// Parsing a byte of an address or a template costs about as much as copying this many.
const PARSED_BYTE_WEIGHT: usize = 64;

/// Who wrote a configuration.
#[derive(Clone, Copy)]
pub enum ConfigSource<'a> {
    /// It may name any file and address. Relative paths begin in `folder`.
    Operator { folder: &'a Path },
    /// It may name neither files nor private addresses, and brings its template files.
    /// `max_regex_size` is `None` for a configuration that was accepted earlier.
    Tenant { template_files: &'a BTreeMap<String, String>, max_regex_size: Option<ByteSize> },
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct GlobalConfig {
    pub resolve_timeout: Option<ConfigDuration>,
    pub http_config: HttpClientConfig,
    /// Ignored, like the next three: Ouro lacks these services, but Alertmanager prints their defaults.
    #[serde(rename = "jira_api_url")]
    _jira_api_url: String,
    #[serde(rename = "hipchat_api_url")]
    _hipchat_api_url: String,
    #[serde(rename = "hipchat_url")]
    _hipchat_url: String,
    #[serde(rename = "hipchat_auth_token")]
    _hipchat_auth_token: String,
    pub smtp_from: Option<String>,
    pub smtp_smarthost: Option<String>,
    pub smtp_hello: Option<String>,
    pub smtp_auth_username: Option<String>,
    pub smtp_auth_identity: Option<String>,
    pub smtp_auth_password: Option<String>,
    pub smtp_auth_password_file: Option<PathBuf>,
    pub smtp_auth_secret: Option<String>,
    pub smtp_auth_secret_file: Option<PathBuf>,
    pub smtp_require_tls: Option<bool>,
    pub smtp_force_implicit_tls: Option<bool>,
    pub smtp_tls_config: TlsConfigKeys,
    pub slack_api_url: Option<String>,
    pub slack_api_url_file: Option<PathBuf>,
    pub pagerduty_url: Option<String>,
    pub slack_app_token: Option<String>,
    pub slack_app_token_file: Option<PathBuf>,
    pub slack_app_url: Option<String>,
    pub telegram_api_url: Option<String>,
    pub telegram_bot_token: Option<String>,
    pub telegram_bot_token_file: Option<PathBuf>,
    pub mattermost_webhook_url: Option<String>,
    pub mattermost_webhook_url_file: Option<PathBuf>,
    pub opsgenie_api_url: Option<String>,
    pub opsgenie_api_key: Option<String>,
    pub opsgenie_api_key_file: Option<PathBuf>,
    pub wechat_api_url: Option<String>,
    pub wechat_api_corp_id: Option<String>,
    pub wechat_api_secret: Option<String>,
    pub wechat_api_secret_file: Option<PathBuf>,
    pub victorops_api_url: Option<String>,
    pub victorops_api_key: Option<String>,
    pub victorops_api_key_file: Option<PathBuf>,
    pub webex_api_url: Option<String>,
    pub rocketchat_api_url: Option<String>,
    pub rocketchat_token: Option<String>,
    pub rocketchat_token_file: Option<PathBuf>,
    pub rocketchat_token_id: Option<String>,
    pub rocketchat_token_id_file: Option<PathBuf>,
}

impl GlobalConfig {
    /// An upper bound of what one integration copies from here.
    pub fn inherited_bytes(&self) -> usize {
        let parsed = text_bytes(&[&self.smtp_from, &self.slack_api_url, &self.pagerduty_url]);
        let server = text_bytes(&[&self.smtp_smarthost, &self.smtp_hello]) + self.smtp_tls_config.text_bytes();
        let login = text_bytes(&[
            &self.smtp_auth_username,
            &self.smtp_auth_identity,
            &self.smtp_auth_password,
            &self.smtp_auth_secret,
        ]);
        PARSED_BYTE_WEIGHT * parsed + server + login + self.http_config.text_bytes() + self.service_bytes()
    }

    /// An integration uses one service, so the largest counts.
    fn service_bytes(&self) -> usize {
        let services: [(&Option<String>, &[&Option<String>]); 8] = [
            (&self.slack_app_url, &[&self.slack_app_token]),
            (&self.telegram_api_url, &[&self.telegram_bot_token]),
            (&self.mattermost_webhook_url, &[]),
            (&self.opsgenie_api_url, &[&self.opsgenie_api_key]),
            (&self.wechat_api_url, &[&self.wechat_api_corp_id, &self.wechat_api_secret]),
            (&self.victorops_api_url, &[&self.victorops_api_key]),
            (&self.webex_api_url, &[]),
            (&self.rocketchat_api_url, &[&self.rocketchat_token, &self.rocketchat_token_id]),
        ];
        let sizes = services.map(|(url, keys)| PARSED_BYTE_WEIGHT * text_bytes(&[url]) + text_bytes(keys));
        sizes.into_iter().max().unwrap_or(0)
    }
}

/// A field that is a template. One in a configuration can have a syntax error, since Alertmanager loads such files.
pub struct TemplateField(Result<NotificationTemplate, String>);

impl TemplateField {
    pub fn parse(text: &str) -> TemplateField {
        TemplateField(NotificationTemplate::parse(text).map_err(|why| format!("in a template, at {why}")))
    }

    /// A field that expands the defined template `name`.
    pub fn calling(name: &str) -> TemplateField {
        TemplateField::parse(&format!("{{{{ template {name:?} . }}}}"))
    }

    /// Fails with the syntax error.
    pub(crate) fn template(&self) -> Result<&NotificationTemplate, &str> {
        self.0.as_ref().map_err(String::as_str)
    }
}

impl<'de> Deserialize<'de> for TemplateField {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<TemplateField, D::Error> {
        Ok(TemplateField::parse(&String::deserialize(deserializer)?))
    }
}

impl TryFrom<String> for TemplateField {
    type Error = NotificationError;

    /// Fails for a syntax error.
    fn try_from(text: String) -> Result<TemplateField, NotificationError> {
        TemplateField::parse(&text).0.map(|template| TemplateField(Ok(template))).or_else(invalid)
    }
}

/// What an integration needs to validate its fields.
pub struct ConfigContext<'a> {
    pub global: &'a GlobalConfig,
    pub source: ConfigSource<'a>,
}

impl ConfigContext<'_> {
    pub fn origin(&self) -> ConfigOrigin<'_> {
        match self.source {
            ConfigSource::Operator { folder } => ConfigOrigin::OperatorReceivers { folder },
            ConfigSource::Tenant { .. } => ConfigOrigin::TenantReceivers,
        }
    }

    /// A tenant learns of a wrong address when it saves it. A saved configuration loads, and so does the operator's
    /// file, as in Alertmanager, so that one placeholder does not stop all other receivers.
    pub fn is_checked_early(&self) -> bool {
        matches!(self.source, ConfigSource::Tenant { max_regex_size: Some(_), .. })
    }

    /// Reads `NAME` or `NAME_file`.
    pub fn secret(
        &self,
        name: &str,
        text: &Option<String>,
        file: &Option<PathBuf>,
    ) -> Result<Option<SecretSource>, NotificationError> {
        Ok(self.origin().secret(name, text, file)?)
    }
}

/// Alertmanager loads a URL such as `http://<host>/` and fails when it sends. So does Ouro for the operator's file.
pub fn has_invalid_host(url: &str) -> bool {
    (url.starts_with("http://") || url.starts_with("https://")) && url::Url::parse(url).is_err()
}

pub fn required<T>(name: &str, value: Option<T>) -> Result<T, NotificationError> {
    value.map_or_else(|| invalid(format!("{name} is missing")), Ok)
}

pub fn text_bytes(fields: &[&Option<String>]) -> usize {
    fields.iter().copied().flatten().map(String::len).sum()
}
