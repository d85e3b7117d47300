//! Logs in the W3C's extended format whose owner has chosen the columns, as CloudFront allows.
//!
//! Only the header `#Fields:` names the columns, and lines are read one by one. So each line gets the names as metadata.

use crate::discover::DETECTED_LEVEL;
use crate::levels::{LogLevel, UNKNOWN_LEVEL};

/// The structured metadata with the names of a line's columns, separated by spaces.
pub const COLUMNS_METADATA: &str = "w3c_fields";

const DELIMITERS: [char; 3] = ['\t', ' ', ','];
const STATUS_COLUMN: &str = "sc-status";
/// Lines that begin with CloudFront's default columns are known by their form.
const DEFAULT_COLUMNS: &str = "date time x-edge-location sc-bytes c-ip cs-method cs(Host) cs-uri-stem sc-status \
    cs(Referer) cs(User-Agent) cs-uri-query cs(Cookie) x-edge-result-type x-edge-request-id x-host-header cs-protocol \
    cs-bytes time-taken";
/// So are those of IIS.
const IIS_LAST_COLUMNS: &str = "sc-status sc-substatus sc-win32-status time-taken";
/// All columns of CloudFront take a third of it.
const MAX_HEADER_BYTES: usize = 2048;

/// The columns that the last header of an input has named, if lines need them.
#[derive(Default)]
pub(super) struct W3cColumns {
    names: String,
}

impl W3cColumns {
    pub fn read_directive(&mut self, line: &str) {
        let Some(header) = line.strip_prefix("#Fields:") else { return };
        self.names.clear();
        if header.len() > MAX_HEADER_BYTES {
            return;
        }

        let names = Vec::from_iter(header.trim_ascii().split(DELIMITERS).filter(|name| !name.is_empty()));
        let joined = names.join(" ");
        let is_known = joined.starts_with(DEFAULT_COLUMNS) || joined.ends_with(IIS_LAST_COLUMNS);
        if names.contains(&STATUS_COLUMN) && !is_known {
            self.names = joined;
        }
    }

    pub fn add_metadata(&self, line: &str, metadata: &mut Vec<(&'static str, String)>) {
        // Limits count only the line, so it must not carry far more than itself.
        if self.names.is_empty() || line.starts_with('#') || self.names.len() > 16 * line.len() {
            return;
        }
        let Some(mut columns) = split_columns(line, &self.names) else { return };
        // CloudFront's result is `Error` also for a missing page, so the words of the line must not decide.
        let has_failed = columns.any(|(name, value)| name == STATUS_COLUMN && value.starts_with('5'));
        let level = if has_failed { LogLevel::Error.name() } else { UNKNOWN_LEVEL };
        metadata.extend([(COLUMNS_METADATA, self.names.clone()), (DETECTED_LEVEL, level.to_owned())]);
    }
}

/// Pairs the `names` of [`COLUMNS_METADATA`] with the values of a line. `None` if it has another number of them.
pub fn split_columns<'n, 'l>(line: &'l str, names: &'n str) -> Option<impl Iterator<Item = (&'n str, &'l str)>> {
    let count = |text: &str, delimiter: char| memchr::memchr_iter(delimiter as u8, text.as_bytes()).count();
    let gaps = count(names, ' ');
    let delimiter = DELIMITERS.into_iter().find(|delimiter| count(line, *delimiter) == gaps)?;
    Some(names.split(' ').zip(line.split(delimiter)))
}

#[cfg(test)]
mod tests {
    use crate::lines::{LineDecoder, LineOptions};

    #[test]
    fn lines_get_the_columns_of_the_last_header() {
        let input = "#Fields: sc-status\tcs-uri-stem\r\n404\t/a\n502,/b\n200\t/a\t7\n#Fields: date time\n502\t/a\n";
        let mut entries = Vec::new();
        let mut decoder = LineDecoder::new(LineOptions::default(), 0);
        decoder.feed(input.as_bytes(), &mut entries);
        decoder.finish(&mut entries);

        let mut resumed = LineDecoder::resume(LineOptions::default(), 0, b"#Fields: sc-status c-ip\n", 900);
        resumed.feed(b"200 ::1\n", &mut entries);
        resumed.finish(&mut entries);

        let mut found = Vec::new();
        for entry in &entries {
            found.push(Vec::from_iter(entry.metadata.iter().map(|(_, value)| value.as_str())).join("; "));
        }
        let [missing, failed] = ["sc-status cs-uri-stem; unknown", "sc-status cs-uri-stem; error"];
        assert_eq!(found, ["", missing, failed, "", "", "", "sc-status c-ip; unknown"]);
    }
}
