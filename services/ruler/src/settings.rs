//! The settings of the ruler.

use http::{HeaderName, HeaderValue};
use model::InvalidSetting;
use outbound::{ConfigOrigin, ConnectionConfig, HttpClientConfig, OutboundError};
use serde::{Deserialize, Serialize, Serializer};
use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tenancy::RelabelRules;

const MAX_HEALTH_INTERVAL: Duration = Duration::from_mins(4);

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RulerSettings {
    /// The folder with rule files: `FOLDER/TENANT/*.yaml`. Empty for none. All rulers of a cluster need the same
    /// files.
    pub folder: PathBuf,
    /// The interval of groups that do not set their own.
    #[serde(with = "settings::duration")]
    pub interval: Duration,
    /// How often the rule files are checked for changes.
    #[serde(with = "settings::duration")]
    pub reload: Duration,
    /// The time within which other rulers take over the groups of a ruler that died. Rulers renew their leases five
    /// times as often. Lower it for a faster takeover; raise it if leases are lost because the control group is slow.
    #[serde(with = "settings::duration")]
    pub lease: Duration,
    /// The maximum number of groups that are evaluated at the same time. A group that has run for a second no longer
    /// counts. Raise it if evaluations start late (`ouro_rule_groups_missed_total`).
    pub concurrency: usize,
    /// The timeout of queries and pushes.
    #[serde(with = "settings::duration")]
    pub timeout: Duration,
    /// How long to wait before an unchanged alert is sent to Alertmanagers again.
    #[serde(with = "settings::duration")]
    pub resend_delay: Duration,
    /// The URL at which users reach this cluster, for links in alerts. The default is `access.public_url`, then the
    /// address at which a subscriber reached Ouro, and then that of a single process.
    pub external_url: String,
    /// Where a single process listens. It is no setting.
    #[serde(skip)]
    pub(crate) own_url: String,
    /// Labels that are added to alerts before they are sent to Alertmanagers. Labels of the alert take precedence.
    pub external_labels: BTreeMap<String, String>,
    /// The label with the tenant that is added to alerts before they are sent to Alertmanagers. It replaces a label of
    /// the same name. Empty for none.
    pub tenant_label: String,
    /// Relabeling of alerts for all Alertmanagers, as `alert_relabel_configs` of Prometheus.
    pub alert_relabel_configs: RelabelRules,
    /// External Alertmanagers. Each receives all alerts.
    pub alertmanagers: Vec<AlertmanagerSettings>,
    /// The [notifications](../guides/notifications.md) that Ouro sends itself.
    pub notifications: NotificationSettings,
    /// The [stored health](health.md#the-series) of applications.
    pub health: HealthSettings,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct HealthSettings {
    /// Judge the services of all tenants, store their health as series, and tell subscribers when one breaks.
    pub enabled: bool,
    /// How often each tenant is judged. At most 4m, so that queries always find a sample.
    #[serde(with = "settings::duration")]
    pub interval: Duration,
    /// An outage is over when its tile has not been red for this many rounds. One that flaps takes at least 45.
    pub recovery_rounds: u32,
}

impl Default for HealthSettings {
    fn default() -> HealthSettings {
        HealthSettings { enabled: true, interval: Duration::from_secs(60), recovery_rounds: 3 }
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct NotificationSettings {
    /// An Alertmanager configuration file, for all tenants, beside any of their own. Empty for none. All rulers
    /// need the same file, and read it again at `ruler.reload`.
    pub file: PathBuf,
    /// Private networks that the receivers of tenants may reach, such as `10.1.0.0/16`. Those of `file` may reach all.
    pub allowed_networks: Vec<ipnet::IpNet>,
    /// The timeout of one attempt to notify a receiver.
    #[serde(with = "settings::duration")]
    pub timeout: Duration,
    /// The file with the keys that [encrypt](../guides/notifications.md#encryption) the configurations of tenants, one on each
    /// line. The first encrypts, and all decrypt. Make one with `openssl rand -base64 32`. Empty for no encryption. It is
    /// read at the start.
    pub encryption_key_file: PathBuf,
    /// The keys themselves, separated by commas, instead of `encryption_key_file`.
    pub encryption_key: EncryptionKeyText,
    /// The server for mail to [subscribers](../guides/alerts.md#set-up-mail).
    pub mail: MailSettings,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct MailSettings {
    /// The SMTP server, as `host:port`. Empty for none.
    pub smarthost: String,
    /// The sender's address.
    pub from: String,
    /// The user name. Empty for none.
    pub user: String,
    /// The file with the password. It is read for each mail.
    pub password_file: PathBuf,
    /// If true, the server must offer STARTTLS. Port 465 always uses TLS.
    pub require_tls: bool,
    /// The file with the CA certificates for the server. Empty for those of the system.
    pub ca: PathBuf,
}

impl Default for MailSettings {
    fn default() -> MailSettings {
        MailSettings {
            smarthost: String::new(),
            from: String::new(),
            user: String::new(),
            password_file: PathBuf::new(),
            require_tls: true,
            ca: PathBuf::new(),
        }
    }
}

impl MailSettings {
    pub fn is_set(&self) -> bool {
        !self.smarthost.is_empty()
    }

    /// Returns an item of Alertmanager's `email_configs`, without a recipient.
    pub fn to_email_config(&self) -> serde_json::Value {
        let mut fields = serde_json::json!({
            "from": self.from,
            "smarthost": self.smarthost,
            "hello": self.sender_domain(),
            "auth_username": self.user,
            "require_tls": self.require_tls,
        });
        if !self.password_file.as_os_str().is_empty() {
            fields["auth_password_file"] = serde_json::json!(self.password_file.to_string_lossy());
        }
        if !self.ca.as_os_str().is_empty() {
            fields["tls_config"] = serde_json::json!({ "ca_file": self.ca.to_string_lossy() });
        }
        fields
    }

    /// Empty if `from` has none.
    fn sender_domain(&self) -> &str {
        self.from.rsplit_once('@').map_or("", |(_, domain)| domain.trim_end_matches('>'))
    }

    fn check(&self) -> Result<(), InvalidSetting> {
        if !self.is_set() {
            return Ok(());
        }
        if !self
            .smarthost
            .rsplit_once(':')
            .is_some_and(|(host, port)| !host.contains('/') && port.parse::<u16>().is_ok())
        {
            return Err(InvalidSetting::new("ruler.notifications.mail.smarthost", "must be host:port"));
        }
        let domain = self.sender_domain();
        if domain.is_empty() || !domain.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(InvalidSetting::new("ruler.notifications.mail.from", "must be a mail address"));
        }
        Ok(())
    }
}

impl Default for NotificationSettings {
    fn default() -> NotificationSettings {
        NotificationSettings {
            file: PathBuf::new(),
            allowed_networks: Vec::new(),
            timeout: Duration::from_secs(10),
            encryption_key_file: PathBuf::new(),
            encryption_key: EncryptionKeyText::default(),
            mail: MailSettings::default(),
        }
    }
}

/// Hidden from `Debug`. Printed settings hide it by the name of its setting.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct EncryptionKeyText(pub String);

impl fmt::Debug for EncryptionKeyText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("<hidden>")
    }
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AlertmanagerSettings {
    /// The URL without `/api/v2/alerts`. It can have a path.
    pub url: String,
    /// The timeout of requests.
    #[serde(with = "settings::duration")]
    pub timeout: Duration,
    /// The maximum number of waiting alerts. Beyond it, the tenants with the most lose their oldest.
    pub queue: usize,
    /// The user name for basic authentication. Empty for none.
    pub user: String,
    /// The file with the password for basic authentication. It is read for each request.
    pub password_file: PathBuf,
    /// The file with a bearer token. Empty for none. It is read for each request.
    pub bearer_token_file: PathBuf,
    /// The file with the CA certificates for the Alertmanager. Empty for those of the system.
    pub ca: PathBuf,
    /// Prometheus's `http_config`, in place of `user`, `password_file`, `bearer_token_file` and `ca`.
    pub http_config: Option<AlertmanagerConnection>,
    /// Additional headers of each request. `X-Scope-OrgID` is the tenant of the alerts unless it is set here.
    pub headers: RequestHeaders,
    /// Relabeling for this Alertmanager only, applied after `ruler.alert_relabel_configs`.
    pub alert_relabel_configs: RelabelRules,
}

/// A valid `http_config`. All of it is hidden when settings are printed.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(try_from = "HttpClientConfig")]
pub struct AlertmanagerConnection(pub ConnectionConfig);

impl TryFrom<HttpClientConfig> for AlertmanagerConnection {
    type Error = OutboundError;

    fn try_from(keys: HttpClientConfig) -> Result<AlertmanagerConnection, OutboundError> {
        let connection = ConfigOrigin::OperatorReceivers { folder: Path::new("") }.connection(&keys)?;
        connection.check_usable()?;
        Ok(AlertmanagerConnection(connection))
    }
}

impl Serialize for AlertmanagerConnection {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str("<hidden>")
    }
}

/// Request headers by name. Values that may be secrets are hidden when settings are printed.
#[derive(Clone, Default, PartialEq, Deserialize)]
#[serde(transparent)]
pub struct RequestHeaders(pub BTreeMap<String, String>);

impl RequestHeaders {
    fn redacted(&self) -> BTreeMap<&str, &str> {
        let is_secret = |name: &str, value: &str| settings::is_secret(&format!("headers.{name}"), value);
        self.0
            .iter()
            .map(|(name, value)| (name.as_str(), if is_secret(name, value) { "<hidden>" } else { value.as_str() }))
            .collect()
    }
}

impl Serialize for RequestHeaders {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.redacted().serialize(serializer)
    }
}

impl fmt::Debug for RequestHeaders {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.redacted().fmt(f)
    }
}

impl Default for RulerSettings {
    fn default() -> RulerSettings {
        RulerSettings {
            folder: PathBuf::new(),
            interval: Duration::from_secs(60),
            reload: Duration::from_secs(5),
            lease: Duration::from_secs(30),
            concurrency: 8,
            timeout: Duration::from_secs(60),
            resend_delay: Duration::from_secs(60),
            external_url: String::new(),
            own_url: String::new(),
            external_labels: BTreeMap::new(),
            tenant_label: "tenant".into(),
            alert_relabel_configs: RelabelRules::default(),
            alertmanagers: Vec::new(),
            notifications: NotificationSettings::default(),
            health: HealthSettings::default(),
        }
    }
}

impl Default for AlertmanagerSettings {
    fn default() -> AlertmanagerSettings {
        AlertmanagerSettings {
            url: String::new(),
            timeout: Duration::from_secs(10),
            queue: 10_000,
            user: String::new(),
            password_file: PathBuf::new(),
            bearer_token_file: PathBuf::new(),
            ca: PathBuf::new(),
            http_config: None,
            headers: RequestHeaders::default(),
            alert_relabel_configs: RelabelRules::default(),
        }
    }
}

impl RulerSettings {
    /// Names the address for links if no other is known. Only a single process serves the interface beside its ruler.
    pub fn set_own_url(&mut self, url: String) {
        self.own_url = url;
    }

    /// What links begin with, without a final slash. It is empty only in a cluster whose settings name no URL.
    pub(crate) fn link_base(&self) -> &str {
        let url = if self.external_url.is_empty() { &self.own_url } else { &self.external_url };
        url.trim_end_matches('/')
    }

    /// The labels that all alerts of a tenant have, whatever their sender has set.
    pub(crate) fn tenant_labels(&self, tenant: &model::TenantId) -> BTreeMap<String, String> {
        let label = (!self.tenant_label.is_empty()).then(|| (self.tenant_label.clone(), tenant.to_string()));
        label.into_iter().collect()
    }

    /// Checks values that types cannot check.
    pub fn check(&self) -> Result<(), InvalidSetting> {
        for (name, duration, least) in [
            ("ruler.interval", self.interval, Duration::from_secs(1)),
            ("ruler.health.interval", self.health.interval, Duration::from_secs(1)),
            ("ruler.reload", self.reload, Duration::from_millis(100)),
            ("ruler.lease", self.lease, Duration::from_secs(1)),
            ("ruler.notifications.timeout", self.notifications.timeout, Duration::from_millis(100)),
            ("ruler.timeout", self.timeout, Duration::from_millis(1)),
        ] {
            if duration < least {
                return Err(InvalidSetting::new(name, format!("is {duration:?}, it must be at least {least:?}")));
            }
        }
        if self.health.interval > MAX_HEALTH_INTERVAL {
            let why = format!("is {:?}, it must be at most {MAX_HEALTH_INTERVAL:?}", self.health.interval);
            return Err(InvalidSetting::new("ruler.health.interval", why));
        }
        if self.concurrency == 0 {
            return Err(InvalidSetting::new("ruler.concurrency", "is 0, it must be at least 1"));
        }
        self.notifications.mail.check()?;
        for alertmanager in &self.alertmanagers {
            let url = alertmanager.shown_url();
            let key = "ruler.alertmanagers";
            let invalid = |why: &str| InvalidSetting { key: key.into(), text: format!("{key}, {url}: {why}") };
            if !url.starts_with("http://") && !url.starts_with("https://") {
                let why = format!("{url:?} is not an address: write http://host:port");
                return Err(InvalidSetting::because(key, why));
            }
            if alertmanager.queue == 0 {
                return Err(invalid("queue is 0, it must be at least 1"));
            }
            if !alertmanager.user.is_empty() && !alertmanager.bearer_token_file.as_os_str().is_empty() {
                return Err(invalid("user and bearer_token_file: one of them can be set"));
            }
            let files = [&alertmanager.password_file, &alertmanager.bearer_token_file, &alertmanager.ca];
            let has_own_keys = !alertmanager.user.is_empty() || files.iter().any(|file| !file.as_os_str().is_empty());
            if has_own_keys && alertmanager.http_config.is_some() {
                return Err(invalid("with http_config, set credentials and certificates only there"));
            }
            alertmanager.check_headers().map_err(|why| invalid(&format!("headers.{why}")))?;
        }
        Ok(())
    }
}

impl AlertmanagerSettings {
    /// The URL for messages. It need not be valid.
    pub fn shown_url(&self) -> String {
        settings::redact_url(&self.url)
    }

    fn check_headers(&self) -> Result<(), String> {
        for (name, value) in &self.headers.0 {
            let bad = |what: &str| format!("{name}: its {what} has characters that a header cannot have");
            HeaderValue::from_bytes(value.as_bytes()).map_err(|_| bad("value"))?;
            HeaderName::from_bytes(name.as_bytes()).map_err(|_| bad("name"))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_are_checked_and_secrets_are_hidden() {
        let with = |name: &str, value: &str| {
            let headers = RequestHeaders(BTreeMap::from([(name.to_owned(), value.to_owned())]));
            let one = AlertmanagerSettings { url: "http://user:word@a/am".into(), headers, ..Default::default() };
            RulerSettings { alertmanagers: vec![one], ..RulerSettings::default() }
        };
        for name in ["Authorization", "X-Api-Key", "private-token", "Cookie"] {
            let settings = with(name, "hush");
            assert_eq!(settings.check(), Ok(()));
            assert!(!format!("{settings:?} {}", settings::render_toml(&settings)).contains("hush"), "{name}");
        }
        let shown = settings::render_toml(&with("X-Scope-OrgID", "all"));
        assert!(shown.contains("X-Scope-OrgID = \"all\""), "{shown}");
        for (name, value, word) in [("a b", "c", "name"), ("a", "b\nc", "value")] {
            let why = with(name, value).check().expect_err("refused").text;
            assert!(why.contains("<hidden>@a/am") && why.contains(word), "{why}");
        }
        let mut both = with("a", "b");
        (both.alertmanagers[0].user, both.alertmanagers[0].bearer_token_file) = ("u".into(), "f".into());
        assert!(both.check().is_err());
    }

    #[test]
    fn encryption_keys_are_hidden() {
        let settings: RulerSettings =
            serde_json::from_str(r#"{"notifications": {"encryption_key": "hush"}}"#).expect("reads");
        assert!(!format!("{settings:?} {}", settings::render_toml(&settings)).contains("hush"));
    }

    #[test]
    fn relabeling_has_the_format_of_prometheus() {
        let text = r#"{"alert_relabel_configs": [{"regex": "replica", "action": "labeldrop"}],
            "alertmanagers": [{"url": "http://a", "alert_relabel_configs": [{"source_labels": ["severity"], "regex": "info", "action": "drop"}]}]}"#;
        let settings: RulerSettings = serde_json::from_str(text).expect("reads");
        assert!(!settings.alert_relabel_configs.is_empty() && settings.check().is_ok());
        assert!(!settings.alertmanagers[0].alert_relabel_configs.is_empty());
    }
}
