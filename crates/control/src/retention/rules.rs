//! The limits of a tenant that destroy rows: retentions, shorter retentions and sampling.

use model::{Signal, TenantId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;
use tenancy::{RetentionSettings, ShorterRetention};

/// The rules of all tenants.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RulesByTenant {
    pub defaults: ExpiryRules,
    pub tenants: BTreeMap<TenantId, ExpiryRules>,
}

/// The rules of one tenant. Signals without an entry are kept forever.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpiryRules(BTreeMap<Signal, SignalRules>);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignalRules {
    pub period: Option<Duration>,
    /// By selector. Each is shorter than `period`.
    pub shorter: BTreeMap<String, Duration>,
    sampling: Option<SamplingRule>,
}

/// Tells the compactor to rewrite each block of a tenant once, so that the signal can keep only a sample of its rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SamplingRule {
    /// Identifies what the rule keeps. Blocks record it, and are rewritten again for another one.
    pub version: u64,
    /// The age at which a block is rewritten.
    pub after: Duration,
    /// Rows that are this far apart in time may have to be kept or dropped together.
    pub reach: Duration,
}

impl RulesByTenant {
    pub fn of_tenant(&self, tenant: &TenantId) -> &ExpiryRules {
        self.tenants.get(tenant).unwrap_or(&self.defaults)
    }
}

impl ExpiryRules {
    pub fn new(retention: &RetentionSettings, sampling: impl Fn(Signal) -> Option<SamplingRule>) -> ExpiryRules {
        ExpiryRules::from_fn(|signal| {
            let sampling = sampling(signal);
            let mut rules = SignalRules { period: retention.period(signal), shorter: BTreeMap::new(), sampling };
            for shorter in retention.shorter.iter().filter(|shorter| !shorter.keep.is_zero()) {
                if let Some((_, selector)) = shorter.selector().filter(|(own, _)| *own == signal) {
                    rules.shorten(selector, shorter.keep);
                }
            }
            rules
        })
    }

    fn from_fn(rules_of: impl Fn(Signal) -> SignalRules) -> ExpiryRules {
        let all = Signal::all().map(|signal| (signal, rules_of(signal)));
        ExpiryRules(all.filter(|(_, rules)| *rules != SignalRules::default()).collect())
    }

    pub fn of_signal(&self, signal: Signal) -> &SignalRules {
        static FOREVER: SignalRules = SignalRules { period: None, shorter: BTreeMap::new(), sampling: None };
        self.0.get(&signal).unwrap_or(&FOREVER)
    }

    /// Returns rules that destroy a row only if both of these do.
    pub fn intersect(&self, other: &ExpiryRules) -> ExpiryRules {
        ExpiryRules::from_fn(|signal| self.of_signal(signal).intersect(other.of_signal(signal)))
    }

    /// Whether these rules may keep a row that the others destroy.
    pub fn keeps_more_than(&self, other: &ExpiryRules) -> bool {
        Signal::all().any(|signal| self.of_signal(signal).keeps_more_than(other.of_signal(signal)))
    }

    pub fn retention(&self) -> RetentionSettings {
        // Zero is forever. Without a period, traces would get that of logs.
        let periods = Signal::all().map(|signal| (signal, self.of_signal(signal).period.unwrap_or_default()));
        let shorter = self.0.iter().flat_map(|(signal, rules)| {
            rules.shorter.iter().map(|(selector, keep)| ShorterRetention::new(*signal, selector, *keep))
        });
        RetentionSettings { periods: periods.collect(), shorter: shorter.collect() }
    }
}

impl SignalRules {
    pub fn sampling(&self) -> Option<SamplingRule> {
        self.sampling
    }

    /// How long the rows of a selector are kept at most. `None` is forever.
    pub fn period_of(&self, selector: &str) -> Option<Duration> {
        self.shorter.get(selector).copied().or(self.period)
    }

    /// See [`ExpiryRules::keeps_more_than`].
    pub fn keeps_more_than(&self, other: &SignalRules) -> bool {
        self.intersect(other) != *other
    }

    fn shorten(&mut self, selector: &str, keep: Duration) {
        if self.period_of(selector).is_none_or(|period| keep < period) {
            self.shorter.insert(selector.to_owned(), keep);
        }
    }

    /// Selectors and sampling queries are compared by their text, so an edited one counts as new.
    fn intersect(&self, other: &SignalRules) -> SignalRules {
        let longer = |a: Option<Duration>, b: Option<Duration>| Some(a?.max(b?));
        let samplings = self.sampling.zip(other.sampling).filter(|(a, b)| a.version == b.version);
        let sampling =
            samplings.map(|(a, b)| SamplingRule { after: a.after.max(b.after), reach: a.reach.max(b.reach), ..a });

        let mut both = SignalRules { period: longer(self.period, other.period), shorter: BTreeMap::new(), sampling };
        for selector in self.shorter.keys().chain(other.shorter.keys()) {
            if let Some(keep) = longer(self.period_of(selector), other.period_of(selector)) {
                both.shorten(selector, keep);
            }
        }
        both
    }
}
