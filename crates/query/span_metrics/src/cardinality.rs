//! Bounds the number of series. Those beyond a limit are folded into one, so sums by service stay true.

use crate::keys::{CountKey, KeyFolding};
use hashbrown::HashMap;
use std::cmp::Reverse;

pub const MAX_SERIES_PER_SERVICE: usize = 1_000;
/// A part may have only seconds of spans, in which a busy route looks as rare as any other. It leaves the choice to
/// queries, unless a service has more series than this.
pub const TOLERATED_SERIES_PER_SERVICE: usize = 4_000;
pub const MAX_SERIES: usize = 20_000;
const MAX_SERVICES: usize = 2_000;

/// Takes distinct series with their numbers of spans. Returns those beyond the limits, with the keys that replace them.
///
/// A service with up to `tolerated` series keeps them all.
pub fn fold_rarest<K: CountKey>(mut series: Vec<(&K, u64)>, tolerated: usize) -> HashMap<&K, K> {
    let mut folded = HashMap::new();
    if series.len() <= MAX_SERIES_PER_SERVICE {
        return folded;
    }
    let mut offered: HashMap<&str, usize> = HashMap::new();
    series.iter().for_each(|&(key, _)| *offered.entry(key.service()).or_default() += 1);
    sort_busiest_first(&mut series);

    let mut admitted: HashMap<&str, usize> = HashMap::new();
    let mut total = 0;
    for (key, _) in series {
        if admitted.len() >= MAX_SERVICES && !admitted.contains_key(key.service()) {
            folded.insert(key, key.fold(KeyFolding::DetailsAndService));
            continue;
        }
        let of_service = admitted.entry(key.service()).or_default();
        let is_crowded = *of_service >= MAX_SERIES_PER_SERVICE && offered[key.service()] > tolerated;
        if is_crowded || total >= MAX_SERIES || !key.has_details() {
            folded.insert(key, key.fold(KeyFolding::Details));
        } else {
            *of_service += 1;
            total += 1;
        }
    }
    folded
}

/// A series is as busy as the average one with its name, at least, so the first error of a busy route ranks high. Among
/// equals, failures come first, and then short names, since ids make names long.
fn sort_busiest_first<K: CountKey>(series: &mut [(&K, u64)]) {
    let mut by_name: HashMap<(&str, &str), (u64, u64)> = HashMap::new();
    for &(key, spans) in series.iter() {
        let (total, series_count) = by_name.entry((key.service(), key.name())).or_default();
        *total = total.saturating_add(spans);
        *series_count += 1;
    }
    series.sort_by_cached_key(|&(key, spans)| {
        let (total, series_count) = by_name[&(key.service(), key.name())];
        (Reverse(spans.max(total / series_count)), !key.is_failed(), key.name().len(), key)
    });
}
