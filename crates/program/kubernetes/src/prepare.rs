//! `ouro kubernetes prepare`: the hook before an install, an upgrade and a rollback.
//!
//! `revision` has the new objects beside those that exist. Three checks can refuse it, before anything is changed:
//! `fixed_values`, `pod_check` and `bucket`. The last two run this program with the `pod_inputs` of the new pods.
//! The hook then saves certificates and its token, runs `drain` and `field_owners`, and records the accepted settings.

mod bucket;
mod drain;
mod field_owners;
mod fixed_values;
mod pod_check;
mod pod_inputs;
mod revision;
mod sandbox;

pub use bucket::{BucketOwnerArgs, print_bucket_owner};

use crate::api::NamespaceApi;
use crate::api::ObjectKind::{ConfigMap, Secret};
use crate::object::{name_of, secret_data};
use anyhow::{Context, ensure};
use control::credentials::SecretToken;
use drain::PlannedDrain;
use revision::{ACCEPTED_SUFFIX, NewRevision, SETTINGS_KEY};
use serde_json::{Value, json};
use std::path::PathBuf;
use std::time::SystemTime;

const REFUSAL: &str = "this revision is refused, and nothing was changed";

#[derive(Debug, clap::Args)]
pub struct PrepareArgs {
    /// The ConfigMap in which the chart describes the new revision.
    #[arg(long, value_name = "NAME")]
    plan: String,
    /// Folder for copies of the pods' files.
    #[arg(long, value_name = "FOLDER")]
    scratch: PathBuf,
    #[command(flatten)]
    api: NamespaceApi,
}

pub async fn prepare_revision(PrepareArgs { plan, scratch, api }: PrepareArgs) -> anyhow::Result<()> {
    let revision = NewRevision::fetch(&api, &plan).await?;
    refuse_for(&fixed_values::find_changes(&revision))?;
    let secrets = plan_secrets(&revision).context(REFUSAL)?;
    if revision.plan.check {
        let objects = revision.objects_of_pods(&secrets);
        refuse_for(&pod_check::find_problems(&revision, &objects, &scratch)?)?;
        refuse_for(bucket::find_problem(&revision, &objects, &scratch)?.as_slice())?;
    }
    let drain = PlannedDrain::for_revision(&revision, &api.namespace).context(REFUSAL)?;

    for secret in &secrets {
        api.save(Secret, secret).await?;
        println!("saved the Secret {}", name_of(secret));
    }
    if let Some(drain) = drain {
        drain.run(&scratch)?;
    }
    field_owners::return_fields_to_helm(&api, &revision).await?;
    record_settings(&api, &revision).await
}

fn refuse_for(problems: &[String]) -> anyhow::Result<()> {
    let list: String = problems.iter().map(|problem| format!("\n- {}", problem.replace('\n', "\n  "))).collect();
    ensure!(problems.is_empty(), "{REFUSAL}:{list}");
    Ok(())
}

/// Returns the certificates that are due, and the hooks' token if it is missing.
fn plan_secrets(revision: &NewRevision) -> anyhow::Result<Vec<Value>> {
    let NewRevision { plan, objects, .. } = revision;
    let certificates = plan.certificates.as_ref().map(|policy| policy.issue_due(objects, SystemTime::now()));
    let mut secrets = certificates.transpose()?.unwrap_or_default();
    if let Some(token) = &plan.own_token
        && objects.text(Secret, &token.secret, &token.key).is_none()
    {
        let data = secret_data(&[(&token.key, SecretToken::generate().expose())]);
        secrets.push(objects.with_data(Secret, &token.secret, &plan.release, data));
    }
    Ok(secrets)
}

/// Pods start from these copies if their own settings are broken by an edit that no hook has checked.
async fn record_settings(api: &NamespaceApi, revision: &NewRevision) -> anyhow::Result<()> {
    let NewRevision { plan, objects, .. } = revision;
    for name in &plan.recorded_settings {
        let data = json!({SETTINGS_KEY: revision.new_settings_text(name)});
        let copy = format!("{name}{ACCEPTED_SUFFIX}");
        if objects.get(ConfigMap, &copy).is_none_or(|existing| existing["data"] != data) {
            api.save(ConfigMap, &objects.with_data(ConfigMap, &copy, &plan.release, data)).await?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
