//! `http_config` and `tls_config` as a configuration has them.
//!
//! Alertmanager prints keys that are not set as `null`, `""` or `{}`, so all three mean the same.

use serde::de::{Error, IgnoredAny, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use std::collections::BTreeMap;
use std::fmt::{self, Formatter};
use std::path::PathBuf;

/// Parsing a byte of a URL, or allocating an item of a list, costs about as much as copying this many bytes.
const COSTLY_WEIGHT: usize = 64;

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct HttpClientConfig {
    pub basic_auth: Option<BasicAuthConfig>,
    pub authorization: AuthorizationConfig,
    #[serde(deserialize_with = "non_empty")]
    pub bearer_token: Option<String>,
    pub bearer_token_file: Option<PathBuf>,
    pub oauth2: Option<ClientCredentialsConfig>,
    pub http_headers: BTreeMap<String, HeaderValuesConfig>,
    pub tls_config: TlsConfigKeys,
    pub follow_redirects: Option<bool>,
    #[serde(deserialize_with = "non_empty")]
    proxy_url: Option<String>,
    no_proxy: Option<String>,
    proxy_from_environment: Option<bool>,
    proxy_connect_header: BTreeMap<String, Vec<String>>,
    /// Ignored: requests use HTTP/1.1.
    #[serde(rename = "enable_http2")]
    _http2: IgnoredAny,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct BasicAuthConfig {
    #[serde(deserialize_with = "non_empty")]
    pub username: Option<String>,
    pub username_file: Option<PathBuf>,
    #[serde(deserialize_with = "non_empty")]
    pub password: Option<String>,
    pub password_file: Option<PathBuf>,
    #[serde(rename = "username_ref")]
    _username_ref: OnlyEmpty,
    #[serde(rename = "password_ref")]
    _password_ref: OnlyEmpty,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct AuthorizationConfig {
    #[serde(deserialize_with = "non_empty")]
    pub r#type: Option<String>,
    #[serde(deserialize_with = "non_empty")]
    pub credentials: Option<String>,
    pub credentials_file: Option<PathBuf>,
    #[serde(rename = "credentials_ref")]
    _credentials_ref: OnlyEmpty,
}

/// The key `oauth2`.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ClientCredentialsConfig {
    #[serde(deserialize_with = "non_empty")]
    pub client_id: Option<String>,
    #[serde(deserialize_with = "non_empty")]
    pub client_secret: Option<String>,
    pub client_secret_file: Option<PathBuf>,
    #[serde(deserialize_with = "non_empty")]
    pub token_url: Option<String>,
    #[serde(deserialize_with = "non_empty")]
    pub grant_type: Option<String>,
    pub scopes: Vec<String>,
    pub endpoint_params: BTreeMap<String, String>,
    pub tls_config: TlsConfigKeys,
    #[serde(deserialize_with = "non_empty")]
    proxy_url: Option<String>,
    no_proxy: Option<String>,
    proxy_from_environment: Option<bool>,
    proxy_connect_header: BTreeMap<String, Vec<String>>,
    #[serde(rename = "client_secret_ref")]
    _secret_ref: OnlyEmpty,
    /// This and the following keys belong to the grant `jwt-bearer`.
    #[serde(rename = "client_certificate_key")]
    _key: OnlyEmpty,
    #[serde(rename = "client_certificate_key_id")]
    _key_id: OnlyEmpty,
    #[serde(rename = "client_certificate_key_file")]
    _key_file: OnlyEmpty,
    #[serde(rename = "client_certificate_key_ref")]
    _key_ref: OnlyEmpty,
    #[serde(rename = "signature_algorithm")]
    _algorithm: OnlyEmpty,
    #[serde(rename = "iss")]
    _issuer: OnlyEmpty,
    #[serde(rename = "audience")]
    _audience: OnlyEmpty,
    #[serde(rename = "claims")]
    _claims: OnlyEmpty,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct HeaderValuesConfig {
    pub values: Vec<String>,
    pub secrets: Vec<String>,
    pub files: Vec<PathBuf>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TlsConfigKeys {
    #[serde(deserialize_with = "non_empty")]
    pub ca: Option<String>,
    pub ca_file: Option<PathBuf>,
    #[serde(deserialize_with = "non_empty")]
    pub cert: Option<String>,
    pub cert_file: Option<PathBuf>,
    #[serde(deserialize_with = "non_empty")]
    pub key: Option<String>,
    pub key_file: Option<PathBuf>,
    #[serde(deserialize_with = "non_empty")]
    pub server_name: Option<String>,
    pub insecure_skip_verify: bool,
    #[serde(deserialize_with = "non_empty")]
    pub min_version: Option<String>,
    #[serde(deserialize_with = "non_empty")]
    pub max_version: Option<String>,
    #[serde(rename = "ca_ref")]
    _ca_ref: OnlyEmpty,
    #[serde(rename = "cert_ref")]
    _cert_ref: OnlyEmpty,
    #[serde(rename = "key_ref")]
    _key_ref: OnlyEmpty,
}

/// The keys for a proxy, which `http_config` and `oauth2` both have. serde cannot flatten them into structs that refuse
/// unknown keys.
pub struct ProxyKeys<'a> {
    pub url: &'a Option<String>,
    pub no_proxy: &'a Option<String>,
    pub from_environment: Option<bool>,
    pub connect_headers: &'a BTreeMap<String, Vec<String>>,
}

impl HttpClientConfig {
    pub(super) fn proxy(&self) -> ProxyKeys<'_> {
        ProxyKeys {
            url: &self.proxy_url,
            no_proxy: &self.no_proxy,
            from_environment: self.proxy_from_environment,
            connect_headers: &self.proxy_connect_header,
        }
    }

    pub fn has_credentials(&self) -> bool {
        let texts = [&self.authorization.credentials, &self.bearer_token];
        let files = [&self.authorization.credentials_file, &self.bearer_token_file];
        let has_file = files.into_iter().flatten().any(|path| !path.as_os_str().is_empty());
        has_file || texts.iter().any(|text| text.is_some()) || self.basic_auth.is_some() || self.oauth2.is_some()
    }

    /// The cost of the values that an endpoint copies, in bytes.
    pub fn text_bytes(&self) -> usize {
        let login = self.basic_auth.as_ref().map_or(0, |auth| text_bytes(&[&auth.username, &auth.password]));
        let token = text_bytes(&[&self.authorization.r#type, &self.authorization.credentials, &self.bearer_token]);
        let header_values = self.http_headers.values().flat_map(|all| all.values.iter().chain(&all.secrets));
        let headers = list_bytes(self.http_headers.keys().chain(header_values));
        let oauth2 = self.oauth2.as_ref().map_or(0, ClientCredentialsConfig::text_bytes);
        login + token + headers + oauth2 + self.tls_config.text_bytes() + self.proxy().text_bytes()
    }
}

impl ClientCredentialsConfig {
    pub(super) fn proxy(&self) -> ProxyKeys<'_> {
        ProxyKeys {
            url: &self.proxy_url,
            no_proxy: &self.no_proxy,
            from_environment: self.proxy_from_environment,
            connect_headers: &self.proxy_connect_header,
        }
    }

    fn text_bytes(&self) -> usize {
        let client = text_bytes(&[&self.client_id, &self.client_secret]);
        let parameters = self.endpoint_params.iter().flat_map(|(name, value)| [name, value]);
        let request = COSTLY_WEIGHT * text_bytes(&[&self.token_url]) + list_bytes(parameters.chain(&self.scopes));
        client + request + self.tls_config.text_bytes() + self.proxy().text_bytes()
    }
}

impl TlsConfigKeys {
    pub fn text_bytes(&self) -> usize {
        text_bytes(&[&self.ca, &self.cert, &self.key, &self.server_name])
    }
}

impl ProxyKeys<'_> {
    fn text_bytes(&self) -> usize {
        let headers = list_bytes(self.connect_headers.keys().chain(self.connect_headers.values().flatten()));
        COSTLY_WEIGHT * text_bytes(&[self.url]) + text_bytes(&[self.no_proxy]) + headers
    }
}

fn text_bytes(fields: &[&Option<String>]) -> usize {
    fields.iter().copied().flatten().map(String::len).sum()
}

fn list_bytes<'a>(items: impl Iterator<Item = &'a String>) -> usize {
    items.map(|item| COSTLY_WEIGHT + item.len()).sum()
}

/// A key that Ouro does not support, and that Alertmanager prints even if it is not used.
#[derive(Default)]
struct OnlyEmpty;

impl<'de> Deserialize<'de> for OnlyEmpty {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<OnlyEmpty, D::Error> {
        deserializer.deserialize_any(OnlyEmpty)
    }
}

/// Errors from a visitor have the path of their key.
impl<'de> Visitor<'de> for OnlyEmpty {
    type Value = OnlyEmpty;

    fn expecting(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        formatter.write_str("no value, since this key is not supported")
    }

    fn visit_unit<E: Error>(self) -> Result<OnlyEmpty, E> {
        Ok(self)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<OnlyEmpty, E> {
        if text.is_empty() { Ok(self) } else { Err(E::custom("this key is not supported")) }
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<OnlyEmpty, A::Error> {
        match map.next_key::<IgnoredAny>()? {
            None => Ok(self),
            Some(_) => Err(Error::custom("this key is not supported")),
        }
    }
}

/// Reads `""` as `None`.
pub fn non_empty<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    Ok(Option::<String>::deserialize(deserializer)?.filter(|text| !text.is_empty()))
}
