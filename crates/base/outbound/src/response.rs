//! Reads what a service has answered: within a limit, or as a short text without secrets.

use crate::backoff::retry_after;
use crate::error::OutboundError;
use crate::redaction::SentSecrets;
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderName};
use reqwest::{Response, StatusCode};
use std::time::Duration;

const MAX_BODY_BYTES: usize = 64 << 10;
/// The status decides. Waiting longer for the body would time the attempt out, and repeat what was accepted.
const BODY_TIMEOUT: Duration = Duration::from_secs(2);
const HTML_ENTITIES: [(&str, &str); 7] =
    [("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&#39;", "'"), ("&#x27;", "'"), ("&nbsp;", " "), ("&amp;", "&")];

/// Fills `body` up to `max_bytes`, and returns whether that was all. After an error, `body` has what arrived.
pub async fn read_up_to(response: &mut Response, max_bytes: usize, body: &mut Vec<u8>) -> reqwest::Result<bool> {
    while let Some(chunk) = response.chunk().await? {
        body.extend_from_slice(&chunk);
        if body.len() > max_bytes {
            body.truncate(max_bytes);
            return Ok(false);
        }
    }
    Ok(true)
}

pub struct EndpointResponse {
    pub status: StatusCode,
    pub headers: HeaderMap,
    /// The beginning of the body. It can repeat secrets, so errors use `reason`.
    pub text: String,
    secrets: SentSecrets,
}

impl EndpointResponse {
    pub async fn read(mut response: Response) -> EndpointResponse {
        let secrets = response.extensions_mut().remove::<SentSecrets>().unwrap_or_default();
        let mut body = Vec::new();
        let _ = tokio::time::timeout(BODY_TIMEOUT, read_up_to(&mut response, MAX_BODY_BYTES, &mut body)).await;
        let text = String::from_utf8_lossy(&body).into_owned();
        EndpointResponse { status: response.status(), headers: std::mem::take(response.headers_mut()), text, secrets }
    }

    /// Returns the text of a successful response.
    pub fn into_result(self) -> Result<String, OutboundError> {
        if self.status.is_success() {
            return Ok(self.text);
        }
        Err(OutboundError::Status { status: self.status, reason: self.reason(), retry_after: self.retry_after() })
    }

    /// The status and the service's explanation, without secrets.
    pub fn reason(&self) -> String {
        let is_html =
            header(&self.headers, CONTENT_TYPE).is_some_and(|kind| kind.contains("html")) && self.text.contains("</");
        let explanation = if is_html || self.text.trim_start().starts_with('<') {
            self.secrets.excerpt(&visible_text(&self.text))
        } else {
            self.secrets.excerpt(&self.text)
        };
        let status = format!("status {} {}", self.status.as_u16(), self.status.canonical_reason().unwrap_or_default());
        let status = status.trim_end();
        if explanation.is_empty() { status.to_owned() } else { format!("{status}: {explanation}") }
    }

    pub fn retry_after(&self) -> Option<Duration> {
        retry_after(&self.headers)
    }
}

fn header(headers: &HeaderMap, name: HeaderName) -> Option<&str> {
    Some(headers.get(name)?.to_str().ok()?.trim())
}

/// The text of a page without markup, scripts and styles. The title is left out if the body repeats it.
fn visible_text(html: &str) -> String {
    let mut title = "";
    let mut body = String::new();
    let mut closing_tag = None;
    for (tag, text) in split_at_tags(html) {
        let name = tag.split(char::is_whitespace).next().unwrap_or_default().to_ascii_lowercase();
        match (name.as_str(), closing_tag) {
            (name, Some(awaited)) if name != awaited => continue,
            ("script", _) => closing_tag = Some("/script"),
            ("style", _) => closing_tag = Some("/style"),
            ("title", _) => title = text.trim(),
            _ => {
                closing_tag = None;
                body.extend([text, " "]);
            }
        }
    }
    let text = if body.contains(title) { body } else { format!("{title} {body}") };
    HTML_ENTITIES.iter().fold(text, |text, (entity, char)| text.replace(entity, char))
}

/// Returns each tag with the text after it. The text at the beginning has an empty tag.
fn split_at_tags(html: &str) -> impl Iterator<Item = (&str, &str)> {
    let mut pieces = html.split('<');
    let first = pieces.next().map(|text| ("", text));
    first.into_iter().chain(pieces.map(|piece| piece.split_once('>').unwrap_or((piece, ""))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(status: u16, headers: &[(&str, &str)], text: &str, want: &str) {
        let headers = headers.iter().map(|(name, value)| (name.parse().expect(name), value.parse().expect(value)));
        let status = StatusCode::from_u16(status).expect("a status");
        let secrets = SentSecrets::default();
        let response = EndpointResponse { status, headers: headers.collect(), text: text.to_owned(), secrets };
        let got = format!("{:?}", response.into_result());
        assert!(got.contains(want), "{got}");
    }

    #[test]
    fn statuses_have_their_reason() {
        check(202, &[("retry-after", "5")], "queued", r#"Ok("queued")"#);
        check(404, &[], "no_channel\n", r#""status 404 Not Found: no_channel""#);
        check(408, &[], "", r#""status 408 Request Timeout""#);
        check(530, &[], "down", r#""status 530: down""#);
    }

    #[test]
    fn pages_lose_their_markup() {
        let page = "<!DOCTYPE html><head><title>Blocked</title><STYLE a=b>p>b{}</STYLE><script>if(a<b){c>d}</script>\
            </head>\n<h1>Blocked</h1><!-- pad --><p>by &quot;rule&quot; 7</p><a hr";
        check(403, &[], page, r#"Forbidden: Blocked by \"rule\" 7""#);
        check(403, &[], "<title>Blocked</title>by a rule", "Forbidden: Blocked by a rule\"");
        check(400, &[("content-type", "text/html")], "a < b", "Request: a < b\"");
    }

    #[test]
    fn retry_after_is_seconds_or_a_date() {
        for (value, want) in [
            ("120", "Some(120s)"),
            ("1.5", "Some(1.5s)"),
            ("-1", "Some(0ns)"),
            ("99999999999999999999999", "Some(86400s)"),
            ("Sun, 06 Nov 1994 08:49:37 GMT", "Some(37s)"),
            ("Sunday, 06-Nov-94 08:49:37 GMT", "Some(37s)"),
            ("Sun Nov  6 08:49:37 1994", "Some(37s)"),
            ("Sun, 06 Nov 1994 09:49:37 +0100", "Some(37s)"),
            ("Sat, 05 Nov 1994 08:49:37 GMT", "Some(0ns)"),
            ("NaN", "retry_after: None"),
            ("soon", "retry_after: None"),
        ] {
            check(503, &[("retry-after", value), ("date", "Sun, 06 Nov 1994 08:49:00 GMT")], "", want);
        }
    }
}
