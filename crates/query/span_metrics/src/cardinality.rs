//! Bounds the number of series. Those beyond a limit are folded into one, so sums by service stay true.

use crate::keys::{CountKey, KeyFolding};
use hashbrown::HashMap;

pub const MAX_SERIES_PER_SERVICE: usize = 1_000;
pub const MAX_SERIES: usize = 20_000;
const MAX_SERVICES: usize = 2_000;

/// Admits distinct series in the order in which they are offered.
#[derive(Default)]
pub struct SeriesAdmission {
    by_service: HashMap<Box<str>, usize>,
    total: usize,
}

impl SeriesAdmission {
    /// Returns the key under which a series is counted.
    pub fn admit<K: CountKey>(&mut self, key: K) -> K {
        if self.by_service.len() >= MAX_SERVICES && !self.by_service.contains_key(key.service()) {
            return key.fold(KeyFolding::DetailsAndService);
        }
        let of_service = self.by_service.entry_ref(key.service()).or_default();
        if !key.has_details() || *of_service >= MAX_SERIES_PER_SERVICE || self.total >= MAX_SERIES {
            return key.fold(KeyFolding::Details);
        }
        *of_service += 1;
        self.total += 1;
        key
    }
}
