//! Finds the size of the response in an access line, for `classify`.
//!
//! It is a list of ordinary parsers, so on stored rows it reads one column and builds no lines. The first parser that
//! finds one of [`SIZE_FIELDS`] decides, also if the value is no number.

use super::LineParser;
use super::logfmt::LogfmtMode;
use crate::capture_regex::CaptureRegex;
use model::GoRegex;
use std::borrow::Cow;
use std::sync::{Arc, LazyLock};

pub(crate) const SIZE_LABEL: &str = "request_bytes";
/// No response has ten terabytes.
const MAX_SIZE_DIGITS: usize = 13;

/// As `json` and `logfmt` name them, the best first. `content_length` and `request_size` are sizes of requests.
/// `bytes_read` is that of the response for HAProxy, and of the request for Caddy, which also has `size`.
const SIZE_FIELDS: &str = "body_bytes_sent bytes_sent bytesSent sent_bytes DownstreamContentSize EdgeResponseBytes \
    response_body_size resp_body_size response_size responseSize resp_size response_bytes resp_bytes response_length \
    http_response_body_size http_response_body_bytes http_response_size httpRequest_responseSize \
    res_headers_content_length sc_bytes bytes_out bytes_written body_bytes bytes size bytes_read";

/// Each is anchored, so that it cannot match within what a client has sent.
const SIZE_LAYOUTS: [&str; 10] = [
    // Envoy: flags, Istio's details, bytes received, bytes sent.
    r#"^\[[^ ]+ QUOTED \d+ [A-Z,-]+ (?:[^ ]+ [^ ]+ QUOTED )?\d+ SIZE"#,
    // The common log format.
    r#"^[^"]*QUOTED \d+ SIZE"#,
    // The same from Traefik, which does not escape the quotes of a target.
    r#"^[^"]*\] "[A-Z]+ [^ ]+ HTTP/[^ "]+" \d+ SIZE"#,
    // Fastly, with a quoted time.
    r#"^[^"]*QUOTED[^"]*QUOTED (?:HTTP/[^ ]+ )?\d+ SIZE"#,
    // HAProxy: frontend, backend, timers, status.
    r#"^[^"]*?\] [^ "]+ [^ "]+ [-+/\d]+ \d+ \+?SIZE"#,
    // The load balancers of AWS: three times, two statuses, bytes received, bytes sent.
    r#"^(?:[a-z2]+ )?[-\dT:.]+Z [^ "]+ [^ "]+ [^ "]+ [-.\d]+ [-.\d]+ [-.\d]+ [-\d]+ [-\d]+ [-\d]+ SIZE"#,
    // CloudFront's default columns: date, time, location, size, client, method. Other columns may have a status there.
    r"^[-\d]+\t[:\d]+\t[^\t]+\tSIZE\t[^\t]+\t[A-Z]+\t",
    // Caddy's console.
    r#"^[^{]*http\.log\.access[^{]*\{.*?"size": SIZE"#,
    // The common log format as the message of JSON or logfmt.
    r#"^(?:[^"]*QUOTED)*?[^"]*?(?:"(?:log|msg|message|body|event|MESSAGE)": ?|msg=|message=)"[^"\\]*\\"[^"\\]*\\" \d+ SIZE"#,
    // Other JSON has none. `logfmt` would look into its strings.
    r"^\{(?P<size>)",
];

pub(crate) struct SizeRules {
    pub parsers: Vec<LineParser>,
    pub fields: Vec<String>,
}

pub(crate) static SIZE_RULES: LazyLock<SizeRules> = LazyLock::new(|| {
    let mut parsers = vec![LineParser::Json];
    parsers.extend(SIZE_LAYOUTS.map(compile_layout));
    parsers.push(LineParser::Logfmt(LogfmtMode { strict: false, keep_empty: false }, Vec::new()));
    SizeRules { parsers, fields: SIZE_FIELDS.split(' ').map(str::to_owned).collect() }
});

fn compile_layout(layout: &str) -> LineParser {
    let pattern = layout.replace("QUOTED", r#""[^"\\]*(?:\\.[^"\\]*)*""#).replace("SIZE", r"(?P<size>[\w.-]*)");
    let regex = GoRegex::new(&pattern).expect("a valid constant");
    LineParser::Regexp(Arc::new(CaptureRegex::new(&pattern, regex)))
}

impl SizeRules {
    /// The lowest is the best. `None` for a field that is no size.
    pub fn rank(&self, name: &str) -> Option<usize> {
        self.fields.iter().position(|own| own == name)
    }

    /// Returns what stands in the place of the size. See [`is_size`].
    pub fn find<'l>(&self, line: &'l str) -> Option<Cow<'l, str>> {
        let mut best: Option<(Option<usize>, Cow<'l, str>)> = None;
        for parser in &self.parsers {
            // A truncated line has the fields before its end.
            let _ = parser.parse(line, &|name| self.rank(name).is_some(), &mut |name, value| {
                let rank = self.rank(&name);
                if best.as_ref().is_none_or(|(known, _)| rank < *known) {
                    best = Some((rank, value));
                }
            });
            if best.is_some() {
                break;
            }
        }
        best.map(|(_, value)| value)
    }
}

/// Some programs have only floats, and write `512.0`.
pub(crate) fn is_size(text: &str) -> bool {
    let text = text.strip_suffix(".0").unwrap_or(text);
    (1..=MAX_SIZE_DIGITS).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit())
}
