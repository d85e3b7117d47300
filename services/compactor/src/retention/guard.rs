//! Keeps the ledger up to date, in memory and in the control group.
//!
//! The janitor writes it at each maintenance. Everyone else brings a copy up to date and drops it after use, so a
//! compactor whose settings differ from the janitor's destroys only what both allow. If two writes race, a wait gets
//! longer.

use super::held_rows::{HeldRows, find_held_rows};
use super::ledger::{ConfirmScope, LedgerInputs, RetentionLedger};
use super::publisher::publish_rules;
use crate::control_group::ControlGroup;
use crate::error::CompactorError;
use crate::settings::CompactorSettings;
use control::catalog::Catalog;
use control::retention::{ExpiryRules, RulesByTenant};
use mesh::ShardDirectory;
use model::lock;
use node::ClockJumpLimits;
use signals::SignalRegistry;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use telemetry::Exposition;
use tenancy::{LimitTable, TenantLimits};
use tokio::sync::watch;
use tokio::time::Instant;

/// How soon changed limits show in the metrics.
const LIMIT_POLL_INTERVAL: Duration = Duration::from_secs(1);

pub struct RetentionGuard {
    settings: Arc<CompactorSettings>,
    signals: SignalRegistry,
    limits: Arc<LimitTable>,
    directory: ShardDirectory,
    control: ControlGroup,
    /// Locked from a read to the write that follows it, so that the janitor does not undo a confirmation.
    known: tokio::sync::Mutex<Option<KnownLedger>>,
    /// For the metrics.
    held: Mutex<Vec<HeldRows>>,
    /// For distributors. `None` until the ledger has been read.
    applied_rules: watch::Sender<Option<RulesByTenant>>,
}

struct KnownLedger {
    ledger: RetentionLedger,
    /// When this process first saw it.
    seen_at: Instant,
    /// Whether this process stored it as the janitor.
    is_own: bool,
}

/// Without a ledger, all retentions count as new, which only keeps rows for longer.
fn decode_ledger(json: &str) -> Option<RetentionLedger> {
    serde_json::from_str(json).inspect_err(|error| tracing::warn!(%error, "unreadable retention ledger ignored")).ok()
}

impl RetentionGuard {
    pub fn new(
        settings: Arc<CompactorSettings>,
        signals: SignalRegistry,
        limits: Arc<LimitTable>,
        directory: ShardDirectory,
    ) -> RetentionGuard {
        RetentionGuard {
            settings,
            signals,
            limits,
            control: ControlGroup::new(directory.control_link()),
            directory,
            known: Default::default(),
            held: Mutex::default(),
            applied_rules: watch::Sender::new(None),
        }
    }

    /// Returns the ledger as of now. Between two maintenances, the janitor does not read what it has stored. It may then
    /// miss a confirmation at another compactor, which only keeps rows for longer.
    pub async fn current(&self, catalog: &Catalog) -> Result<RetentionLedger, CompactorError> {
        let mut known = self.known.lock().await;
        let max_age = self.settings.interval.saturating_add(self.settings.lease);
        if !known.as_ref().is_some_and(|known| known.is_own && known.seen_at.elapsed() < max_age) {
            self.refresh(&mut known).await?;
        }
        Ok(self.advance(&mut known, catalog).await.ledger)
    }

    /// Stores the ledger as of now, and returns it.
    pub async fn record(&self, catalog: &Catalog) -> Result<RetentionLedger, CompactorError> {
        self.update(catalog, true, |_| {}).await
    }

    /// Ends waits. Returns the rows that they held back.
    pub async fn confirm(&self, catalog: &Catalog, scope: &ConfirmScope) -> Result<Vec<HeldRows>, CompactorError> {
        let mut released = Vec::new();
        let confirm = |ledger: &mut RetentionLedger| {
            released = find_held_rows(catalog, ledger);
            ledger.confirm(scope);
        };
        let ledger = self.update(catalog, false, confirm).await?;

        let still_held = self.report(catalog, &ledger);
        released.retain(|rows| !still_held.contains(rows));
        Ok(released)
    }

    /// Returns the rows that wait.
    pub async fn held_rows(&self, catalog: &Catalog) -> Result<Vec<HeldRows>, CompactorError> {
        self.refresh(&mut *self.known.lock().await).await?;
        self.update_held_rows(catalog).await
    }

    /// Keeps the metrics and the distributors up to date. Never returns.
    pub async fn run(&self, control: &ControlGroup) {
        tokio::join!(self.watch_held_rows(control), publish_rules(self.applied_rules.subscribe(), control));
    }

    async fn watch_held_rows(&self, control: &ControlGroup) {
        loop {
            let limits = self.limits.default_limits();
            let counted = async { self.update_held_rows(&control.catalog(0).await?).await }.await;
            let pause = match counted {
                // A new installation must be seen before its first flush.
                Err(CompactorError::Control(_) | CompactorError::Timeout { .. }) => LIMIT_POLL_INTERVAL,
                // The janitor reports errors of the store.
                _ => self.settings.interval,
            };

            let limits_changed = async {
                while Arc::ptr_eq(&limits, &self.limits.default_limits()) {
                    node::sleep_aligned(LIMIT_POLL_INTERVAL).await;
                }
            };
            let _ = tokio::time::timeout(pause, limits_changed).await;
        }
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        let held = lock(&self.held);

        let help = "At most this many rows have expired early, and wait for compactor.retention_delay.";
        out.gauge("ouro_compactor_held_rows", help, &[], held.iter().map(|held| held.rows).sum::<u64>() as f64);
        let help = "Stored bytes of the rows that wait for compactor.retention_delay.";
        out.gauge("ouro_compactor_held_bytes", help, &[], held.iter().map(|held| held.bytes).sum::<u64>() as f64);
        let help = "Time until the first held rows are destroyed; 0 if none are held.";
        let remaining = held.iter().map(|held| held.remaining_seconds).min().unwrap_or(0);
        out.gauge("ouro_compactor_held_remaining_seconds", help, &[], remaining as f64);
    }

    async fn update_held_rows(&self, catalog: &Catalog) -> Result<Vec<HeldRows>, CompactorError> {
        Ok(self.report(catalog, &self.current(catalog).await?))
    }

    /// Updates what metrics and distributors know of the ledger. Returns the rows that wait.
    fn report(&self, catalog: &Catalog, ledger: &RetentionLedger) -> Vec<HeldRows> {
        self.applied_rules.send_replace(Some(ledger.rules_by_tenant()));

        let found = node::run_blocking(|| find_held_rows(catalog, ledger));
        let mut held = lock(&self.held);
        if found.len() > held.len() {
            let rows: u64 = found.iter().map(|held| held.rows).sum();
            tracing::warn!(rows, "rows have expired early and will be destroyed; see `ouro compactor expired`");
        }
        held.clone_from(&found);
        found
    }

    async fn update(
        &self,
        catalog: &Catalog,
        is_maintenance: bool,
        change: impl FnOnce(&mut RetentionLedger),
    ) -> Result<RetentionLedger, CompactorError> {
        let mut known = self.known.lock().await;
        self.refresh(&mut known).await?;
        let mut next = self.advance(&mut known, catalog).await;
        change(&mut next.ledger);

        self.control.write_ledger(serde_json::to_vec(&next.ledger).unwrap_or_default()).await?;
        next.is_own = is_maintenance;
        Ok(known.insert(next).ledger.clone())
    }

    /// Updates `known` from the stored ledger.
    async fn refresh(&self, known: &mut Option<KnownLedger>) -> Result<(), CompactorError> {
        let stored = self.control.read_ledger().await?.text().and_then(decode_ledger);
        if let Some(ledger) = stored.filter(|stored| known.as_ref().is_none_or(|known| known.ledger != *stored)) {
            *known = Some(KnownLedger { ledger, seen_at: Instant::now(), is_own: false });
        }
        Ok(())
    }

    /// Returns a copy of `known` as of now. Begins a ledger if there is none.
    async fn advance(&self, known: &mut Option<KnownLedger>, catalog: &Catalog) -> KnownLedger {
        let wall_ms = self.directory.agreed_time_ms().await;
        let now = Instant::now();
        let rules = self.read_configured_rules();
        let inputs = LedgerInputs { wall_ms, rules: &rules, deletes: catalog.deletes(), limits: self.jump_limits() };
        let known = known.get_or_insert_with(|| {
            let mut ledger = RetentionLedger::new(&inputs);
            // The first settings of an installation replace no others.
            if catalog.tenants().is_empty() {
                ledger.confirm(&ConfirmScope::Everything);
            }
            KnownLedger { ledger, seen_at: now, is_own: false }
        });

        let mut ledger = known.ledger.clone();
        ledger.advance(now - known.seen_at, &inputs);
        KnownLedger { ledger, seen_at: now, is_own: false }
    }

    fn read_configured_rules(&self) -> RulesByTenant {
        let rules_of = |limits: &TenantLimits| {
            ExpiryRules::new(&limits.retention, |signal| self.signals.get(signal).ok()?.sampling_rule(limits))
        };
        let named = self.limits.named_tenants().into_iter();
        let tenants = named.map(|tenant| (tenant.clone(), rules_of(&self.limits.tenant_limits(&tenant))));
        RulesByTenant { defaults: rules_of(&self.limits.default_limits()), tenants: tenants.collect() }
    }

    fn jump_limits(&self) -> ClockJumpLimits {
        // Around a restart or a change of the janitor, no process measures about this much time.
        let max_step = self.settings.interval.saturating_mul(3).saturating_add(self.settings.lease);
        ClockJumpLimits { max_step, delay: self.settings.retention_delay }
    }
}
