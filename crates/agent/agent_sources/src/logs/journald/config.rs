//! The section `journal`, of a job or of the agent.

use super::folders::JournalFolder;
use super::matches::FieldMatches;
use agent_core::config::ConfigValue;
use model::Labels;
use std::time::Duration;

/// As in Promtail.
const DEFAULT_MAX_AGE: Duration = Duration::from_hours(7);
/// The label `job` of the built-in job, as in the usual configuration of Promtail.
const BUILT_IN_JOB_LABEL: &str = "systemd-journal";

#[derive(Debug, Clone)]
pub struct JournalConfig {
    pub labels: Labels,
    pub(super) folders: Vec<JournalFolder>,
    /// How far back the first start reads.
    pub(super) max_age: Duration,
    /// The job of Promtail whose cursor counts if there is none under this job's name.
    pub(super) legacy_job_name: Option<String>,
    /// Whether a line is all fields as JSON, instead of the message.
    pub(super) is_json: bool,
    pub(super) matches: FieldMatches,
    /// The built-in job chooses labels itself, and is silent on a host without a journal.
    pub(super) is_built_in: bool,
}

impl JournalConfig {
    pub fn read(section: &ConfigValue<'_>) -> JournalConfig {
        let folder = section.get("path").path().map(|path| vec![JournalFolder { path, is_volatile: false }]);
        // Promtail prints an absent age as an empty text.
        let max_age = section.get("max_age").non_empty_text().and_then(|_| section.get("max_age").duration());
        JournalConfig {
            labels: section.get("labels").labels(),
            folders: folder.unwrap_or_else(JournalFolder::defaults),
            legacy_job_name: section.get("legacy_job_name").non_empty_text().map(str::to_owned),
            max_age: max_age.filter(|age| !age.is_zero()).unwrap_or(DEFAULT_MAX_AGE),
            is_json: section.get("json").boolean().unwrap_or(false),
            matches: section.get("matches").parse().unwrap_or_default(),
            is_built_in: false,
        }
    }

    pub fn built_in(section: &ConfigValue<'_>) -> JournalConfig {
        let config = JournalConfig::read(section);
        let labels = config.labels.with("job", config.labels.get("job").unwrap_or(BUILT_IN_JOB_LABEL));
        JournalConfig { labels, is_built_in: true, ..config }
    }

    pub(super) fn describe_folders(&self) -> String {
        self.folders.iter().map(|folder| folder.path.display().to_string()).collect::<Vec<_>>().join(", ")
    }
}
