//! The stage `luhn`, which hides numbers that have the checksum of payment cards.

use super::buffers::StageBuffers;
use super::keys::{read_optional_regex, read_source};
use crate::entry::StageEntry;
use agent_core::config::ConfigValue;
use go_template::MAX_TEXT_BYTES;
use model::GoRegex;

const DEFAULT_MIN_DIGITS: usize = 13;

#[derive(Debug)]
pub(crate) struct LuhnStage {
    source: Option<String>,
    replacement: String,
    min_digits: usize,
    /// May stand between the digits of a number.
    delimiters: Vec<char>,
    /// Numbers inside its matches stay.
    skip_regex: Option<GoRegex>,
}

impl LuhnStage {
    pub fn read(config: &ConfigValue<'_>) -> LuhnStage {
        LuhnStage {
            source: read_source(config),
            replacement: config.get("replacement").non_empty_text().unwrap_or("**REDACTED**").to_owned(),
            min_digits: config.get("min_length").parse().filter(|digits| *digits > 0).unwrap_or(DEFAULT_MIN_DIGITS),
            delimiters: config.get("delimiters").text().unwrap_or_default().chars().collect(),
            skip_regex: read_optional_regex(&config.get("skip_regex")),
        }
    }

    /// As in Alloy, the result replaces the line even if it comes from `source`.
    pub fn apply(&self, entry: &mut StageEntry, buffers: &mut StageBuffers) {
        let Some(input) = entry.copy_input(self.source.as_deref(), &mut buffers.input) else { return };
        let mut skipped = self.skip_regex.iter().flat_map(|regex| regex.match_ranges(input)).peekable();
        let line = &mut entry.line;
        line.clear();

        let mut copied = 0;
        let mut end = 0;
        while let Some(offset) = input[end..].find(|c: char| c.is_ascii_digit()) {
            let start = end + offset;
            let rest = input[start..].trim_start_matches(|c: char| c.is_ascii_digit() || self.delimiters.contains(&c));
            end = input.len() - rest.len();
            let number = input[start..end].trim_end_matches(|c: char| !c.is_ascii_digit());
            if !self.is_card_number(number) {
                continue;
            }

            let number_end = start + number.len();
            while skipped.next_if(|range| range.end <= start).is_some() {}
            if skipped.peek().is_some_and(|range| range.start <= start && number_end <= range.end) {
                continue;
            }

            line.extend([&input[copied..start], &self.replacement]);
            // Only the last of the delimiters behind the number stays.
            line.extend(input[number_end..end].chars().next_back());
            copied = end;
            if line.len() > MAX_TEXT_BYTES {
                return;
            }
        }
        line.push_str(&input[copied..]);
    }

    /// As in Alloy, the number must fit into 63 bits.
    fn is_card_number(&self, text: &str) -> bool {
        let digits = || text.chars().filter_map(|c| c.to_digit(10));
        let value = digits().try_fold(0_i64, |value, digit| value.checked_mul(10)?.checked_add(digit.into()));
        if value.is_none() || digits().count() < self.min_digits {
            return false;
        }

        let mut sum = 0;
        for (place, digit) in digits().rev().enumerate() {
            let weighted = if place % 2 == 1 { 2 * digit } else { digit };
            sum += weighted / 10 + weighted % 10;
        }
        sum % 10 == 0
    }
}
