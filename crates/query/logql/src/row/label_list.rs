//! The labels of one origin in a row. Most rows have a few, but a line can have tens of thousands of fields.

use hashbrown::{DefaultHashBuilder, HashTable};
use std::borrow::Cow;
use std::hash::BuildHasher;

/// Up to this many names are compared one by one, which is faster than hashing them.
const MAX_UNINDEXED_LABELS: usize = 48;

pub(super) struct RowLabel<'p> {
    pub name: Cow<'p, str>,
    pub value: Cow<'p, str>,
    /// Whether parsers keep this value if they find another one.
    pub is_settled: bool,
}

/// Finds, adds and removes a label in constant time.
#[derive(Default)]
pub(super) struct RowLabelList<'p> {
    labels: Vec<RowLabel<'p>>,
    /// The positions of all labels, or of none.
    index: HashTable<usize>,
    hasher: DefaultHashBuilder,
}

impl<'p> RowLabelList<'p> {
    pub fn is_empty(&self) -> bool {
        self.labels.is_empty()
    }

    pub fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.labels.iter().map(|label| (&*label.name, &*label.value))
    }

    pub fn get(&self, name: &str) -> Option<&RowLabel<'p>> {
        self.position(name).map(|position| &self.labels[position])
    }

    /// The caller must not change the name.
    pub fn get_mut(&mut self, name: &str) -> Option<&mut RowLabel<'p>> {
        self.position(name).map(|position| &mut self.labels[position])
    }

    /// The caller must not change the names.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut RowLabel<'p>> {
        self.labels.iter_mut()
    }

    #[inline]
    fn position(&self, name: &str) -> Option<usize> {
        if self.index.is_empty() {
            return self.labels.iter().position(|label| label.name == name);
        }
        let candidates = self.index.iter_hash(self.hasher.hash_one(name)).copied();
        candidates.filter(|position| self.labels[*position].name == name).min()
    }

    pub fn push(&mut self, label: RowLabel<'p>) {
        self.labels.push(label);
        self.index_new_labels();
    }

    #[inline]
    fn index_new_labels(&mut self) {
        if self.index.is_empty() && self.labels.len() <= MAX_UNINDEXED_LABELS {
            return;
        }
        let hash = |position: &usize| self.hasher.hash_one(&*self.labels[*position].name);
        for position in self.index.len()..self.labels.len() {
            self.index.insert_unique(hash(&position), position, hash);
        }
    }

    pub fn remove(&mut self, name: &str) {
        if self.index.is_empty() {
            return self.labels.retain(|label| label.name != name);
        }
        while let Some(position) = self.position(name) {
            if let Ok(entry) = self.index.find_entry(self.hasher.hash_one(name), |other| *other == position) {
                entry.remove();
            }

            let last = self.labels.len() - 1;
            let last_hash = self.hasher.hash_one(&*self.labels[last].name);
            if let Some(moved) = self.index.find_mut(last_hash, |other| *other == last) {
                *moved = position;
            }
            self.labels.swap_remove(position);
        }
    }

    pub fn retain(&mut self, keep: impl Fn(&str, &str) -> bool) {
        self.labels.retain(|label| keep(&label.name, &label.value));
        self.index.clear();
        self.index_new_labels();
    }

    pub fn clear(&mut self) {
        self.labels.clear();
        self.index.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    #[test]
    fn a_list_of_any_length_agrees_with_a_map() {
        let mut list = RowLabelList::default();
        let mut map = BTreeMap::new();
        for step in 0..5000_usize {
            let name = (step * step / 7 % 199).to_string();
            assert_eq!(list.get(&name).map(|label| &*label.value), map.get(&name).map(String::as_str));
            if map.remove(&name).is_some() {
                list.remove(&name);
            } else {
                map.insert(name.clone(), step.to_string());
                list.push(RowLabel { name: name.into(), value: step.to_string().into(), is_settled: false });
            }

            if step % 500 == 0 {
                list.retain(|name, _| name.len() < 3);
                map.retain(|name, _| name.len() < 3);
            }
            assert_eq!(list.pairs().count(), map.len());
        }
        assert!(map.len() > MAX_UNINDEXED_LABELS && list.index.len() == map.len());
    }
}
