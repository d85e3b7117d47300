//! Divides a count into passes, each over the keys whose entries fit into memory.

/// The keys of one pass. It begins with all that are left, and gives up the higher ones whenever a list is full.
pub struct KeySlice {
    first: u64,
    last: u64,
    max_list_bytes: usize,
}

impl KeySlice {
    pub fn first(max_list_bytes: usize) -> KeySlice {
        KeySlice { first: 0, last: u64::MAX, max_list_bytes }
    }

    /// Returns `None` after the last pass.
    pub fn next(&self) -> Option<KeySlice> {
        Some(KeySlice { first: self.last.checked_add(1)?, last: u64::MAX, max_list_bytes: self.max_list_bytes })
    }

    /// Adds an entry if its key is in the slice. May drop and reorder the entries of the list.
    pub fn push<T>(&mut self, list: &mut Vec<(u64, T)>, key: u64, value: T) {
        if !(self.first..=self.last).contains(&key) {
            return;
        }
        list.push((key, value));
        if size_of_val(&list[..]) <= self.max_list_bytes {
            return;
        }

        let middle = (list.len() - 1) / 2;
        let (_, (median, _), _) = list.select_nth_unstable_by_key(middle, |(key, _)| *key);
        self.last = *median;
        list.retain(|(key, _)| *key <= self.last);
        // The entries of one key cannot be divided.
        self.max_list_bytes = self.max_list_bytes.max(size_of_val(&list[..]) * 3 / 2);
    }
}
