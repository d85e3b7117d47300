//! Finds patterns in log lines: the words that similar lines share, with `<_>` for those that differ.
//!
//! Lines are split at white space. A word with a digit becomes `<_>` at once. Among the patterns with its level and its
//! white space, a line joins the one that shares the most words with it, if the shared part is at least
//! [`MIN_SIMILARITY`]; words that differ become `<_>`. Otherwise the line starts a new pattern.
//!
//! As a filter (`|>`), a pattern matches every line that has joined it. The filter ends a `<_>` at the first occurrence
//! of the text after it, and does not backtrack. Therefore each `<_>` stands for exactly one word, and the text
//! after it begins with the white space that ends this word. Only a `<_>` at the very end can stand for more.

use crate::capture_pattern::has_capture;
use hashbrown::HashMap;
use line_reading::WILDCARD;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64;

/// The least fraction of words that a line shares with its pattern.
pub const MIN_SIMILARITY: f64 = 0.6;
/// The maximum number of patterns in a result.
pub const MAX_PATTERNS: usize = 300;
/// Lines that would start a further pattern are not counted. Early rare ones must leave room for frequent ones.
const MAX_CANDIDATES: usize = 1000;
/// Words of a line that are compared. The rest becomes one `<_>`.
const MAX_WORDS: usize = 64;
/// A pattern must fit into a query. A longer word becomes `<_>`, and so does all that follows as much white space.
const MAX_WORD_BYTES: usize = 200;
/// Stands for a word in [`LineLayout::spacing`].
const WORD_MARK: char = '*';

/// A pattern with its number of lines over time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MinedPattern {
    /// In the syntax of the LogQL pattern filter (`|>`).
    pub text: String,
    /// The `detected_level` of its lines.
    pub level: String,
    /// Number of lines by start time of the step.
    pub counts: BTreeMap<i64, u64>,
}

impl MinedPattern {
    pub fn line_count(&self) -> u64 {
        self.counts.values().sum()
    }
}

/// What all lines of a pattern have in common besides words.
#[derive(Debug, PartialEq, Eq, Hash)]
struct LineLayout {
    level: String,
    /// The line with a [`WORD_MARK`] in place of each word.
    spacing: String,
}

#[derive(Debug)]
struct PatternCandidate {
    words: Vec<String>,
    /// A line is compared with many candidates, by these hashes of the words.
    hashes: Vec<u32>,
    counts: BTreeMap<i64, u64>,
}

impl PatternCandidate {
    fn shared_words(&self, hashes: &[u32]) -> u32 {
        self.hashes.iter().zip(hashes).map(|(own, other)| u32::from(own == other)).sum()
    }

    fn mask_other_words(&mut self, words: &[&str]) {
        for ((known, hash), word) in self.words.iter_mut().zip(&mut self.hashes).zip(words) {
            if known != word && known != WILDCARD {
                WILDCARD.clone_into(known);
                *hash = hash_word(WILDCARD);
            }
        }
    }

    fn text(&self, spacing: &str) -> String {
        let mut words = self.words.iter();
        let mut text = String::with_capacity(spacing.len() + self.words.iter().map(String::len).sum::<usize>());
        for character in spacing.chars() {
            match character {
                WORD_MARK => text.extend(words.next().map(String::as_str)),
                space => text.push(space),
            }
        }
        text
    }
}

/// Builds patterns from lines.
#[derive(Debug, Default)]
pub struct PatternMiner {
    candidates: Vec<PatternCandidate>,
    /// Indexes of the candidates.
    by_layout: HashMap<LineLayout, Vec<usize>>,
}

impl PatternMiner {
    /// Adds a line. Returns the index of its pattern, or `None` if there are too many patterns.
    pub fn learn(&mut self, level: &str, line: &str) -> Option<usize> {
        let (spacing, words) = split_words(line);
        let layout = LineLayout { level: level.to_owned(), spacing };
        let hashes: Vec<u32> = words.iter().map(|word| hash_word(word)).collect();

        let alike = self.by_layout.get(&layout).into_iter().flatten();
        let best = alike.map(|index| (self.candidates[*index].shared_words(&hashes), *index)).max();
        if let Some((shared, index)) = best
            && f64::from(shared) >= MIN_SIMILARITY * words.len() as f64
        {
            self.candidates[index].mask_other_words(&words);
            return Some(index);
        }

        let index = self.candidates.len();
        if index >= MAX_CANDIDATES {
            return None;
        }
        let words = words.into_iter().map(str::to_owned).collect();
        self.candidates.push(PatternCandidate { words, hashes, counts: BTreeMap::new() });
        self.by_layout.entry(layout).or_default().push(index);
        Some(index)
    }

    /// Adds `lines` to a pattern, at the step that starts at `time`.
    pub fn count(&mut self, pattern: usize, time: i64, lines: u64) {
        *self.candidates[pattern].counts.entry(time).or_default() += lines;
    }

    /// Returns the [`MAX_PATTERNS`] patterns with the most lines, those first.
    pub fn finish(self) -> Vec<MinedPattern> {
        // Candidates can become equal when their words are masked.
        let mut merged: BTreeMap<(String, String), BTreeMap<i64, u64>> = BTreeMap::new();
        for (LineLayout { level, spacing }, indexes) in &self.by_layout {
            for candidate in indexes.iter().map(|index| &self.candidates[*index]) {
                let counts = merged.entry((candidate.text(spacing), level.clone())).or_default();
                for (time, lines) in &candidate.counts {
                    *counts.entry(*time).or_default() += lines;
                }
            }
        }

        let patterns = merged.into_iter().map(|((text, level), counts)| MinedPattern { text, level, counts });
        let mut counted: Vec<_> = patterns.map(|pattern| (pattern.line_count(), pattern)).collect();
        counted.retain(|(lines, _)| *lines > 0);
        counted.sort_by_key(|(lines, _)| Reverse(*lines));
        counted.into_iter().take(MAX_PATTERNS).map(|(_, pattern)| pattern).collect()
    }
}

/// Returns the [`LineLayout::spacing`] of a line and its words.
fn split_words(line: &str) -> (String, Vec<&str>) {
    let mut spacing = String::with_capacity(2 * MAX_WORDS);
    let mut words = Vec::with_capacity(MAX_WORDS / 2);
    let mut rest = line;
    loop {
        let space_len = rest.bytes().take(MAX_WORD_BYTES).take_while(u8::is_ascii_whitespace).count();
        spacing.push_str(&rest[..space_len]);
        rest = &rest[space_len..];
        if rest.is_empty() {
            return (spacing, words);
        }

        spacing.push(WORD_MARK);
        let word_len = rest.bytes().take_while(|byte| !byte.is_ascii_whitespace()).count();
        if word_len == 0 || words.len() == MAX_WORDS {
            words.push(WILDCARD);
            return (spacing, words);
        }
        let word = &rest[..word_len];
        words.push(if is_variable(word) { WILDCARD } else { word });
        rest = &rest[word_len..];
    }
}

fn is_variable(word: &str) -> bool {
    let is_telling = |byte: u8| byte.is_ascii_digit() || (byte == b'<' && has_capture(word));
    word.len() > MAX_WORD_BYTES || word.bytes().any(is_telling)
}

fn hash_word(word: &str) -> u32 {
    xxh3_64(word.as_bytes()) as u32
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::capture_pattern::CapturePattern;
    use proptest::prelude::*;

    fn add_line(miner: &mut PatternMiner, time: i64, line: &str) {
        if let Some(pattern) = miner.learn("info", line) {
            miner.count(pattern, time, 1);
        }
    }

    fn check(lines: &[&str], want: &[(&str, u64)]) {
        let mut miner = PatternMiner::default();
        for line in lines {
            add_line(&mut miner, 0, line);
        }
        let found = miner.finish();
        let found: Vec<(&str, u64)> = found.iter().map(|pattern| (&*pattern.text, pattern.line_count())).collect();
        assert_eq!(found, want);
    }

    #[test]
    fn similar_lines_share_a_pattern() {
        check(&[], &[]);
        check(&["started"], &[("started", 1)]);
        check(&["GET /a took 12ms", "GET /b took 7ms", "GET /a took 1ms"], &[("GET <_> took <_>", 3)]);
        check(&["user ann logged in", "user bob logged in"], &[("user <_> logged in", 2)]);
        check(&["one two", "three four", "one two"], &[("one two", 2), ("three four", 1)]);
        check(&["a b c d", "a b c d e"], &[("a b c d", 1), ("a b c d e", 1)]);
    }

    #[test]
    fn patterns_have_the_white_space_of_their_lines() {
        check(&["", "  "], &[("", 1), ("  ", 1)]);
        check(&["1 2 3 end"], &[("<_> <_> <_> end", 1)]);
        check(&[" a\t1  b\r\n", " a\t2  b\r\n"], &[(" a\t<_>  b\r\n", 2)]);
        check(&["got <nil> at a<_>b <- <a-b>"], &[("got <_> at <_> <- <a-b>", 1)]);
    }

    #[test]
    fn each_level_has_its_own_patterns() {
        let mut miner = PatternMiner::default();
        assert_ne!(miner.learn("info", "same line"), miner.learn("error", "same line"));
    }

    #[test]
    fn patterns_and_words_are_limited() {
        let mut miner = PatternMiner::default();
        let name = |n: usize| ["", "a", "b", "c", "d", "e", "f", "g", "h", "i"][n];
        for n in 0..MAX_CANDIDATES - 1 {
            add_line(&mut miner, 0, &[n / 100, n / 10 % 10, n % 10].map(name).join("-"));
        }
        for line in ["late but frequent", "late but frequent", "too late", "too late", "too late"] {
            add_line(&mut miner, 0, line);
        }
        let found = miner.finish();
        assert_eq!((found.len(), &*found[0].text), (MAX_PATTERNS, "late but frequent"));

        assert_eq!(split_words(&"word ".repeat(1000)).1.len(), MAX_WORDS + 1);
        check(&[&format!("a {} b", "x".repeat(1000))], &[("a <_> b", 1)]);
        check(&[&format!("a{}b", " ".repeat(1000))], &[(&format!("a{}<_>", " ".repeat(MAX_WORD_BYTES)), 1)]);
    }

    #[test]
    fn lines_are_counted_by_time() {
        let mut miner = PatternMiner::default();
        for time in [0, 10, 10] {
            add_line(&mut miner, time, "same line");
        }
        assert_eq!(miner.finish()[0].counts, BTreeMap::from([(0, 1), (10, 2)]));
    }

    proptest! {
        #[test]
        fn a_pattern_matches_each_line_that_joined_it(
            lines in prop::collection::vec("( ?(a|a|b|1|é|<_>|<a>|<|_>)[ \t]){0,4}(a|1| {199,202}|(a ){63}a)?", 1..40),
        ) {
            let mut miner = PatternMiner::default();
            for (position, line) in lines.iter().enumerate() {
                add_line(&mut miner, position as i64, line);
            }
            for pattern in miner.finish() {
                let filter = CapturePattern::for_filter(&pattern.text).expect(&pattern.text);
                for line in pattern.counts.keys().map(|position| &lines[*position as usize]) {
                    prop_assert!(filter.matches_line(line), "{:?} on {:?}", pattern.text, line);
                }
            }
        }
    }
}
