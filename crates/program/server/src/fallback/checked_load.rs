//! Loads settings, and refuses those that contradict the disk or earlier settings.

use crate::settings::OuroSettings;
use ingester::ClusterIdentity;
use model::{InvalidSetting, Role};
use settings::SettingsSources;
use std::path::Path;

/// An empty file would stand for the defaults, which include open access.
pub fn has_content(path: &Path) -> bool {
    match std::fs::read(path) {
        Ok(bytes) => !bytes.trim_ascii().is_empty(),
        Err(error) => error.kind() != std::io::ErrorKind::NotFound,
    }
}

/// For an ingester, `check` compares the settings with what its disk has recorded.
pub(crate) fn load_for_disk(
    sources: &SettingsSources,
    role: Option<Role>,
    check: fn(&ClusterIdentity, &ClusterIdentity) -> Result<(), InvalidSetting>,
) -> Result<OuroSettings, String> {
    let settings = OuroSettings::load(sources, role).map_err(|error| error.to_string())?;
    if role == Some(Role::Ingester)
        && let Some(recorded) = ClusterIdentity::read(&settings.data)
        && let Err(why) = check(&settings.cluster_identity(), &recorded)
    {
        let file = ClusterIdentity::file_path(&settings.data);
        return Err(format!("{why} (recorded in {}); set it back, or use another data folder", file.display()));
    }
    Ok(settings)
}

/// Loads the settings of a process with `--fallback-config`, which also keeps the voters of the control group.
pub(crate) fn load_usable(sources: &SettingsSources, role: Option<Role>) -> Result<OuroSettings, String> {
    load_for_disk(sources, role, ClusterIdentity::check_same)
}

/// Loads settings that are to replace `previous`.
pub(crate) fn load_successor(
    sources: &SettingsSources,
    previous: &OuroSettings,
    role: Option<Role>,
) -> Result<OuroSettings, String> {
    let settings = load_usable(sources, role)?;
    if role.is_some() {
        settings.cluster_identity().check_same(&previous.cluster_identity()).map_err(|error| error.text)?;
    }
    Ok(settings)
}
