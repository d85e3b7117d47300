//! Limits the number of open tails per tenant.

use crate::error::QueryError;
use model::{Reason, TenantId, lock};
use std::collections::HashMap;
use std::sync::{Arc, Mutex};

#[derive(Default)]
pub struct OpenTails(Mutex<HashMap<TenantId, u32>>);

/// Counts one tail of a tenant until it is dropped.
pub struct TailPermit {
    tails: Arc<OpenTails>,
    tenant: TenantId,
}

impl OpenTails {
    pub fn acquire(self: &Arc<OpenTails>, tenant: &TenantId, limit: u32) -> Result<TailPermit, QueryError> {
        let mut open = lock(&self.0);
        let count = open.get(tenant).copied().unwrap_or(0);
        if count >= limit {
            let text = format!(
                "max concurrent tail requests limit exceeded, count > limit ({} > {limit}) (limits.max_tails)",
                count + 1
            );
            return Err(QueryError::new(Reason::OverLimit, text));
        }
        open.insert(tenant.clone(), count + 1);
        Ok(TailPermit { tails: self.clone(), tenant: tenant.clone() })
    }
}

impl Drop for TailPermit {
    fn drop(&mut self) {
        let mut open = lock(&self.tails.0);
        match open.get_mut(&self.tenant) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(open.remove(&self.tenant)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_number_of_open_tails_is_limited() {
        let tails = Arc::new(OpenTails::default());
        let [a, b] = ["a", "b"].map(|name| TenantId::new(name).expect("a name"));
        let held = [tails.acquire(&a, 2).expect("room"), tails.acquire(&a, 2).expect("room")];
        let error = tails.acquire(&a, 2).err().expect("no room");
        assert!(error.text.contains("(3 > 2)") && error.text.contains("limits.max_tails"), "{}", error.text);
        assert!(tails.acquire(&b, 1).is_ok());
        drop(held);
        assert!(lock(&tails.0).is_empty());
    }
}
