//! Stored credentials and groups. Times are Unix seconds.

use crate::credentials::creator::CreatorChain;
use crate::credentials::purpose::{CredentialKind, CredentialPurpose};
use crate::credentials::scope::{AccessScope, ScopeError, check_name};
use crate::credentials::secret::SecretHash;
use crate::credentials::stored_record::StoredCredential;
use model::TenantId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredCredential", into = "StoredCredential")]
pub struct CredentialRecord {
    pub purpose: CredentialPurpose,
    pub id: String,
    pub hash: SecretHash,
    /// What a token is for, or the person of a session.
    pub name: String,
    pub scope: AccessScope,
    /// The person's groups at sign-in. They add the rights that these groups have now.
    pub groups: Vec<String>,
    /// `None` for sessions, and for records that were stored without a chain.
    pub creators: Option<CreatorChain>,
    /// Set for the invitation and the key of a person who has had another key before.
    pub first_key: Option<FirstKey>,
    pub created: u64,
    pub expires: Option<u64>,
    pub last_used: Option<u64>,
}

/// Identifies an invited person through all their later keys. It grants nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FirstKey {
    /// Chains of creators name the person by it.
    pub id: String,
    /// Subscriptions name the person by it.
    pub hash: SecretHash,
}

impl CredentialRecord {
    pub fn kind(&self) -> CredentialKind {
        self.purpose.kind()
    }

    /// Returns the first key of the holder, which may be this token. `None` for a session, a sign-in link or a first
    /// invitation.
    pub fn identity(&self) -> Option<FirstKey> {
        if self.first_key.is_none() && self.kind() == CredentialKind::Token {
            return Some(FirstKey { id: self.id.clone(), hash: self.hash });
        }
        self.first_key.clone()
    }
}

impl fmt::Display for CredentialRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} ({})", self.kind(), self.name, self.id)
    }
}

/// The rights of a group's members.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GroupMapping {
    #[serde(flatten)]
    pub scope: AccessScope,
    /// The entry of `limit_templates` for the group's tenants.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub template: Option<String>,
}

impl GroupMapping {
    /// Each tenant with the name of the template, if the group has one.
    pub fn assignments(&self) -> impl Iterator<Item = (TenantId, String)> {
        self.scope.tenants.iter().filter_map(|tenant| Some((tenant.clone(), self.template.clone()?)))
    }

    /// Checks the mapping of the group `name`, and that none of `groups` gives one of its tenants another template.
    pub fn check(
        &self,
        name: &str,
        groups: &BTreeMap<String, GroupMapping>,
        has_template: &dyn Fn(&str) -> bool,
    ) -> Result<(), ScopeError> {
        check_name(name).and(self.scope.check())?;
        let Some(template) = &self.template else { return Ok(()) };
        if !has_template(template) {
            return Err(ScopeError::UnknownTemplate(template.clone()));
        }
        if self.scope.tenants.is_empty() {
            return Err(ScopeError::TemplateWithoutTenants);
        }
        for (other_name, other) in groups.iter().filter(|(other, _)| *other != name) {
            if let Some(theirs) = other.template.as_ref().filter(|theirs| *theirs != template)
                && let Some(tenant) = other.scope.tenants.intersection(&self.scope.tenants).next()
            {
                let group = other_name.clone();
                return Err(ScopeError::TemplateConflict { tenant: tenant.clone(), template: theirs.clone(), group });
            }
        }
        Ok(())
    }
}

impl fmt::Display for GroupMapping {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.scope.fmt(f)?;
        self.template.iter().try_for_each(|template| write!(f, ", with the limits of template {template}"))
    }
}
