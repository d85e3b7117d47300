//! What the evaluations of all groups share, and the limits on their memory.

use crate::alert;
use crate::counters::RulerCounters;
use crate::error::RulerError;
use crate::group::{GroupSource, RuleGroup, RuleSpec};
use crate::memory::RuleMemory;
use crate::memory_account::{MAX_ALERT_MIB, MemoryAccount, MemoryReservation, TenantAccounts};
use crate::record;
use crate::settings::RulerSettings;
use crate::storage::RuleStorage;
use model::{ByteSize, TenantId, lock};
use std::collections::HashMap;
use std::sync::{Arc, Mutex};

/// An alert is also in its view, its saved state, its two series, and the queues for notifications. Most of these
/// copies have maps, which cost more than their texts.
const ALERT_COPIES: usize = 6;
const ALERT_OVERHEAD_BYTES: usize = 4 << 10;
const LABEL_OVERHEAD_BYTES: usize = 300;

pub struct RuleEvaluator {
    pub storage: RuleStorage,
    pub settings: RulerSettings,
    pub counters: Arc<RulerCounters>,
    accounts: Mutex<HashMap<TenantId, TenantAccounts>>,
    pub(super) account_limit: ByteSize,
}

impl RuleEvaluator {
    pub fn new(storage: RuleStorage, settings: RulerSettings, counters: Arc<RulerCounters>) -> RuleEvaluator {
        RuleEvaluator { storage, settings, counters, accounts: Mutex::default(), account_limit: ByteSize(u64::MAX) }
    }

    /// Lets the saved rules of each tenant use a fifth of the memory of the process in each of its accounts.
    pub fn with_memory(self, total: ByteSize) -> RuleEvaluator {
        RuleEvaluator { account_limit: ByteSize(total.0 / 5), ..self }
    }

    /// Returns an empty reservation for the evaluation of one rule.
    pub fn result_memory(&self, group: &RuleGroup) -> MemoryReservation {
        self.reservation(group, |accounts| &accounts.results)
    }

    /// Resizes a reservation for what stays between evaluations.
    pub(super) fn reserve(
        &self,
        group: &RuleGroup,
        held: &mut Option<MemoryReservation>,
        bytes: usize,
    ) -> Result<(), RulerError> {
        held.get_or_insert_with(|| self.reservation(group, |accounts| &accounts.state)).resize(bytes)
    }

    /// The operator's rules have no limit.
    fn reservation(&self, group: &RuleGroup, choose: fn(&TenantAccounts) -> &Arc<MemoryAccount>) -> MemoryReservation {
        let GroupSource::Api(_) = group.source else { return MemoryReservation::default() };
        let mut accounts = lock(&self.accounts);
        choose(accounts.entry(group.tenant.clone()).or_insert_with(|| TenantAccounts::new(self.account_limit)))
            .reservation()
    }

    /// Checks the alerts of a rule against the limits of its group and its tenant.
    pub(super) fn admit_alerts(
        &self,
        group: &RuleGroup,
        rule: &RuleSpec,
        memory: &mut RuleMemory,
    ) -> Result<(), RulerError> {
        memory.alert_reservation = self.reservation(group, |accounts| &accounts.alerts);
        record::check_limit(alert::count_active(&memory.alerts), group.limit, "alerts")?;

        // Each alert is sent with a link to the expression.
        let mut bytes = 0;
        let mut overhead = 0;
        for (labels, alert) in &memory.alerts {
            bytes += labels.packed().len() + alert.size_bytes() + rule.expr.len();
            overhead += ALERT_OVERHEAD_BYTES + LABEL_OVERHEAD_BYTES * labels.iter().count();
        }

        memory.alert_reservation.resize(bytes).map_err(|_| {
            RulerError::Invalid(format!("the tenant's alerts need more than {MAX_ALERT_MIB} MiB; aggregate to fewer"))
        })?;
        self.reserve(group, &mut memory.reservation, ALERT_COPIES * bytes + overhead)
    }
}
