//! The members' certificates in `tls.mode: hook`, and `ouro kubernetes renew`.
//!
//! The Secrets, names and keys are the same as in the mode `certManager`, so either mode can continue from the other.

mod authority;

use crate::api::NamespaceApi;
use crate::api::ObjectKind::Secret;
use crate::object::{FileObjects, RELEASE_LABEL, name_of, secret_data};
use anyhow::Context;
use authority::{CertificateFacts, ReleaseAuthority};
use model::Role;
use serde::Deserialize;
use serde_json::Value;
use std::time::{Duration, SystemTime};

/// cert-manager sets this annotation on the Secrets that it renews.
const CERT_MANAGER_ANNOTATION: &str = "cert-manager.io/certificate-name";

#[derive(Debug, clap::Args)]
pub struct RenewArgs {
    #[command(flatten)]
    policy: CertificatePolicy,
    #[command(flatten)]
    api: NamespaceApi,
}

#[derive(Debug, clap::Args, Deserialize)]
pub struct CertificatePolicy {
    /// The name of the Helm release.
    #[arg(long)]
    release: String,
    /// The Secrets are NAME-ca and NAME-ROLE-tls.
    #[arg(long)]
    name: String,
    /// Each certificate has the DNS name ROLE.DOMAIN.
    #[arg(long)]
    domain: String,
    /// The validity of a certificate.
    #[arg(long, value_parser = settings::duration::parse)]
    #[serde(with = "settings::duration")]
    duration: Duration,
    /// Renew a certificate when it has less than this left.
    #[arg(long, value_parser = settings::duration::parse)]
    #[serde(with = "settings::duration")]
    renew_before: Duration,
}

pub async fn renew_certificates(RenewArgs { policy, api }: RenewArgs) -> anyhow::Result<()> {
    let names: Vec<_> = Role::ALL.map(|role| policy.secret_name(role)).into_iter().chain([policy.ca_name()]).collect();
    let mut objects = FileObjects::default();
    objects.fetch(&api, Secret, &names).await?;
    let secrets = policy.issue_due(&objects, SystemTime::now())?;
    for secret in &secrets {
        let name = name_of(secret);
        objects.get(Secret, name).with_context(|| format!("the Secret {name} is gone; `helm upgrade` creates it"))?;
    }
    for secret in &secrets {
        api.save(Secret, secret).await?;
        println!("renewed {}", name_of(secret));
    }
    if secrets.is_empty() {
        println!("no certificate is due");
    }
    Ok(())
}

impl CertificatePolicy {
    /// Returns the Secrets to save, the authority's first.
    pub fn issue_due(&self, objects: &FileObjects, now: SystemTime) -> anyhow::Result<Vec<Value>> {
        // Another issuer would have renewed its certificates by now, unless it was removed.
        let has_other_issuer = Role::ALL.into_iter().any(|role| self.is_foreign(objects, role));
        let margin = if has_other_issuer { self.renew_before / 2 } else { self.renew_before };
        let is_valid = |role| self.is_valid(objects, role, now + margin);
        let trusted = Role::ALL.map(|role| objects.text(Secret, &self.secret_name(role), "ca.crt"));
        let is_consistent = has_other_issuer || trusted.iter().all(|text| *text == trusted[0]);
        if is_consistent && Role::ALL.into_iter().all(is_valid) {
            return Ok(Vec::new());
        }
        let mut secrets = Vec::new();
        let authority = self.open_authority(objects, now)?;
        if objects.text(Secret, &self.ca_name(), "tls.crt").as_ref() != Some(&authority.certificate) {
            let pair = [authority.certificate.clone(), authority.key_pem()];
            secrets.push(self.build_secret(objects, &self.ca_name(), &authority, pair));
        }
        for (role, trusted) in Role::ALL.into_iter().zip(trusted) {
            if has_other_issuer || !is_valid(role) || trusted.as_ref() != Some(&authority.certificate) {
                let pair = authority.issue(&self.dns_name(role), now, self.duration)?;
                secrets.push(self.build_secret(objects, &self.secret_name(role), &authority, pair));
            }
        }
        Ok(secrets)
    }

    /// An existing authority keeps its key and name, so that members with old and new files accept each other.
    fn open_authority(&self, objects: &FileObjects, now: SystemTime) -> anyhow::Result<ReleaseAuthority> {
        let name = self.ca_name();
        if objects.get(Secret, &name).is_none() {
            return ReleaseAuthority::create(&format!("{} authority", self.domain), now);
        }
        let [certificate, key] = ["tls.crt", "tls.key"].map(|key| objects.text(Secret, &name, key).unwrap_or_default());
        ReleaseAuthority::open(certificate, &key, now, self.duration).with_context(|| {
            format!("the Secret {name} has no usable certificate authority; delete it, and `helm upgrade` creates one")
        })
    }

    fn is_foreign(&self, objects: &FileObjects, role: Role) -> bool {
        objects.get(Secret, &self.secret_name(role)).map(|secret| &secret["metadata"]).is_some_and(|metadata| {
            metadata["labels"][RELEASE_LABEL].is_null() || !metadata["annotations"][CERT_MANAGER_ANNOTATION].is_null()
        })
    }

    fn is_valid(&self, objects: &FileObjects, role: Role, until: SystemTime) -> bool {
        let read = |key| objects.text(Secret, &self.secret_name(role), key);
        let facts = read("tls.crt").and_then(|pem| CertificateFacts::parse(&pem));
        let is_complete = read("tls.key").is_some() && read("ca.crt").is_some();
        is_complete
            && facts.is_some_and(|facts| facts.expires > until && facts.dns_names.contains(&self.dns_name(role)))
    }

    fn build_secret(
        &self,
        objects: &FileObjects,
        name: &str,
        authority: &ReleaseAuthority,
        pair: [String; 2],
    ) -> Value {
        let [certificate, key] = &pair;
        let data = secret_data(&[("ca.crt", &authority.certificate), ("tls.crt", certificate), ("tls.key", key)]);
        let mut secret = objects.with_data(Secret, name, &self.release, data);
        if secret["type"].is_null() {
            secret["type"] = "kubernetes.io/tls".into();
        }
        if let Some(annotations) = secret.pointer_mut("/metadata/annotations").and_then(Value::as_object_mut) {
            annotations.remove(CERT_MANAGER_ANNOTATION);
        }
        secret
    }

    fn ca_name(&self) -> String {
        format!("{}-ca", self.name)
    }

    fn secret_name(&self, role: Role) -> String {
        format!("{}-{role}-tls", self.name)
    }

    fn dns_name(&self, role: Role) -> String {
        format!("{role}.{}", self.domain)
    }
}

#[cfg(test)]
mod tests;
