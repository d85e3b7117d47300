//! Hides secrets in printed settings and in errors. They are recognized by their key or their form, so a new setting
//! is covered without code of its own.

use serde::Serialize;
use std::ops::Range;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

const HIDDEN: &str = "<hidden>";
/// Parts of names that others choose: options of the object store, and parameters of URLs.
const SECRET_WORDS: [&str; 6] = ["auth", "credential", "key", "passw", "secret", "token"];
/// Endings of Ouro's own keys. `tls.key` and `password_file` are paths.
const SECRET_ENDINGS: [&str; 5] = ["password", "secret", "token", "_key", "webhook_url"];
const AZURE_SCHEMES: [&str; 5] = ["az", "azure", "abfs", "abfss", "adl"];

/// Formats the effective settings as TOML without secrets, for `--print-settings` and `/config`.
pub fn render_toml<T: Serialize>(settings: &T) -> String {
    render_redacted(settings).unwrap_or_else(|why| format!("# cannot be shown: {why}\n"))
}

/// Replaces values in the formatted text, which keeps the order of keys.
fn render_redacted(settings: &dyn erased_serde::Serialize) -> Result<String, String> {
    let mut text = toml::to_string(settings).map_err(|e| e.to_string())?;
    let mut edits = Vec::new();
    for (key, value) in DeTable::parse(&text).map_err(|e| e.message().to_owned())?.get_ref() {
        find_secrets(key.get_ref(), value, &mut edits);
    }
    edits.sort_by_key(|(range, _)| range.start);
    for (range, shown) in edits.into_iter().rev() {
        text.replace_range(range, &toml::Value::String(shown).to_string());
    }
    Ok(text)
}

fn find_secrets(key: &str, value: &Spanned<DeValue<'_>>, edits: &mut Vec<(Range<usize>, String)>) {
    match value.get_ref() {
        DeValue::Table(table) => {
            table.iter().for_each(|(name, value)| find_secrets(&format!("{key}.{}", name.get_ref()), value, edits))
        }
        DeValue::Array(values) => values.iter().for_each(|value| find_secrets(key, value, edits)),
        DeValue::String(text) if !text.is_empty() => {
            let shown = if is_secret(key, text) {
                HIDDEN.to_owned()
            } else if key.ends_with("url") {
                redact_url(text)
            } else {
                redact_text(text)
            };
            edits.extend((shown != *text).then(|| (value.span(), shown)));
        }
        _ => {}
    }
}

/// Whether the value of a setting must not be shown. `key` has its sections, as in `objects.options.token`.
pub fn is_secret(key: &str, value: &str) -> bool {
    let key = key.to_ascii_lowercase();
    let is_secret_key = match (key.split_once("headers."), key.split_once("options.")) {
        // Vendors give their headers for credentials any name.
        (Some((_, header)), _) => header != "x-scope-orgid",
        (_, Some((_, option))) => has_secret_word(option),
        _ => SECRET_ENDINGS.iter().any(|ending| key.ends_with(ending)),
    };
    is_secret_key || value.contains("PRIVATE KEY")
}

fn has_secret_word(name: &str) -> bool {
    SECRET_WORDS.iter().any(|word| name.contains(word))
}

/// Whether an error may quote this wrong value. A secret can be under a misspelled key, within a list, a table
/// or a URL, or joined to its key.
pub(crate) fn may_quote(key: &str, value: &str) -> bool {
    let is_free_form = key.split('.').any(|name| ["headers", "options", "http_config", "tokens"].contains(&name));
    !is_free_form
        && !is_secret(key, value)
        && !value.contains(['{', '@'])
        && !has_secret_word(&value.to_ascii_lowercase())
}

/// Like [`redact_credentials`], and hides those of all URLs in a text.
pub fn redact_text(text: &str) -> String {
    // The name of a file, as in `(in ouro@a.yaml)`, is no part of a URL before it.
    let parts = text.split_inclusive('\n').flat_map(|line| line.split_inclusive(" (in "));
    redact_credentials(&parts.map(redact_urls).collect::<String>())
}

/// Hides keys in PEM, and the secrets of Ouro's tokens. An error quotes those that were given in place of their path.
pub fn redact_credentials(text: &str) -> String {
    const MARK: &str = "PRIVATE KEY-----";
    let parts = text.split(MARK).zip([false, true].into_iter().cycle());
    let shown = Vec::from_iter(parts.map(|(part, is_inside)| if is_inside { HIDDEN } else { part })).join(MARK);

    // A token is `ouro_ID_SECRET`.
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let secrets = words.filter_map(|word| word.strip_prefix("ouro_")?.rsplit('_').next()).filter(|end| end.len() >= 32);
    secrets.fold(shown, |shown, secret| shown.replace(secret, "…"))
}

/// Like [`redact_text`] for one URL, which may lack its scheme.
pub fn redact_url(url: &str) -> String {
    redact_user(url, false).filter(|_| !url.contains("://")).unwrap_or_else(|| redact_text(url))
}

/// Cuts a key where its value begins: YAML reads `{secret_access_key:hush}` as a key without a value.
pub fn redact_key(key: &str) -> String {
    key.find([':', '=', ' ']).map_or_else(|| key.to_owned(), |at| format!("{}{HIDDEN}", &key[..=at]))
}

/// Does not parse URLs, because errors quote invalid ones: often those with a password that is not percent-encoded.
fn redact_urls(line: &str) -> String {
    let mut pieces = line.split("://");
    let mut shown = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let is_azure = AZURE_SCHEMES.iter().any(|scheme| shown.ends_with(scheme));
        let piece = redact_user(piece, is_azure).unwrap_or_else(|| piece.to_owned());
        let (url, after) = piece.split_at(piece.find([' ', '"', '`', '\n']).unwrap_or(piece.len()));
        shown += "://";
        shown.extend(url.split_inclusive(['?', '&']).map(redact_parameter));
        shown += after;
    }
    shown
}

/// `url` starts after the scheme. A user without a password is a token, but a container in Azure's URLs.
fn redact_user(url: &str, is_azure: bool) -> Option<String> {
    let (credentials, rest) = url.rsplit_once('@')?;
    match credentials.split_once(':') {
        Some((user, _)) if !user.contains(['/', ' ']) => Some(format!("{user}:{HIDDEN}@{rest}")),
        None if !is_azure && !credentials.contains(['/', ' ']) => Some(format!("{HIDDEN}@{rest}")),
        _ => None,
    }
}

fn redact_parameter(parameter: &str) -> String {
    let is_secret = |name: String| has_secret_word(&name) || name == "sig" || name.ends_with("signature");
    match parameter.split_once('=') {
        Some((name, value)) if is_secret(name.to_ascii_lowercase()) => {
            format!("{name}={HIDDEN}{}", if value.ends_with('&') { "&" } else { "" })
        }
        _ => parameter.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_of_urls_are_hidden() {
        for text in [
            "http://me:*@host:9093/path",
            "url \"s3://id:*@bucket\" is invalid, and so is htps://*@host",
            "https://host/c?sv=1&sig=*&api_key=* failed",
            "write http://host:port (in ouro@a.yaml)",
            "abfss://container@account/path and https://host/@name",
        ] {
            assert_eq!(redact_text(&text.replace('*', "hush")), text.replace('*', HIDDEN));
        }
        assert_eq!(redact_text("http://me:a/b@c #\"d@host"), "http://me:<hidden>@host");
        assert_eq!(redact_key("headers.Authorization:Bearer hush"), "headers.Authorization:<hidden>");
    }

    #[test]
    fn private_keys_are_hidden() {
        let text = "cannot read -----BEGIN EC PRIVATE KEY-----\nhush\n-----END EC PRIVATE KEY----- (tls.key)";
        for end in 0..=text.len() {
            assert!(!redact_credentials(&text[..end]).contains("hu"), "{end}");
        }
        assert!(redact_credentials(text).ends_with("(tls.key)"));
    }

    #[test]
    fn only_secrets_are_hidden_in_settings() {
        let text = r#"
            tls = { key = "a.key", password_file = "a", password = "", client_secret = "*" }
            objects.options = { region = "r", proxy_url = "me:*@host", AWS_SECRET_ACCESS_KEY = "*" }
            peers = [{ urls = ["http://me:*@host"], headers = { X-Team = "*", X-Scope-OrgID = "a" } }]
        "#;
        let parse = |text: String| text.parse::<toml::Table>().expect("TOML");
        assert_eq!(parse(render_toml(&parse(text.replace('*', "h'ü\\\"sh")))), parse(text.replace('*', HIDDEN)));
    }
}
