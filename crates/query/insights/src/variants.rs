//! Merges patterns that differ in words such as names, which masking cannot tell from other words.

use hashbrown::HashMap;
use line_reading::{LinePattern, PatternKind, WILDCARD};

/// The least fraction of words that the patterns of a cluster share with its first one.
const MIN_SIMILARITY: f64 = 0.65;
/// A word is variable if it has this many values in a cluster. Sites have more routes than that.
pub const MIN_WORD_VARIANTS: usize = 12;
pub const MIN_ROUTE_VARIANTS: usize = 50;
/// A pattern is compared with this many clusters, the newest first.
const MAX_COMPARED_CLUSTERS: usize = 64;

/// Returns the new title of each pattern that has a variable word. `patterns` must be sorted.
pub fn generalize_titles(patterns: &[&LinePattern]) -> Vec<Option<String>> {
    let words = number_words(patterns);
    let mut clusters: HashMap<_, Vec<Vec<usize>>> = HashMap::new();
    for (at, pattern) in patterns.iter().enumerate() {
        let request = pattern.request().map(|[method, _, status]| (method, status));
        let alike = clusters.entry((pattern.severity, pattern.kind, request, words[at].len())).or_default();
        let mut newest = alike.iter_mut().rev().take(MAX_COMPARED_CLUSTERS);
        match newest.find(|cluster| request.is_some() || is_similar(&words[cluster[0]], &words[at])) {
            Some(cluster) => cluster.push(at),
            None => alike.push(vec![at]),
        }
    }

    let mut titles = vec![None; patterns.len()];
    for cluster in clusters.values().flatten().filter(|cluster| cluster.len() >= MIN_WORD_VARIANTS) {
        let least =
            if patterns[cluster[0]].kind == PatternKind::Request { MIN_ROUTE_VARIANTS } else { MIN_WORD_VARIANTS };
        let positions = 0..words[cluster[0]].len();
        let is_variable: Vec<bool> =
            positions.map(|position| has_distinct(cluster.iter().map(|at| words[*at][position]), least)).collect();
        for at in cluster {
            titles[*at] = Some(mask_words(&patterns[*at].title, &is_variable));
        }
    }
    titles
}

/// Returns the words of each title as numbers, which are equal for equal words and much faster to compare.
fn number_words(patterns: &[&LinePattern]) -> Vec<Vec<u32>> {
    let mut numbers: HashMap<&str, u32> = HashMap::new();
    let mut titles = Vec::with_capacity(patterns.len());
    let mut words = Vec::new();
    for pattern in patterns {
        words.clear();
        for word in split_words(&pattern.title) {
            let next = numbers.len() as u32;
            words.push(*numbers.entry(word).or_insert(next));
        }
        titles.push(words.clone());
    }
    titles
}

/// Whether at least `least` of the words differ from each other.
fn has_distinct(words: impl Iterator<Item = u32>, least: usize) -> bool {
    let mut distinct = Vec::with_capacity(least);
    for word in words {
        if !distinct.contains(&word) {
            distinct.push(word);
        }
        if distinct.len() == least {
            return true;
        }
    }
    false
}

fn mask_words(title: &str, is_variable: &[bool]) -> String {
    let mut masked = String::with_capacity(title.len());
    let mut copied = 0;
    let mut start = 0;
    for (word, is_variable) in split_words(title).zip(is_variable) {
        if *is_variable {
            masked.push_str(&title[copied..start]);
            masked.push_str(WILDCARD);
            copied = start + word.trim_end_matches(SEPARATORS).len();
        }
        start += word.len();
    }
    masked.push_str(&title[copied..]);
    masked
}

const SEPARATORS: [char; 3] = [' ', '=', '"'];

/// Each word includes the separator after it.
pub fn split_words(title: &str) -> impl Iterator<Item = &str> {
    // Separators are ASCII, and bytes are several times as fast to search as characters.
    let mut rest = title;
    title.as_bytes().split_inclusive(|byte| SEPARATORS.contains(&char::from(*byte))).map(move |bytes| {
        let (word, after) = rest.split_at(bytes.len());
        rest = after;
        word
    })
}

/// Whether `general` is `title`, or could be made of it by [`generalize_titles`].
pub fn is_variant_of(title: &str, general: &str) -> bool {
    let mut words = title.split(SEPARATORS);
    let fits = |wanted: &str| words.next().is_some_and(|word| word == wanted || wanted == WILDCARD);
    general.split(SEPARATORS).all(fits) && words.next().is_none()
}

/// Both have the same number of words.
fn is_similar(first: &[u32], other: &[u32]) -> bool {
    let allowed = first.len() - (MIN_SIMILARITY * first.len() as f64).ceil() as usize;
    first.iter().zip(other).filter(|(a, b)| a != b).count() <= allowed
}
