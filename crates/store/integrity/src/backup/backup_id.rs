//! The ids of backups, which give their order.
//!
//! An id is a hybrid logical clock: the time in UTC, but always later than every id in the repository. A wrong clock
//! therefore cannot change the order, and releases that sort ids as text agree with it.

use jiff::{SignedDuration, Timestamp};

const ID_FORMAT: &str = "%Y%m%dT%H%M%S%.3fZ";

/// `None` for a name that no backup was given, such as that of a renamed manifest.
pub fn parse_id(id: &str) -> Option<Timestamp> {
    id.parse().ok()
}

/// Returns the id of a backup that follows `existing`.
pub fn next_id(existing: &[String], now: Timestamp) -> String {
    let latest = existing.iter().filter_map(|id| parse_id(id)).max();
    let earliest_free = latest.and_then(|latest| latest.checked_add(SignedDuration::from_millis(1)).ok());
    earliest_free.map_or(now, |free| free.max(now)).strftime(ID_FORMAT).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_the_time_unless_that_would_sort_too_early() {
        let now = "2026-12-29T18:19:22.971500Z".parse().expect("a time");
        for (existing, expected) in [
            ("20261228T000000.000Z", "20261229T181922.971Z"),
            ("renamed", "20261229T181922.971Z"),
            ("20261229T181922.971Z", "20261229T181922.972Z"),
            ("20271231T235959.999Z", "20280101T000000.000Z"),
        ] {
            assert_eq!(next_id(&[existing.to_owned()], now), expected);
        }
    }
}
