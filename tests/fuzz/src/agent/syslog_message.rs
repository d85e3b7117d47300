//! Parses arbitrary syslog messages. None may become empty, and all labels must be few and have valid internal names.

use agent_sources::logs::ParsedMessage;
use wire::lines::{LineOptions, SyslogParser};

pub const SEEDS: &[&[u8]] =
    &[br#"<13>1 2026-11-30T22:31:58Z host app 1 - [a b="c"] text"#, b"<13>Nov 30 22:31:58 host app[1]: text"];

const NOW: i64 = 1_800_000_000_000_000_000;
const MAX_LABELS: usize = 70;

pub fn run(data: &[u8]) {
    let text = String::from_utf8_lossy(data);
    let message = ParsedMessage::parse(&mut SyslogParser::new(&LineOptions::default()), &text, NOW, true);
    assert_eq!(message.text.is_empty(), text.is_empty());
    assert!(message.labels.len() <= MAX_LABELS);
    for (name, _) in &message.labels {
        assert!(name.starts_with("__syslog_message_"));
        assert!(name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_'));
    }
}
