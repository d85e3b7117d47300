//! The labels of LogQL's stage `classify`.

use crate::field_role::KnownField;
use crate::line_fields::{LineFields, unescape};
use crate::line_pattern::PatternKind;
use crate::line_reader::{LineReader, StatedFields};
use crate::masking::WILDCARD;
use crate::package_download::add_download_labels;
use crate::severity::LineSeverity;
use model::Labels;

/// All labels that a line can get. LogQL adds `request_bytes` itself, because its parsers can read single columns.
pub const CLASSIFIED_LABELS: [&str; 28] = [
    "line_level",
    "line_kind",
    "line_pattern",
    "line_frame",
    "request_method",
    "request_route",
    "request_status",
    "request_path",
    "request_query",
    "request_site",
    "request_backend",
    "request_router",
    "request_seconds",
    "request_client",
    "request_bytes",
    "request_referrer",
    "request_agent",
    "download_kind",
    "download_project",
    "download_version",
    "download_type",
    "download_country",
    "download_installer",
    "download_installer_version",
    "download_python",
    "download_system",
    "download_ci",
    "download_mirror",
];

/// The labels that are stored with each row, beside `detected_level`.
pub const STORED_LABELS: [&str; 5] = ["line_level", "line_kind", "request_status", "request_backend", "request_router"];

/// Stored labels of other versions are ignored. Raise it when a row gets other [`STORED_LABELS`], or another
/// `detected_level`.
pub const CLASS_VERSION: u8 = 5;

/// Returns the values of [`STORED_LABELS`] for the last line that was read. That of an absent label is empty.
pub fn stored_values(line: &LineReader) -> [&str; STORED_LABELS.len()] {
    let LineReader { pattern, backend, router, .. } = line;
    let status = pattern.request_or_check().map_or("", |[.., status]| status);
    [pattern.severity.name(), kind_name(pattern.kind), status, backend, router]
}

/// Keeps a buffer from one line to the next.
#[derive(Debug, Default)]
pub struct LineClassifier {
    reader: LineReader,
}

impl LineClassifier {
    /// Calls `add` with the name and the value of each label of a line. Values are never empty.
    pub fn classify(
        &mut self,
        line: &str,
        metadata: Option<&Labels>,
        stream: &Labels,
        mut add: impl FnMut(&'static str, &str),
    ) {
        let mut add = |name, value: &str| {
            // Access logs write `-` for a missing value. Any title is a pattern, which a filter must be able to name.
            let is_missing = matches!(value, "-" | WILDCARD) && name != "line_pattern";
            if !value.is_empty() && !is_missing {
                add(name, value);
            }
        };
        let stated = StatedFields::of_labels(metadata, LineSeverity::of_labels(stream));
        self.reader.read_line_with(line, None, &stated, |fields| add_request(fields, &mut add));

        let LineReader { pattern, duration, backend, router, .. } = &self.reader;
        add("line_level", pattern.severity.name());
        add("line_kind", kind_name(pattern.kind));
        add("line_pattern", &pattern.title);
        add("line_frame", pattern.frame());
        if let Some([method, route, status]) = pattern.request_or_check() {
            add("request_method", method);
            add("request_route", route);
            add("request_status", status);
            add("request_site", pattern.endpoint.split('/').next().unwrap_or_default());
            add("request_backend", backend);
            add("request_router", router);
        }
        if let Some(seconds) = duration.and_then(|duration| duration.known_seconds()) {
            // Rounded to nanoseconds, so that 9 ms are not 0.009000000000000001 s.
            add("request_seconds", &((seconds * 1e9).round() / 1e9).to_string());
        }
        add_download_labels(line, true, &mut add);
    }
}

fn kind_name(kind: PatternKind) -> &'static str {
    match kind {
        PatternKind::Exception | PatternKind::AttachedException => "exception",
        PatternKind::Message => "message",
        PatternKind::Request => "request",
        PatternKind::Check => "check",
        PatternKind::Untitled => "other",
    }
}

fn add_request(fields: &LineFields<'_>, add: &mut impl FnMut(&'static str, &str)) {
    let (path, query) = fields.target().split_once('?').unwrap_or((fields.target(), ""));
    add("request_path", path);
    add(
        "request_query",
        &unescape(if query.is_empty() { fields.get_known(KnownField::Query).unwrap_or("") } else { query }),
    );
    match fields.get_known(KnownField::Agent) {
        Some(agent) if fields.text.starts_with('{') => add("request_agent", agent),
        _ => add_common_log_fields(fields.text, add).unwrap_or_default(),
    }
}

/// Reads `client - user [time] "request" status bytes "referrer" "agent"`. A virtual host may come first.
fn add_common_log_fields(line: &str, add: &mut impl FnMut(&'static str, &str)) -> Option<()> {
    let (origin, rest) = line.split_once(" [")?;
    let (_, request) = rest.split_once("] \"")?;
    let (_, response) = split_quoted(request)?;
    add("request_client", origin.rsplit(' ').nth(2)?);
    let (referrer, rest) = split_quoted(response.split_once('"')?.1)?;
    add("request_referrer", referrer);
    add("request_agent", split_quoted(rest.strip_prefix(" \"")?)?.0);
    Some(())
}

fn split_quoted(text: &str) -> Option<(&str, &str)> {
    let end = encoding::json_scanner::find_closing_quote(text.as_bytes(), 0)?;
    Some((&text[..end], &text[end + 1..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_get_their_labels() {
        let request = "line_level=info line_kind=request line_pattern=GET /a/<_> 200 request_method=GET \
                       request_route=/a/<_> request_status=200";
        let site = "request_site=site request_backend=site";
        for (line, want) in [
            ("KeyError: 'A'", "line_level=error line_kind=exception line_pattern=KeyError: 'A'".to_owned()),
            (
                "Error: a\n  at f (a.js:1:2)",
                "line_level=error line_kind=exception line_pattern=Error: a line_frame=a.js in f".to_owned(),
            ),
            ("12345", "line_level=info line_kind=message line_pattern=<_>".to_owned()),
            ("  at f()", "line_level=info line_kind=other".to_owned()),
            ("GET /a/b 200 9ms", format!("request_path=/a/b {request} request_seconds=0.009")),
            ("method=GET path=/a/b status=200 response_time=12.3", format!("request_path=/a/b {request}")),
            (
                r#"site:80 ::1 - ann [01/Mar/2026:10:00:00 +0000] "GET /a/b?c=d HTTP/1.1" 200 5 "-" "A \"b\" c""#,
                format!(
                    r#"request_path=/a/b request_query=c=d request_client=::1 request_agent=A \"b\" c {request} {site}"#
                ),
            ),
            (
                r#"10.0.0.1 - - [01/Mar/2026:10:00:00 +0000] "GET /a/b HTTP/1.0" 200 -"#,
                format!("request_path=/a/b request_client=10.0.0.1 {request}"),
            ),
        ] {
            let mut labels = Vec::new();
            LineClassifier::default().classify(line, None, &Labels::empty(), |name, value| {
                assert!(CLASSIFIED_LABELS.contains(&name), "{name}");
                labels.push(format!("{name}={value}"));
            });
            assert_eq!(labels.join(" "), want, "{line}");
        }
    }
}
