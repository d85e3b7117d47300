//! An immutable view of all credentials and groups, from the control group and from the settings.

use crate::gate::configured::ConfiguredAccess;
use crate::gate::credential_names::credential_name;
use crate::gate::group_name::{PLATFORM_PREFIX, group_key};
use crate::gate::settings::AccessSettings;
use control::credentials::{
    CredentialKind, CredentialPurpose, CredentialRecord, CredentialState, GroupMapping, SecretHash,
};
use model::TenantId;
use std::collections::{BTreeMap, HashMap, HashSet};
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
    /// The names in `groups`, by their `group_key`.
    spellings: HashMap<String, Vec<String>>,
    by_hash: HashMap<SecretHash, Arc<KnownCredential>>,
    by_name: HashMap<String, Arc<KnownCredential>>,
    by_first_key: HashMap<SecretHash, Arc<KnownCredential>>,
}

/// What ends a session before its record expires. Each member applies these, so they also hold for stored sessions.
#[derive(Clone, Copy)]
pub(crate) struct SessionTimeouts {
    idle: Duration,
    /// Ouro keeps no token of a provider, so only a new sign-in tells it that a person has left a group.
    provider: Duration,
}

impl SessionTimeouts {
    pub fn new(settings: &AccessSettings) -> SessionTimeouts {
        SessionTimeouts { idle: settings.session_idle_timeout, provider: settings.provider_session_lifetime }
    }
}

pub struct KnownCredential {
    pub record: CredentialRecord,
    /// Whether the settings define it.
    pub is_configured: bool,
    /// Unix seconds. For a session, this includes its timeouts.
    pub expires: Option<u64>,
    /// The same, without the time at which a provider must be asked again. An open invitation lasts longer than that.
    pub(crate) invitations_expire: Option<u64>,
    pub verified: Arc<VerifiedCredential>,
    /// For a session that began with a token, that token.
    pub token: Option<Arc<KnownCredential>>,
}

impl KnownCredential {
    pub fn has_expired(&self, now: u64) -> bool {
        self.expires.is_some_and(|expires| now >= expires)
    }

    /// For errors and audit lines. The session of a token has the token's name.
    pub fn name(&self) -> &str {
        &self.verified.name
    }

    /// For lists and audit lines. The session of a token names the token.
    pub fn creator_text(&self) -> &str {
        self.token.as_ref().map_or_else(|| self.record.purpose.creator_text(), |token| token.name())
    }

    /// The ids for which a use at this time must be recorded. The use of a session is also one of its token.
    pub(crate) fn unrecorded_uses(&self, now: u64) -> impl Iterator<Item = &str> {
        let used = std::iter::once(self).chain(self.token.as_deref());
        used.filter(move |known| known.should_record_use(now)).map(|known| known.record.id.as_str())
    }

    fn should_record_use(&self, now: u64) -> bool {
        // A time that lies far ahead came from a wrong clock.
        let is_outdated = |last: u64| last / LAST_USE_SECONDS < now / LAST_USE_SECONDS || last > now + LAST_USE_SECONDS;
        !self.is_configured && self.record.last_used.is_none_or(is_outdated)
    }
}

impl CredentialTable {
    pub(crate) fn new(
        stored: Arc<CredentialState>,
        configured: Arc<ConfiguredAccess>,
        timeouts: SessionTimeouts,
    ) -> CredentialTable {
        let overridden: HashSet<_> = configured.groups.keys().map(|name| group_key(name)).collect();
        let in_effect = stored.groups.clone().into_iter().filter(|(name, _)| !overridden.contains(&*group_key(name)));
        let groups: BTreeMap<_, _> = in_effect.chain(configured.groups.clone()).collect();
        let mut spellings = HashMap::<String, Vec<String>>::new();
        for name in groups.keys() {
            spellings.entry(group_key(name).into_owned()).or_default().push(name.clone());
        }

        let mut table = CredentialTable {
            stored: stored.clone(),
            configured: configured.clone(),
            groups,
            spellings,
            by_hash: HashMap::new(),
            by_name: HashMap::new(),
            by_first_key: HashMap::new(),
        };
        for record in configured.tokens.values() {
            table.insert(record, true, timeouts);
        }

        // A token that is defined twice keeps its id, so that lists show that it is stored.
        let (sessions, others): (Vec<_>, Vec<_>) =
            stored.records.values().partition(|record| record.kind() == CredentialKind::Session);
        // Sessions come last, because some refer to a token.
        for record in others.into_iter().chain(sessions) {
            table.insert(record, false, timeouts);
        }
        table
    }

    /// Leaves out the session of a token that is gone.
    fn insert(&mut self, record: &CredentialRecord, is_configured: bool, timeouts: SessionTimeouts) {
        let token = match record.purpose {
            CredentialPurpose::TokenSession(hash) => match self.find(CredentialKind::Token, &hash) {
                None => return,
                token => token,
            },
            _ => None,
        };
        let idle_end = record.last_used.unwrap_or(record.created).saturating_add(timeouts.idle.as_secs());
        let provider_end = record.purpose.subject().map(|_| record.created.saturating_add(timeouts.provider.as_secs()));
        // A session that has ended cannot be used, so it does not become idle afterwards.
        let can_idle = record.kind() == CredentialKind::Session && provider_end.is_none_or(|end| idle_end < end);
        let idle_end = if can_idle { Some(idle_end) } else { None };
        let token_end = token.as_ref().and_then(|token| token.expires);
        let invitations_expire = [record.expires, idle_end, token_end].into_iter().flatten().min();
        let expires = invitations_expire.into_iter().chain(provider_end).min();

        let verified = token.as_ref().map_or_else(|| Arc::new(self.verify(record)), |token| token.verified.clone());
        let known = Arc::new(KnownCredential {
            record: record.clone(),
            is_configured,
            expires,
            invitations_expire,
            verified,
            token,
        });
        // A key is stored before its invitation is revoked, and takes precedence.
        if let Some(first_key) = &record.first_key
            && (record.kind() == CredentialKind::Token || !self.by_first_key.contains_key(&first_key.hash))
        {
            self.by_first_key.insert(first_key.hash, known.clone());
        }
        self.by_name.insert(credential_name(record), known.clone());
        self.by_hash.insert(record.hash, known);
    }

    fn verify(&self, record: &CredentialRecord) -> VerifiedCredential {
        let mut grants = self.grants_of(&record.groups);
        record.scope.add_to(&mut grants);
        // Whoever holds a platform's short token can exchange it for a session.
        let is_handed_over = record.purpose.subject().is_some_and(|subject| subject.starts_with(PLATFORM_PREFIX));
        let token_expires = record.expires.filter(|_| record.kind() == CredentialKind::Token || is_handed_over);
        VerifiedCredential { name: credential_name(record), grants, token_expires, account: None }
    }

    /// Also finds expired credentials.
    pub fn find(&self, kind: CredentialKind, hash: &SecretHash) -> Option<Arc<KnownCredential>> {
        self.by_hash.get(hash).filter(|known| known.record.kind() == kind).cloned()
    }

    /// Finds the key or open invitation that has replaced a token, or else the token. It must not verify a secret.
    pub(crate) fn find_successor(&self, hash: &SecretHash) -> Option<Arc<KnownCredential>> {
        self.by_first_key.get(hash).cloned().or_else(|| self.find(CredentialKind::Token, hash))
    }

    /// Finds a credential by its [`credential_name`], also an expired one.
    pub fn find_by_name(&self, name: &str) -> Option<&KnownCredential> {
        self.by_name.get(name).map(|known| &**known)
    }

    /// In no particular order.
    pub fn credentials(&self, kind: CredentialKind) -> impl Iterator<Item = &KnownCredential> {
        self.by_hash.values().map(|known| &**known).filter(move |known| known.record.kind() == kind)
    }

    pub fn groups(&self) -> &BTreeMap<String, GroupMapping> {
        &self.groups
    }

    /// The rights of a group, under each spelling of its name.
    pub fn mappings_of(&self, group: &str) -> impl Iterator<Item = &GroupMapping> {
        self.spellings.get(&*group_key(group)).into_iter().flatten().filter_map(|name| self.groups.get(name))
    }

    /// The rights of a member of all these groups.
    pub(crate) fn grants_of(&self, groups: &[String]) -> AccessGrants {
        let mut grants = AccessGrants::default();
        groups.iter().flat_map(|name| self.mappings_of(name)).for_each(|group| group.scope.add_to(&mut grants));
        grants
    }

    /// Whether no token, session or group exists yet.
    pub fn is_unused(&self) -> bool {
        self.groups.is_empty() && self.by_hash.values().all(|known| known.record.kind() == CredentialKind::Link)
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

    const TIMEOUTS: SessionTimeouts = SessionTimeouts { idle: Duration::from_hours(1), provider: Duration::MAX };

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
        CredentialTable::new(Arc::new(stored), Arc::new(configured), TIMEOUTS)
    }

    fn session(last_used: Option<u64>) -> Arc<KnownCredential> {
        table(last_used).find(CredentialKind::Session, &SecretHash::of("secret")).expect("known")
    }

    #[test]
    fn groups_of_github_apply_and_override_in_any_letter_case() {
        let group = |tenant| json!({"tenants": [tenant], "rights": ["read"]});
        let mut stored = CredentialState::default();
        let saved = json!({"github:Py": group("a"), "GitHub:PY": group("b"), "github:py/web": group("old")});
        stored.groups = from_value(saved).expect("groups");
        let groups = from_value(json!({"github:Py/Web": group("c")})).expect("groups");
        let configured = ConfiguredAccess { groups, ..Default::default() };

        let table = CredentialTable::new(Arc::new(stored), Arc::new(configured), TIMEOUTS);
        let grants = table.grants_of(&["github:py".into(), "github:py/web".into()]);
        assert_eq!(Vec::from_iter(grants.tenants.keys().map(TenantId::as_str)), ["a", "b", "c"]);
    }

    #[test]
    fn a_session_has_the_rights_of_its_groups_by_whole_names() {
        let may_read =
            |name| session(None).verified.grants.allows(&TenantId::new(name).expect("a name"), TenantRight::Read);
        assert_eq!(["py", "web", "old", "pycon"].map(may_read), [true, true, false, false]);
    }

    #[test]
    fn the_session_of_a_token_follows_the_token() {
        let record = |kind, secret, scope, expires: u64| {
            let record = json!({
                "kind": kind, "id": secret, "hash": SecretHash::of(secret), "name": "ci", "scope": scope, "groups": [],
                "created_by": "", "created": 0, "expires": expires,
            });
            from_value::<CredentialRecord>(record).expect("a record")
        };
        let token = record("token", "b", json!({"tenants": ["team"], "rights": ["read"]}), 100);
        let mut session = record("session", "a", json!({"admin": true}), 900);
        session.purpose = CredentialPurpose::TokenSession(token.hash);
        let find_session = |records: &[&CredentialRecord]| {
            let mut stored = CredentialState::default();
            records.iter().for_each(|record| drop(stored.records.insert(record.id.clone(), (*record).clone())));
            let table = CredentialTable::new(Arc::new(stored), Arc::default(), TIMEOUTS);
            table.find(CredentialKind::Session, &session.hash)
        };
        assert!(find_session(&[&session]).is_none());
        let known = find_session(&[&session, &token]).expect("known");
        assert_eq!((known.expires, known.verified.token_expires), (Some(100), Some(100)));
        assert_eq!(
            json!(known.verified.grants),
            json!({"admin": false, "all_tenants": [], "tenants": {"team": ["read"]}})
        );
        assert_eq!(Vec::from_iter(known.unrecorded_uses(1)), ["a", "b"]);
    }

    #[test]
    fn a_session_is_not_a_token() {
        assert!(table(None).find(CredentialKind::Token, &SecretHash::of("secret")).is_none());
    }

    #[test]
    fn use_extends_a_session_up_to_its_lifetime() {
        assert_eq!([None, Some(1000), Some(8000)].map(|used| session(used).expires), [3600, 4600, 9000].map(Some));
        assert_eq!([1199, 1200].map(|now| session(Some(1000)).should_record_use(now)), [false, true]);
        assert_eq!([999, 0].map(|now| session(Some(1000)).should_record_use(now)), [false, true]);
    }
}
