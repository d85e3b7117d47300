//! Merges patterns that differ in words such as names, which masking cannot tell from other words.

use crate::random_ids::mask_possible_ids;
use hashbrown::{HashMap, HashSet};
use line_reading::{LinePattern, MaskedValues, WILDCARD};
use std::hint::select_unpredictable;

/// The least fraction of words that the patterns of a cluster share with its first one.
const MIN_SIMILARITY: f64 = 0.65;
/// A word is variable if it has this many values in a cluster. Sites have more routes than that.
pub const MIN_WORD_VARIANTS: usize = 12;
pub const MIN_ROUTE_VARIANTS: usize = 50;
/// A pattern is compared with this many clusters, the newest first.
const MAX_COMPARED_CLUSTERS: usize = 64;

/// Returns the new title of each pattern that has a variable word. `patterns` must be sorted.
pub fn generalize_titles(patterns: &[&LinePattern]) -> Vec<Option<String>> {
    let mut titles = mask_ids(patterns);
    let mut buffer = Vec::new();
    let mut words = Vec::with_capacity(patterns.len());
    for (pattern, title) in patterns.iter().zip(&titles) {
        words.push(hash_words(title.as_ref().unwrap_or(&pattern.title), &mut buffer));
    }

    let mut clusters: HashMap<_, Vec<Vec<usize>>> = HashMap::new();
    for (at, pattern) in patterns.iter().enumerate() {
        let request = pattern.request_or_check().map(|[method, _, status]| (method, status));
        let alike = clusters.entry((pattern.severity, pattern.kind, request, words[at].len())).or_default();
        let mut newest = alike.iter_mut().rev().take(MAX_COMPARED_CLUSTERS);
        match newest.find(|cluster| request.is_some() || is_similar(&words[cluster[0]], &words[at])) {
            Some(cluster) => cluster.push(at),
            None => alike.push(vec![at]),
        }
    }

    for cluster in clusters.values().flatten().filter(|cluster| cluster.len() >= MIN_WORD_VARIANTS) {
        let least =
            if patterns[cluster[0]].request_or_check().is_some() { MIN_ROUTE_VARIANTS } else { MIN_WORD_VARIANTS };
        let positions = 0..words[cluster[0]].len();
        let mut is_variable: Vec<bool> =
            positions.map(|position| has_distinct(cluster.iter().map(|at| words[*at][position]), least)).collect();
        is_variable.truncate(is_variable.iter().rposition(|is_variable| *is_variable).map_or(0, |last| last + 1));
        for at in cluster {
            titles[*at] = Some(mask_words(titles[*at].as_ref().unwrap_or(&patterns[*at].title), &is_variable));
        }
    }
    titles
}

/// Gives a pattern whose id has no digit the title of those whose ids have one.
fn mask_ids(patterns: &[&LinePattern]) -> Vec<Option<String>> {
    let known: HashSet<&str> = patterns.iter().map(|pattern| pattern.title.as_str()).collect();
    let mut titles = vec![None; patterns.len()];
    for (pattern, title) in patterns.iter().zip(&mut titles) {
        if pattern.request_or_check().is_none() {
            let mut possible = mask_possible_ids(&pattern.title).into_iter();
            *title = possible.find(|one| one.is_certain || known.contains(&*one.title)).map(|one| one.title);
        }
    }

    // Where ids never have a digit, the certain ones show their place.
    let found: HashSet<String> = titles.iter().flatten().cloned().collect();
    for (pattern, title) in patterns.iter().zip(&mut titles) {
        if title.is_none() && !found.is_empty() {
            *title = mask_possible_ids(&pattern.title).into_iter().map(|one| one.title).find(|one| found.contains(one));
        }
    }
    titles
}

/// Returns a hash for each of the words of [`split_words`]. They are much faster to compare, and two words with one hash
/// only make their titles look more alike.
fn hash_words(title: &str, buffer: &mut Vec<u32>) -> Vec<u32> {
    buffer.resize(title.len(), 0);
    let mut count = 0;
    let mut hash = 0u32;
    // Without branches, which could not be predicted.
    for byte in title.bytes() {
        hash = (hash.rotate_left(5) ^ u32::from(byte)).wrapping_mul(0x9e37_79b1);
        buffer[count] = hash;
        count += usize::from(is_separator(byte));
        hash = select_unpredictable(is_separator(byte), 0, hash);
    }
    let has_open_word = title.bytes().next_back().is_some_and(|byte| !is_separator(byte));
    buffer[..count + usize::from(has_open_word)].to_vec()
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

/// Words after the last flag stay.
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

fn is_separator(byte: u8) -> bool {
    SEPARATORS.contains(&char::from(byte))
}

/// Each word includes the separator after it.
pub fn split_words(title: &str) -> impl Iterator<Item = &str> {
    // Separators are ASCII, and bytes are several times as fast to search as characters.
    let mut rest = title;
    title.as_bytes().split_inclusive(|byte| is_separator(*byte)).map(move |bytes| {
        let (word, after) = rest.split_at(bytes.len());
        rest = after;
        word
    })
}

/// Whether `general` is `title`, or could be made of it by [`generalize_titles`].
pub fn is_variant_of(title: &str, general: &str) -> bool {
    if has_words_of(title, general) {
        return true;
    }
    let Some((start, _)) = general.split_once(WILDCARD) else { return false };
    title.starts_with(start) && mask_possible_ids(title).iter().any(|masked| has_words_of(&masked.title, general))
}

/// Returns the values of a pattern's wildcards in the places that they have in a more general title. A word of an error
/// that only `general` masks becomes a value, so that a mark covers no other word.
pub fn move_values(values: &str, pattern: &LinePattern, general: &str) -> MaskedValues {
    let title = pattern.title.as_str();
    let keeps_words = pattern.is_error() && pattern.request_or_check().is_none();
    if title == general || (values.is_empty() && !keeps_words) {
        return MaskedValues(values.into());
    }
    if split_words(title).count() != split_words(general).count() {
        return MaskedValues::default();
    }

    let mut values = values.split_terminator('\n').chain(std::iter::repeat(""));
    let mut moved = Vec::new();
    for (word, masked) in split_words(title).zip(split_words(general)) {
        let own = Vec::from_iter(values.by_ref().take(word.matches(WILDCARD).count()));
        if word == masked {
            moved.extend(own);
        } else if keeps_words && own.is_empty() && masked.trim_end_matches(SEPARATORS) == WILDCARD {
            moved.push(word.trim_end_matches(SEPARATORS));
        } else {
            moved.extend(masked.matches(WILDCARD).map(|_| ""));
        }
    }
    moved.into_iter().collect()
}

fn has_words_of(title: &str, general: &str) -> bool {
    let mut words = title.split(SEPARATORS);
    let fits = |wanted: &str| words.next().is_some_and(|word| word == wanted || wanted == WILDCARD);
    general.split(SEPARATORS).all(fits) && words.next().is_none()
}

/// Both have the same number of words.
fn is_similar(first: &[u32], other: &[u32]) -> bool {
    let allowed = first.len() - (MIN_SIMILARITY * first.len() as f64).ceil() as usize;
    first.iter().zip(other).filter(|(a, b)| a != b).count() <= allowed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_are_equal_for_equal_words() {
        for title in ["", " ", "a", "a ", "a b=a a \"\"é\" b=", "ab ba ab  ab"] {
            let words = Vec::from_iter(split_words(title));
            let hashes = hash_words(title, &mut vec![7; 3]);
            assert_eq!(hashes.len(), words.len(), "{title}");
            for (word, hash) in words.iter().zip(&hashes) {
                assert!(words.iter().zip(&hashes).all(|other| (other.0 == word) == (other.1 == hash)), "{title}");
            }
        }
    }
}
