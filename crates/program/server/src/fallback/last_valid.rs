//! Finds the settings that were valid last: in a copy on the process's own disk, or else at running members.
//!
//! Defaults never take the place of invalid limits. They could refuse rows that agents do not send again.

use super::checked_load::{has_content, load_usable};
use crate::settings::OuroSettings;
use identity::OwnIdentity;
use mesh::LimitOffer;
use model::Role;
use serde::{Deserialize, Serialize};
use settings::{SettingsExcerpt, SettingsSources};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::time::{Instant, sleep};

const LIMIT_KEYS: &[&str] = &["limits", "tenants", "limit_templates"];
/// A correction of these keys needs no restart. Only they are passed between members.
pub const RELOADED_KEYS: &[&str] = &["limits", "tenants", "limit_templates", "access.groups", "access.tokens"];

/// The seeds may be starting at the same time.
const MAX_SEED_WAIT: Duration = Duration::from_secs(15);
const SEED_RETRY_DELAY: Duration = Duration::from_secs(1);

/// Sources that a process may be able to start from.
pub struct FallbackCandidate {
    pub description: String,
    pub sources: SettingsSources,
}

/// Can be read from a file whose other keys are invalid.
#[derive(Serialize, Deserialize)]
struct DataFolderSetting {
    data: PathBuf,
}

/// Where the copy of the settings file is kept. `None` for roles that have no data folder of their own.
pub fn copy_path(data: &Path, sources: &SettingsSources, role: Option<Role>) -> Option<PathBuf> {
    let extension = sources.file_path()?.extension()?;
    matches!(role, None | Some(Role::Ingester)).then(|| data.join("last-valid-settings").with_extension(extension))
}

/// The candidates that keep most of the settings file come first.
pub fn find_on_disk(sources: &SettingsSources, role: Option<Role>) -> Vec<FallbackCandidate> {
    let setting = sources.load_checked(&DataFolderSetting { data: OuroSettings::default().data }, Ok).ok();
    let path = setting.and_then(|setting| copy_path(&setting.data, sources, role));
    let Some(path) = path.filter(|path| has_content(path)) else { return Vec::new() };

    let copy = sources.clone().with_file(Some(&path));
    let Ok(excerpt) = copy.read_excerpt(RELOADED_KEYS) else { return Vec::new() };
    let origin = path.display().to_string();
    let mut candidates = Vec::from(replace_reloaded_keys(sources, &excerpt, &origin));
    candidates.push(FallbackCandidate { description: origin, sources: copy });
    candidates
}

/// Returns `None` at once if the mistake is in a key that members do not pass on.
pub fn ask_members(sources: &SettingsSources, role: Role) -> Option<Vec<FallbackCandidate>> {
    let rest = sources.clone().with_replaced_keys(RELOADED_KEYS, SettingsExcerpt::default());
    let OuroSettings { cluster, tls, .. } = load_usable(&rest, Some(role)).ok()?;
    let identity = OwnIdentity::open(&tls, &cluster.name, role).ok()?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
    let offers = runtime.block_on(wait_for_offers(&cluster, &identity));

    let to_candidates = |LimitOffer { address, role, encoded }| {
        let excerpt = serde_json::from_slice(&encoded).ok()?;
        Some(replace_reloaded_keys(sources, &excerpt, &format!("the {role} at {address}")))
    };
    Some(offers.into_iter().filter_map(to_candidates).flatten().collect())
}

async fn wait_for_offers(cluster: &cluster::ClusterSettings, identity: &OwnIdentity) -> Vec<LimitOffer> {
    let deadline = Instant::now() + MAX_SEED_WAIT;
    loop {
        let offers = mesh::fetch_seed_limits(cluster, identity).await;
        if !offers.is_empty() || cluster.seeds.is_empty() || Instant::now() >= deadline {
            return offers;
        }
        sleep(SEED_RETRY_DELAY).await;
    }
}

/// A mistake in limits alone must not bring back a token that the same edit removes.
fn replace_reloaded_keys(sources: &SettingsSources, excerpt: &SettingsExcerpt, origin: &str) -> [FallbackCandidate; 2] {
    [(LIMIT_KEYS, "limits"), (RELOADED_KEYS, "limits, groups and tokens")].map(|(keys, what)| FallbackCandidate {
        description: format!("a copy of the {what} from {origin}"),
        sources: sources.clone().with_replaced_keys(keys, excerpt.clone()),
    })
}
