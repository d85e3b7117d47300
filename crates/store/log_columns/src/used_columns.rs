//! The columns that a scan has read so far.

use model::lock;
use std::sync::Mutex;

/// With more, one request for the whole row group costs less than one for each column.
const MAX_SEPARATE_COLUMNS: usize = 8;

/// Columns are named by a number that is equal for the same field in all row groups. Threads share this.
#[derive(Debug, Default)]
pub struct UsedColumns(Mutex<Vec<u16>>);

impl UsedColumns {
    /// Returns whether they are still few enough to be fetched one by one.
    pub fn add(&self, name: u16) -> bool {
        let mut names = lock(&self.0);
        if names.len() <= MAX_SEPARATE_COLUMNS && !names.contains(&name) {
            names.push(name);
        }
        names.len() <= MAX_SEPARATE_COLUMNS
    }

    /// Returns `None` if they are too many to be fetched one by one.
    pub fn separate_names(&self) -> Option<Vec<u16>> {
        let names = lock(&self.0);
        if names.len() <= MAX_SEPARATE_COLUMNS { Some(names.clone()) } else { None }
    }
}
