//! The recent rules of all tenants, and the time by which rows expire. It reads no clock and does no I/O.

use control::deletes::{DeleteCommand, DeleteRequest, DeleteRequests};
use control::retention::{ExpiryRules, RulesByTenant};
use model::{Signal, TenantId};
use node::{ClockJumpLimits, SteadyClock};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;

/// A delete request that states a time further ahead was made by a wrong clock.
const MAX_CLOCK_SKEW_MS: i64 = 60_000;

/// The waits that an operator ends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConfirmScope {
    /// Those for the changed rules of one tenant.
    Tenant(TenantId),
    /// That for a clock which has jumped.
    Clock,
    Everything,
}

/// Times are Unix milliseconds. Waits are counted down by monotonic clocks, so no wall clock can end one.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RetentionLedger {
    clock: SteadyClock,
    /// The last reading of the wall clock.
    wall_ms: i64,
    defaults: RuleHistory,
    /// The tenants whose history differs from `defaults`.
    tenants: BTreeMap<TenantId, RuleHistory>,
    /// When open delete requests arrived according to `clock`, by the time that they state.
    delete_arrivals: BTreeMap<i64, DeleteArrival>,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
struct DeleteArrival {
    earliest_ms: i64,
    latest_ms: i64,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
struct RuleHistory {
    current: ExpiryRules,
    /// Earlier rules that kept more than their successors. Oldest first.
    replaced: Vec<ReplacedRules>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct ReplacedRules {
    rules: ExpiryRules,
    /// How long they still protect rows.
    remaining: Duration,
}

/// What a compactor sees at one moment.
pub struct LedgerInputs<'a> {
    pub wall_ms: i64,
    pub rules: &'a RulesByTenant,
    pub deletes: &'a DeleteRequests,
    /// Their delay applies to changed rules too.
    pub limits: ClockJumpLimits,
}

impl RetentionLedger {
    /// Begins a ledger. The earlier rules are unknown, so they count as having kept everything.
    pub fn new(inputs: &LedgerInputs<'_>) -> RetentionLedger {
        let stated_times = inputs.deletes.open_requests().map(|(_, request)| request.created);
        let mut ledger = RetentionLedger {
            clock: SteadyClock::new(inputs.wall_ms),
            wall_ms: inputs.wall_ms,
            defaults: RuleHistory::default(),
            tenants: BTreeMap::new(),
            delete_arrivals: stated_times.map(|stated| (stated, DeleteArrival::at(stated))).collect(),
        };
        ledger.advance(Duration::ZERO, inputs);
        ledger
    }

    /// Brings the ledger up to date. At least `elapsed` has passed since the last call.
    pub fn advance(&mut self, elapsed: Duration, inputs: &LedgerInputs<'_>) {
        let before_ms = self.clock.now_ms();
        if elapsed > max_reading_gap(inputs.limits) {
            self.clock = SteadyClock::new(before_ms);
        }
        self.clock.advance(elapsed, inputs.wall_ms, inputs.limits);
        self.wall_ms = inputs.wall_ms;
        self.postpone_deletes(self.clock.now_ms() - before_ms - elapsed.as_millis() as i64);
        self.record_deletes(inputs.deletes, before_ms);

        for tenant in inputs.rules.tenants.keys() {
            self.own_history(tenant);
        }
        self.defaults.advance(elapsed, &inputs.rules.defaults, inputs.limits.delay);
        self.tenants.retain(|tenant, history| {
            history.advance(elapsed, inputs.rules.of_tenant(tenant), inputs.limits.delay);
            *history != self.defaults
        });
    }

    /// A request that arrived while `clock` lagged does not age when it catches up.
    fn postpone_deletes(&mut self, jump_ms: i64) {
        for (stated, arrival) in &mut self.delete_arrivals {
            arrival.latest_ms += jump_ms.min(stated.saturating_sub(arrival.latest_ms)).max(0);
        }
    }

    /// A new request has arrived since `before_ms`. If it states another time, it was made by a wrong clock.
    fn record_deletes(&mut self, deletes: &DeleteRequests, before_ms: i64) {
        let now_ms = self.clock.now_ms();
        let arrival_of = |stated: i64| {
            let arrival = match self.delete_arrivals.get(&stated) {
                Some(known) => *known,
                None if (before_ms..=now_ms).contains(&stated) => DeleteArrival::at(stated),
                None => DeleteArrival { earliest_ms: before_ms, latest_ms: now_ms },
            };
            DeleteArrival { earliest_ms: arrival.earliest_ms.min(now_ms), latest_ms: arrival.latest_ms.min(now_ms) }
        };
        let stated_times = deletes.open_requests().map(|(_, request)| request.created);
        self.delete_arrivals = stated_times.map(|stated| (stated, arrival_of(stated))).collect();
    }

    /// Ends the waits that `scope` names.
    pub fn confirm(&mut self, scope: &ConfirmScope) {
        if let ConfirmScope::Tenant(tenant) = scope {
            return self.own_history(tenant).replaced.clear();
        }
        self.postpone_deletes(self.wall_ms - self.clock.now_ms());
        self.clock = SteadyClock::new(self.wall_ms);
        if *scope == ConfirmScope::Everything {
            self.tenants.values_mut().chain([&mut self.defaults]).for_each(|history| history.replaced.clear());
        }
    }

    /// The time by which rows are destroyed.
    pub fn expiry_time_ms(&self) -> i64 {
        self.clock.now_ms().min(self.wall_ms)
    }

    /// The rules by which a tenant's rows are destroyed.
    pub fn rules(&self, tenant: &TenantId) -> ExpiryRules {
        self.history(tenant).applied_rules()
    }

    /// The same for all tenants.
    pub(super) fn rules_by_tenant(&self) -> RulesByTenant {
        let tenants = self.tenants.iter().map(|(tenant, history)| (tenant.clone(), history.applied_rules()));
        RulesByTenant { defaults: self.defaults.applied_rules(), tenants: tenants.collect() }
    }

    /// Whether a request arrived at least `delay` ago.
    pub fn is_due(&self, request: &DeleteRequest, delay: Duration) -> bool {
        let Some(arrival) = self.delete_arrivals.get(&request.created) else { return false };
        let age = Duration::from_millis((self.clock.now_ms() - arrival.latest_ms).max(0).unsigned_abs());
        age >= delay && !self.ends_in_future(request)
    }

    /// Returns the commands that replace a request of a clock that was ahead, by one that ends before it arrived. It
    /// would otherwise delete the rows that follow it.
    pub fn correct_request(&self, tenant: &TenantId, request: &DeleteRequest) -> Vec<DeleteCommand> {
        let arrival = self.delete_arrivals.get(&request.created).filter(|_| self.ends_in_future(request));
        let Some(created) = arrival.map(|arrival| arrival.earliest_ms) else { return Vec::new() };

        let DeleteRequest { version, signal, query, start, .. } = request.clone();
        let end = created.saturating_mul(signal.units_per_milli());
        let shorter = DeleteCommand::Request { tenant: tenant.clone(), signal, query, start, end, created };
        let cancel = DeleteCommand::Cancel { tenant: tenant.clone(), signal, request: version, force: true };
        if start <= end { vec![shorter, cancel] } else { vec![cancel] }
    }

    fn ends_in_future(&self, request: &DeleteRequest) -> bool {
        let end_ms = request.end / request.signal.units_per_milli();
        end_ms.min(request.created) > self.clock.now_ms().max(self.wall_ms) + MAX_CLOCK_SKEW_MS
    }

    /// The time by which queries hide rows.
    pub(super) fn wall_ms(&self) -> i64 {
        self.wall_ms
    }

    /// The rules of the settings.
    pub(super) fn configured_rules(&self, tenant: &TenantId) -> &ExpiryRules {
        &self.history(tenant).current
    }

    /// Returns when the first wait ends that holds back rows of a tenant and signal.
    pub(super) fn remaining_delay(&self, tenant: &TenantId, signal: Signal) -> Option<Duration> {
        let RuleHistory { current, replaced } = self.history(tenant);
        let holding =
            replaced.iter().filter(|old| old.rules.of_signal(signal).keeps_more_than(current.of_signal(signal)));
        let of_clock = self.clock.remaining_delay().filter(|_| self.expiry_time_ms() < self.wall_ms);
        holding.map(|old| old.remaining).chain(of_clock).min()
    }

    fn history(&self, tenant: &TenantId) -> &RuleHistory {
        self.tenants.get(tenant).unwrap_or(&self.defaults)
    }

    fn own_history(&mut self, tenant: &TenantId) -> &mut RuleHistory {
        self.tenants.entry(tenant.clone()).or_insert_with(|| self.defaults.clone())
    }
}

impl DeleteArrival {
    fn at(time_ms: i64) -> DeleteArrival {
        DeleteArrival { earliest_ms: time_ms, latest_ms: time_ms }
    }
}

impl RuleHistory {
    fn applied_rules(&self) -> ExpiryRules {
        self.replaced.iter().fold(self.current.clone(), |rules, earlier| rules.intersect(&earlier.rules))
    }

    fn advance(&mut self, elapsed: Duration, configured: &ExpiryRules, delay: Duration) {
        for earlier in &mut self.replaced {
            earlier.remaining = earlier.remaining.saturating_sub(elapsed).min(delay);
        }

        let rules = std::mem::replace(&mut self.current, configured.clone());
        self.replaced.push(ReplacedRules { rules, remaining: delay });

        // Where the current rules keep as much as earlier ones, they take over the protection of those rows.
        self.replaced.retain(|earlier| !earlier.remaining.is_zero() && earlier.rules.keeps_more_than(configured));
    }
}

/// After a longer time without a reading, the wait for a jump begins again: the wall clock may have been right in
/// between. If runs of the janitor often take this long, rows are kept until an operator confirms the jump.
fn max_reading_gap(limits: ClockJumpLimits) -> Duration {
    limits.max_step.max(limits.delay / 4)
}

#[cfg(test)]
mod tests;
