//! Repeats a leader's refusal of a tenant for a moment, so that further pushes are refused before they are decoded.

use crate::error::PushError;
use model::{Signal, TenantId, lock};
use std::collections::HashMap;
use std::sync::Mutex;
use std::time::Duration;
use tokio::time::Instant;

/// An encoder takes about this long for a row group. It is shorter than `Retry-After`, so that a retry reaches the leader.
const PAUSE_TIME: Duration = Duration::from_millis(500);

/// The time and the text of each refusal.
#[derive(Default)]
pub struct OverloadPauses(Mutex<HashMap<(TenantId, Signal), (Instant, String)>>);

impl OverloadPauses {
    pub fn begin(&self, tenant: &TenantId, signal: Signal, why: &str) {
        let mut pauses = lock(&self.0);
        pauses.retain(|_, (begun, _)| begun.elapsed() < PAUSE_TIME);
        pauses.entry((tenant.clone(), signal)).or_insert_with(|| (Instant::now(), why.to_owned()));
    }

    pub fn check(&self, tenant: &TenantId, signal: Signal) -> Result<(), PushError> {
        match lock(&self.0).get(&(tenant.clone(), signal)) {
            Some((begun, why)) if begun.elapsed() < PAUSE_TIME => Err(PushError::Overloaded { why: why.clone() }),
            _ => Ok(()),
        }
    }
}
