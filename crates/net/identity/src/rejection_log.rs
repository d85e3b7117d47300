//! Counts rejected connections, and limits their log lines.

use crate::peer_rejection::RejectionCause;
use model::lock;
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

/// Minimum time between log lines with the same cause and address.
const MIN_LOG_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum number of remembered pairs. Further addresses share one entry per cause, so a scan from many addresses costs
/// neither memory nor log lines.
const MAX_REMEMBERED: usize = 1024;

#[derive(Debug, Default)]
pub(crate) struct RejectionLog {
    counts: [AtomicU64; RejectionCause::ALL.len()],
    /// The address is `None` for those that were not remembered.
    lines: Mutex<HashMap<(RejectionCause, Option<IpAddr>), LastLogLine>>,
}

/// The last log line with a cause and address.
#[derive(Debug)]
struct LastLogLine {
    at: Instant,
    left_out: u64,
}

impl RejectionLog {
    /// Counts a rejection. Returns `None` if it should not be logged, otherwise the number of rejections that were not
    /// logged since the previous line.
    pub(crate) fn count(&self, cause: RejectionCause, from: IpAddr, now: Instant) -> Option<u64> {
        self.counts[cause as usize].fetch_add(1, Relaxed);
        let mut lines = lock(&self.lines);
        let mut key = (cause, Some(from));
        if lines.len() >= MAX_REMEMBERED && !lines.contains_key(&key) {
            lines.retain(|_, line| now.saturating_duration_since(line.at) < MIN_LOG_INTERVAL);
            if lines.len() >= MAX_REMEMBERED {
                key.1 = None;
            }
        }
        match lines.get_mut(&key) {
            Some(line) if now.saturating_duration_since(line.at) < MIN_LOG_INTERVAL => {
                line.left_out += 1;
                None
            }
            Some(line) => {
                line.at = now;
                Some(std::mem::take(&mut line.left_out))
            }
            None => {
                lines.insert(key, LastLogLine { at: now, left_out: 0 });
                Some(0)
            }
        }
    }

    /// The number of rejections since the start, by cause.
    pub(crate) fn counts(&self) -> impl Iterator<Item = (RejectionCause, u64)> {
        RejectionCause::ALL.into_iter().map(|cause| (cause, self.counts[cause as usize].load(Relaxed)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::Ipv4Addr;

    const HERE: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

    fn total(refusals: &RejectionLog) -> u64 {
        refusals.counts().map(|(_, count)| count).sum()
    }

    #[test]
    fn a_cause_and_address_is_logged_once_a_minute() {
        let refusals = RejectionLog::default();
        let start = Instant::now();
        let there = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 7));
        for (second, cause, from, logged) in [
            (0, RejectionCause::Expired, HERE, Some(0)),
            (1, RejectionCause::Expired, HERE, None),
            (1, RejectionCause::Expired, there, Some(0)),
            (2, RejectionCause::Handshake, HERE, Some(0)),
            (59, RejectionCause::Expired, HERE, None),
            (60, RejectionCause::Expired, HERE, Some(2)),
            (61, RejectionCause::Expired, HERE, None),
            (200, RejectionCause::Expired, HERE, Some(1)),
            (300, RejectionCause::Expired, HERE, Some(0)),
        ] {
            let got = refusals.count(cause, from, start + Duration::from_secs(second));
            assert_eq!(got, logged, "{cause} from {from} at {second}s");
        }
        assert_eq!(total(&refusals), 9);
        assert_eq!(
            refusals.counts().find(|(cause, _)| *cause == RejectionCause::Expired),
            Some((RejectionCause::Expired, 8))
        );
    }

    #[test]
    fn a_scan_from_many_addresses_is_bounded() {
        let refusals = RejectionLog::default();
        let now = Instant::now();
        let address = |n: u32| IpAddr::V4(Ipv4Addr::from_bits(n));
        let lines =
            (0..100_000).filter(|n| refusals.count(RejectionCause::Handshake, address(*n), now).is_some()).count();
        assert_eq!(lines, MAX_REMEMBERED + 1);
        assert_eq!(refusals.lines.lock().expect("not poisoned").len(), MAX_REMEMBERED + 1);
        // Another cause still gets a line, and after a minute there is space again.
        assert_eq!(refusals.count(RejectionCause::Expired, HERE, now), Some(0));
        let later = now + MIN_LOG_INTERVAL;
        assert_eq!(refusals.count(RejectionCause::Handshake, HERE, later), Some(0));
        assert_eq!(refusals.lines.lock().expect("not poisoned").len(), 1);
        assert_eq!(total(&refusals), 100_002);
    }
}
