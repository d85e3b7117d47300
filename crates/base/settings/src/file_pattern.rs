//! Paths with a wildcard, as the configurations of Prometheus's programs have them.

use std::path::{Path, PathBuf};

/// Returns the files that match a path with at most one `*`, in its last part. They are sorted; there may be none.
pub fn matching_files(pattern: &Path) -> Vec<PathBuf> {
    let wanted = pattern.file_name().unwrap_or_default().to_string_lossy();
    let matches = |name: &str| {
        wanted.split_once('*').map_or(name == wanted, |(start, end)| name.starts_with(start) && name.ends_with(end))
    };
    let names =
        std::fs::read_dir(pattern.with_file_name(".")).into_iter().flatten().flatten().map(|entry| entry.file_name());
    let mut files: Vec<_> =
        names.filter(|name| matches(&name.to_string_lossy())).map(|name| pattern.with_file_name(name)).collect();
    files.retain(|file| file.is_file());
    files.sort();
    files
}
