//! The token and the certificate authorities with which a hook calls Ouro.

use crate::api::ObjectKind::Secret;
use crate::object::{FileObjects, items_at, name_of, projected_sources, source_of_file};
use anyhow::{Context, bail};
use outbound::{SecretSource, TlsClientConfig};
use reqwest::header::{AUTHORIZATION, HeaderMap, HeaderValue};
use reqwest::{ClientBuilder, RequestBuilder};
use serde::Deserialize;
use serde_json::Value;
use std::str::FromStr;

/// The port of all pods and Services.
pub const HTTP_PORT: u16 = 3100;
/// The keys of `http.tlsSecret` that are trusted. Many Secrets lack the first, or have an empty one.
pub const AUTHORITY_KEYS: [&str; 2] = ["ca.crt", "tls.crt"];

/// The place of an administrator's token, written as `SECRET/KEY`.
#[derive(Debug, Clone, Deserialize)]
#[serde(try_from = "String")]
pub struct TokenLocation {
    pub secret: String,
    pub key: String,
}

impl FromStr for TokenLocation {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<TokenLocation, &'static str> {
        let (secret, key) = text.split_once('/').ok_or("expected SECRET/KEY")?;
        Ok(TokenLocation { secret: secret.to_owned(), key: key.to_owned() })
    }
}

impl TryFrom<String> for TokenLocation {
    type Error = &'static str;

    fn try_from(text: String) -> Result<TokenLocation, &'static str> {
        text.parse()
    }
}

pub struct ServerAccess {
    pub token: Option<String>,
    /// In PEM format. `None` for HTTP.
    pub authorities: Option<String>,
}

impl ServerAccess {
    /// Follows a running pod, whose tokens and certificate may differ from those of a new revision.
    pub fn for_pod(pod: &Value, tokens: &[TokenLocation], objects: &FileObjects) -> anyhow::Result<ServerAccess> {
        let is_mounted = |token: &&TokenLocation| {
            let mut secrets = projected_sources(pod).map(|source| &source["secret"]);
            let has_key = |secret: &Value| items_at(secret, "/items").iter().any(|item| item["key"] == *token.key);
            secrets.any(|secret| secret["name"] == *token.secret && has_key(secret))
        };
        let token = tokens.iter().filter(is_mounted).find_map(|token| objects.text(Secret, &token.secret, &token.key));
        let Some(secret) = https_secret(pod) else { return Ok(ServerAccess { token, authorities: None }) };
        let texts: Vec<String> = AUTHORITY_KEYS.iter().filter_map(|key| objects.text(Secret, secret, key)).collect();
        if texts.is_empty() {
            bail!("{} serves HTTPS with the Secret {secret}, which is gone or no longer http.tlsSecret", name_of(pod));
        }
        Ok(ServerAccess { token, authorities: Some(texts.join("\n")) })
    }

    pub fn url(&self, host: &str) -> String {
        format!("{}://{host}:{HTTP_PORT}", if self.authorities.is_some() { "https" } else { "http" })
    }

    pub fn client_builder(&self) -> anyhow::Result<ClientBuilder> {
        let mut headers = HeaderMap::new();
        if let Some(token) = &self.token {
            let mut value = HeaderValue::try_from(format!("Bearer {}", token.trim())).context("invalid token")?;
            value.set_sensitive(true);
            headers.insert(AUTHORIZATION, value);
        }
        let tls =
            TlsClientConfig { ca: self.authorities.clone().map(SecretSource::Text), ..TlsClientConfig::default() };
        let builder = outbound::client_builder_with(&tls).context("http.tlsSecret has no certificate in PEM format")?;
        Ok(builder.default_headers(headers).no_proxy())
    }
}

pub fn https_secret(pod: &Value) -> Option<&str> {
    source_of_file(pod, "secret", "https/tls.crt")
}

/// Returns the text of a successful response.
pub async fn send_to_server(request: RequestBuilder) -> anyhow::Result<String> {
    let response = request.send().await?;
    let status = response.status();
    let path = response.url().path().to_owned();
    let text = response.text().await?;
    if !status.is_success() {
        bail!("{path} answers {status}: {}", text.trim());
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::object::secret_data;
    use serde_json::json;

    fn find_access(mounted: &[[&str; 3]]) -> anyhow::Result<ServerAccess> {
        let source =
            |[name, key, path]: &[&str; 3]| json!({"secret": {"name": name, "items": [{"key": key, "path": path}]}});
        let sources: Vec<Value> = mounted.iter().map(source).collect();
        let pod = json!({"metadata": {"name": "q"}, "spec": {"volumes": [{"projected": {"sources": sources}}]}});
        let mut objects = FileObjects::default();
        for (name, key) in [("sre", "token"), ("hooks", "token"), ("https", "tls.crt")] {
            objects.insert(Secret, name, json!({"data": secret_data(&[(key, name)])}));
        }
        let tokens = ["sre/token", "hooks/token"].map(|text| text.parse().expect("valid"));
        ServerAccess::for_pod(&pod, &tokens, &objects)
    }

    #[test]
    fn the_first_token_that_the_pod_has_is_used() {
        let [sre, hooks] = [["sre", "token", "tokens/a"], ["hooks", "token", "tokens/b"]];
        for (mounted, expected) in
            [(&[hooks, sre][..], Some("sre")), (&[hooks], Some("hooks")), (&[["sre", "other", "tokens/a"]], None)]
        {
            assert_eq!(find_access(mounted).expect("found").token.as_deref(), expected);
        }
    }

    #[test]
    fn the_scheme_is_that_of_the_pod() {
        assert_eq!(find_access(&[]).expect("found").url("q"), "http://q:3100");
        assert_eq!(find_access(&[["https", "tls.crt", "https/tls.crt"]]).expect("found").url("q"), "https://q:3100");
        let error = find_access(&[["older", "tls.crt", "https/tls.crt"]]).err().expect("unknown");
        assert!(error.to_string().contains("the Secret older"), "{error}");
    }
}
