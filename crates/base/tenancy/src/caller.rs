//! The sender of a request, and the tenants that the request is for.

use crate::error::TenancyError;
use crate::grants::{AccessGrants, TenantRight};
use http::{Extensions, HeaderMap, HeaderName, HeaderValue};
use model::TenantId;
use std::sync::Arc;

/// Names the tenants of a request: `a`, or `a|b`.
pub const TENANT_HEADER: HeaderName = HeaderName::from_static("x-scope-orgid");
/// With the value `true`, a read without `X-Scope-OrgID` is for all tenants that its credential lists.
const ALL_TENANTS_HEADER: HeaderName = HeaderName::from_static("x-ouro-all-tenants");
/// Maximum number of tenants in one request.
const MAX_TENANTS: usize = 100;

/// A token, session or person whose secret or signature was verified.
#[derive(Debug)]
pub struct VerifiedCredential {
    /// For errors and audit lines, such as `token "grafana" (3f9c0a1b2d4e5f60)`.
    pub name: String,
    pub grants: AccessGrants,
    /// For a token, its expiry in Unix seconds. Tokens that it creates must not outlast it.
    pub token_expires: Option<u64>,
    /// For a signed token, which has no stored record, its person.
    pub account: Option<ProviderAccount>,
}

/// A person at an identity provider.
#[derive(Debug, Clone)]
pub struct ProviderAccount {
    /// Unique among all providers.
    pub subject: String,
    pub name: String,
}

/// Looks a credential up again. Returns `None` once it has expired or was revoked.
pub type CredentialLookup = Arc<dyn Fn() -> Option<Arc<VerifiedCredential>> + Send + Sync>;

/// The sender of a request. Handlers take it from the request's extensions, and fail if it is not there.
#[derive(Clone)]
pub struct RequestCaller {
    /// `None` if the caller is trusted.
    credential: Option<(Arc<VerifiedCredential>, CredentialLookup)>,
    choice: TenantChoice,
}

#[derive(Clone)]
enum TenantChoice {
    Unnamed,
    Named(HeaderValue),
    /// The header occurs several times. A proxy in front may have checked another one than Ouro would use.
    Repeated,
    AllListed,
}

impl TenantChoice {
    /// Treats an empty header as absent: clients without a configured tenant send it without a value.
    fn from_header(headers: &HeaderMap) -> Option<TenantChoice> {
        let names = headers.get(TENANT_HEADER).filter(|names| !names.as_bytes().trim_ascii().is_empty());
        names.cloned().map(TenantChoice::Named)
    }
}

impl RequestCaller {
    /// A caller that may act for any tenant: another part of Ouro, or anyone if `access.mode` is `open`.
    pub fn trusted(headers: &HeaderMap) -> RequestCaller {
        RequestCaller { credential: None, choice: TenantChoice::from_header(headers).unwrap_or(TenantChoice::Unnamed) }
    }

    /// A trusted caller for these tenants, such as `a|b`.
    ///
    /// # Panics
    /// `names` is not a valid header value.
    pub fn trusted_for(names: &str) -> RequestCaller {
        RequestCaller { credential: None, choice: TenantChoice::Named(names.parse().expect("a header value")) }
    }

    /// A caller with a credential. `user` is the user name of Basic authentication, which takes the place of a missing
    /// `X-Scope-OrgID` if the credential lists it as a tenant.
    pub fn verified(
        credential: Arc<VerifiedCredential>,
        lookup: CredentialLookup,
        headers: &HeaderMap,
        user: Option<&str>,
    ) -> RequestCaller {
        let is_own_tenant =
            |user: &&str| TenantId::new(user).is_ok_and(|tenant| credential.grants.tenants.contains_key(&tenant));
        let choice = if headers.get_all(TENANT_HEADER).iter().count() > 1 {
            TenantChoice::Repeated
        } else if let Some(named) = TenantChoice::from_header(headers) {
            named
        } else if headers.get(ALL_TENANTS_HEADER).is_some_and(|value| value == "true") {
            TenantChoice::AllListed
        } else {
            let user = user.filter(is_own_tenant).and_then(|user| user.parse().ok());
            user.map_or(TenantChoice::Unnamed, TenantChoice::Named)
        };
        RequestCaller { credential: Some((credential, lookup)), choice }
    }

    /// Takes the caller out of a request.
    pub fn take_from(extensions: &mut Extensions) -> Result<RequestCaller, TenancyError> {
        extensions.remove().ok_or(TenancyError::NoCaller)
    }

    /// `None` if the caller is trusted.
    pub fn credential(&self) -> Option<&VerifiedCredential> {
        self.credential.as_ref().map(|(credential, _)| &**credential)
    }

    /// The caller's name for audit lines.
    pub fn name(&self) -> &str {
        self.credential().map_or("unauthenticated", |credential| &credential.name)
    }

    /// The caller's rights, for requests that cover several tenants. With open access, a request that names tenants may
    /// come through a proxy that keeps them apart, so it has rights only for these.
    pub fn grants(&self) -> Result<AccessGrants, TenancyError> {
        if let Some(credential) = self.credential() {
            return Ok(credential.grants.clone());
        }
        let named = self.requested_tenants(TenantRight::Read)?;
        let admin = named == [TenantId::anonymous()];
        let rights = [TenantRight::Read, TenantRight::Write, TenantRight::Manage];
        let tenants = named.into_iter().map(|tenant| (tenant, rights.into_iter().collect())).collect();
        Ok(AccessGrants { admin, tenants, ..AccessGrants::default() })
    }

    /// Returns the tenants of the request, sorted and without duplicates, if the caller has `right` for all of them.
    /// There is at least one.
    pub fn select_tenants(&self, right: TenantRight) -> Result<Vec<TenantId>, TenancyError> {
        let tenants = self.requested_tenants(right)?;
        if let Some(credential) = self.credential() {
            tenants.iter().try_for_each(|tenant| credential.check_right(tenant, right))?;
        }
        Ok(tenants)
    }

    /// Returns the tenants of the request, whether or not the caller may use them.
    pub fn requested_tenants(&self, right: TenantRight) -> Result<Vec<TenantId>, TenancyError> {
        match (&self.choice, self.credential()) {
            (TenantChoice::Named(names), _) => parse_names(names),
            (TenantChoice::Repeated, _) => Err(TenancyError::RepeatedHeader),
            (_, None) => Ok(vec![TenantId::anonymous()]),
            (TenantChoice::AllListed, Some(credential)) if right == TenantRight::Read => credential.readable_tenants(),
            (_, Some(credential)) => credential.only_tenant().map(|tenant| vec![tenant]),
        }
    }

    /// Checks that the caller still has a right. Requests without an end, such as tails, call this as they go.
    pub fn recheck(&self, tenant: &TenantId, right: TenantRight) -> Result<(), TenancyError> {
        let Some((admitted, lookup)) = &self.credential else { return Ok(()) };
        lookup().ok_or_else(|| TenancyError::Revoked { caller: admitted.name.clone() })?.check_right(tenant, right)
    }
}

impl VerifiedCredential {
    pub fn check_right(&self, tenant: &TenantId, right: TenantRight) -> Result<(), TenancyError> {
        match self.grants.allows(tenant, right) {
            true => Ok(()),
            false => Err(TenancyError::MissingRight { caller: self.name.clone(), tenant: tenant.clone(), right }),
        }
    }

    fn only_tenant(&self) -> Result<TenantId, TenancyError> {
        let mut tenants = self.grants.tenants.keys();
        match (tenants.next(), tenants.next()) {
            (Some(only), None) => Ok(only.clone()),
            _ => Err(self.no_choice_error()),
        }
    }

    fn readable_tenants(&self) -> Result<Vec<TenantId>, TenancyError> {
        let is_readable = |tenant: &&TenantId| self.grants.allows(tenant, TenantRight::Read);
        let tenants: Vec<TenantId> = self.grants.tenants.keys().filter(is_readable).cloned().collect();
        if (1..=MAX_TENANTS).contains(&tenants.len()) { Ok(tenants) } else { Err(self.no_choice_error()) }
    }

    fn no_choice_error(&self) -> TenancyError {
        let caller = self.name.clone();
        match self.grants == AccessGrants::default() {
            true => TenancyError::NoGrants { caller },
            false => TenancyError::NoChoice { caller },
        }
    }
}

fn parse_names(names: &HeaderValue) -> Result<Vec<TenantId>, TenancyError> {
    let names = std::str::from_utf8(names.as_bytes()).map_err(|_| TenancyError::NotText)?;
    let count = names.split('|').count();
    if count > MAX_TENANTS {
        return Err(TenancyError::TooManyTenants { count, limit: MAX_TENANTS });
    }
    let mut tenants = names.split('|').map(TenantId::new).collect::<Result<Vec<TenantId>, _>>()?;
    tenants.sort();
    tenants.dedup();
    Ok(tenants)
}
