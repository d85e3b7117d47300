//! Which tenants a request is admitted for.

use super::*;
use crate::TenantRight::{Edit, Manage, Read, Write};
use crate::{AccessGrants, TENANT_HEADER, VerifiedCredential};
use http::{HeaderMap, HeaderValue};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

fn headers(values: &[&[u8]]) -> HeaderMap {
    values.iter().map(|value| (TENANT_HEADER, HeaderValue::from_bytes(value).expect("a value"))).collect()
}

fn credential(tenants: &[(&str, TenantRight)]) -> Arc<VerifiedCredential> {
    let tenants = tenants.iter().map(|(name, right)| (TenantId::new(name).expect("a name"), [*right].into())).collect();
    Arc::new(VerifiedCredential {
        name: "token".into(),
        token_expires: None,
        account: None,
        grants: AccessGrants { tenants, ..AccessGrants::default() },
    })
}

fn caller(tenants: &[(&str, TenantRight)], headers: &HeaderMap, user: Option<&str>) -> RequestCaller {
    RequestCaller::verified(credential(tenants), Arc::new(|| None), headers, user)
}

fn admit(caller: &RequestCaller, right: TenantRight) -> Result<String, TenancyError> {
    let limits = LimitTable::default();
    Ok(match right {
        Read => join_tenants(&admit_reads(&limits, caller)?),
        Write => admit_write(&limits, caller)?.tenant().to_string(),
        Edit => admit_edit(&limits, caller)?.tenant().to_string(),
        Manage => admit_manage(&limits, caller)?.tenant().to_string(),
    })
}

#[track_caller]
fn check(caller: RequestCaller, right: TenantRight, want: Result<&str, &str>) {
    match (admit(&caller, right), want) {
        (Ok(got), Ok(want)) => assert_eq!(got, want),
        (Err(got), Err(want)) => assert!(got.to_string().contains(want), "{got}"),
        (got, want) => panic!("got {got:?}, want {want:?}"),
    }
}

#[test]
fn a_trusted_caller_names_any_tenant() {
    let trusted = |values: &[&[u8]]| RequestCaller::trusted(&headers(values));
    for right in [Read, Write, Edit, Manage] {
        check(trusted(&[]), right, Ok("anonymous"));
        check(trusted(&[b""]), right, Ok("anonymous"));
        check(trusted(&[b" "]), right, Ok("anonymous"));
        check(trusted(&[b"org-env"]), right, Ok("org-env"));
        check(trusted(&[b"a/b"]), right, Err("'/'"));
        check(trusted(&[b"a||b"]), right, Err("empty"));
        check(trusted(&[b"\xff"]), right, Err("not text"));
    }
    check(trusted(&[b"b|a|b"]), Read, Ok("a|b"));
    check(trusted(&[b"a|b"]), Write, Err("2 tenants"));
    check(trusted(&[["a"; 101].join("|").as_bytes()]), Read, Err("the limit is 100"));
}

#[test]
fn the_header_chooses_among_the_tenants_of_a_credential() {
    let several = |values: &[&[u8]], user| caller(&[("a", Read), ("b", Read), ("c", Write)], &headers(values), user);
    check(several(&[b"b|a"], None), Read, Ok("a|b"));
    check(several(&[b"a|c"], None), Read, Err("lacks the right read for tenant c"));
    check(several(&[b"a"], None), Write, Err("lacks the right write"));
    check(several(&[b"c"], None), Manage, Err("lacks the right manage"));
    check(several(&[b"a", b"x"], None), Read, Err("more than once"));
    check(several(&[], None), Read, Err("choose"));
    check(several(&[], Some("b")), Read, Ok("b"));
    check(several(&[b"a"], Some("b")), Read, Ok("a"));
    check(caller(&[("a", Read)], &headers(&[]), Some("someone")), Read, Ok("a"));
    check(caller(&[("*", Read)], &headers(&[b"a"]), None), Read, Err("lacks"));
    check(caller(&[], &headers(&[]), None), Read, Err("no tenant"));
}

#[test]
fn all_tenants_are_those_that_the_credential_may_read() {
    let mut all = HeaderMap::new();
    all.insert("x-ouro-all-tenants", HeaderValue::from_static("true"));
    let tenants = [("a", Read), ("b", Read), ("c", Write)];
    check(caller(&tenants, &all, None), Read, Ok("a|b"));
    check(caller(&tenants, &all, None), Write, Err("choose"));
    check(caller(&[], &all, None), Read, Err("no tenant"));
}

#[test]
fn a_recheck_uses_the_current_rights() {
    let recheck = |current: Option<Arc<VerifiedCredential>>| {
        let lookup = Arc::new(move || current.clone());
        let caller = RequestCaller::verified(credential(&[("a", Read)]), lookup, &HeaderMap::new(), None);
        caller.recheck(&TenantId::new("a").expect("a name"), Read).map_err(|error| error.reason())
    };
    assert_eq!(recheck(Some(credential(&[("a", Read)]))), Ok(()));
    assert_eq!(recheck(Some(credential(&[("b", Read)]))), Err(model::Reason::Forbidden));
    assert_eq!(recheck(None), Err(model::Reason::Unauthenticated));
}

/// Texts that resemble the name `py`.
fn forged_names() -> impl Strategy<Value = String> {
    let parts =
        ["py", "py", "py|", "|", "pycon", "PY", "Py", "..", ".", "/", "*", ",", " ", "%7C", "ру", "ｐｙ", "\u{200b}"];
    prop::collection::vec(prop::sample::select(parts.to_vec()), 0..4).prop_map(|parts| parts.concat())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 4000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn no_header_reaches_another_tenant(
        values in prop::collection::vec(forged_names(), 0..3),
        user in prop::option::of(forged_names()),
        granted in prop::sample::select(vec![Read, Write, Edit, Manage]),
    ) {
        let bytes: Vec<&[u8]> = values.iter().map(String::as_bytes).collect();
        let caller = caller(&[("py", granted)], &headers(&bytes), user.as_deref());
        let is_own = |value: &String| value.trim_ascii().is_empty() || value.split('|').all(|name| name == "py");
        for right in [Read, Write, Edit, Manage] {
            let is_granted = right == granted || (right, granted) == (Edit, Manage);
            let is_allowed = is_granted && values.len() < 2 && values.iter().all(is_own);
            prop_assert_eq!(admit(&caller, right).ok(), is_allowed.then(|| "py".to_owned()));
        }
    }
}
