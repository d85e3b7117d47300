//! Whom a lasting thing belongs to, and when it ends.
//!
//! A thing belongs to the person behind the credential that created it, or else to the installation. It lasts as long
//! as its owner could grant access at that time ([`latest_expiry`]), or until the owner is offboarded. Neither a new key
//! nor a save by someone else ends it.
//!
//! | Step | Call |
//! |---|---|
//! | Create | [`LastingOwner::of_caller`]. A link also has an end of its own, and stores the earlier one. |
//! | Share a report | Also [`LastingOwner::check_permanent`]. The link is the installation's, and stores no owner. |
//! | Save again | [`LastingOwner::after_save`]. Saving a thing that has ended or was withdrawn counts as creating it. |
//! | After the write | [`confirm_manager`]. If it fails, take back what the write has published. |
//! | Serve | [`LastingOwner::is_in_effect`], which needs neither the control group nor the bucket. |
//! | Offboard | Give `DepartureSearch` a `ManagedLink` with the owner's `name` and `creators`. |
//!
//! A subscription sends data to its owner, so it also needs their present rights (`lasting_access`).

use crate::accounts::creator::new_creator_chain;
use crate::accounts::creator_text::describe_creator;
use crate::accounts::delegation::latest_expiry;
use crate::gate::{AccessError, AccessGate};
use control::credentials::CreatorChain;
use model::TenantId;
use tenancy::{RequestCaller, TenantRight};

/// The default is any caller of an open server.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LastingOwner {
    /// Stored as `created_by` or `published_by`. `None` if `access.mode` was `open`.
    pub name: Option<String>,
    /// `None` also for a document that was stored without a chain.
    pub creators: Option<CreatorChain>,
    /// Unix seconds.
    pub expires: Option<u64>,
}

impl LastingOwner {
    /// Returns the owner of what the caller creates.
    ///
    /// # Errors
    /// The caller was revoked, or their access was passed on too often.
    pub fn of_caller(gate: &AccessGate, caller: &RequestCaller) -> Result<LastingOwner, AccessError> {
        let Some(credential) = caller.credential() else { return Ok(LastingOwner::default()) };
        let table = gate.store.table();
        Ok(LastingOwner {
            name: Some(describe_creator(&table, &credential.name)),
            creators: Some(new_creator_chain(&table, credential)?),
            expires: latest_expiry(&table, credential),
        })
    }

    /// Returns the owner after `editor` has saved a thing that is in effect. It changes only if the editor makes the
    /// thing last longer, or if the server is open.
    ///
    /// `shows_more` says that the save publishes further data: an application, a query, or traffic that was hidden.
    /// Texts, order and removals do not count.
    ///
    /// # Errors
    /// The further data would be public for longer than the editor has access.
    pub fn after_save(self, editor: LastingOwner, shows_more: bool) -> Result<LastingOwner, AccessError> {
        if self.name.is_none() || editor.name.is_none() || editor.outlasts(&self) {
            return Ok(editor);
        }
        if shows_more && self.outlasts(&editor) {
            return Err(refuse_outlasting("publish further data on a page"));
        }
        Ok(self)
    }

    /// Refuses an owner who cannot create a link without an end.
    pub fn check_permanent(&self) -> Result<(), AccessError> {
        if self.expires.is_some() {
            return Err(refuse_outlasting("create a link"));
        }
        Ok(())
    }

    /// `now` is in Unix seconds. Anyone could have saved a thing on an open server, so it works only in that mode.
    pub fn is_in_effect(&self, is_access_open: bool, now: u64) -> bool {
        self.expires.is_none_or(|end| now < end) && (is_access_open || self.name.is_some())
    }

    fn outlasts(&self, other: &LastingOwner) -> bool {
        self.expires.unwrap_or(u64::MAX) > other.expires.unwrap_or(u64::MAX)
    }
}

/// Fails if the caller has lost the right `manage` while the request was under way. This member's copy of the
/// credentials may not show that yet, although an offboarding has already searched for the last time.
pub async fn confirm_manager(
    gate: &AccessGate,
    caller: &RequestCaller,
    tenants: &[TenantId],
) -> Result<(), AccessError> {
    if !gate.is_open() {
        gate.store.current_table().await?;
    }
    for tenant in tenants {
        caller.recheck(tenant, TenantRight::Manage)?;
    }
    Ok(())
}

fn refuse_outlasting(action: &str) -> AccessError {
    let text = format!("your token expires, so it cannot {action} that would outlast it; sign in as a person");
    AccessError::Forbidden(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn owner(name: &str, expires: Option<u64>) -> LastingOwner {
        LastingOwner { name: Some(name.into()), creators: None, expires }
    }

    #[test]
    fn a_save_neither_shortens_a_life_nor_publishes_beyond_the_access_of_the_editor() {
        let [ada, bob] = ["ada", "bob"].map(|name| owner(name, None));
        let [job, next_job] = [10, 20].map(|end| owner("ci", Some(end)));
        let anyone = LastingOwner::default();
        for (before, editor, shows_more, expected) in [
            (&ada, &bob, true, Some(&ada)),
            (&ada, &job, false, Some(&ada)),
            (&ada, &job, true, None),
            (&job, &job, true, Some(&job)),
            (&job, &next_job, true, Some(&next_job)),
            (&next_job, &job, false, Some(&next_job)),
            (&job, &ada, false, Some(&ada)),
            (&ada, &anyone, false, Some(&anyone)),
            (&anyone, &job, true, Some(&job)),
        ] {
            let after = before.clone().after_save(editor.clone(), shows_more).ok();
            assert_eq!(after.as_ref(), expected, "{before:?} saved by {editor:?}");
        }
    }

    #[test]
    fn a_thing_ends_at_its_expiry_or_with_the_open_mode() {
        assert_eq!([9, 10].map(|now| owner("ci", Some(10)).is_in_effect(false, now)), [true, false]);
        assert_eq!([true, false].map(|is_open| LastingOwner::default().is_in_effect(is_open, 0)), [true, false]);
    }
}
