//! Reads Prometheus rule files: `FOLDER/TENANT/*.yaml`.

mod check;
mod exact;
mod expression;
mod format;
pub mod yaml;

pub use check::{GroupOrigin, MAX_GROUP_REGEX_SIZE, MAX_LOADED_REGEX_SIZE, MAX_NAME_BYTES};
pub use format::{GroupText, NamespaceTexts, RuleText};

use crate::error::RulerError;
use crate::group::{GroupSource, RuleGroup, find_name_conflicts};
use model::{RuleLanguage, TenantId};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// Larger files are rejected. A ConfigMap has at most 1 MiB.
const MAX_FILE: u64 = 4 << 20;

/// A file by its tenant and its name within the tenant's folder.
pub type RuleFileName = (TenantId, String);
/// The text of a file, or why it cannot be read.
pub(crate) type RuleFileText = Result<Arc<str>, String>;

/// The texts of all rule files.
#[derive(Debug, Default, PartialEq)]
pub struct RuleFileTexts {
    pub files: BTreeMap<RuleFileName, RuleFileText>,
    /// Folders that cannot be read. Rules from them stay active.
    pub unread: Vec<String>,
    /// Files and folders that belong to no tenant.
    pub misplaced: Vec<String>,
}

/// Reads all rule files. An empty folder name means no rules. Names that begin with a dot are skipped: Kubernetes keeps
/// the files of a ConfigMap in such a folder, replaces it as a whole, and links to it.
pub fn read_folder(folder: &Path) -> RuleFileTexts {
    let mut texts = RuleFileTexts::default();
    if folder.as_os_str().is_empty() {
        return texts;
    }
    for path in list_folder(folder, &mut texts.unread) {
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or("");
        if !path.is_dir() {
            if is_rule_file(&path) {
                let why = "a rule file belongs in the folder of its tenant";
                texts.misplaced.push(format!("{}: {why}, as {}/TENANT/{name}", path.display(), folder.display()));
            }
            continue;
        }
        match TenantId::new(name) {
            Ok(tenant) => {
                for file in list_folder(&path, &mut texts.unread) {
                    read_into(&mut texts, &tenant, &file);
                }
            }
            Err(error) => texts.misplaced.push(format!("{}: {error}", path.display())),
        }
    }
    texts
}

fn read_into(texts: &mut RuleFileTexts, tenant: &TenantId, file: &Path) {
    let Some(name) = file.file_name().and_then(|name| name.to_str()) else { return };
    if is_rule_file(file) && !file.is_dir() {
        texts.files.insert((tenant.clone(), name.to_owned()), read_text(file));
    }
}

fn is_rule_file(file: &Path) -> bool {
    let ending = file.extension().and_then(|ending| ending.to_str()).unwrap_or("").to_ascii_lowercase();
    matches!(ending.as_str(), "yaml" | "yml" | "rules" | "json")
}

pub(crate) fn read_text(file: &Path) -> Result<Arc<str>, String> {
    let size = std::fs::metadata(file).map_err(|e| e.to_string())?.len();
    if size > MAX_FILE {
        return Err(format!("the file has {size} bytes; the limit is {MAX_FILE}"));
    }
    let bytes = std::fs::read(file).map_err(|e| e.to_string())?;
    settings::decode_text(&bytes).map(Arc::from).map_err(|e| e.to_string())
}

/// Lists a folder in order. A folder that cannot be read is added to `unread`.
fn list_folder(folder: &Path, unread: &mut Vec<String>) -> Vec<PathBuf> {
    let read = || {
        let mut paths = Vec::new();
        for entry in std::fs::read_dir(folder)? {
            let entry = entry?;
            if !entry.file_name().as_encoded_bytes().starts_with(b".") {
                paths.push(entry.path());
            }
        }
        paths.sort();
        Ok(paths)
    };
    read().unwrap_or_else(|error: std::io::Error| {
        unread.push(format!("{}: {error}", folder.display()));
        Vec::new()
    })
}

/// Returns the valid groups of a rule file, and its mistakes. `interval` is the default of its groups.
pub fn parse_groups(
    (tenant, file): &RuleFileName,
    text: &RuleFileText,
    interval: Duration,
) -> (Vec<Arc<RuleGroup>>, Vec<RulerError>) {
    let place = format!("rule file {file} of {tenant}");
    let origin = GroupOrigin { tenant, source: GroupSource::File, file, place, interval };
    let mut checked = check::CheckedFile::default();
    let text = text.as_ref().map_err(|why| origin.failure(why));
    let mistakes = text.and_then(|text| origin.add_valid_groups(text, &mut checked)).err();
    (checked.groups.into_iter().map(|(group, _)| group).collect(), mistakes.unwrap_or_default())
}

/// Returns the mistakes for which a ruler would leave out files or rules of this folder.
pub fn check_folder(folder: &Path, interval: Duration) -> Vec<String> {
    let texts = read_folder(folder);
    let mut mistakes = Vec::new();
    let mut by_tenant: BTreeMap<&TenantId, Vec<Arc<RuleGroup>>> = BTreeMap::new();
    for (name, text) in &texts.files {
        let (groups, errors) = parse_groups(name, text, interval);
        by_tenant.entry(&name.0).or_default().extend(groups);
        mistakes.extend(errors.iter().map(RulerError::to_string));
    }

    for (tenant, groups) in by_tenant {
        for why in find_name_conflicts(&groups).values() {
            mistakes.push(format!("rule files of {tenant}: {why}"));
        }
    }
    mistakes
}

/// A rule file that the configuration API would accept, apart from the limits of its tenant.
pub struct LintedFile {
    /// The file's `namespace`, or its name without the extension.
    pub namespace: String,
    pub groups: Vec<GroupText>,
    pub warnings: Vec<String>,
}

/// Checks a file for the API of Mimir (`Metrics`) or Loki (`Logs`). The error has a line for each mistake.
pub fn lint_file(path: &Path, api: RuleLanguage) -> Result<LintedFile, RulerError> {
    lint_text(path, &read_text(path).map_err(|why| RulerError::File { place: path.display().to_string(), why })?, api)
}

/// Like [`lint_file`], with the text of the file.
pub fn lint_text(path: &Path, text: &str, api: RuleLanguage) -> Result<LintedFile, RulerError> {
    let tenant = &TenantId::anonymous();
    let file = &*path.file_stem().unwrap_or_default().to_string_lossy();
    let origin = GroupOrigin {
        tenant,
        source: GroupSource::Api(api),
        file,
        place: path.display().to_string(),
        interval: Duration::ZERO,
    };
    let checked = origin.parse_file(text)?;
    Ok(LintedFile {
        namespace: checked.namespace.unwrap_or_else(|| file.to_owned()),
        warnings: checked.groups.iter().flat_map(|(group, _)| group.warnings.clone()).collect(),
        groups: checked.groups.into_iter().map(|(_, text)| text).collect(),
    })
}

#[cfg(test)]
mod tests;
