//! The words behind the wildcards of an error's title, so that those which never vary can be shown.

use crate::masking::WILDCARD;

/// A value for each wildcard, each ended by a line break. That of a word which varies is empty. Without any, nothing
/// is known.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MaskedValues(pub Box<str>);

impl MaskedValues {
    /// Keeps the values that other lines have too. The order of merges does not matter.
    #[inline]
    pub fn merge(&mut self, other: &str) {
        if !self.0.is_empty() && *self.0 != *other {
            self.keep_equal(other);
        }
    }

    fn keep_equal(&mut self, other: &str) {
        let pairs = || split_values(&self.0).zip(split_values(other).chain(std::iter::repeat("")));
        if pairs().any(|(own, other)| !own.is_empty() && own != other) {
            let kept = pairs().map(|(own, other)| if own == other { own } else { "" }).collect();
            *self = kept;
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = &str> {
        split_values(&self.0)
    }

    /// Returns the value of a wildcard, which is empty if it is unknown.
    pub fn get(&self, place: usize) -> &str {
        self.iter().nth(place).unwrap_or_default()
    }

    /// Returns the title with the values in the places of their wildcards.
    pub fn fill(&self, title: &str) -> String {
        if split_values(&self.0).count() != title.matches(WILDCARD).count() {
            return title.to_owned();
        }
        let values = split_values(&self.0).map(|value| if value.is_empty() { WILDCARD } else { value });
        title.split(WILDCARD).zip(values.chain([""])).flat_map(|(text, value)| [text, value]).collect()
    }
}

impl<'v> FromIterator<&'v str> for MaskedValues {
    fn from_iter<I: IntoIterator<Item = &'v str>>(values: I) -> MaskedValues {
        let joined: String = values.into_iter().flat_map(|value| [value, "\n"]).collect();
        if joined.trim_ascii().is_empty() { MaskedValues::default() } else { MaskedValues(joined.into()) }
    }
}

fn split_values(values: &str) -> impl Iterator<Item = &str> {
    values.split_terminator(['\n'])
}

/// Whether the first value is a name such as `db1` or `db.example.org`, and neither a time nor an id.
#[inline]
pub(crate) fn begins_with_name(values: &str) -> bool {
    if !values.as_bytes().first().is_some_and(u8::is_ascii_alphabetic) {
        return false;
    }
    let first = split_values(values).next().unwrap_or_default();
    let stem = first.trim_end_matches(|c: char| c.is_ascii_digit());
    !first.contains([' ', '\t']) && (first.contains('.') || stem.bytes().all(|byte| byte.is_ascii_alphabetic()))
}

/// A URL is one value, and so is a path with the status after it. Host and status would be forgotten with the ids in
/// the path.
#[cold]
pub(crate) fn remove_ids_from_paths(values: &str) -> String {
    let mut kept = String::with_capacity(values.len());
    for value in split_values(values) {
        let (target, rest) = value.split_at(value.find(' ').unwrap_or(value.len()));
        let host_parts = match target.as_bytes() {
            [b'/', b'/', ..] => 3,
            [b'/', ..] if !rest.is_empty() => 1,
            _ => {
                kept.extend([value, "\n"]);
                continue;
            }
        };
        let mut parts = Vec::from_iter(target.split('?').next().unwrap_or_default().split('/'));
        for part in parts.iter_mut().skip(host_parts).filter(|part| is_variable_segment(part)) {
            *part = "…";
        }
        kept.extend([&parts.join("/"), rest, "\n"]);
    }
    kept
}

/// A version such as `v1` stays.
fn is_variable_segment(part: &str) -> bool {
    part.contains(|c: char| c.is_ascii_digit()) && !matches!(part.as_bytes(), [b'v', b'0'..=b'9'])
}
