//! What the answer to a push means for its rows.

use crate::body::BodyFormat;
use std::time::Duration;
use wire::protobuf::for_each_field;
use wire::push_reply::{first_line, refused_rows};

/// Upper bound for `Retry-After`.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(60);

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

/// The parts of a response that matter.
pub struct PushReply<'r> {
    pub status: u16,
    pub content_type: &'r str,
    pub retry_after: &'r str,
    pub body: &'r [u8],
}

impl PushReply<'_> {
    /// Only 400 and 422 give up rows. A wrong token or address can be corrected, so all else is retried.
    pub fn outcome(&self, format: BodyFormat) -> ReplyOutcome {
        let is_page = self.content_type.starts_with("text/html");
        let is_protobuf = self.content_type == "application/x-protobuf";
        // OTLP's errors are a `google.rpc.Status`, whose second field is the message.
        let text = String::from_utf8_lossy(if is_protobuf { find_bytes(self.body, 2) } else { self.body });
        let text = if is_page { "a web page; check the address" } else { text.trim() };
        let why =
            format!("the server answered {}: {}", self.status, first_line(text)).trim_end_matches(": ").to_owned();
        match self.status {
            200..300 if is_protobuf && format.is_otlp() => read_partial_success(self.body),
            200..300 if !is_page => ReplyOutcome::Stored,
            400 | 422 if !is_page => ReplyOutcome::Refused { rows: refused_rows(text), why },
            413 => ReplyOutcome::TooLarge { why },
            _ => {
                let after = self.retry_after.parse().ok().map(Duration::from_secs);
                let advice = match self.status {
                    401 | 403 => " (the agent takes its token from --token-file, and its default tenant from --tenant)",
                    _ => "",
                };
                ReplyOutcome::Retry { why: why + advice, after: after.map(|after| after.min(MAX_RETRY_AFTER)) }
            }
        }
    }
}

/// Reads `partial_success` of an OTLP response: the number of rejected rows, and a message.
fn read_partial_success(body: &[u8]) -> ReplyOutcome {
    let partial = find_bytes(body, 1);
    let mut rows = 0;
    for_each_field(partial, |field, _| {
        rows += field.varint().ok().filter(|_| field.number == 1).unwrap_or(0).min(1 << 32)
    });
    let why = first_line(&String::from_utf8_lossy(find_bytes(partial, 2))).to_owned();
    if rows == 0 { ReplyOutcome::Stored } else { ReplyOutcome::Refused { rows: Some(rows), why } }
}

fn find_bytes(message: &[u8], number: u32) -> &[u8] {
    let mut found: &[u8] = &[];
    for_each_field(message, |field, _| found = field.bytes().ok().filter(|_| field.number == number).unwrap_or(found));
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(status: u16, content_type: &str, body: &[u8]) -> ReplyOutcome {
        PushReply { status, content_type, retry_after: "7", body }.outcome(BodyFormat::OtlpLogs)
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
        let pages = [200, 400].map(|status| (status, "text/html"));
        for (status, content_type) in
            [301, 401, 403, 404, 429, 500, 503].map(|status| (status, "")).into_iter().chain(pages)
        {
            let after = Some(Duration::from_secs(7));
            assert!(
                matches!(outcome(status, content_type, b""), ReplyOutcome::Retry { after: a, .. } if a == after),
                "{status}"
            );
        }
    }
}
