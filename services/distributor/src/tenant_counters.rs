//! What one tenant has pushed to this distributor.

use model::Signal;
use std::collections::BTreeMap;
use telemetry::Exposition;

#[derive(Debug, Clone, Default)]
pub struct TenantPushCounters {
    /// Decompressed bytes and rows of stored pushes.
    stored: BTreeMap<Signal, (u64, u64)>,
    /// By reason.
    pub refused_pushes: BTreeMap<&'static str, u64>,
    pub refused_rows: BTreeMap<&'static str, u64>,
    /// By the index of the rule.
    pub redaction_matches: BTreeMap<usize, u64>,
}

impl TenantPushCounters {
    pub fn count_stored(&mut self, signal: Signal, bytes: u64, rows: u64) {
        let stored = self.stored.entry(signal).or_default();
        *stored = (stored.0 + bytes, stored.1 + rows);
    }

    pub fn write_metrics(&self, tenant: &str, out: &mut Exposition) {
        for (signal, (bytes, rows)) in &self.stored {
            let labels = [("tenant", tenant), ("signal", signal.name())];
            out.counter("ouro_tenant_pushed_bytes_total", "Uncompressed bytes of stored pushes.", &labels, *bytes);
            out.counter("ouro_tenant_rows_total", "Lines, samples and spans stored.", &labels, *rows);
        }
        for (rule, count) in &self.redaction_matches {
            out.counter(
                "ouro_tenant_redaction_matches_total",
                "Matches of each rule in pushes (limits.redact.rules).",
                &[("tenant", tenant), ("rule", &rule.to_string())],
                *count,
            );
        }
        for (name, help, by_reason) in [
            ("ouro_tenant_refused_pushes_total", "Pushes that failed as a whole.", &self.refused_pushes),
            ("ouro_tenant_refused_rows_total", "Rows refused within other pushes.", &self.refused_rows),
        ] {
            for (reason, count) in by_reason {
                out.counter(name, help, &[("tenant", tenant), ("reason", reason)], *count);
            }
        }
    }
}
