//! Finds and loads the rule files of a test file.

use super::format::RuleTestFile;
use crate::error::RulerError;
use crate::files::{self, GroupOrigin};
use crate::group::{GroupSource, RuleGroup};
use model::{RuleLanguage, TenantId};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// Returns the groups in the order of their evaluation. A pattern without a file is only a warning, as in promtool.
pub fn load_groups(
    test_path: &Path,
    file: &RuleTestFile,
    api: RuleLanguage,
    warnings: &mut Vec<String>,
) -> Result<Vec<Arc<RuleGroup>>, RulerError> {
    let tenant = &TenantId::anonymous();
    let interval = Duration::from_millis(file.step_ms() as u64);
    let mut groups = Vec::new();
    for path in find_rule_files(test_path, &file.rule_files, warnings)? {
        let place = path.display().to_string();
        let origin = GroupOrigin { tenant, source: GroupSource::Api(api), file: "", place, interval };
        let text = files::read_text(&path).map_err(|why| origin.failure(why))?;
        groups.extend(origin.parse_file(&text)?.groups.into_iter().map(|(group, _)| group));
    }
    groups.sort_by_key(|group| file.group_eval_order.iter().position(|name| *name == group.name));
    Ok(groups)
}

fn find_rule_files(
    test_path: &Path,
    patterns: &[String],
    warnings: &mut Vec<String>,
) -> Result<Vec<PathBuf>, RulerError> {
    let place = test_path.display().to_string();
    let folder = test_path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let mut paths = Vec::new();
    for pattern in patterns {
        let mut matching = settings::matching_paths(folder, Path::new(pattern))
            .map_err(|error| RulerError::File { place: place.clone(), why: format!("rule_files: {error}") })?;
        matching.retain(|path| path.is_file());
        if matching.is_empty() {
            warnings.push(format!("{place}: rule_files: no file matches {pattern}"));
        }
        for path in matching {
            if !paths.contains(&path) {
                paths.push(path);
            }
        }
    }
    Ok(paths)
}
