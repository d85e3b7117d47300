//! Finds and applies the differences between two states of a collection. `None` stands for a removed entry.

pub use imbl::OrdMap;
use imbl::ordmap::DiffItem;

/// Clones of an [`OrdMap`] share their nodes, so the time this takes follows the changes, not the size.
pub fn map_changes<'a, K: Ord + Clone, V: PartialEq + Clone>(
    older: &'a OrdMap<K, V>,
    newer: &'a OrdMap<K, V>,
) -> impl Iterator<Item = (K, Option<V>)> + 'a {
    older.diff(newer).map(|difference| match difference {
        DiffItem::Add(key, value) | DiffItem::Update { new: (key, value), .. } => (key.clone(), Some(value.clone())),
        DiffItem::Remove(key, _) => (key.clone(), None),
    })
}

/// Returns the previous value.
pub fn set_in_map<K: Ord + Clone, V: Clone>(map: &mut OrdMap<K, V>, key: K, value: Option<V>) -> Option<V> {
    match value {
        Some(value) => map.insert(key, value),
        None => map.remove(&key),
    }
}

/// Like [`map_changes`], for lists that are sorted by `key`.
pub fn list_changes<'a, K: Ord + 'a, T: PartialEq>(
    older: &'a [T],
    newer: &'a [T],
    key: fn(&T) -> &K,
) -> impl Iterator<Item = (&'a K, Option<&'a T>)> + 'a {
    let find = move |list: &'a [T], item: &T| {
        list.binary_search_by(|other| key(other).cmp(key(item))).ok().map(|position| &list[position])
    };
    let removed = older.iter().filter(move |item| find(newer, item).is_none());
    let changed = newer.iter().filter(move |item| find(older, item) != Some(item));
    removed.map(move |item| (key(item), None)).chain(changed.map(move |item| (key(item), Some(item))))
}

/// Like [`set_in_map`], for a list that is sorted by `key`.
pub fn set_in_list<K: Ord, T>(list: &mut Vec<T>, key: fn(&T) -> &K, wanted: &K, item: Option<T>) -> Option<T> {
    match (list.binary_search_by(|other| key(other).cmp(wanted)), item) {
        (Ok(position), Some(item)) => return Some(std::mem::replace(&mut list[position], item)),
        (Ok(position), None) => return Some(list.remove(position)),
        (Err(position), Some(item)) => list.insert(position, item),
        (Err(_), None) => {}
    }
    None
}

/// Returns the newer value if it differs.
pub fn value_change<T: PartialEq + Clone>(older: &T, newer: &T) -> Option<T> {
    (older != newer).then(|| newer.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn any_edits(most: usize) -> impl Strategy<Value = Vec<(u16, Option<u8>)>> {
        prop::collection::vec((0..600u16, prop::option::weighted(0.7, 0..3u8)), 0..most)
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        /// The maps are several nodes deep and share most of them.
        #[test]
        fn changes_turn_the_older_collection_into_the_newer(first in any_edits(900), second in any_edits(40)) {
            let mut older = OrdMap::new();
            for (key, value) in first {
                set_in_map(&mut older, key, value);
            }
            let mut newer = older.clone();
            for (key, value) in second {
                set_in_map(&mut newer, key, value);
            }
            let as_list = |map: &OrdMap<u16, u8>| Vec::from_iter(map.iter().map(|(key, value)| (*key, *value)));
            let older_list = as_list(&older);
            let newer_list = as_list(&newer);

            let mut map = older.clone();
            for (key, value) in map_changes(&older, &newer) {
                prop_assert_ne!(set_in_map(&mut map, key, value), value);
            }
            prop_assert_eq!(&as_list(&map), &newer_list);

            let mut list = older_list.clone();
            for (key, item) in list_changes(&older_list, &newer_list, |item| &item.0) {
                prop_assert_ne!(set_in_list(&mut list, |item| &item.0, key, item.copied()), item.copied());
            }
            prop_assert_eq!(list, newer_list);
        }
    }
}
