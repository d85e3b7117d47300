//! Sends batches, and distinguishes answers about their lines from connection and address problems.

use super::batch::PushBatch;
use crate::connection::ConnectionArgs;
use crate::http::{api_client_builder, is_web_page, normalize_address};
use crate::tls::explain_tls_failure;
use outbound::backoff::retry_after;
use std::time::Duration;
use wire::push_reply::{first_line, refused_rows};

/// Maximum time for a new connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum time for a response.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);
/// Pause between retries if the server sends no `Retry-After`.
const DEFAULT_RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Upper bound for `Retry-After`.
const MAX_RETRY_PAUSE: Duration = Duration::from_secs(30);

/// The result of a push.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PushAnswer {
    Stored,
    /// `entries` entries are invalid and must not be retried. The others are stored.
    Refused {
        entries: u64,
        why: String,
    },
    /// The batch may be accepted in smaller parts.
    TooLarge {
        why: String,
    },
    /// Retry the same push after `after`.
    Later {
        why: String,
        after: Duration,
    },
    /// The response is not Ouro's: the address, tenant or a proxy is probably wrong.
    Misdirected {
        why: String,
    },
}

pub struct PushServer {
    http: reqwest::Client,
    pub address: String,
}

impl PushServer {
    pub fn new(server: &ConnectionArgs) -> anyhow::Result<PushServer> {
        let address = normalize_address(&server.address)?;
        let http = api_client_builder(server)?.connect_timeout(CONNECT_TIMEOUT).timeout(ANSWER_TIMEOUT).build()?;
        Ok(PushServer { http, address })
    }

    /// Checks whether the server responds.
    pub(crate) async fn probe(&self) -> Result<(), String> {
        let asked = self.http.get(format!("{}/ready", self.address)).timeout(CONNECT_TIMEOUT).send().await;
        asked.map(drop).map_err(|error| self.unreachable_message(&error))
    }

    pub async fn push(&self, batch: &PushBatch) -> PushAnswer {
        let request = self
            .http
            .post(format!("{}/loki/api/v1/push", self.address))
            .header("Content-Type", "application/x-protobuf")
            .body(batch.body.clone());
        let response = match request.send().await {
            Ok(response) => response,
            Err(error) => {
                return PushAnswer::Later { why: self.unreachable_message(&error), after: DEFAULT_RETRY_PAUSE };
            }
        };
        let status = response.status().as_u16();
        let wait = retry_after(response.headers()).unwrap_or(DEFAULT_RETRY_PAUSE);
        let is_page = is_web_page(&response);
        let text = response.text().await.unwrap_or_default();
        classify_answer(&self.address, status, is_page, wait.min(MAX_RETRY_PAUSE), text.trim(), batch.entries)
    }

    fn unreachable_message(&self, error: &reqwest::Error) -> String {
        if let Some(text) = explain_tls_failure(error, &self.address) {
            return text;
        }
        let source = outbound::root_cause(error);
        match error.is_connect() {
            true => {
                format!("cannot connect to {} ({source}); set the server with --address or OURO_ADDRESS", self.address)
            }
            false => format!("{} did not respond ({source})", self.address),
        }
    }
}

fn classify_answer(address: &str, status: u16, is_page: bool, after: Duration, text: &str, entries: u64) -> PushAnswer {
    let why = format!("{address} answered {status}: {}", first_line(text));
    let why = why.trim_end_matches(": ").to_owned();
    match status {
        200..300 if !is_page && text.is_empty() => PushAnswer::Stored,
        413 => PushAnswer::TooLarge { why },
        400 | 422 if !is_page => {
            PushAnswer::Refused { entries: refused_rows(text).unwrap_or(entries), why: first_line(text).to_owned() }
        }
        429 | 500.. => PushAnswer::Later { why, after },
        401 | 403 if !is_page => {
            PushAnswer::Misdirected { why: format!("{why}; check OURO_TOKEN, --address and --tenant") }
        }
        _ => PushAnswer::Misdirected { why: format!("{why}; check --address and --tenant") },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_are_classified() {
        let second = Duration::from_secs(1);
        let answer = |status, is_page, text| classify_answer("http://x", status, is_page, second, text, 100);
        assert_eq!(answer(204, false, ""), PushAnswer::Stored);
        let why = "a line has 9 B (limits.max_line_size) [line_too_long]";
        let text = format!("{why} (3 of 100 rows refused)");
        assert_eq!(answer(400, false, &text), PushAnswer::Refused { entries: 3, why: text.clone() });
        let text = format!("{why} (2 line_too_long, 1 too_old: 3 of 100 rows refused)");
        assert_eq!(answer(400, false, &text), PushAnswer::Refused { entries: 3, why: text.clone() });
        assert_eq!(answer(400, false, why), PushAnswer::Refused { entries: 100, why: why.into() });
        assert!(matches!(answer(413, true, "<html>"), PushAnswer::TooLarge { .. }));
        for status in [429, 500, 503, 504] {
            assert!(matches!(answer(status, false, "busy"), PushAnswer::Later { after, .. } if after == second));
        }
        for (status, is_page) in [(200, true), (200, false), (302, false), (401, false), (404, false), (400, true)] {
            let answer = answer(status, is_page, "<html>");
            assert!(matches!(&answer, PushAnswer::Misdirected { why } if why.contains("--address")), "{answer:?}");
        }
    }
}
