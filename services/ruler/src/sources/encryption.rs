//! Decides how notification configurations are stored, and brings the stored ones to the newest key.
//!
//! Stored texts are rewritten only while all live rulers have the same newest key, so that rulers which restart one by
//! one neither miss a key nor undo each other's work.

use super::document_copy::DocumentCopy;
use super::keyring::{ConfigKey, ConfigKeyring};
use super::saved::SavedAlerting;
use crate::backend::{RulerBackend, call_ruler};
use crate::error::RulerError;
use control::alerting_store::{DocumentEnvelope, DocumentKey};
use model::{Role, TenantId};
use std::sync::Arc;
use std::time::Duration;
use telemetry::Exposition;

/// Answers with the id of a ruler's newest key.
const NEWEST_KEY_PATH: &str = "/ruler/encryption-key";
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

pub struct ConfigEncryption {
    keyring: Arc<ConfigKeyring>,
    documents: Arc<DocumentCopy>,
    backend: RulerBackend,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum StoredForm {
    Plain,
    NewestKey,
    OlderKey,
    UnknownKey,
}

impl StoredForm {
    fn of(stored: &str, keyring: &ConfigKeyring) -> StoredForm {
        let Some(DocumentEnvelope { key_id, .. }) = DocumentEnvelope::parse(stored) else { return StoredForm::Plain };
        match keyring.find(key_id) {
            None => StoredForm::UnknownKey,
            Some(_) if keyring.newest().is_some_and(|newest| newest.id == key_id) => StoredForm::NewestKey,
            Some(_) => StoredForm::OlderKey,
        }
    }

    fn is_outdated(self) -> bool {
        matches!(self, StoredForm::Plain | StoredForm::OlderKey)
    }
}

impl ConfigEncryption {
    pub fn new(keyring: Arc<ConfigKeyring>, documents: Arc<DocumentCopy>, backend: RulerBackend) -> ConfigEncryption {
        ConfigEncryption { keyring, documents, backend }
    }

    pub fn keyring(&self) -> &ConfigKeyring {
        &self.keyring
    }

    /// Runs until the process stops. It logs when the reason for which configurations stay as they are changes.
    pub async fn follow(self: Arc<Self>) {
        let mut last_reason = None;
        loop {
            node::sleep_aligned(CHECK_INTERVAL).await;
            let reason = self.encrypt_outdated().await.err().map(|error| error.to_string());
            if let Some(reason) = reason.as_ref().filter(|_| reason != last_reason) {
                tracing::warn!(reason, "notification configurations of tenants are unencrypted, or have an older key");
            }
            last_reason = reason;
        }
    }

    async fn encrypt_outdated(&self) -> Result<(), RulerError> {
        let tenants = self.find_tenants(StoredForm::is_outdated);
        if tenants.is_empty() {
            return Ok(());
        }
        let key = self.agreed_key().await?;
        let mut result = Ok(());
        let mut count = 0;
        for tenant in &tenants {
            match self.encrypt_again(tenant, key).await {
                Ok(is_changed) => count += usize::from(is_changed),
                Err(error @ RulerError::Undecryptable(_)) => result = Err(error),
                Err(error) => return Err(error),
            }
        }
        if count > 0 {
            tracing::info!(count, key = key.id, "encrypted notification configurations");
        }
        result
    }

    /// Returns false if the tenant or another ruler came first. The next check sees what they have stored.
    async fn encrypt_again(&self, tenant: &TenantId, key: &ConfigKey) -> Result<bool, RulerError> {
        let documents = self.documents.fetch_texts(tenant).await?;
        let mut changes = Vec::new();
        for document in DocumentKey::WITH_SECRETS {
            if let Some(stored) = documents.get(&document)
                && StoredForm::of(stored, &self.keyring).is_outdated()
            {
                changes.push((document, Some(key.encrypt(tenant, &self.keyring.decrypt(tenant, stored)?)?)));
            }
        }
        if changes.is_empty() {
            return Ok(false);
        }
        self.documents.commit(tenant, documents.version, changes).await
    }

    async fn agreed_key(&self) -> Result<&ConfigKey, RulerError> {
        let waits = |why: &str| Err(RulerError::Unavailable(why.to_owned()));
        let Some(key) = self.keyring.newest() else { return waits("set ruler.notifications.encryption_key_file") };
        for (name, link) in self.backend.other_members(Role::Ruler) {
            match call_ruler(link, NEWEST_KEY_PATH, &TenantId::ouro(), None).await {
                Ok(id) if id == key.id.as_bytes() => {}
                Ok(_) => return waits(&format!("the first key of the ruler {name} is not {}", key.id)),
                Err(why) => return waits(&format!("the key of the ruler {name} is unknown: {why}")),
            }
        }
        Ok(key)
    }

    fn find_tenants(&self, is_wanted: impl Fn(StoredForm) -> bool) -> Vec<TenantId> {
        let store = self.documents.last_store();
        let found = store.secret_documents().filter(|(_, text)| is_wanted(StoredForm::of(text, &self.keyring)));
        let mut tenants = Vec::from_iter(found.map(|(tenant, _)| tenant.clone()));
        tenants.dedup();
        tenants
    }

    pub fn write_metrics(&self, out: &mut Exposition) {
        let count = |wanted| self.find_tenants(|form| form == wanted).len() as f64;
        let help = "Notification configurations of tenants that are stored unencrypted.";
        out.gauge("ouro_notification_configs_unencrypted", help, &[], count(StoredForm::Plain));
        let help = "Notification configurations of tenants that are encrypted with another key than the first.";
        out.gauge("ouro_notification_configs_older_key", help, &[], count(StoredForm::OlderKey));
        let has_fault =
            |saved: &SavedAlerting| saved.config_fault().is_some() || saved.readable_subscriptions().is_err();
        let faults = self.documents.all_parsed().iter().filter(|(_, saved)| has_fault(saved)).count();
        let help = "Notification configurations of tenants that this ruler cannot decrypt or parse.";
        out.gauge("ouro_notification_configs_unreadable", help, &[], faults as f64);
    }
}

/// Returns what to store for `text` in place of `stored`. An encrypted configuration keeps its key, because other rulers
/// may lack a newer one. A plain one gets the newest.
pub fn encode_config(
    keyring: &ConfigKeyring,
    tenant: &TenantId,
    stored: Option<&str>,
    text: &Arc<str>,
) -> Result<Arc<str>, RulerError> {
    // What this ruler cannot read, it must not replace.
    stored.map(|stored| keyring.decrypt(tenant, stored)).transpose()?;
    let own_key = stored.and_then(DocumentEnvelope::parse).and_then(|envelope| keyring.find(envelope.key_id));
    own_key.or(keyring.newest()).map_or_else(|| Ok(text.clone()), |key| key.encrypt(tenant, text))
}

#[cfg(test)]
mod tests {
    use super::StoredForm::{NewestKey, OlderKey, Plain};
    use super::*;
    use crate::sources::keyring::tests::{NEW, OLD};

    #[test]
    fn a_save_never_weakens_or_replaces_what_it_cannot_read() {
        let tenant = TenantId::anonymous();
        let with_old = ConfigKeyring::parse(OLD).expect("a key").newest().expect("a key").encrypt(&tenant, "{}");
        let with_old = with_old.expect("encrypts");
        let both = format!("{NEW},{OLD}");
        // The keys, the stored text, and the form after the save.
        for (keys, stored, expected) in [
            ("", None, Some(Plain)),
            (NEW, Some("{}"), Some(NewestKey)),
            (&both, None, Some(NewestKey)),
            (&both, Some(&*with_old), Some(OlderKey)),
            (NEW, Some(&*with_old), None),
            ("", Some(&*with_old), None),
        ] {
            let keyring = ConfigKeyring::parse(keys).unwrap_or_default();
            let saved = encode_config(&keyring, &tenant, stored, &"{}".into());
            assert_eq!(saved.ok().map(|text| StoredForm::of(&text, &keyring)), expected, "{keys} {stored:?}");
        }
    }
}
