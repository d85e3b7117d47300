//! The section `access` of the settings.

use control::credentials::{AccessScope, GroupMapping, SecretHash, SecretToken, check_name};
use ipnet::IpNet;
use model::InvalidSetting;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AccessSettings {
    /// `open`: whoever reaches the port can act as any tenant. `tokens`: every request needs a token or a sign-in.
    /// It must be set unless `listen` is a loopback address.
    pub mode: AccessMode,
    /// The address by which browsers reach Ouro, such as `https://ouro.example.org`. Sign-in links, invitations and
    /// the way back from the identity provider use it.
    pub public_url: String,
    /// Tokens by name, each with `file` or `sha256`, its rights, and optionally `expires`. Reloaded when they change.
    pub tokens: BTreeMap<String, ConfiguredToken>,
    /// The rights of people by the name of their group, and optionally a `template` of limits. Reloaded when they
    /// change.
    pub groups: BTreeMap<String, GroupMapping>,
    /// Sign-in by OpenID Connect.
    pub oidc: OidcSettings,
    /// Sign-in with GitHub.
    pub github: GithubSettings,
    /// A platform that hands its users over with signed tokens.
    pub platform: PlatformSettings,
    /// A session ends this long after the sign-in.
    #[serde(with = "settings::duration")]
    pub session_lifetime: Duration,
    /// A session from an identity provider or a platform ends this long after the sign-in, if that is sooner. Until
    /// then it keeps the groups that the person had at that time.
    #[serde(with = "settings::duration")]
    pub provider_session_lifetime: Duration,
    /// A session ends if it is not used for this long; at least `1h`.
    #[serde(with = "settings::duration")]
    pub session_idle_timeout: Duration,
    /// Further wrong credentials from the same address get 429 and are not logged. Valid ones are always accepted.
    pub max_failures_per_minute: u32,
    /// Networks of proxies, such as `10.0.0.0/8`, whose `X-Forwarded-For` names the client of a failed attempt.
    pub trusted_proxies: Vec<IpNet>,
    /// Serve `/metrics` without a credential. Otherwise it needs the right `read` for the tenant `ouro`.
    pub public_metrics: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AccessMode {
    Open,
    Tokens,
}

/// A token that the settings define. They never contain the token itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ConfiguredToken {
    /// A file with the token.
    pub file: Option<PathBuf>,
    /// Instead of a file, the SHA-256 of the token in hexadecimal.
    pub sha256: Option<SecretHash>,
    /// A time in RFC 3339.
    pub expires: Option<String>,
    #[serde(flatten)]
    pub scope: AccessScope,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct OidcSettings {
    /// The provider's URL, exactly as its tokens have it in `iss`. Empty turns OpenID Connect off.
    pub issuer: String,
    /// Ouro's client id. Without one, people cannot sign in to Ouro itself, but Grafana can forward their identity.
    pub client_id: String,
    /// A file with the client's secret. A public client has none.
    pub client_secret_file: Option<PathBuf>,
    /// The scopes to request. Dex sends groups only with the scope `groups`; Google, Entra and Keycloak refuse it.
    pub scopes: Vec<String>,
    /// The claim with a person's groups. `a.b` is a nested claim.
    pub groups_claim: String,
    /// The ids of other clients, such as Grafana, whose ID tokens are accepted.
    pub audiences: Vec<String>,
    /// A PEM file with the provider's certificate authority, if it is not a public one.
    pub ca: Option<PathBuf>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct GithubSettings {
    /// The client id of Ouro's OAuth app. Empty turns GitHub off. People get the groups `github:ORGANISATION`,
    /// `github:ORGANISATION/TEAM` and `github:user:ID`.
    pub client_id: String,
    /// A file with the app's client secret.
    pub client_secret_file: Option<PathBuf>,
    /// The address of GitHub, or of GitHub Enterprise.
    pub url: String,
    /// The address of its REST API, if it does not follow from `url`.
    pub api_url: Option<String>,
    /// A PEM file with the certificate authority of GitHub Enterprise, if it is not a public one.
    pub ca: Option<PathBuf>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PlatformSettings {
    /// The `iss` of the platform's tokens. Empty accepts none. A token has the rights of the group `platform:SUB`.
    pub issuer: String,
    /// The `aud` that its tokens must have.
    pub audience: String,
    /// The URL of its public keys, if it has no OpenID discovery document.
    pub jwks_url: Option<String>,
    /// A PEM file with the platform's certificate authority, if it is not a public one.
    pub ca: Option<PathBuf>,
}

impl Default for AccessSettings {
    fn default() -> AccessSettings {
        AccessSettings {
            mode: AccessMode::Open,
            public_url: String::new(),
            tokens: BTreeMap::new(),
            groups: BTreeMap::new(),
            oidc: OidcSettings::default(),
            github: GithubSettings::default(),
            platform: PlatformSettings::default(),
            session_lifetime: Duration::from_hours(30 * 24),
            provider_session_lifetime: Duration::from_hours(12),
            session_idle_timeout: Duration::from_hours(7 * 24),
            max_failures_per_minute: 30,
            trusted_proxies: Vec::new(),
            public_metrics: false,
        }
    }
}

impl Default for OidcSettings {
    fn default() -> OidcSettings {
        OidcSettings {
            issuer: String::new(),
            client_id: String::new(),
            client_secret_file: None,
            scopes: ["openid", "profile", "email"].map(String::from).into(),
            groups_claim: "groups".into(),
            audiences: Vec::new(),
            ca: None,
        }
    }
}

impl Default for GithubSettings {
    fn default() -> GithubSettings {
        GithubSettings {
            client_id: String::new(),
            client_secret_file: None,
            url: "https://github.com".into(),
            api_url: None,
            ca: None,
        }
    }
}

impl Default for PlatformSettings {
    fn default() -> PlatformSettings {
        PlatformSettings { issuer: String::new(), audience: "ouro".into(), jwks_url: None, ca: None }
    }
}

impl AccessSettings {
    /// Validates values beyond their types. `has_template` says whether `limit_templates` has a name.
    pub fn check(&self, has_template: &dyn Fn(&str) -> bool) -> Result<(), InvalidSetting> {
        for (name, token) in &self.tokens {
            token.check(name).map_err(|why| InvalidSetting::because(format!("access.tokens.{name}"), why))?;
        }
        for (name, group) in &self.groups {
            group
                .check(name, &self.groups, has_template)
                .map_err(|why| InvalidSetting::because(format!("access.groups.{name}"), why))?;
        }
        // The last use is recorded only every ten minutes.
        if self.session_idle_timeout < Duration::from_hours(1) {
            return Err(InvalidSetting::new("access.session_idle_timeout", "must be at least 1h"));
        }
        if !self.public_url.is_empty() && self.public_origin().is_none() {
            let why = "must have a scheme, a host and no path: https://ouro.example.org";
            return Err(InvalidSetting::new("access.public_url", why));
        }
        self.check_providers()
    }

    fn check_providers(&self) -> Result<(), InvalidSetting> {
        let OidcSettings { issuer, client_id, audiences, .. } = &self.oidc;
        if issuer.is_empty() != (client_id.is_empty() && audiences.is_empty()) {
            return Err(InvalidSetting::new("access.oidc", "needs issuer, and client_id or audiences"));
        }
        if !client_id.is_empty() && self.public_url.is_empty() {
            let why = "needs access.public_url, to which the provider sends people back";
            return Err(InvalidSetting::new("access.oidc.client_id", why));
        }
        if !issuer.is_empty() && *issuer == self.platform.issuer {
            return Err(InvalidSetting::new("access.oidc.issuer", "and access.platform.issuer must differ"));
        }
        if self.github.client_id.is_empty() != self.github.client_secret_file.is_none() {
            return Err(InvalidSetting::new("access.github", "needs client_id and client_secret_file"));
        }
        if !self.github.client_id.is_empty() && self.public_url.is_empty() {
            let why = "needs access.public_url, to which GitHub sends people back";
            return Err(InvalidSetting::new("access.github", why));
        }
        Ok(())
    }

    /// `public_url` without a final slash.
    pub fn public_origin(&self) -> Option<String> {
        let url = url::Url::parse(&self.public_url).ok()?;
        (matches!(url.scheme(), "http" | "https") && url.path() == "/").then(|| url.origin().ascii_serialization())
    }
}

impl OidcSettings {
    pub fn read_client_secret(&self) -> Result<Option<String>, InvalidSetting> {
        self.client_secret_file.as_deref().map(|file| read_text("access.oidc.client_secret_file", file)).transpose()
    }
}

impl GithubSettings {
    pub fn read_client_secret(&self) -> Result<Option<String>, InvalidSetting> {
        self.client_secret_file.as_deref().map(|file| read_text("access.github.client_secret_file", file)).transpose()
    }
}

impl ConfiguredToken {
    fn check(&self, name: &str) -> Result<(), String> {
        check_name(name).map_err(|error| error.to_string())?;
        if self.file.is_some() == self.sha256.is_some() {
            return Err("set either file or sha256; `ouro tokens generate` prints a token and its hash".into());
        }
        if self.file.as_ref().is_some_and(|file| SecretToken::parse(file.to_string_lossy().trim()).is_some()) {
            return Err("file is the token itself; name a file that contains it".into());
        }
        self.expiry().and(self.scope.check().map_err(|error| error.to_string()))
    }

    /// Unix seconds.
    pub(crate) fn expiry(&self) -> Result<Option<u64>, String> {
        let time = self.expires.as_deref().map(str::parse::<jiff::Timestamp>).transpose();
        let time = time.map_err(|_| "expires must be a time such as 2027-01-31T00:00:00Z")?;
        Ok(time.map(|time| time.as_second().max(0) as u64))
    }

    pub(crate) fn read_hash(&self, name: &str) -> Result<SecretHash, String> {
        let key = format!("access.tokens.{name}.file");
        let Some(file) = &self.file else { return self.sha256.ok_or(format!("{key} is not set")) };
        let hash = SecretToken::parse(&read_text(&key, file).map_err(|error| error.text)?).map(|token| token.hash());
        hash.ok_or_else(|| format!("{key}: {} does not contain a token of `ouro tokens generate`", file.display()))
    }
}

/// Reads a file without the byte order mark and line end that editors add.
pub(crate) fn read_text(key: &str, file: &Path) -> Result<String, InvalidSetting> {
    let text = std::fs::read_to_string(file)
        .map_err(|why| InvalidSetting::because(key, format!("cannot read {}: {why}", file.display())))?;
    Ok(text.trim_start_matches('\u{feff}').trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn mistakes_are_refused_without_repeating_a_secret() {
        let secret = SecretToken::generate();
        let group = |template| json!({"tenants": ["a"], "rights": ["read"], "template": template});
        for (settings, want) in [
            (json!({"mode": "token"}), "expected `open` or `tokens`"),
            (json!({"tokens": {"t": {"admin": true}}}), "access.tokens.t: set either file or sha256"),
            (json!({"tokens": {"t": {"sha256": secret.expose()}}}), "64 hexadecimal digits"),
            (json!({"tokens": {"t": {"file": secret.expose()}}}), "the token itself"),
            (json!({"tokens": {"t": {"token": secret.expose()}}}), "unknown field `token`"),
            (json!({"tokens": {"t": {"file": "f", "admin": true, "expires": "soon"}}}), "expires must be"),
            (json!({"groups": {"g": {"tenants": ["a|b"], "rights": ["read"]}}}), "'|'"),
            (json!({"groups": {"g": group("unknown")}}), "limit_templates has no"),
            (json!({"groups": {"g": group("small"), "h": group("large")}}), "tenant a has the template large"),
            (json!({"oidc": {"issuer": "https://id.example.org"}}), "client_id or audiences"),
            (json!({"oidc": {"issuer": "https://id.example.org", "client_id": "ouro"}}), "public_url"),
            (json!({"github": {"client_id": "ouro"}}), "client_secret_file"),
            (json!({"github": {"client_id": "ouro", "client_secret_file": "f"}}), "public_url"),
            (json!({"public_url": "https://example.org/ouro"}), "no path"),
        ] {
            let parsed = serde_json::from_value::<AccessSettings>(settings).map_err(|error| error.to_string());
            let error = parsed
                .and_then(|settings| settings.check(&|name| name != "unknown").map_err(|error| error.text))
                .expect_err(want);
            assert!(error.contains(want) && !error.contains(secret.expose()), "{error}");
        }
    }
}
