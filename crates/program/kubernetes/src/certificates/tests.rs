//! Which certificates are issued when, and that members accept them.

use super::*;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use identity::{NameSettings, OwnIdentity, TlsSettings};
use serde_json::json;

const DAY: Duration = Duration::from_secs(24 * 3600);

fn policy(domain: &str) -> CertificatePolicy {
    let [release, name, domain] = ["r", "o", domain].map(str::to_owned);
    CertificatePolicy { release, name, domain, duration: 90 * DAY, renew_before: 30 * DAY }
}

/// Saves what is due after so many days, and returns the number of Secrets.
fn save_due(objects: &mut FileObjects, domain: &str, days: u32) -> usize {
    let secrets = policy(domain).issue_due(objects, SystemTime::now() + days * DAY).expect("issued");
    secrets.iter().for_each(|secret| objects.insert(Secret, name_of(secret), secret.clone()));
    secrets.len()
}

fn installed() -> FileObjects {
    let mut objects = FileObjects::default();
    assert_eq!(save_due(&mut objects, "a.internal", 0), 6);
    objects
}

fn edit(objects: &mut FileObjects, name: &str, change: impl Fn(&mut Value)) {
    let mut secret = objects.get(Secret, name).expect("exists").clone();
    change(&mut secret);
    objects.insert(Secret, name, secret);
}

/// Whether a member that trusts the authority in `trusting` accepts the querier's certificate in `presenting`.
fn is_accepted(trusting: &FileObjects, presenting: &FileObjects, domain: &str) -> bool {
    let folder = tempfile::tempdir().expect("a folder");
    let files = [(trusting, "ca.crt"), (presenting, "tls.crt"), (presenting, "tls.key")];
    let [ca, certificate, key] = files.map(|(objects, key)| {
        let path = folder.path().join(key);
        std::fs::write(&path, objects.text(Secret, "o-querier-tls", key).expect("a key")).expect("written");
        path
    });
    let names = vec![NameSettings { dns: format!("querier.{domain}"), role: Role::Querier }];
    OwnIdentity::open(&TlsSettings { ca, certificate, key, names, ..Default::default() }, "ouro", Role::Querier).is_ok()
}

#[test]
fn certificates_are_renewed_when_they_are_due() {
    let mut objects = installed();
    assert!(is_accepted(&objects, &objects, "a.internal"));
    assert!(!is_accepted(&installed(), &objects, "a.internal"), "each release has its own authority");
    assert_eq!([59, 61, 62].map(|days| save_due(&mut objects, "a.internal", days)), [0, 5, 0]);
}

#[test]
fn other_names_keep_the_authority() {
    let before = installed();
    let mut after = before.clone();
    assert_eq!(save_due(&mut after, "b.internal", 0), 5);
    assert!(is_accepted(&before, &after, "b.internal"));
}

#[test]
fn only_a_damaged_secret_is_replaced() {
    let before = installed();
    for (key, text) in [("tls.crt", json!("")), ("tls.key", Value::Null), ("ca.crt", json!("YQ=="))] {
        let mut after = before.clone();
        edit(&mut after, "o-querier-tls", |secret| secret["data"][key] = text.clone());
        assert_eq!(save_due(&mut after, "a.internal", 0), 1, "{key}");
        assert!(is_accepted(&before, &after, "a.internal"));
    }
}

#[test]
fn an_expiring_authority_keeps_its_key_and_name() {
    let before = installed();
    let mut after = before.clone();
    assert_eq!(save_due(&mut after, "a.internal", 3600), 6);
    assert!(is_accepted(&after, &before, "a.internal"));
}

#[test]
fn the_secrets_of_cert_manager_are_taken_over_only_if_it_stops_renewing() {
    let mut objects = installed();
    edit(&mut objects, "o-ruler-tls", |secret| secret["metadata"]["annotations"][CERT_MANAGER_ANNOTATION] = "a".into());
    assert_eq!([61, 76, 137].map(|days| save_due(&mut objects, "a.internal", days)), [0, 5, 5]);
}

#[test]
fn the_key_format_of_cert_manager_is_read() {
    let before = installed();
    let pem = before.text(Secret, "o-ca", "tls.key").expect("a key");
    let key = rcgen::KeyPair::from_pem(&pem).expect("valid");
    // RFC 5915: version, private key, curve and public key. The private key is at a fixed offset of the PKCS #8 document.
    let curve = b"\xa0\x0a\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07\xa1\x44\x03\x42\x00";
    let sec1 = [&b"\x30\x77\x02\x01\x01\x04\x20"[..], &key.serialized_der()[36..68], curve, key.public_key_raw()];
    let label = "EC PRIVATE KEY";
    let pem = format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", BASE64.encode(sec1.concat()));
    let mut after = before.clone();
    edit(&mut after, "o-ca", |secret| secret["data"]["tls.key"] = BASE64.encode(&pem).into());
    assert_eq!(save_due(&mut after, "b.internal", 0), 5);
    assert!(is_accepted(&before, &after, "b.internal"));
}

#[test]
fn a_damaged_authority_is_never_replaced() {
    let mut objects = installed();
    let other_key = installed().get(Secret, "o-ca").expect("exists")["data"]["tls.key"].clone();
    edit(&mut objects, "o-ca", |secret| secret["data"]["tls.key"] = other_key.clone());
    let error = policy("b.internal").issue_due(&objects, SystemTime::now()).expect_err("refused");
    assert!(format!("{error:#}").contains("o-ca has no usable certificate authority"), "{error:#}");
}
