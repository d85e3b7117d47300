//! Keeps each valid version of the settings file: on the disk for this process's next start, and its limits in memory
//! for other members.

use super::checked_load::load_successor;
use super::last_valid::{RELOADED_KEYS, copy_path};
use crate::settings::OuroSettings;
use axum::body::Bytes;
use mesh::OfferedLimits;
use model::Role;
use node::ProcessNode;
use settings::SettingsSources;
use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;
use tokio::sync::watch;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Returns once the present file is recorded, and follows it from then on.
pub fn record_valid_settings(running: &OuroSettings, role: Option<Role>, node: &ProcessNode) -> OfferedLimits {
    let mut recorder = SettingsRecorder::new(running.clone(), node.sources().clone(), role).check_file();
    let limits = recorder.limits.subscribe();
    node.spawn_until_stop("last valid settings", async move {
        while let Ok(checked) = tokio::task::spawn_blocking(|| recorder.check_file()).await {
            recorder = checked;
            node::sleep_aligned(CHECK_INTERVAL).await;
        }
    });
    limits
}

struct SettingsRecorder {
    running: OuroSettings,
    sources: SettingsSources,
    role: Option<Role>,
    /// The content of the file at the last check.
    seen: Vec<u8>,
    limits: watch::Sender<Bytes>,
}

impl SettingsRecorder {
    fn new(running: OuroSettings, sources: SettingsSources, role: Option<Role>) -> SettingsRecorder {
        let limits = watch::Sender::new(encode_limits(&sources.at_start()).unwrap_or_default());
        SettingsRecorder { running, sources, role, seen: Vec::new(), limits }
    }

    fn check_file(mut self) -> SettingsRecorder {
        let read = || std::fs::read(self.sources.file_path()?).ok().filter(|text| !text.trim_ascii().is_empty());
        let Some(content) = read().filter(|content| *content != self.seen) else { return self };
        let is_valid = load_successor(&self.sources, &self.running, self.role).is_ok();
        let limits = encode_limits(&self.sources);
        // Each step has read the file anew.
        if read().as_ref() != Some(&content) {
            return self;
        }

        if is_valid {
            self.limits.send_replace(limits.unwrap_or_default());
            if let Some(path) = copy_path(&self.running.data, &self.sources, self.role)
                && let Err(error) = self.save_copy(&path, &content)
            {
                tracing::warn!(%error, path = %path.display(), "cannot save a copy of the settings file");
            }
        }
        self.seen = content;
        self
    }

    /// Settings may have secrets. Only its owner can read a temporary file, also after it is renamed.
    fn save_copy(&self, path: &Path, content: &[u8]) -> io::Result<()> {
        let mut file = tempfile::NamedTempFile::new_in(&self.running.data)?;
        file.write_all(content)?;
        file.as_file().sync_all()?;
        file.persist(path)?;
        Ok(())
    }
}

fn encode_limits(sources: &SettingsSources) -> Option<Bytes> {
    let excerpt = sources.read_excerpt(RELOADED_KEYS).ok()?;
    serde_json::to_vec(&excerpt).ok().map(Bytes::from)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fallback::StartSettings;
    use ingester::ClusterIdentity;
    use std::fs;
    use tenancy::ShardSetting;

    const ROLE: Option<Role> = Some(Role::Ingester);
    const GOOD: &str = "
cluster: {name: a, member: x, advertise: 'x:1', zone: old}
ingester: {placement: {control: [x]}}
objects: {options: {secret_access_key: hidden}}
limits: {shards: 3}
access: {groups: {staff: {tenants: [shop], rights: [read]}}}
";

    struct IngesterHome(tempfile::TempDir);

    impl IngesterHome {
        fn new() -> IngesterHome {
            let home = IngesterHome(tempfile::tempdir().expect("a folder"));
            fs::create_dir(home.0.path().join("raft")).expect("created");
            let settings = OuroSettings::load(&home.write_settings(GOOD), ROLE).expect("valid");
            settings.cluster_identity().record(home.0.path());
            home
        }

        fn write_settings(&self, text: &str) -> SettingsSources {
            let path = self.0.path().join("ouro.yaml");
            fs::write(&path, format!("data: {:?}{text}", self.0.path())).expect("written");
            SettingsSources::default().with_file(Some(&path))
        }

        fn start(&self, text: &str) -> Result<SettingsRecorder, String> {
            let sources = self.write_settings(text);
            let start = StartSettings::load(sources.clone(), Some(&self.0.path().join("missing.yaml")), ROLE)
                .or_else(|why| StartSettings::load_last_valid(sources, ROLE, why))?;
            Ok(SettingsRecorder::new(start.settings, start.sources, ROLE).check_file())
        }
    }

    #[test]
    fn a_start_replaces_as_little_of_an_invalid_file_as_it_can() {
        let home = IngesterHome::new();
        home.start(GOOD).expect("valid");
        let edited = GOOD.replace("zone: old", "zone: new").replace("staff", "crew");

        for (right, wrong, zone, group) in [
            ("shards: 3", "shard: 5", "new", "crew"),
            ("shards: 3", "shards: many", "new", "crew"),
            ("limits:", "tenants: {shop: {shard: 5}}\nlimits:", "new", "crew"),
            ("[read]", "[raed]", "new", "staff"),
            ("limits:", "limit:", "old", "staff"),
            ("name: a", "name: b", "old", "staff"),
            ("[x]", "[x, y, z]", "old", "staff"),
        ] {
            let SettingsRecorder { running, sources, .. } = home.start(&edited.replace(right, wrong)).expect(wrong);
            assert_eq!(
                (running.limits.shards, running.cluster.zone.as_str()),
                (ShardSetting::Fixed(3), zone),
                "{wrong}"
            );
            assert_eq!(Vec::from_iter(running.access.groups.keys()), [group], "{wrong}");
            assert!(sources.fallback_in_use().is_some(), "{wrong}: the compactor would not wait");
        }
    }

    #[test]
    fn only_limits_that_were_valid_are_used_and_offered() {
        let home = IngesterHome::new();
        let typo = GOOD.replace("shards", "shard");
        assert!(home.start(&typo).is_err(), "defaults are no fallback");

        let mut recorder = home.start(GOOD).expect("valid");
        for text in [&GOOD.replace("shards: 3", "shards: 7"), &typo] {
            home.write_settings(text);
            recorder = recorder.check_file();
        }
        let restarted = home.start(&typo).expect("has a copy");
        assert_eq!(restarted.running.limits.shards, ShardSetting::Fixed(7));
        for recorder in [recorder, restarted] {
            let offer = String::from_utf8_lossy(&recorder.limits.borrow()).into_owned();
            assert!(offer.contains(r#""limits":{"shards":7}"#) && !offer.contains("hidden"), "{offer}");
        }
    }

    #[test]
    fn without_a_fallback_only_a_recorded_name_is_enforced() {
        let home = IngesterHome::new();
        let refusal =
            |right, wrong| StartSettings::load(home.write_settings(&GOOD.replace(right, wrong)), None, ROLE).err();
        assert!(refusal("name: a", "name: b").expect("refused").starts_with(r#"cluster.name is "b", but was "a""#));
        assert_eq!(refusal("[x]", "[y]"), None);

        let path = ClusterIdentity::file_path(home.0.path());
        let record = fs::read_to_string(&path).expect("recorded");
        fs::write(&path, record.replace(r#""a""#, r#""c""#)).expect("written");
        assert_eq!(refusal("name: a", "name: b"), None, "the record is damaged");
        fs::remove_file(path).expect("removed");
        assert_eq!(refusal("name: a", "name: b"), None, "an older version has written the disk");
    }
}
