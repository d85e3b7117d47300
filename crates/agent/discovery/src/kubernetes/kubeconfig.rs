//! Reads the server and the credentials of the current context of a kubeconfig file.

use crate::urls::check_http_url;
use agent_core::config::{ConfigFile, ConfigValue};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use outbound::kubernetes::ApiEndpoint;
use outbound::{ConnectionConfig, HttpAuthorization, SecretSource, TlsClientConfig};
use std::path::Path;

/// The agent runs no programs, and does not act as another user.
const UNSUPPORTED_USER_KEYS: [&str; 4] = ["exec", "auth-provider", "username", "as"];

pub(crate) fn read_kubeconfig(path: &Path) -> Result<ApiEndpoint, String> {
    let text = std::fs::read_to_string(path).map_err(|error| error.to_string())?;
    let file = ConfigFile::parse(path, &text);
    let endpoint = read_current_context(&file.root());
    // Unused keys are no mistake here.
    file.root().skip();
    match file.finish().into_iter().find(|finding| finding.is_error()) {
        Some(error) => Err(format!("line {}: {}", error.line, error.text)),
        None => endpoint,
    }
}

fn read_current_context(root: &ConfigValue<'_>) -> Result<ApiEndpoint, String> {
    let current = root.get("current-context").non_empty_text().ok_or("current-context is not set")?;
    let context = find_named(root, "context", current)?;
    let cluster = find_named(root, "cluster", context.get("cluster").text().unwrap_or_default())?;
    let mut client = ConnectionConfig {
        tls: TlsClientConfig {
            ca: read_pem(&cluster, "certificate-authority"),
            server_name: cluster.get("tls-server-name").non_empty_text().map(str::to_owned),
            insecure_skip_verify: cluster.get("insecure-skip-tls-verify").boolean().unwrap_or(false),
            ..TlsClientConfig::default()
        },
        proxy_url: cluster.get("proxy-url").non_empty_text().map(str::to_owned),
        ..ConnectionConfig::default()
    };
    if let Some(name) = context.get("user").non_empty_text() {
        add_credentials(&find_named(root, "user", name)?, &mut client)?;
    }
    let url = cluster.get("server").convert(check_http_url).ok_or("the cluster has no server")?;
    Ok(ApiEndpoint { url, client })
}

fn add_credentials(user: &ConfigValue<'_>, client: &mut ConnectionConfig) -> Result<(), String> {
    if let Some(key) = UNSUPPORTED_USER_KEYS.iter().find(|key| user.get(key).is_set()) {
        return Err(format!("`{key}` is not supported; give the user a token or a client certificate"));
    }
    let token = user.get("token").non_empty_text().map(|token| SecretSource::Text(token.to_owned()));
    client.authorization =
        user.get("tokenFile").path().map(SecretSource::File).or(token).map(HttpAuthorization::bearer);
    client.tls.cert = read_pem(user, "client-certificate");
    client.tls.key = read_pem(user, "client-key");
    Ok(())
}

/// Finds an entry such as `users: [{name: NAME, user: {…}}]`.
fn find_named<'f>(root: &ConfigValue<'f>, kind: &str, name: &str) -> Result<ConfigValue<'f>, String> {
    let entries = root.get(&format!("{kind}s")).items();
    let entry = entries.iter().find(|entry| entry.get("name").text() == Some(name));
    entry.map(|entry| entry.get(kind)).ok_or_else(|| format!("there is no {kind} {name:?}"))
}

/// Reads `KEY-data`, or else the path in `KEY`.
fn read_pem(section: &ConfigValue<'_>, key: &str) -> Option<SecretSource> {
    let text = section.get(&format!("{key}-data")).convert(|data| {
        let bytes = BASE64_STANDARD.decode(data.split_whitespace().collect::<String>()).ok();
        bytes.and_then(|bytes| String::from_utf8(bytes).ok()).ok_or("expected PEM in base64")
    });
    let text = text.filter(|text| !text.is_empty());
    text.map(SecretSource::Text).or_else(|| section.get(key).path().map(SecretSource::File))
}
