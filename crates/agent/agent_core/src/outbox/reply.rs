//! What the answer to a push means for its rows, and whether it comes from a store.

use crate::outbox::body::BodyFormat;
use encoding::protobuf::for_each_field;
use serde_json::Value;
use std::time::Duration;
use wire::push_reply::{first_line, refused_rows};

/// Upper bound for `Retry-After`.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(60);
/// The start of Ouro's errors about a whole body. Loki has the second one too.
const BODY_ERRORS: [&str; 2] = ["the body cannot be read: ", NO_STREAMS_ERROR];
const NO_STREAMS_ERROR: &str = "at least one valid stream is required";
/// The code of a `google.rpc.Status` for invalid data.
const INVALID_ARGUMENT: u8 = 3;
/// Bounds a number of rows that a server names.
const MAX_REJECTED_ROWS: u64 = 1 << 32;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReplyOutcome {
    Stored,
    /// These rows are invalid, and the others are stored. `None` if the server does not say how many.
    Refused {
        rows: Option<u64>,
        why: String,
    },
    TooLarge {
        why: String,
    },
    Retry {
        why: String,
        after: Option<Duration>,
    },
}

/// Who has answered, as far as the answer itself tells.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReplyOrigin {
    Store,
    /// Both a store and a proxy give such answers.
    Unknown,
    NotStore,
}

/// Equal for the answers of one program to valid pushes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReplyHead {
    pub status: u16,
    pub content_type: String,
    /// The header `Server`.
    pub server: String,
    /// Whether `X-Request-Id` has the form that Ouro gives it. A proxy may remove or replace it.
    pub has_request_id: bool,
}

/// The parts of a response that matter.
#[derive(Debug, Default)]
pub struct PushReply {
    pub head: ReplyHead,
    pub retry_after: Option<Duration>,
    pub body: Vec<u8>,
}

impl PushReply {
    /// What the answer means if a store gave it. Only 400 and 422 give up rows. A wrong token or address can be
    /// corrected, so all else is retried.
    pub fn outcome(&self, format: BodyFormat) -> ReplyOutcome {
        let after = self.retry_after.map(|after| after.min(MAX_RETRY_AFTER));
        match self.head.status {
            200..300 if format.is_otlp() => self.read_export_response().unwrap_or(ReplyOutcome::Stored),
            200..300 => ReplyOutcome::Stored,
            400 | 422 => ReplyOutcome::Refused { rows: refused_rows(&self.text()), why: self.describe() },
            413 => ReplyOutcome::TooLarge { why: self.describe() },
            401 | 403 => {
                let advice = "the agent takes its token from --token-file or its configuration, and its default tenant from --tenant";
                ReplyOutcome::Retry { why: format!("{} ({advice})", self.describe()), after }
            }
            _ => ReplyOutcome::Retry { why: self.describe(), after },
        }
    }

    /// `expects_ouro` rules out the answers that only other stores give.
    pub fn origin(&self, format: BodyFormat, expects_ouro: bool) -> ReplyOrigin {
        let is_usual_success = match format.is_otlp() {
            true => self.head.status == 200 && self.read_export_response().is_some(),
            false => self.head.status == 204,
        };
        let has_usual_type = !format.is_otlp() || self.is_protobuf() || self.head.content_type == "application/json";
        match self.head.status {
            _ if is_usual_success && has_usual_type => ReplyOrigin::Store,
            // Ouro answers 202 to the samples of a replica that is not elected.
            202 | 400 | 422 if is_ouro_error(&self.text()) => ReplyOrigin::Store,
            400 if format.is_otlp() && self.read_invalid_argument().is_some() => ReplyOrigin::Store,
            // The size limit of a proxy holds for the store behind it.
            413 => ReplyOrigin::Unknown,
            _ if self.is_page() => ReplyOrigin::NotStore,
            400 | 422 if self.head.has_request_id => ReplyOrigin::Unknown,
            _ if is_usual_success || !expects_ouro => ReplyOrigin::Unknown,
            _ => ReplyOrigin::NotStore,
        }
    }

    pub fn is_success(&self) -> bool {
        (200..300).contains(&self.head.status)
    }

    /// Whether the request was found wrong, and not merely put off.
    pub fn is_rejection(&self) -> bool {
        matches!(self.head.status, 400..=501) && !matches!(self.head.status, 408 | 429)
    }

    /// Whether a store may answer a push without rows like this.
    pub fn suits_empty_push(&self) -> bool {
        self.is_success() && !self.is_page() || self.text().contains(NO_STREAMS_ERROR)
    }

    pub fn describe(&self) -> String {
        let text = if self.is_page() { "a web page".to_owned() } else { self.text() };
        format!("the server answered {}: {}", self.head.status, first_line(&text)).trim_end_matches(": ").to_owned()
    }

    fn is_page(&self) -> bool {
        self.head.content_type.starts_with("text/html") && !self.body.is_empty()
    }

    fn is_protobuf(&self) -> bool {
        self.head.content_type == "application/x-protobuf"
    }

    fn text(&self) -> String {
        // OTLP's errors are a `google.rpc.Status`, whose second field is the message.
        let bytes = if self.is_protobuf() { find_bytes(&self.body, 2) } else { &self.body };
        let in_json = || Some(serde_json::from_slice::<Value>(bytes).ok()?["message"].as_str()?.to_owned());
        self.read_invalid_argument()
            .or_else(in_json)
            .unwrap_or_else(|| String::from_utf8_lossy(bytes).trim().to_owned())
    }

    /// Returns the message of OTLP's error for invalid data, whatever the content type says.
    fn read_invalid_argument(&self) -> Option<String> {
        if let [0x08, INVALID_ARGUMENT, ..] = self.body[..] {
            return Some(String::from_utf8_lossy(find_bytes(&self.body, 2)).into_owned());
        }
        let status: Value = serde_json::from_slice(&self.body).ok()?;
        status["message"].as_str().filter(|_| status["code"] == INVALID_ARGUMENT).map(str::to_owned)
    }

    /// Returns `None` unless the body is OTLP's response: empty, or with `partial_success`.
    fn read_export_response(&self) -> Option<ReplyOutcome> {
        let (rows, why) = match self.body.as_slice() {
            b"" | b"{}" => return Some(ReplyOutcome::Stored),
            [b'{', ..] => read_json_partial_success(&self.body)?,
            _ => read_partial_success(&self.body)?,
        };
        Some(match rows.min(MAX_REJECTED_ROWS) {
            0 => ReplyOutcome::Stored,
            rows => ReplyOutcome::Refused { rows: Some(rows), why: first_line(&why).to_owned() },
        })
    }
}

/// Ouro ends an error about rows with their number, or with a reason such as `[line_too_long]`.
fn is_ouro_error(text: &str) -> bool {
    let is_reason = |name: &str| name.contains('_') && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'_'));
    let bracketed = text.strip_suffix(']').and_then(|text| text.rsplit_once(" ["));
    bracketed.is_some_and(|(_, name)| is_reason(name))
        || refused_rows(text).is_some()
        || BODY_ERRORS.iter().any(|start| text.starts_with(start))
}

/// Returns the number of rejected rows, and the message.
fn read_partial_success(body: &[u8]) -> Option<(u64, String)> {
    let mut partial = None;
    for_each_field(body, |field, raw| partial = field.bytes().ok().filter(|_| field.number == 1 && raw == body));
    let partial = partial?;
    let mut rows = 0;
    for_each_field(partial, |field, _| rows = field.varint().ok().filter(|_| field.number == 1).unwrap_or(rows));
    Some((rows, String::from_utf8_lossy(find_bytes(partial, 2)).into_owned()))
}

fn read_json_partial_success(body: &[u8]) -> Option<(u64, String)> {
    let response: Value = serde_json::from_slice(body).ok()?;
    let partial = &response["partialSuccess"];
    let rejected = partial.as_object()?.iter().find(|(name, _)| name.starts_with("rejected"));
    let rows = rejected.and_then(|(_, rows)| rows.as_u64().or_else(|| rows.as_str()?.parse().ok()));
    Some((rows.unwrap_or(0), partial["errorMessage"].as_str().unwrap_or("").to_owned()))
}

fn find_bytes(message: &[u8], number: u32) -> &[u8] {
    let mut found: &[u8] = &[];
    for_each_field(message, |field, _| found = field.bytes().ok().filter(|_| field.number == number).unwrap_or(found));
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reply(status: u16, content_type: &str, body: &[u8]) -> PushReply {
        let head = ReplyHead { status, content_type: content_type.into(), ..ReplyHead::default() };
        PushReply { head, retry_after: Some(Duration::from_secs(7)), body: body.into() }
    }

    fn outcome(status: u16, content_type: &str, body: &[u8]) -> ReplyOutcome {
        reply(status, content_type, body).outcome(BodyFormat::OtlpLogs)
    }

    #[test]
    fn only_invalid_rows_are_given_up() {
        assert_eq!(outcome(204, "", b""), ReplyOutcome::Stored);
        assert_eq!(outcome(200, "application/x-protobuf", b""), ReplyOutcome::Stored);
        let refused = |rows, why: &str| ReplyOutcome::Refused { rows, why: why.into() };
        assert_eq!(outcome(200, "application/x-protobuf", b"\x0a\x07\x08\x03\x12\x03old"), refused(Some(3), "old"));
        assert_eq!(outcome(400, "", b"bad"), refused(None, "the server answered 400: bad"));
        assert!(matches!(outcome(400, "", b"old (3 of 9 rows refused)"), ReplyOutcome::Refused { rows: Some(3), .. }));
        assert!(matches!(outcome(413, "text/html", b"<html>"), ReplyOutcome::TooLarge { .. }));
        let partial = br#"{"partialSuccess": {"rejectedSpans": "3", "errorMessage": "old"}}"#;
        assert_eq!(outcome(200, "application/json", partial), refused(Some(3), "old"));
        for status in [301, 401, 403, 404, 429, 500, 503] {
            assert!(matches!(outcome(status, "", b""), ReplyOutcome::Retry { after: Some(_), .. }), "{status}");
        }
    }

    #[test]
    fn an_answer_tells_its_origin_without_its_headers() {
        use BodyFormat::{LokiPush, OtlpLogs, RemoteWrite};
        use ReplyOrigin::{NotStore, Store, Unknown};
        for (format, status, body, at_ouro, elsewhere) in [
            (LokiPush, 204, "", Store, Store),
            (LokiPush, 200, "welcome", NotStore, Unknown),
            (RemoteWrite, 200, "", NotStore, Unknown),
            (RemoteWrite, 202, "not stored [replica_not_elected]\n", Store, Store),
            (LokiPush, 400, "too long [line_too_long]\n", Store, Store),
            (LokiPush, 400, "old (3 of 9 rows refused)\n", Store, Store),
            (LokiPush, 400, "unknown host [edge]", NotStore, Unknown),
            (LokiPush, 400, "the body ended before it was complete: reset", NotStore, Unknown),
            (OtlpLogs, 200, "{}", Unknown, Unknown),
            (OtlpLogs, 200, r#"{"status":"ok"}"#, NotStore, Unknown),
            (OtlpLogs, 200, "\nwelcome", NotStore, Unknown),
            (OtlpLogs, 400, "\x08\x03\x12\x03bad", Store, Store),
            (OtlpLogs, 400, r#"{"code":3,"message":"bad"}"#, Store, Store),
            (OtlpLogs, 400, r#"{"code":400,"message":"bad"}"#, NotStore, Unknown),
        ] {
            let reply = reply(status, "", body.as_bytes());
            assert_eq!((reply.origin(format, true), reply.origin(format, false)), (at_ouro, elsewhere), "{body}");
        }
        assert_eq!(reply(200, "text/html", b"<html>").origin(LokiPush, false), NotStore);
    }
}
