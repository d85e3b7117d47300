//! Treats rows that have passed a shorter retention as delete requests.

use crate::selector::DeleteSelector;
use deletes::{DeleteProgress, DeleteRequest};
use model::Signal;
use tenancy::{RetentionSettings, TenantLimits};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Checks the selectors of `limits.retention.shorter`.
pub fn check_retention_selectors(limits: &TenantLimits) -> Result<(), String> {
    limits.retention.shorter.iter().try_for_each(|shorter| {
        let selector = shorter.selector().ok_or("retention.shorter: set either `logs` or `metrics` to a selector")?;
        if selector.1.is_empty() {
            return Err("retention.shorter: a selector is empty".to_owned());
        }
        let read = DeleteSelector::parse(selector.0, selector.1).map(drop);
        read.map_err(|why| format!("retention.shorter: {}: {why}", selector.1))
    })
}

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

    fn shorter_retention(logs: Option<&str>, metrics: Option<&str>) -> ShorterRetention {
        let keep = Duration::from_secs(10);
        let selectors = [(Signal::Logs, logs), (Signal::Metrics, metrics)].into_iter();
        let selectors = selectors.filter_map(|(signal, query)| Some((signal, query?.to_owned()))).collect();
        ShorterRetention { selectors, keep }
    }

    #[test]
    fn selectors_are_checked() {
        let check = |own: ShorterRetention, want: Option<&str>| {
            let retention = RetentionSettings { shorter: vec![own.clone()], ..RetentionSettings::default() };
            let found = check_retention_selectors(&TenantLimits { retention, ..TenantLimits::default() });
            match want {
                None => assert_eq!(found, Ok(()), "{own:?}"),
                Some(word) => assert!(found.as_ref().is_err_and(|why| why.contains(word)), "{own:?}: {found:?}"),
            }
        };
        check(shorter_retention(Some("{app=\"a\"} |= \"x\""), None), None);
        check(shorter_retention(None, Some("{__name__=~\"[^:]+\"}")), None);
        check(shorter_retention(None, None), Some("either"));
        check(shorter_retention(Some("{a=\"b\"}"), Some("up")), Some("either"));
        check(shorter_retention(Some("{app=}"), None), Some("{app=}"));
        check(shorter_retention(None, Some("")), Some("empty"));
        check(shorter_retention(Some("{app=\"a\"} | json"), None), Some("line filters"));
        check(shorter_retention(None, Some("rate(up[5m])")), Some("rate"));
    }

    #[test]
    fn expired_rows_get_requests() {
        let shorter = vec![shorter_retention(Some("{app=\"a\"}"), None), shorter_retention(None, Some("up"))];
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
