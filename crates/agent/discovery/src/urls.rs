//! Checks configured URLs.

use reqwest::Url;

/// For `ConfigValue::convert`. The error omits the URL, which may have a password.
pub(crate) fn check_http_url(text: &str) -> Result<String, &'static str> {
    match Url::parse(text) {
        Ok(url) if matches!(url.scheme(), "http" | "https") => Ok(text.to_owned()),
        _ => Err("expected a URL that begins with http:// or https://"),
    }
}
