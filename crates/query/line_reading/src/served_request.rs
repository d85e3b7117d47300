//! The one definition of a served request. Tiles, figures and burn alerts share it, for lines and for metrics.

use crate::field_role::KnownField;
use crate::format_table::FORMATS;
use crate::line_fields::LineFields;
use crate::text_search::{has_byte, split_at_byte};
use memchr::memmem::Finder;
use std::sync::LazyLock;

const BROWSER_PREFIX: &str = "Mozilla/";

/// A search for the quote alone would stop at each member of the JSON in a package manager's user agent.
static HEADER_STARTS: LazyLock<[Finder<'static>; 2]> = LazyLock::new(|| [Finder::new(" \""), Finder::new(" {")]);

/// The query parameter that the agent's probes send.
static PROBE_MARK: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new("ouro_probe"));

/// What the status of a request says about its site.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RequestOutcome {
    Succeeded,
    /// Any client can cause it, so it counts neither for nor against the site.
    Rejected,
    Failed,
}

impl RequestOutcome {
    /// LogQL that keeps the classified lines of [`RequestOutcome::Failed`].
    pub const FAILURE_FILTER: &str = r#"| request_status=~"5.." | request_status!~"501|505""#;

    pub fn of_status(status: u16) -> RequestOutcome {
        match status {
            // An unknown method gets 501, and an unknown version 505.
            400..=499 | 501 | 505 => RequestOutcome::Rejected,
            500.. => RequestOutcome::Failed,
            _ => RequestOutcome::Succeeded,
        }
    }
}

/// The paths that only health checks, probes and scrapes ask for. A slash may follow each.
pub fn check_paths() -> &'static [&'static str] {
    &FORMATS.check_paths.all
}

/// How the user agents of health checks, probes and scrapes begin.
pub fn check_agents() -> &'static [&'static str] {
    &FORMATS.checkers.all
}

/// Whether a request is a health check, a probe or a scrape. `target` may have a query, and either may be empty.
pub fn is_check_request(target: &str, agent: &str) -> bool {
    is_check_agent(agent) || has_probe_mark(target) || (has_check_path(target) && !agent.starts_with(BROWSER_PREFIX))
}

/// [`is_check_request`] for a line, which may have its user agent anywhere.
pub(crate) fn is_check(fields: &LineFields<'_>) -> bool {
    if has_agent(fields, is_check_agent) {
        return true;
    }

    let target = fields.target();
    let query = split_at_byte(target, b'?').map(|(_, query)| query).or(fields.get(KnownField::Query));
    if query.is_some_and(has_probe_parameter) {
        return true;
    }
    // Apache wakes its own workers so. Other requests can have its name in the logged header `Server`.
    if target == "*" {
        return has_agent(fields, |agent| agent.starts_with("Apache"));
    }
    // A site can have a page about health.
    has_check_path(target) && !has_agent(fields, |agent| agent.starts_with(BROWSER_PREFIX))
}

fn is_check_agent(agent: &str) -> bool {
    FORMATS.checkers.strip_from(agent).next().is_some()
}

fn has_check_path(target: &str) -> bool {
    let mut rests = FORMATS.check_paths.strip_from(target);
    rests.any(|rest| matches!(rest.as_bytes(), [] | [b'/'] | [b'?', ..] | [b'/', b'?', ..]))
}

fn has_probe_mark(target: &str) -> bool {
    split_at_byte(target, b'?').is_some_and(|(_, query)| has_probe_parameter(query))
}

/// Whether a query has the mark of the agent's probes. A redirect can put other parameters after it. In JSON, Go
/// escapes `&`, and Gson also `=`.
pub fn has_probe_parameter(query: &str) -> bool {
    PROBE_MARK.find_iter(query.as_bytes()).any(|at| {
        let before = &query[..at];
        let after = &query[at + PROBE_MARK.needle().len()..];
        let begins_name = before.is_empty() || before.ends_with('&') || before.ends_with(r"\u0026");
        begins_name && (after.starts_with('=') || after.starts_with(r"\u003d"))
    })
}

/// Formats of text put the user agent in different places, but nearly all of them quote it. HAProxy uses braces.
fn has_agent(fields: &LineFields<'_>, is_wanted: impl Fn(&str) -> bool) -> bool {
    if let Some(agent) = fields.get(KnownField::Agent) {
        return is_wanted(agent);
    }
    let text = fields.text;
    if text.starts_with('{') {
        return false;
    }
    for start in &*HEADER_STARTS {
        // A search for one byte is much faster, and most lines lack it.
        let needle = start.needle();
        if has_byte(text, needle[1]) && start.find_iter(text.as_bytes()).any(|at| is_wanted(&text[at + needle.len()..]))
        {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use crate::{LineReader, PatternKind};

    #[test]
    fn checks_are_known_by_their_client_or_their_path() {
        let text = |path: &str, agent: &str| {
            format!(r#"192.0.2.7 - - [01/Mar/2026:10:00:00 +0000] "GET {path} HTTP/1.1" 200 9 "-" "{agent}""#)
        };
        let json = |path: &str, agent: &str| format!(r#"{{"path":"{path}","status":200,"user_agent":"{agent}"}}"#);
        let list =
            |path: &str, agent: &str| format!(r#"{{"uri":"{path}","status":200,"h":{{"User-Agent":["{agent}"]}}}}"#);

        let captured = |path: &str, agent: &str| {
            format!(
                r#"::1:80 [01/Mar/2026:10:00:00.000] web shop/a 0/0/0/2/3 200 9 - - ---- 1/1/0/0/0 0/0 {{{agent}}} "GET {path} HTTP/1.1""#
            )
        };

        for (path, agent, is_check) in [
            ("/", "kube-probe/1.31", true),
            ("/", "ouro-agent/0.4.0", true),
            ("/", "curl/8.5.0", false),
            ("/healthz", "-", true),
            ("/health/?full=1", "curl/8.5.0", true),
            ("/health", "Mozilla/5.0 (X11)", false),
            ("/healthy-food", "curl/8.5.0", false),
            ("/simple/healthz/", "pip/25.0", false),
        ] {
            for line in [text(path, agent), json(path, agent), list(path, agent), captured(path, agent)] {
                let mut reader = LineReader::default();
                reader.read_line(&line, None, None);
                let expected = if is_check { PatternKind::Check } else { PatternKind::Request };
                assert_eq!(reader.pattern.kind, expected, "{line}");
            }
        }
    }

    #[test]
    fn a_marked_probe_is_a_check_without_its_user_agent() {
        for form in [
            r#"192.0.2.7 - - [01/Mar/2026:10:00:00 +0000] "GET $ HTTP/1.1" 200 9"#,
            r#"::1 - - [01/Mar/2026:10:00:00 +0000] "GET $ HTTP/1.1" 200 9 "-" "-" 1 "r@file" "http://a" 0ms"#,
            r#"::1 - - [01/Mar/2026:10:00:00 +0000] "GET $ HTTP/1.1" 200 9 "http://a/?ouro_probe=1" "curl/8.5.0""#,
            r#"{"DownstreamStatus":200,"RequestMethod":"GET","RequestPath":"$","level":"info","msg":""}"#,
            r#"::1:80 [01/Mar/2026:10:00:00.000] web shop/a 0/0/0/2/3 200 9 - - ---- 1/1/0/0/0 0/0 "GET $ HTTP/1.1""#,
            r#"INFO:     127.0.0.1:55160 - "GET $ HTTP/1.1" 200 OK"#,
            r#"[01/Mar/2026 10:00:00] "GET $ HTTP/1.1" 200 9"#,
            "method=GET path=$ status=200",
        ] {
            for (target, kind) in [
                ("/?ouro_probe=1", PatternKind::Check),
                ("/?a=b&ouro_probe=1&c=d", PatternKind::Check),
                (r"/?a=b\u0026ouro_probe=1", PatternKind::Check),
                (r"/?ouro_probe\u003d1", PatternKind::Check),
                ("https://shop.example.org/?ouro_probe=1", PatternKind::Check),
                ("/", PatternKind::Request),
                ("/?q=ouro_probe=1", PatternKind::Request),
                ("/?ouro_probes=1", PatternKind::Request),
            ] {
                let line = form.replace('$', target);
                let mut reader = LineReader::default();
                reader.read_line(&line, None, None);
                assert_eq!((reader.pattern.kind, reader.pattern.title.as_str()), (kind, "GET / 200"), "{line}");
            }
        }
    }
}
