//! Compiles the rules of `limits.redact` and reads their keys, once for all tenants with the same settings.

use crate::error::PushError;
use log_stages::Redactor;
use model::{InvalidSetting, lock};
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tenancy::{RedactionSettings, TenantLimits};
use tokio::time::Instant;

const KEY_RELOAD_INTERVAL: Duration = Duration::from_secs(60);

/// The redactors that were used recently, with the time at which each key was read.
#[derive(Debug, Default)]
pub struct RedactorCache(Mutex<HashMap<RedactionSettings, (Instant, Arc<Redactor>)>>);

/// Checks the limits that only distributors apply. It reads no key, because other roles need not have it.
pub fn check_limits(limits: &TenantLimits) -> Result<(), InvalidSetting> {
    let RedactionSettings { key_file, rules, .. } = &limits.redact;
    if rules.is_empty() {
        return Ok(());
    }
    Redactor::new(rules, &[]).map_err(|why| why.within("redact"))?;
    if key_file.is_none() {
        let why = "is missing: the rules need a file with a secret, such as the output of `openssl rand -hex 32`";
        return Err(InvalidSetting::new("redact.key_file", why));
    }
    Ok(())
}

impl RedactorCache {
    /// Returns `None` if the tenant has no rules.
    pub fn find(&self, limits: &TenantLimits) -> Result<Option<Arc<Redactor>>, PushError> {
        let settings = &limits.redact;
        if settings.rules.is_empty() {
            return Ok(None);
        }
        let is_fresh = |loaded: &Instant| loaded.elapsed() < KEY_RELOAD_INTERVAL;
        if let Some((loaded, redactor)) = lock(&self.0).get(settings)
            && is_fresh(loaded)
        {
            return Ok(Some(Arc::clone(redactor)));
        }

        let redactor = Redactor::load(settings).map_err(|why| {
            let why = why.within("limits.redact").text;
            PushError::RedactionUnavailable { why }
        })?;
        let redactor = Arc::new(redactor);
        let mut cached = lock(&self.0);
        cached.retain(|_, (loaded, _)| is_fresh(loaded));
        cached.insert(settings.clone(), (Instant::now(), Arc::clone(&redactor)));
        Ok(Some(redactor))
    }
}
