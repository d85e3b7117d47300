//! A person confirms a mail address by entering the code that was sent to it. Times are Unix seconds.
//!
//! The mail has no link, which a scanner or a stranger might follow, and no text that the caller has chosen.

use crate::error::RulerError;
use control::credentials::SecretHash;
use model::{TenantId, lock};
use ring_crypto::rand::{SecureRandom, SystemRandom};
use serde::{Deserialize, Serialize};
use std::sync::Mutex;

const HOUR_SECONDS: u64 = 3600;
/// Too many to guess within the hour, so attempts need not be counted.
const CODE_BYTES: usize = 6;
// These count the mails of one ruler in the last hour.
const MAX_MAILS_PER_MAILBOX: usize = 3;
const MAX_MAILS_PER_TENANT: usize = 20;
const MAX_MAILS: usize = 200;

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct PendingConfirmation {
    hash: SecretHash,
    expires: u64,
}

#[derive(Default)]
pub struct ConfirmationQuota(Mutex<Vec<SentConfirmation>>);

struct SentConfirmation {
    time: u64,
    tenant: TenantId,
    mailbox: String,
}

impl PendingConfirmation {
    /// Also returns the only copy of the code, such as `3F9C-0A1B-2D4E`.
    pub fn generate(now: u64) -> Result<(PendingConfirmation, String), RulerError> {
        let mut bytes = [0; CODE_BYTES];
        if SystemRandom::new().fill(&mut bytes).is_err() {
            return Err(RulerError::Unavailable("the system gives no random numbers".into()));
        }
        let code = Vec::from_iter(bytes.chunks(2).map(hex::encode_upper)).join("-");
        Ok((PendingConfirmation { hash: hash_code(&code), expires: now + HOUR_SECONDS }, code))
    }

    pub fn has_expired(&self, now: u64) -> bool {
        now >= self.expires
    }

    pub fn accepts(&self, code: &str, now: u64) -> bool {
        !self.has_expired(now) && hash_code(code) == self.hash
    }
}

fn hash_code(code: &str) -> SecretHash {
    SecretHash::of(&code.trim().replace(['-', ' '], "").to_ascii_uppercase())
}

impl ConfirmationQuota {
    /// Counts one mail.
    pub fn admit(&self, tenant: &TenantId, address: &str, now: u64) -> Result<(), RulerError> {
        let mailbox = normalize_mailbox(address);
        let mut sent = lock(&self.0);
        sent.retain(|mail| now.abs_diff(mail.time) < HOUR_SECONDS);

        for (scope, count, limit) in [
            ("this address", sent.iter().filter(|mail| mail.mailbox == mailbox).count(), MAX_MAILS_PER_MAILBOX),
            ("this tenant", sent.iter().filter(|mail| mail.tenant == *tenant).count(), MAX_MAILS_PER_TENANT),
            ("all tenants", sent.len(), MAX_MAILS),
        ] {
            if count >= limit {
                return Err(RulerError::TooManyConfirmations { scope, limit });
            }
        }
        sent.push(SentConfirmation { time: now, tenant: tenant.clone(), mailbox });
        Ok(())
    }
}

/// Many servers ignore letter case, dots and what follows `+`.
fn normalize_mailbox(address: &str) -> String {
    let (user, domain) = address.split_once('@').unwrap_or_default();
    let user = user.split('+').next().unwrap_or_default().replace('.', "");
    format!("{user}@{domain}").to_ascii_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_code_is_valid_for_an_hour_however_it_is_typed() {
        let (pending, code) = PendingConfirmation::generate(0).expect("a code");
        assert!(pending.accepts(&code.to_lowercase().replace('-', " "), HOUR_SECONDS - 1));
        assert!(!pending.accepts(&code, HOUR_SECONDS));
        assert!(!pending.accepts(&code[1..], 0) && !pending.accepts("", 0));
    }

    #[test]
    fn mails_are_limited_by_mailbox_by_tenant_and_in_all() {
        let quota = ConfirmationQuota::default();
        // Each case has its own hour, and a number in the place of `#`.
        for (hour, tenant, address, expected) in [
            (0, "t#", "A.da+#@example.org", MAX_MAILS_PER_MAILBOX),
            (1, "t", "a#@example.org", MAX_MAILS_PER_TENANT),
            (2, "t#", "a#@example.org", MAX_MAILS),
        ] {
            let mut admitted = 0;
            for number in (0..300).map(|number| number.to_string()) {
                let tenant = TenantId::new(&tenant.replace('#', &number)).expect("a name");
                let outcome = quota.admit(&tenant, &address.replace('#', &number), hour * HOUR_SECONDS);
                admitted += usize::from(outcome.is_ok());
            }
            assert_eq!(admitted, expected, "{tenant} {address}");
        }
    }
}
