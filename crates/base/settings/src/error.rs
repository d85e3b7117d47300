//! The errors of loading settings.

use crate::secrets::redact_text;
use std::path::PathBuf;

/// Invalid settings. The text names the source, the key and the reason.
#[derive(Debug, thiserror::Error)]
pub enum SettingsError {
    #[error("cannot read the settings file {}: {why}", path.display())]
    File { path: PathBuf, why: String },
    #[error("settings file {}: write it as .toml, .yaml or .yml", path.display())]
    FileFormat { path: PathBuf },
    #[error("{}", redact_text(why))]
    Invalid { why: String },
}
