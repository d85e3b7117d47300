//! Treats rows that have passed a shorter retention as delete requests.

use control::deletes::{DeleteProgress, DeleteRequest};
use model::Signal;
use tenancy::RetentionSettings;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Returns requests for the rows of a signal that have passed a shorter retention at `now`, in Unix milliseconds. These
/// requests are not in the catalog. Their version is a hash of the selector, so it is always the same.
pub fn expired_requests(retention: &RetentionSettings, signal: Signal, now: i64) -> Vec<DeleteRequest> {
    let of = |shorter: &tenancy::ShorterRetention| {
        let (_, query) = shorter.selector().filter(|(own, _)| *own == signal && !shorter.keep.is_zero())?;
        Some(DeleteRequest {
            version: xxh3_64_with_seed(query.as_bytes(), signal.code().into()),
            signal,
            query: query.to_owned(),
            start: i64::MIN,
            end: shorter.oldest_time(signal, now).saturating_sub(1),
            created: 0,
            progress: DeleteProgress::Received,
        })
    };
    retention.shorter.iter().filter_map(of).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;
    use tenancy::ShorterRetention;

    #[test]
    fn expired_rows_get_requests() {
        let keep = Duration::from_secs(10);
        let shorter = vec![
            ShorterRetention::new(Signal::Logs, "{app=\"a\"}", keep),
            ShorterRetention::new(Signal::Metrics, "up", keep),
        ];
        let retention = RetentionSettings { shorter, ..RetentionSettings::default() };
        let ends = |signal, now| -> Vec<(String, i64)> {
            expired_requests(&retention, signal, now).into_iter().map(|request| (request.query, request.end)).collect()
        };
        assert_eq!(ends(Signal::Metrics, 25_000), [("up".to_owned(), 14_999)]);
        assert_eq!(ends(Signal::Logs, 25_000), [("{app=\"a\"}".to_owned(), 14_999_999_999)]);
        let one = expired_requests(&retention, Signal::Logs, 1);
        let other = expired_requests(&retention, Signal::Logs, 2);
        assert_eq!(one[0].version, other[0].version);
        let for_ever = ShorterRetention { keep: Duration::ZERO, ..retention.shorter[0].clone() };
        let retention = RetentionSettings { shorter: vec![for_ever], ..RetentionSettings::default() };
        assert_eq!(expired_requests(&retention, Signal::Logs, 25_000), []);
    }
}
