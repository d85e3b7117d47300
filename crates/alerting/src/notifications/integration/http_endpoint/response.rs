//! What a service has answered, and whether another attempt can succeed.

use crate::notifications::error::NotificationError;
use crate::notifications::integration::redaction::SentSecrets;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use reqwest::header::{CONTENT_TYPE, DATE, HeaderMap, HeaderName, RETRY_AFTER};
use reqwest::{Response, StatusCode};
use std::time::Duration;

const MAX_BODY_BYTES: usize = 64 << 10;
/// The status decides. Waiting longer for the body would time the attempt out, and repeat what was accepted.
const BODY_TIMEOUT: Duration = Duration::from_secs(2);
const MAX_RETRY_AFTER: Duration = Duration::from_secs(24 * 60 * 60);
/// The three forms of RFC 9110, section 5.6.7, after the day of the week.
const DATE_FORMATS: [&str; 3] = ["%d %b %Y %H:%M:%S GMT", "%d-%b-%y %H:%M:%S GMT", "%b %d %H:%M:%S %Y"];
const HTML_ENTITIES: [(&str, &str); 7] =
    [("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&#39;", "'"), ("&#x27;", "'"), ("&nbsp;", " "), ("&amp;", "&")];

pub struct EndpointResponse {
    pub status: StatusCode,
    pub headers: HeaderMap,
    /// The beginning of the body. It can repeat secrets, so errors use `reason`.
    pub text: String,
    secrets: SentSecrets,
}

impl EndpointResponse {
    pub(super) async fn read(mut response: Response, secrets: SentSecrets) -> EndpointResponse {
        let mut body = Vec::new();
        let read_body = async {
            while body.len() < MAX_BODY_BYTES
                && let Ok(Some(chunk)) = response.chunk().await
            {
                body.extend(chunk.iter().take(MAX_BODY_BYTES - body.len()));
            }
        };
        let _ = tokio::time::timeout(BODY_TIMEOUT, read_body).await;
        let text = String::from_utf8_lossy(&body).into_owned();
        EndpointResponse { status: response.status(), headers: std::mem::take(response.headers_mut()), text, secrets }
    }

    /// Returns the text of a successful response.
    pub fn into_result(self) -> Result<String, NotificationError> {
        if self.status.is_success() {
            return Ok(self.text);
        }
        let reason = self.reason();
        let retry_after = self.retry_after();
        Err(if self.status == StatusCode::TOO_MANY_REQUESTS || retry_after.is_some() {
            NotificationError::Throttled { reason, retry_after }
        } else if self.status == StatusCode::REQUEST_TIMEOUT || self.status.is_server_error() {
            NotificationError::Undelivered(reason)
        } else {
            NotificationError::Refused(reason)
        })
    }

    /// The status and the service's explanation, without secrets.
    pub fn reason(&self) -> String {
        let is_html = self.header(CONTENT_TYPE).is_some_and(|kind| kind.contains("html")) && self.text.contains("</");
        let explanation = if is_html || self.text.trim_start().starts_with('<') {
            self.secrets.excerpt(&visible_text(&self.text))
        } else {
            self.secrets.excerpt(&self.text)
        };
        let status = format!("status {} {}", self.status.as_u16(), self.status.canonical_reason().unwrap_or_default());
        let status = status.trim_end();
        if explanation.is_empty() { status.to_owned() } else { format!("{status}: {explanation}") }
    }

    /// A date counts from the `Date` of the response, since the clocks can differ.
    pub fn retry_after(&self) -> Option<Duration> {
        let text = self.header(RETRY_AFTER)?;
        let seconds = text.parse::<f64>().ok().filter(|seconds| !seconds.is_nan()).or_else(|| {
            let now = self.header(DATE).and_then(parse_date).unwrap_or_else(Timestamp::now);
            Some(parse_date(text)?.duration_since(now).as_secs_f64())
        })?;
        Some(Duration::from_secs_f64(seconds.clamp(0.0, MAX_RETRY_AFTER.as_secs_f64())))
    }

    fn header(&self, name: HeaderName) -> Option<&str> {
        Some(self.headers.get(name)?.to_str().ok()?.trim())
    }
}

fn parse_date(text: &str) -> Option<Timestamp> {
    let (_, date) = text.split_once(' ')?;
    match DATE_FORMATS.iter().find_map(|format| DateTime::strptime(format, date).ok()) {
        Some(time) => Offset::UTC.to_timestamp(time).ok(),
        None => jiff::fmt::rfc2822::parse(text).ok().map(|time| time.timestamp()),
    }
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
    fn statuses_are_classified_with_their_reason() {
        check(202, &[("retry-after", "5")], "queued", r#"Ok("queued")"#);
        check(404, &[], "no_channel\n", r#"Refused("status 404 Not Found: no_channel")"#);
        check(408, &[], "", r#"Undelivered("status 408 Request Timeout")"#);
        check(530, &[], "down", r#"Undelivered("status 530: down")"#);
        check(429, &[], "slow", r#"Throttled { reason: "status 429 Too Many Requests: slow", retry_after: None"#);
    }

    #[test]
    fn pages_lose_their_markup() {
        let page = "<!DOCTYPE html><head><title>Blocked</title><STYLE a=b>p>b{}</STYLE><script>if(a<b){c>d}</script>\
            </head>\n<h1>Blocked</h1><!-- pad --><p>by &quot;rule&quot; 7</p><a hr";
        check(403, &[], page, r#"Forbidden: Blocked by \"rule\" 7")"#);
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
            ("NaN", "Undelivered"),
            ("soon", "Undelivered"),
        ] {
            check(503, &[("retry-after", value), ("date", "Sun, 06 Nov 1994 08:49:00 GMT")], "", want);
        }
    }
}
