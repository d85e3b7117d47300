//! Checks that changed `objects` values still lead to the installation's bucket, or to a copy of it.

use super::pod_inputs::{PodInputs, PodResolver};
use super::revision::{NEXT_SUFFIX, NewRevision};
use super::sandbox::PodSandbox;
use crate::object::{FileObjects, component_of, text_at};
use integrity::ownership::OwnerMarker;
use objects::{ObjectStorage, ObjectStorageSettings};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use settings::SettingsSources;
use std::path::{Path, PathBuf};

/// An annotation of the StatefulSets: a hash of all values and Secrets that decide which bucket the pods reach.
const STORE_HASH: &str = "/metadata/annotations/ouro~1store";
/// Parts of the names of options and variables with a key. Without one, pods use the identity of their ServiceAccount or
/// node, which the hook does not have.
const KEY_WORDS: [&str; 7] = [
    "access_key",
    "account_key",
    "service_account",
    "application_credentials",
    "client_secret",
    "sas_",
    "skip_signature",
];
const OWNER_CONFIG: &str = "/etc/ouro/objects.yaml";

#[derive(Debug, clap::Args)]
pub struct BucketOwnerArgs {
    /// Settings file with only the section `objects`.
    #[arg(long)]
    config: PathBuf,
}

#[derive(Default, Serialize, Deserialize)]
struct ObjectsSection {
    objects: ObjectStorageSettings,
}

/// Prints the id of the owner as JSON, or `null`.
pub async fn print_bucket_owner(args: BucketOwnerArgs) -> anyhow::Result<()> {
    let sources = SettingsSources::default().with_file(Some(&args.config)).with_environment();
    let ObjectsSection { objects } = sources.load()?;
    let store = ObjectStorage::open(&objects, Path::new(""))?;
    store.probe().await?;
    println!("{}", json!(OwnerMarker::read(&store).await?.owner()));
    Ok(())
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum BucketState {
    Owned(String),
    Unowned,
    Unreachable(String),
    /// Only the pods can look: the store is their volume, or they use their own identity.
    Unknown,
}

/// What is known of the installation that the revision continues.
struct PreviousStore {
    /// The values or Secrets differ in any way.
    is_changed: bool,
    /// The URL, endpoint or account differs.
    is_moved: bool,
    /// An ingester is ready, so the installation has reached its bucket.
    has_worked: bool,
}

pub fn find_problem(revision: &NewRevision, objects: &FileObjects, scratch: &Path) -> anyhow::Result<Option<String>> {
    let Some(set) = revision.new_sets().next() else { return Ok(None) };
    let pod = &set["spec"]["template"];
    let inputs = PodResolver { objects, later_secrets: &revision.plan.later_secrets }.resolve(pod);
    let section = |settings: Value| settings["objects"].clone();
    let new = revision.settings_of(pod, NEXT_SUFFIX).map(section).unwrap_or_default();
    let Some(old) = revision.previous_settings(pod).map(section) else {
        // The store may start together with a new release.
        if let BucketState::Unreachable(why) = read_bucket(&inputs, &new, scratch)? {
            println!("warning: the pods will wait until they can use {}: {why}", text_at(&new, "/url"));
        }
        return Ok(None);
    };
    let previous = PreviousStore {
        is_changed: old != new
            || revision.live_sets.iter().any(|live| text_at(live, STORE_HASH) != text_at(set, STORE_HASH)),
        is_moved: location_of(&old) != location_of(&new),
        has_worked: revision.ready_pod(component_of(set)).is_some(),
    };
    // Other changes, such as larger volumes, must be possible while the store is down.
    if !previous.is_changed {
        return Ok(None);
    }
    let new_state = read_bucket(&inputs, &new, scratch)?;
    let old_state = if previous.is_moved { read_bucket(&inputs, &old, scratch)? } else { new_state.clone() };
    let advice = "If it is the right bucket, set hooks.check=false";
    let why = previous.judge(&old_state, &new_state);
    Ok(why.map(|why| format!("objects.url is {}, but {why}. {advice}", text_at(&new, "/url"))))
}

impl PreviousStore {
    /// Returns why the new bucket is refused.
    fn judge(&self, old: &BucketState, new: &BucketState) -> Option<String> {
        let has_rows = match old {
            BucketState::Owned(_) => true,
            BucketState::Unowned => false,
            BucketState::Unreachable(_) | BucketState::Unknown => self.has_worked,
        };
        let why = match (old, new) {
            (_, BucketState::Unreachable(why)) => return Some(format!("these values cannot reach it: {why}")),
            (BucketState::Owned(own), BucketState::Owned(other)) if own != other => {
                "it belongs to another installation"
            }
            (_, BucketState::Unowned) if has_rows => {
                "the installation's rows are in another bucket. Copy all objects first, with control/owner.json"
            }
            (_, BucketState::Unknown) if has_rows && self.is_moved => {
                "the installation's rows were elsewhere, and only the pods can see whether they were copied"
            }
            _ => return None,
        };
        Some(why.to_owned())
    }
}

fn read_bucket(inputs: &PodInputs, section: &Value, scratch: &Path) -> anyhow::Result<BucketState> {
    let url = text_at(section, "/url");
    let options = section["options"].as_object().into_iter().flat_map(|options| options.keys());
    let mut names = options.chain(inputs.variables.keys().filter(|name| is_store_variable(name)));
    if url.is_empty() || url.starts_with("file:") || !names.any(|name| has_word(name, &KEY_WORDS)) {
        return Ok(BucketState::Unknown);
    }
    let sandbox = PodSandbox::create(inputs, scratch)?;
    sandbox.write_file(OWNER_CONFIG, json!({"objects": section}).to_string().as_bytes())?;
    let output = sandbox.run(&["kubernetes", "owner", "--config", OWNER_CONFIG])?;
    if !output.is_success {
        return Ok(BucketState::Unreachable(output.stderr.trim_start_matches("ouro: ").to_owned()));
    }
    let owner: Value = serde_json::from_str(&output.stdout)?;
    Ok(if owner.is_null() { BucketState::Unowned } else { BucketState::Owned(owner.to_string()) })
}

fn location_of(section: &Value) -> Vec<&str> {
    let options = section["options"].as_object().into_iter().flatten();
    let servers = options.filter(|(name, _)| has_word(name, &["endpoint", "account_name"]));
    let texts = servers.filter_map(|(_, value)| value.as_str()).chain([text_at(section, "/url")]);
    texts.map(|text| text.trim_end_matches('/')).collect()
}

fn is_store_variable(name: &str) -> bool {
    ["OURO_OBJECTS__", "AWS_", "GOOGLE_", "AZURE_"].iter().any(|prefix| name.starts_with(prefix))
}

fn has_word(name: &str, words: &[&str]) -> bool {
    words.iter().any(|word| name.to_ascii_lowercase().contains(word))
}

#[cfg(test)]
mod tests {
    use super::BucketState::{Owned, Unknown, Unowned, Unreachable};
    use super::*;

    #[test]
    fn a_moved_bucket_needs_the_same_owner() {
        let [own, other, down] = [Owned("a".into()), Owned("b".into()), Unreachable("403".into())];
        for (old, new, has_worked, expected) in [
            (&own, &own, true, ""),
            (&own, &other, false, "another installation"),
            (&own, &Unowned, false, "Copy all objects"),
            (&own, &down, true, "cannot reach it: 403"),
            (&down, &own, true, ""),
            (&down, &Unowned, true, "Copy all objects"),
            (&Unknown, &Unknown, true, "only the pods"),
            // The first install had a wrong URL.
            (&down, &Unowned, false, ""),
            (&Unknown, &Unknown, false, ""),
            (&Unowned, &Unowned, true, ""),
        ] {
            let why =
                PreviousStore { is_changed: true, is_moved: true, has_worked }.judge(old, new).unwrap_or_default();
            assert!(why.contains(expected) && why.is_empty() == expected.is_empty(), "{old:?} to {new:?}: {why}");
        }
        assert_eq!(
            PreviousStore { is_changed: true, is_moved: false, has_worked: true }.judge(&Unknown, &Unknown),
            None
        );
    }

    #[test]
    fn a_store_without_keys_is_not_contacted() {
        let mut inputs = PodInputs::default();
        inputs.variables.insert("MAIL_CLIENT_SECRET".into(), "a".into());
        let with_role = json!({"url": "s3://b", "options": {"role_arn": "r", "web_identity_token_file": "/t"}});
        for section in [with_role, Value::Null, json!({"url": "file:///data", "options": {"access_key_id": "a"}})] {
            assert_eq!(read_bucket(&inputs, &section, Path::new("/nowhere")).expect("nothing runs"), Unknown);
        }
    }
}
