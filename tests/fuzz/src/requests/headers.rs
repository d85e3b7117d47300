//! No credential or group causes a panic, and no header takes a credential to another tenant.

use access::gate::presented::{CookiePolicy, PresentedCredential};
use control::credentials::{AccessScope, GroupMapping};
use http::{HeaderMap, HeaderName, HeaderValue};
use std::sync::Arc;
use tenancy::{AccessGrants, RequestCaller, TenantRight, VerifiedCredential};

pub const SEEDS: &[&[u8]] = &[b"\0Bearer a.e30.c\n\x03a|b", b"\0Basic YTpi\n\x01a=b"];

const NAMES: [&str; 5] = ["authorization", "cookie", "x-id-token", "x-scope-orgid", "x-ouro-all-tenants"];

/// The first byte of a line chooses the header, and the rest is its value.
fn parse_header(line: &[u8]) -> Option<(HeaderName, HeaderValue)> {
    let (name, value) = line.split_first()?;
    Some((HeaderName::from_static(NAMES[usize::from(*name) % NAMES.len()]), HeaderValue::from_bytes(value).ok()?))
}

pub fn run(data: &[u8]) {
    let _ = serde_json::from_slice::<GroupMapping>(data).map(|group| group.scope.check());
    let headers: HeaderMap = data.split(|byte| *byte == b'\n').filter_map(parse_header).collect();
    let user = match PresentedCredential::from_headers(&headers, CookiePolicy { is_secure: false }) {
        Ok(PresentedCredential::Token { user, .. }) => user,
        Ok(PresentedCredential::Signed(token)) => access::oidc::unverified_issuer(token),
        _ => None,
    };
    let scope: AccessScope = serde_json::from_str(r#"{"tenants": ["a"], "rights": ["read"]}"#).expect("a scope");
    let mut grants = AccessGrants::default();
    scope.add_to(&mut grants);
    let credential = Arc::new(VerifiedCredential { name: String::new(), grants, token_expires: None, account: None });
    let caller = RequestCaller::verified(credential, Arc::new(|| None), &headers, user.as_deref());
    assert!(caller.select_tenants(TenantRight::Read).iter().flatten().all(|tenant| tenant.as_str() == "a"));
    assert!(caller.select_tenants(TenantRight::Write).is_err());
}
