//! An immutable view of all credentials and groups, from the control group and from the settings.

use crate::configured::ConfiguredAccess;
use credentials::{CredentialKind, CredentialRecord, CredentialState, GroupMapping, SecretHash};
use model::TenantId;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;
use tenancy::{AccessGrants, VerifiedCredential};

/// A credential's use is recorded once in each period of this length, so that pushes cause almost no commits.
const LAST_USE_SECONDS: u64 = 600;

pub struct CredentialTable {
    pub stored: Arc<CredentialState>,
    pub configured: Arc<ConfiguredAccess>,
    /// The settings override a stored group of the same name.
    groups: BTreeMap<String, GroupMapping>,
    by_hash: HashMap<SecretHash, Arc<KnownCredential>>,
}

pub struct KnownCredential {
    pub record: CredentialRecord,
    /// Whether the settings define it.
    pub is_configured: bool,
    /// Unix seconds. For a session, this includes the idle timeout.
    pub expires: Option<u64>,
    pub(crate) verified: Arc<VerifiedCredential>,
}

impl KnownCredential {
    pub fn has_expired(&self, now: u64) -> bool {
        self.expires.is_some_and(|expires| now >= expires)
    }

    pub(crate) fn should_record_use(&self, now: u64) -> bool {
        !self.is_configured && self.record.last_used.is_none_or(|last| last / LAST_USE_SECONDS < now / LAST_USE_SECONDS)
    }
}

impl CredentialTable {
    pub(crate) fn new(
        stored: Arc<CredentialState>,
        configured: Arc<ConfiguredAccess>,
        idle_timeout: Duration,
    ) -> CredentialTable {
        let groups = stored.groups.clone().into_iter().chain(configured.groups.clone()).collect();
        let mut table =
            CredentialTable { stored: stored.clone(), configured: configured.clone(), groups, by_hash: HashMap::new() };
        configured.tokens.values().for_each(|record| table.insert(record, true, idle_timeout));
        // A token that is defined twice keeps its id, so that lists show that it is stored.
        stored.records.values().for_each(|record| table.insert(record, false, idle_timeout));
        table
    }

    fn insert(&mut self, record: &CredentialRecord, is_configured: bool, idle_timeout: Duration) {
        let mut grants = self.grants_of(&record.groups);
        record.scope.add_to(&mut grants);
        let idle_end = record.last_used.unwrap_or(record.created).saturating_add(idle_timeout.as_secs());
        let expires =
            (record.kind == CredentialKind::Session).then_some(idle_end).into_iter().chain(record.expires).min();
        let token_expires = expires.filter(|_| record.kind == CredentialKind::Token);
        let verified = Arc::new(VerifiedCredential { name: record.to_string(), grants, token_expires });
        self.by_hash.insert(
            record.hash,
            Arc::new(KnownCredential { record: record.clone(), is_configured, expires, verified }),
        );
    }

    /// Also finds expired credentials.
    pub(crate) fn find(&self, kind: CredentialKind, hash: &SecretHash) -> Option<Arc<KnownCredential>> {
        self.by_hash.get(hash).filter(|known| known.record.kind == kind).cloned()
    }

    /// In no particular order.
    pub fn credentials(&self, kind: CredentialKind) -> impl Iterator<Item = &KnownCredential> {
        self.by_hash.values().map(|known| &**known).filter(move |known| known.record.kind == kind)
    }

    pub fn groups(&self) -> &BTreeMap<String, GroupMapping> {
        &self.groups
    }

    /// The rights of a member of all these groups.
    pub(crate) fn grants_of(&self, groups: &[String]) -> AccessGrants {
        let mut grants = AccessGrants::default();
        groups.iter().filter_map(|name| self.groups.get(name)).for_each(|group| group.scope.add_to(&mut grants));
        grants
    }

    /// Whether no token, session or group exists yet.
    pub fn is_unused(&self) -> bool {
        self.groups.is_empty() && self.by_hash.values().all(|known| known.record.kind == CredentialKind::Link)
    }

    /// The templates of stored groups. Those of the settings are loaded with the limits.
    pub(crate) fn templates(&self) -> BTreeMap<TenantId, String> {
        self.stored.groups.values().flat_map(GroupMapping::assignments).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{from_value, json};
    use tenancy::TenantRight;

    fn table(last_used: Option<u64>) -> CredentialTable {
        let group = |tenant| json!({"tenants": [tenant], "rights": ["read"]});
        let mut stored = CredentialState::default();
        stored.groups =
            from_value(json!({"py": group("old"), "pycon": group("pycon"), "web": group("web")})).expect("groups");
        let session = json!({
            "kind": "session", "id": "1", "hash": SecretHash::of("secret"), "name": "ada", "scope": {},
            "groups": ["py", "web", "PyCon"], "created_by": "ada", "created": 0, "expires": 9000, "last_used": last_used,
        });
        stored.records.insert("1".into(), from_value(session).expect("a record"));
        let configured =
            ConfiguredAccess { groups: from_value(json!({"py": group("py")})).expect("groups"), ..Default::default() };
        CredentialTable::new(Arc::new(stored), Arc::new(configured), Duration::from_hours(1))
    }

    fn session(last_used: Option<u64>) -> Arc<KnownCredential> {
        table(last_used).find(CredentialKind::Session, &SecretHash::of("secret")).expect("known")
    }

    #[test]
    fn a_session_has_the_rights_of_its_groups_by_whole_names() {
        let may_read =
            |name| session(None).verified.grants.allows(&TenantId::new(name).expect("a name"), TenantRight::Read);
        assert_eq!(["py", "web", "old", "pycon"].map(may_read), [true, true, false, false]);
    }

    #[test]
    fn a_session_is_not_a_token() {
        assert!(table(None).find(CredentialKind::Token, &SecretHash::of("secret")).is_none());
    }

    #[test]
    fn use_extends_a_session_up_to_its_lifetime() {
        assert_eq!([None, Some(1000), Some(8000)].map(|used| session(used).expires), [3600, 4600, 9000].map(Some));
        assert_eq!([1199, 1200].map(|now| session(Some(1000)).should_record_use(now)), [false, true]);
    }
}
