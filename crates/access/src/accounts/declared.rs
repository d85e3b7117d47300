//! Changes the people, groups and limits that project files declare.
//!
//! A file gives a name rights for one tenant at a time, so two projects can share a group. A stored person or group has
//! the same rights for all its tenants. With `is_dry_run`, each function makes all its checks and changes nothing.

use crate::accounts::delegation::{check_expiry, has_lost_inviter};
use crate::accounts::group_api::refuse_configured;
use crate::accounts::issuing::{AuditedChange, revoke_credential, revoke_with_invitations};
use crate::accounts::people_api::{DEFAULT_INVITATION_LIFETIME, issue_invitation, plan_invitation};
use crate::accounts::token_api::check_issuable;
use crate::gate::{AccessError, AccessGate, CredentialTable, credential_name, group_key};
use control::credentials::{
    AccessScope, CredentialCommand, CredentialPurpose, CredentialRecord, GroupMapping, StoredLimits,
};
use model::TenantId;
use model::clock::unix_seconds;
use std::collections::{BTreeMap, BTreeSet};
use tenancy::{RequestCaller, TenantRight};

pub type TenantRights = BTreeSet<TenantRight>;
/// `None` takes the tenant away.
pub type RightChanges = BTreeMap<TenantId, Option<TenantRights>>;

/// The people and groups that name each tenant.
#[derive(Default)]
pub struct NamedAccess {
    pub people: BTreeMap<TenantId, BTreeMap<String, TenantRights>>,
    pub groups: BTreeMap<TenantId, BTreeMap<String, TenantRights>>,
}

pub struct AccessEditor<'a> {
    pub gate: &'a AccessGate,
    pub caller: &'a RequestCaller,
    pub is_dry_run: bool,
}

impl NamedAccess {
    /// Leaves out invitations that can no longer be accepted, and the groups of the settings.
    pub fn of_table(table: &CredentialTable) -> NamedAccess {
        let mut named = NamedAccess::default();
        for record in table.stored.records.values().filter(|record| is_present_person(table, record)) {
            for tenant in &record.scope.tenants {
                // Of two people with one name, the rights of both count, so that a file cannot overlook the wider ones.
                let rights = named.people.entry(tenant.clone()).or_default().entry(record.name.clone()).or_default();
                rights.extend(&record.scope.rights);
            }
        }
        for (name, mapping) in &table.stored.groups {
            for tenant in &mapping.scope.tenants {
                named.groups.entry(tenant.clone()).or_default().insert(name.clone(), mapping.scope.rights.clone());
            }
        }
        named
    }
}

/// Returns the names of the tokens, people and groups that [`AccessEditor::end_access`] affects.
pub fn list_tenant_access(table: &CredentialTable, tenant: &TenantId) -> Vec<String> {
    let records = table.stored.records.values().filter(|record| record.scope.tenants.contains(tenant));
    let groups = table.stored.groups.iter().filter(|(_, mapping)| mapping.scope.tenants.contains(tenant));
    records.map(credential_name).chain(groups.map(|(name, _)| format!("group {name}"))).collect()
}

fn is_person(record: &CredentialRecord) -> bool {
    matches!(record.purpose, CredentialPurpose::Invitation { .. } | CredentialPurpose::PersonKey { .. })
}

fn is_present_person(table: &CredentialTable, record: &CredentialRecord) -> bool {
    let now = unix_seconds();
    is_person(record) && record.expires.is_none_or(|end| now < end) && !has_lost_inviter(table, record, now)
}

/// Returns `None` if no tenant is left.
fn change_scope(before: &AccessScope, changes: &RightChanges) -> Result<Option<AccessScope>, AccessError> {
    let mut scope = before.clone();
    scope.tenants.retain(|tenant| !changes.contains_key(tenant));
    for (tenant, rights) in changes {
        let Some(rights) = rights else { continue };
        if let Some(other) = scope.tenants.first()
            && scope.rights != *rights
        {
            let theirs = Vec::from_iter(scope.rights.iter().map(TenantRight::to_string)).join(", ");
            let why = format!("it has the rights {theirs} for {other}, and must have the same for all its tenants");
            return Err(AccessError::BadInput(why));
        }
        scope.rights.clone_from(rights);
        scope.tenants.insert(tenant.clone());
    }
    Ok(if scope.tenants.is_empty() { None } else { Some(scope) })
}

impl AccessEditor<'_> {
    /// Changes each person of this name who has one of the tenants. Invites one if a tenant has none, and returns the
    /// link.
    pub async fn change_person(&self, name: &str, changes: &RightChanges) -> Result<Option<String>, AccessError> {
        let AccessEditor { gate, caller, is_dry_run } = *self;
        self.refuse_open_mode()?;
        let table = gate.store.table();
        let mut records = Vec::from_iter(table.stored.records.values().filter(|record| {
            is_person(record) && record.name == name && record.scope.tenants.iter().any(|own| changes.contains_key(own))
        }));
        let ended = Vec::from_iter(records.extract_if(.., |record| !is_present_person(&table, record)));

        // No key gains a tenant, because a manager of its present ones may have invited anyone under that name.
        let is_held = |tenant| records.iter().any(|record| record.scope.tenants.contains(tenant));
        let mut is_new = changes.iter().any(|(tenant, rights)| rights.is_some() && !is_held(tenant));
        for record in records {
            let mut own = changes.clone();
            own.retain(|tenant, _| record.scope.tenants.contains(tenant));
            let mut scope = change_scope(&record.scope, &own);
            if scope.is_err() && record.scope.tenants.len() > own.len() {
                // A tenant has moved to a project that gives this name other rights. It leaves the key.
                scope = change_scope(&record.scope, &own.into_keys().map(|tenant| (tenant, None)).collect());
                is_new = true;
            }
            let scope = scope?;
            if scope.as_ref() != Some(&record.scope) {
                self.change_record(record, scope).await?;
            }
        }
        let (true, Some(scope)) = (is_new, change_scope(&AccessScope::default(), changes)?) else { return Ok(None) };

        let invitation = plan_invitation(gate, caller, name, scope, DEFAULT_INVITATION_LIFETIME)?;
        let grants = &check_issuable(gate, caller, &invitation.record)?.grants;
        if is_dry_run {
            return Ok(None);
        }
        // They would count towards the tenant's limit.
        for record in ended.into_iter().filter(|record| record.scope.is_managed_by(grants)) {
            revoke_credential(gate, record, caller.name()).await?;
        }
        Ok(Some(issue_invitation(gate, caller, invitation).await?.link))
    }

    async fn change_record(&self, record: &CredentialRecord, scope: Option<AccessScope>) -> Result<(), AccessError> {
        let AccessEditor { gate, caller, is_dry_run } = *self;
        if !record.scope.is_managed_by(&caller.grants()?) {
            return Err(AccessError::Forbidden("this person also has tenants that you do not manage".into()));
        }
        let Some(scope) = scope else {
            return if is_dry_run { Ok(()) } else { revoke_with_invitations(gate, record, caller.name()).await };
        };

        // Whoever could not invite the person with these rights cannot give them either.
        let like_new = plan_invitation(gate, caller, &record.name, scope.clone(), DEFAULT_INVITATION_LIFETIME)?;
        check_issuable(gate, caller, &like_new.record)?;
        check_expiry(&gate.store.table(), caller, record)?;
        let detail = format!("{}: {scope}", credential_name(record));
        let command = CredentialCommand::SetScope { id: record.id.clone(), before: record.scope.clone(), scope };
        self.commit("rights changed", detail, command).await
    }

    pub async fn change_group(&self, name: &str, changes: &RightChanges) -> Result<(), AccessError> {
        self.refuse_open_mode()?;
        self.check_admin("groups")?;
        let table = self.gate.store.table();
        refuse_configured(&table, name)?;
        let stored = table.stored.groups.iter().find(|(stored, _)| group_key(stored) == group_key(name));
        let before = match stored {
            None => AccessScope::default(),
            Some((spelling, _)) if spelling != name => {
                return Err(AccessError::BadInput(format!("this group is stored as {spelling:?}; write it so")));
            }
            // A change of its tenants would also change their limits.
            Some((_, mapping)) if mapping.template.is_some() || mapping.scope.tenants.is_empty() => {
                let why = format!("the group has \"{mapping}\"; change it with `ouro groups`");
                return Err(AccessError::BadInput(why));
            }
            Some((_, mapping)) => mapping.scope.clone(),
        };

        let Some(scope) = change_scope(&before, changes)? else {
            let command = CredentialCommand::SetGroup { name: name.to_owned(), mapping: None };
            return self.commit("group removed", name.to_owned(), command).await;
        };
        let mapping = GroupMapping { scope, template: None };
        mapping.check(name, &BTreeMap::new(), &|_| false).map_err(|why| AccessError::BadInput(why.to_string()))?;
        let detail = format!("{name}: {mapping}");
        self.commit("group set", detail, CredentialCommand::SetGroup { name: name.to_owned(), mapping: Some(mapping) })
            .await
    }

    /// The caller has checked their values.
    pub async fn change_limits(&self, limits: BTreeMap<TenantId, Option<StoredLimits>>) -> Result<(), AccessError> {
        self.check_admin("limits")?;
        let tenants = Vec::from_iter(limits.keys().map(TenantId::as_str)).join(", ");
        self.commit("limits set", tenants, CredentialCommand::SetLimits { limits }).await
    }

    /// Takes the tenant from every stored token, person and group that names it. It keeps its present retention, which
    /// could come from the template of a group, or from settings that are cleaned up next.
    pub async fn end_access(&self, tenant: &TenantId) -> Result<(), AccessError> {
        self.check_admin("all access to a tenant")?;
        if let Some(retention) = self.gate.store.limits().own_settings(tenant).remove("retention") {
            let mut own = self.gate.store.table().stored.limits.get(tenant).cloned().unwrap_or_default();
            let before = own.insert("retention".into(), retention);
            let is_kept = |before| {
                let limits = self.gate.store.limits();
                let stored = StoredLimits::from_iter([("retention".to_owned(), before)]);
                let alone = tenancy::merge_limits(&limits.default_limits(), &stored);
                alone.is_ok_and(|alone| alone.retention == limits.tenant_limits(tenant).retention)
            };
            if !before.is_some_and(is_kept) {
                self.change_limits([(tenant.clone(), Some(own))].into()).await?;
            }
        }
        self.commit("access ended", tenant.to_string(), CredentialCommand::EndAccess { tenant: tenant.clone() }).await
    }

    fn refuse_open_mode(&self) -> Result<(), AccessError> {
        if self.gate.is_open() {
            return Err(AccessError::Forbidden("access.mode is open, so there are no people or groups".into()));
        }
        Ok(())
    }

    fn check_admin(&self, what: &str) -> Result<(), AccessError> {
        if !self.caller.grants()?.admin {
            return Err(AccessError::Forbidden(format!("only the administrator can change {what}")));
        }
        Ok(())
    }

    async fn commit(&self, event: &str, detail: String, command: CredentialCommand) -> Result<(), AccessError> {
        if self.is_dry_run {
            return Ok(());
        }
        AuditedChange { event: event.into(), actor: self.caller.name().into(), detail }.commit(self.gate, command).await
    }
}
