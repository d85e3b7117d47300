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
            let kept: String = pairs().flat_map(|(own, other)| [if own == other { own } else { "" }, "\n"]).collect();
            self.0 = if kept.trim_ascii().is_empty() { Box::default() } else { kept.into() };
        }
    }

    /// Returns the values for a more general title. They are known only if it masks one more word.
    pub fn generalize(&self, title: &str, general: &str) -> MaskedValues {
        let mut values: Vec<&str> = split_values(&self.0).collect();
        if values.len() + 1 != general.matches(WILDCARD).count() {
            return MaskedValues::default();
        }

        for (position, (at, _)) in general.match_indices(WILDCARD).enumerate() {
            let rest = title.strip_prefix(&general[..at]);
            let word = rest.and_then(|rest| rest.strip_suffix(&general[at + WILDCARD.len()..]));
            if word.is_some_and(|word| !word.contains(WILDCARD)) {
                values.insert(position, "");
                return MaskedValues((values.join("\n") + "\n").into());
            }
        }
        MaskedValues::default()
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

fn split_values(values: &str) -> impl Iterator<Item = &str> {
    values.split_terminator(['\n'])
}
