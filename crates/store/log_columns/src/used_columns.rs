//! The columns that a scan has read so far.

use model::lock;
use std::sync::Mutex;

/// A field of a text has a column for each kind of value, and row groups differ in these. With more, a scan is reading
/// whole lines.
const MAX_SEPARATE_COLUMNS: usize = 48;

/// Columns are named by a number that is equal for the same field in all row groups. Threads share this.
#[derive(Debug, Default)]
pub struct UsedColumns(Mutex<Vec<u16>>);

impl UsedColumns {
    /// Returns how many there are now.
    pub fn add(&self, name: u16) -> usize {
        let mut names = lock(&self.0);
        if names.len() <= MAX_SEPARATE_COLUMNS && !names.contains(&name) {
            names.push(name);
        }
        names.len()
    }

    /// Returns `None` if they are too many to be fetched one by one.
    pub fn separate_names(&self) -> Option<Vec<u16>> {
        let names = lock(&self.0);
        if names.len() <= MAX_SEPARATE_COLUMNS { Some(names.clone()) } else { None }
    }
}
