//! Turns a syslog message into a line and Promtail's `__syslog_message_*` labels.

use std::borrow::Cow;
use wire::lines::SyslogParser;

/// Further parameters of a message's structured data become no labels.
const MAX_PARAMETERS: usize = 64;
/// RFC 5424 limits the names of elements and parameters to this.
const MAX_NAME_BYTES: usize = 32;
const SEVERITIES: [&str; 8] =
    ["emergency", "alert", "critical", "error", "warning", "notice", "informational", "debug"];
#[rustfmt::skip]
const FACILITIES: [&str; 24] = [
    "kern", "user", "mail", "daemon", "auth", "syslog", "lpr", "news", "uucp", "cron", "authpriv", "ftp", "ntp",
    "security", "console", "solaris-cron", "local0", "local1", "local2", "local3", "local4", "local5", "local6",
    "local7",
];
/// The names that the parser gives to the fields of a header, and their labels.
const HEADER_LABELS: [(&str, &str); 4] = [
    ("hostname", "__syslog_message_hostname"),
    ("app_name", "__syslog_message_app_name"),
    ("process_id", "__syslog_message_proc_id"),
    ("message_id", "__syslog_message_msg_id"),
];

#[derive(Debug, PartialEq, Eq)]
pub struct ParsedMessage<'m> {
    /// Unix nanoseconds, if the header has a usable time.
    pub time: Option<i64>,
    pub labels: Vec<(Cow<'static, str>, Cow<'static, str>)>,
    /// The text behind the header, or the whole message if there is no header or no text.
    pub text: &'m str,
}

impl<'m> ParsedMessage<'m> {
    pub fn without_header(message: &'m str) -> ParsedMessage<'m> {
        ParsedMessage { time: None, labels: Vec::new(), text: message }
    }

    /// Parses either RFC. `now` is in Unix nanoseconds.
    pub fn parse(parser: &mut SyslogParser, message: &'m str, now: i64, labels_data: bool) -> ParsedMessage<'m> {
        let Some(fields) = parser.parse(message, now) else { return ParsedMessage::without_header(message) };
        let mut labels: Vec<(Cow<'static, str>, Cow<'static, str>)> = Vec::with_capacity(6);
        if let Some((facility, severity)) = read_priority(message) {
            labels.push(("__syslog_message_facility".into(), facility.into()));
            labels.push(("__syslog_message_severity".into(), severity.into()));
        }
        for (field, value) in fields.metadata {
            if let Some((_, name)) = HEADER_LABELS.iter().find(|(known, _)| *known == field) {
                labels.push(((*name).into(), value.into()));
            } else if labels_data && field == "structured_data" {
                labels.extend(read_parameters(&value).into_iter().map(|(name, value)| (name.into(), value.into())));
            }
        }
        ParsedMessage { time: fields.time, labels, text: if fields.text.is_empty() { message } else { fields.text } }
    }
}

/// Returns the facility and the severity.
fn read_priority(message: &str) -> Option<(&'static str, &'static str)> {
    let priority: usize = message.split_once('<')?.1.split_once('>')?.0.parse().ok()?;
    Some((FACILITIES.get(priority / 8)?, SEVERITIES[priority % 8]))
}

/// Converts `[id@1 a="x" b="y"][…]` to labels, up to the first mistake.
fn read_parameters(mut data: &str) -> Vec<(String, String)> {
    let mut labels = Vec::new();
    while let Some(element) = data.strip_prefix('[')
        && let Some(id_end) = element.find([' ', ']'])
    {
        let (id, mut rest) = element.split_at(id_end);
        while let Some((name, quoted)) = rest.strip_prefix(' ').and_then(|parameter| parameter.split_once("=\""))
            && let Some((value, after_value)) = read_value(quoted)
        {
            if labels.len() < MAX_PARAMETERS && id.len().max(name.len()) <= MAX_NAME_BYTES {
                let name = format!("__syslog_message_sd_{id}_{name}");
                labels.push((name.replace(|c: char| !c.is_ascii_alphanumeric(), "_"), value));
            }
            rest = after_value;
        }
        data = rest.strip_prefix(']').unwrap_or_default();
    }
    labels
}

/// Returns the value before the closing quote, and the text after it.
fn read_value(quoted: &str) -> Option<(String, &str)> {
    let mut value = String::new();
    let mut chars = quoted.chars();
    loop {
        match chars.next()? {
            '"' => return Some((value, chars.as_str())),
            '\\' if chars.as_str().starts_with(['"', '\\', ']']) => value.extend(chars.next()),
            other => value.push(other),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::lines::LineOptions;

    /// 2026-12-26T00:00:00Z.
    const NOW: i64 = 1_798_243_200_000_000_000;

    fn check(message: &str, labels: &str, text: &str) {
        let parsed = ParsedMessage::parse(&mut SyslogParser::new(&LineOptions::default()), message, NOW, true);
        let found: Vec<String> = parsed.labels.iter().map(|(name, value)| format!("{name}={value}")).collect();
        assert_eq!((found.join(" ").replace("__syslog_message_", "").as_str(), parsed.text), (labels, text));
    }

    #[test]
    fn headers_become_labels() {
        let labels = "facility=local4 severity=notice hostname=web app_name=app proc_id=7 msg_id=ID47";
        check("<165>1 2026-12-20T08:54:04Z web app 7 ID47 - hello", labels, "hello");
        let labels = "facility=auth severity=informational hostname=web app_name=su proc_id=12";
        check("<38>Dec 20 08:54:04 web su[12]: {\"a\":1}", labels, "{\"a\":1}");
        check("<14>hello", "facility=user severity=informational", "hello");
    }

    #[test]
    fn what_cannot_be_split_stays_whole() {
        check("no header", "", "no header");
        check("<192>x", "", "<192>x");
        check("<0>1 - - - - - [a b=\"c\"]", "facility=kern severity=emergency sd_a_b=c", "<0>1 - - - - - [a b=\"c\"]");
    }

    #[test]
    fn structured_data_is_unescaped_and_limited() {
        let message = r#"<0>1 - - - - - [custom@99770 a="x\"\]\n" b.c=""][empty][meta id="1"] text"#;
        let labels = r#"facility=kern severity=emergency sd_custom_99770_a=x"]\n sd_custom_99770_b_c= sd_meta_id=1"#;
        check(message, labels, "text");
        assert_eq!(read_parameters(&format!("[a{}]", " b=\"c\"".repeat(1000))).len(), MAX_PARAMETERS);
        for broken in ["[", "[a", "[a b", "[a b=\"", "[a b=\"\\", "[] ]"] {
            assert_eq!(read_parameters(broken), [], "{broken}");
        }
    }
}
