//! Checks configured URLs, and shows them without their secrets.

use reqwest::Url;

/// For `ConfigValue::convert`. The error omits the URL, which may have a password.
pub(crate) fn check_http_url(text: &str) -> Result<String, &'static str> {
    match Url::parse(text) {
        Ok(url) if matches!(url.scheme(), "http" | "https") => Ok(text.to_owned()),
        _ => Err("expected a URL that begins with http:// or https://"),
    }
}

/// Removes the user, the password and the query from a URL.
pub fn without_credentials(url: &str) -> String {
    let url = url.split(['?', '#']).next().unwrap_or_default();
    let Some((scheme, rest)) = url.split_once("://") else { return url.to_owned() };
    let authority = rest.split('/').next().unwrap_or_default();
    format!("{scheme}://{}", &rest[authority.rfind('@').map_or(0, |at| at + 1)..])
}
