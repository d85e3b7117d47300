//! Finds the short value with which a message says how its work ended, such as an exit code. A title masks it.

use crate::format_table::FORMATS;

/// The stored outcome of work that ended well.
pub const GOOD_OUTCOME: &str = "ok";

/// A sign or a full stop, and three digits.
pub const MAX_CODE_BYTES: usize = 4;
const MAX_WORD_BYTES: usize = 20;
const GOOD_STEMS: [&str; 6] = ["ok", "succe", "true", "done", "complete", "pass"];
const BAD_STEMS: [&str; 15] = [
    "fail",
    "err",
    "false",
    "time",
    "deadline",
    "denied",
    "reject",
    "refuse",
    "unavail",
    "unreach",
    "unhealthy",
    "abort",
    "defer",
    "internal",
    "down",
];

/// The worst comes last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum WorkOutcome<'l> {
    Good,
    Bad(&'l str),
}

impl<'l> WorkOutcome<'l> {
    /// Reads a number between two parts of a sentence, as in `exit status 1` or `451 Try again`.
    #[inline]
    pub fn of_number(before: &str, number: &'l str, after: &str) -> Option<WorkOutcome<'l>> {
        if !ends_with_code_name(before.as_bytes()) && !is_reply(before, number, after) {
            return None;
        }
        WorkOutcome::of_code(number.trim_end_matches('.'))
    }

    /// Reads the value of a field such as `result`.
    pub fn of_field(value: &'l str) -> Option<WorkOutcome<'l>> {
        if value.len() > MAX_WORD_BYTES || !value.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'_') {
            return WorkOutcome::of_code(value);
        }

        let has_stem = |stem: &&str| value.get(..stem.len()).is_some_and(|start| start.eq_ignore_ascii_case(stem));
        if GOOD_STEMS.iter().any(has_stem) {
            return Some(WorkOutcome::Good);
        }
        BAD_STEMS.iter().any(has_stem).then_some(WorkOutcome::Bad(value))
    }

    /// Reads a title that reports a failure in words. These outweigh a code of success, but not one that says more.
    #[inline]
    pub fn of_title(title: &str, of_values: Option<WorkOutcome<'l>>) -> Option<WorkOutcome<'l>> {
        let last_byte = title.as_bytes().last();
        let has_end = |end: &&str| end.as_bytes().last() == last_byte && title.ends_with(end);
        match of_values {
            None | Some(WorkOutcome::Good) if FORMATS.failure_ends.iter().any(has_end) => {
                Some(WorkOutcome::Bad("failed"))
            }
            _ => of_values,
        }
    }

    /// Processes succeed with 0. HTTP, SMTP and FTP do with 2xx or 3xx, but 255 is an exit code.
    fn of_code(code: &'l str) -> Option<WorkOutcome<'l>> {
        if code.len() > MAX_CODE_BYTES {
            return None;
        }
        match code.parse::<i16>().ok()? {
            0 | 200..=254 | 257..=399 => Some(WorkOutcome::Good),
            -255..=599 => Some(WorkOutcome::Bad(code)),
            _ => None,
        }
    }

    pub fn as_str(self) -> &'l str {
        match self {
            WorkOutcome::Good => GOOD_OUTCOME,
            WorkOutcome::Bad(value) => value,
        }
    }
}

#[inline]
fn ends_with_code_name(mut text: &[u8]) -> bool {
    while let [rest @ .., b' ' | b'=' | b':' | b'"' | b'(' | b'['] = text {
        text = rest;
    }
    let letters = text.iter().rev().take_while(|byte| byte.is_ascii_alphabetic()).count();
    matches!(
        &text[text.len() - letters..],
        [.., b's' | b'S', b't', b'a', b't', b'u', b's']
            | [.., b'c' | b'C', b'o', b'd', b'e']
            | b"exit"
            | b"exited"
            | b"rc"
            | b"result"
            | b"signal"
            | b"err"
            | b"errno"
            | b"error"
    )
}

/// Matches the code in `said: 451 Try again`. After a digit, it could be the milliseconds of a time.
#[inline]
fn is_reply(before: &str, number: &str, after: &str) -> bool {
    matches!(number.as_bytes(), [b'2'..=b'5', b'0'..=b'5', _])
        && matches!(before.as_bytes(), [.., b':' | b'>' | b'<' | b'-', b' '] | [.., b'"' | b'('])
        && matches!(after.as_bytes(), [b' ', b'A'..=b'Z', ..] | [b' ', b'2'..=b'5', b'.', _, b'.', ..])
}

#[cfg(test)]
mod tests {
    use crate::LineReader;

    #[test]
    fn messages_have_outcomes() {
        for (line, want) in [
            ("INFO exited: job (exit status 0; expected)", "ok"),
            ("job 17 ended with code 137.", "137"),
            ("step rc=0, next rc=-1", "-1"),
            ("op=2 RESULT err=0", "ok"),
            ("peer said: 451 4.3.0 Later", "451"),
            ("peer said: 250 Queued", "ok"),
            (r#"{"msg":"job ended","exitCode":2}"#, "2"),
            (r#"{"msg":"job ended","status":"FAILED"}"#, "FAILED"),
            ("level=info msg=called status=503", "503"),
            ("level=info msg=synced result=unchanged", ""),
            ("level=info msg=synced result=é/é", ""),
            ("10:00:00,451 Sent 500 bytes to zip code 90210", ""),
            ("WARN exit status 1", "1"),
            ("WARN slow, status 200", ""),
            ("ERROR exit status 1", ""),
        ] {
            let mut reader = LineReader::default();
            reader.read_line(line, None, None);
            assert_eq!(reader.pattern.outcome(), want, "{line}");
        }
    }
}
