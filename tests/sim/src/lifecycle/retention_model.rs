//! When rows expire, and from when on they may be destroyed. Shares no code with the product. Times are milliseconds.

use model::Signal;
use std::collections::BTreeMap;

pub const TENANTS: [&str; 3] = ["blog", "shop", "wiki"];
pub const SIGNALS: [Signal; 2] = [Signal::Logs, Signal::Metrics];
/// The values of the label `app`, which `shorter` and delete requests select by.
pub const APPS: [&str; 2] = ["web", "cron"];
/// `compactor.retention_delay`.
pub const RETENTION_DELAY_MS: i64 = 15_000;

/// What decides whether a retention or a delete request applies to a row, besides its time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RowSource {
    pub tenant: &'static str,
    pub signal: Signal,
    pub app: &'static str,
}

/// The retention of one tenant.
#[derive(Debug, Clone, Default)]
pub struct PlainRetention {
    /// A signal without a period is kept forever.
    pub periods: BTreeMap<Signal, i64>,
    /// By signal and app.
    pub shorter: BTreeMap<(Signal, &'static str), i64>,
}

/// The retentions in one version of the settings.
#[derive(Debug, Clone, Default)]
pub struct RetentionPolicy {
    pub defaults: PlainRetention,
    pub tenants: BTreeMap<&'static str, PlainRetention>,
}

impl RetentionPolicy {
    /// Returns the last time at which a row is kept.
    pub fn expiry(&self, source: RowSource, row_time: i64) -> i64 {
        let own = self.tenants.get(source.tenant).unwrap_or(&self.defaults);
        let periods = [own.periods.get(&source.signal), own.shorter.get(&(source.signal, source.app))];
        periods.into_iter().flatten().min().map_or(i64::MAX, |period| row_time + period)
    }
}

struct ReplacedPolicy {
    policy: RetentionPolicy,
    /// True times.
    replaced_at: i64,
    protects_until: i64,
}

/// All policies of a run.
pub struct PolicyTimeline {
    /// Oldest first.
    replaced: Vec<ReplacedPolicy>,
    pub current: RetentionPolicy,
}

impl PolicyTimeline {
    pub fn new(current: RetentionPolicy) -> PolicyTimeline {
        PolicyTimeline { replaced: Vec::new(), current }
    }

    /// The current policy protects rows during the delay only if it `was_seen` by a janitor.
    pub fn replace(&mut self, next: RetentionPolicy, now: i64, was_seen: bool) {
        let policy = std::mem::replace(&mut self.current, next);
        let protects_until = if was_seen { now + RETENTION_DELAY_MS } else { now };
        self.replaced.push(ReplacedPolicy { policy, replaced_at: now, protects_until });
    }

    /// Whether any policy so far has had a shorter retention for a tenant and signal.
    pub fn has_had_shorter(&self, source: RowSource) -> bool {
        let mut all = self.replaced.iter().map(|replaced| &replaced.policy).chain([&self.current]);
        all.any(|policy| {
            let own = policy.tenants.get(source.tenant).unwrap_or(&policy.defaults);
            own.shorter.keys().any(|(signal, _)| *signal == source.signal)
        })
    }

    /// Returns the true time up to which a row must be stored: until it has expired under every policy that was in
    /// force within the delay.
    pub fn protected_until(&self, source: RowSource, row_time: i64, sent_at: i64) -> i64 {
        let mut until = sent_at;
        for ReplacedPolicy { policy, replaced_at, protects_until } in &self.replaced {
            until = until.max(policy.expiry(source, row_time).min(*protects_until));
            if until < *replaced_at {
                // The next policy came too late for it.
                return until;
            }
        }
        until.max(self.current.expiry(source, row_time))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replaced_policy_protects_rows_during_the_delay() {
        let policy = |seconds: i64| {
            let mut policy = RetentionPolicy::default();
            policy.defaults.periods.insert(Signal::Logs, seconds * 1000);
            policy
        };
        let protected_seconds = |first, changes: &[(i64, i64)]| {
            let mut timeline = PolicyTimeline::new(policy(first));
            changes.iter().for_each(|(at, period)| timeline.replace(policy(*period), at * 1000, true));
            timeline.protected_until(RowSource { tenant: "blog", signal: Signal::Logs, app: "web" }, 0, 0) / 1000
        };
        assert_eq!(protected_seconds(100, &[]), 100);
        assert_eq!(protected_seconds(100, &[(10, 1)]), 25, "shortened");
        assert_eq!(protected_seconds(20, &[(10, 1)]), 20, "ordinary expiry is not delayed");
        assert_eq!(protected_seconds(100, &[(10, 1), (24, 100)]), 100, "taken back in time");
        assert_eq!(protected_seconds(100, &[(10, 1), (26, 100)]), 25, "taken back too late");
    }
}
