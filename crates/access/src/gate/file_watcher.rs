//! Applies changes of tokens and groups in the settings file, and in the tokens' own files, while the process runs.

use crate::gate::configured::ConfiguredAccess;
use crate::gate::credential_store::CredentialStore;
use crate::gate::settings::AccessSettings;
use control::credentials::GroupMapping;
use serde::{Deserialize, Serialize};
use settings::{SettingsError, SettingsSources};
use std::collections::BTreeMap;
use std::time::Duration;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct ReloadableAccess {
    access: AccessSettings,
    limit_templates: BTreeMap<String, serde_json::Value>,
}

pub struct AccessFileWatcher {
    sources: SettingsSources,
    /// The last valid settings, and the content of their file at the last check.
    settings: AccessSettings,
    content: Option<Vec<u8>>,
    last_read: Option<ConfiguredAccess>,
    store: CredentialStore,
}

impl AccessFileWatcher {
    pub fn new(sources: SettingsSources, settings: AccessSettings, store: CredentialStore) -> AccessFileWatcher {
        AccessFileWatcher { sources, settings, content: None, last_read: None, store }
    }

    pub async fn run(mut self) {
        while let Ok(watcher) = tokio::task::spawn_blocking(|| self.check_files()).await {
            self = watcher;
            if self.last_read.as_ref() == Some(&*self.store.table().configured) {
                node::sleep_aligned(CHECK_INTERVAL).await;
            } else {
                // The writer of a change gets the whole interval to finish.
                tokio::time::sleep(CHECK_INTERVAL).await;
            }
        }
    }

    /// Applies a change once two checks in a row have seen it. A half-written file would cause 401, after which agents
    /// drop their data.
    fn check_files(mut self) -> AccessFileWatcher {
        self.reload_settings();
        let read = ConfiguredAccess::read(&self.settings);
        let before = self.store.table().configured.clone();
        if self.last_read.as_ref() == Some(&read) && read != *before {
            read.log_problems();
            audit_changes("token", &before.tokens, &read.tokens, |token| token.scope.to_string());
            audit_changes("group", &before.groups, &read.groups, GroupMapping::to_string);
            self.store.replace_configured(read.clone());
        }
        self.last_read = Some(read);
        self
    }

    fn reload_settings(&mut self) {
        let content = self.sources.file_path().and_then(|path| std::fs::read(path).ok());
        if content == self.content {
            return;
        }
        self.content = content;
        match self.load_settings() {
            Ok(settings) => self.settings = settings,
            Err(why) => tracing::error!(%why, "tokens and groups stay as they are: the settings file is invalid"),
        }
    }

    fn load_settings(&self) -> Result<AccessSettings, SettingsError> {
        self.sources.load_checked(&ReloadableAccess::default(), |ReloadableAccess { access, limit_templates }| {
            access.check(&|name| limit_templates.contains_key(name)).map(|()| access)
        })
    }
}

fn audit_changes<T: PartialEq>(
    kind: &str,
    before: &BTreeMap<String, T>,
    now: &BTreeMap<String, T>,
    describe: fn(&T) -> String,
) {
    for name in before.keys().filter(|name| !now.contains_key(*name)) {
        telemetry::audit(&format!("{kind} removed"), "settings", format_args!("{name}"));
    }
    for (name, value) in now.iter().filter(|(name, value)| before.get(*name) != Some(value)) {
        telemetry::audit(&format!("{kind} set"), "settings", format_args!("{name}: {}", describe(value)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use control::credentials::{CredentialKind, SecretToken};

    #[test]
    fn tokens_follow_their_files() {
        let folder = tempfile::tempdir().expect("a folder");
        let settings = folder.path().join("ouro.yaml");
        let file = folder.path().join("token");
        let store = CredentialStore::new(
            &AccessSettings::default(),
            transport::link::select_per_request(|| None),
            Default::default(),
        );
        let sources = SettingsSources::default().with_file(Some(&settings));
        let mut watcher = AccessFileWatcher::new(sources, AccessSettings::default(), store.clone());
        let tokens = [SecretToken::generate(), SecretToken::generate()];
        let valid = format!("access: {{tokens: {{agent: {{file: {file:?}, admin: true}}}}}}");
        for (what, path, text, checks, want) in [
            ("no file yet", &settings, valid.as_str(), 2, [false, false]),
            ("saved on Windows", &file, &format!("\u{feff}{}\r\n", tokens[0].expose()), 2, [true, false]),
            ("while it is written", &settings, "", 1, [true, false]),
            ("complete again", &settings, &valid, 1, [true, false]),
            ("invalid settings", &settings, "access: [", 2, [true, false]),
            ("replaced", &file, tokens[1].expose(), 2, [false, true]),
            ("emptied", &file, "", 2, [false, false]),
        ] {
            std::fs::write(path, text).expect("written");
            watcher = (0..checks).fold(watcher, |watcher, _| watcher.check_files());
            assert_eq!(
                tokens.each_ref().map(|token| store.table().find(CredentialKind::Token, &token.hash()).is_some()),
                want,
                "{what}"
            );
        }
    }
}
