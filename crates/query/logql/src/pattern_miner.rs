//! Finds patterns in log lines: the words that similar lines share, with `<_>` for those that differ.
//!
//! Lines are split at white space. A word with a digit becomes `<_>` at once. A line joins the pattern with the same
//! number of words that shares the most words with it, if the shared part is at least [`MIN_SIMILARITY`]; words that
//! differ become `<_>`. Otherwise the line starts a new pattern, up to [`MAX_PATTERNS`].

use model::CompactSort;
use std::collections::{BTreeMap, HashMap};

/// The least fraction of words that a line shares with its pattern.
pub const MIN_SIMILARITY: f64 = 0.6;
/// The maximum number of patterns. Lines that would start another one are not counted.
pub const MAX_PATTERNS: usize = 300;
/// Words of a line that are compared. The rest becomes one `<_>`.
const MAX_WORDS: usize = 64;
const WILDCARD: &str = "<_>";

/// A pattern with its number of lines over time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MinedPattern {
    words: Vec<String>,
    /// Number of lines by start time of the step.
    pub counts: BTreeMap<i64, u64>,
}

impl MinedPattern {
    /// Returns the pattern in the syntax of the LogQL pattern filter (`|>`).
    pub fn text(&self) -> String {
        let mut words = self.words.clone();
        words.dedup_by(|a, b| a == WILDCARD && b == WILDCARD);
        words.join(" ")
    }

    pub fn line_count(&self) -> u64 {
        self.counts.values().sum()
    }

    fn shared_words(&self, words: &[&str]) -> usize {
        self.words.iter().zip(words).filter(|(a, b)| a == *b).count()
    }
}

/// Builds patterns from lines.
#[derive(Debug, Default)]
pub struct PatternMiner {
    patterns: Vec<MinedPattern>,
    /// Indexes of the patterns with each number of words.
    by_word_count: HashMap<usize, Vec<usize>>,
}

impl PatternMiner {
    /// Adds a line. Returns the index of its pattern, or `None` if there are too many patterns.
    pub fn learn(&mut self, line: &str) -> Option<usize> {
        let words = split_words(line);
        let alike = self.by_word_count.entry(words.len()).or_default();
        let best =
            alike.iter().map(|at| (self.patterns[*at].shared_words(&words), *at)).max_by_key(|(shared, _)| *shared);
        match best {
            Some((shared, at)) if shared as f64 >= MIN_SIMILARITY * words.len() as f64 => {
                let template = &mut self.patterns[at];
                for (known, _) in template.words.iter_mut().zip(&words).filter(|(known, word)| known != *word) {
                    WILDCARD.clone_into(known);
                }
                Some(at)
            }
            _ if self.patterns.len() >= MAX_PATTERNS => None,
            _ => {
                let owned = words.iter().map(|word| (*word).to_owned()).collect();
                self.patterns.push(MinedPattern { words: owned, counts: BTreeMap::new() });
                alike.push(self.patterns.len() - 1);
                alike.last().copied()
            }
        }
    }

    /// Adds `lines` to a pattern, at the step that starts at `time`.
    pub fn count(&mut self, template: usize, time: i64, lines: u64) {
        *self.patterns[template].counts.entry(time).or_default() += lines;
    }

    /// Returns the patterns with the most lines first.
    pub fn finish(mut self) -> Vec<MinedPattern> {
        self.patterns.retain(|template| !template.counts.is_empty());
        self.patterns.compact_sort_by(|a, b| b.line_count().cmp(&a.line_count()).then_with(|| a.words.cmp(&b.words)));
        self.patterns
    }
}

fn split_words(line: &str) -> Vec<&str> {
    let mut words: Vec<&str> = line
        .split_ascii_whitespace()
        .map(|word| if word.bytes().any(|byte| byte.is_ascii_digit()) { WILDCARD } else { word })
        .take(MAX_WORDS + 1)
        .collect();
    if words.len() > MAX_WORDS {
        words[MAX_WORDS] = WILDCARD;
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add_line(miner: &mut PatternMiner, time: i64, line: &str) {
        if let Some(template) = miner.learn(line) {
            miner.count(template, time, 1);
        }
    }

    fn check(lines: &[&str], want: &[(&str, u64)]) {
        let mut miner = PatternMiner::default();
        lines.iter().for_each(|line| add_line(&mut miner, 0, line));
        let found = miner.finish();
        let found: Vec<(String, u64)> = found.iter().map(|t| (t.text(), t.line_count())).collect();
        let want: Vec<(String, u64)> = want.iter().map(|(text, lines)| ((*text).to_owned(), *lines)).collect();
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
        check(&["", "  "], &[("", 2)]);
        check(&["1 2 3 end"], &[("<_> end", 1)]);
    }

    #[test]
    fn patterns_and_words_are_limited() {
        let mut miner = PatternMiner::default();
        let name = |n: usize| ["", "a", "b", "c", "d", "e", "f", "g", "h", "i"][n].to_owned();
        for n in 0..1000 {
            let word = format!("{}-{}-{}", name(n / 100), name(n / 10 % 10), name(n % 10));
            add_line(&mut miner, 0, &word);
        }
        assert_eq!(miner.finish().len(), MAX_PATTERNS);
        assert_eq!(split_words(&"word ".repeat(1000)).len(), MAX_WORDS + 1);
    }

    #[test]
    fn lines_are_counted_by_time() {
        let mut miner = PatternMiner::default();
        [0, 10, 10].into_iter().for_each(|time| add_line(&mut miner, time, "same line"));
        assert_eq!(miner.finish()[0].counts, BTreeMap::from([(0, 1), (10, 2)]));
    }
}
