//! Paths with wildcards, as the configurations of Prometheus's programs have them.

use globset::Glob;
use std::path::{Path, PathBuf};

/// Returns the files and folders that match, sorted. Any part of a pattern can have `*`, `?`, `[a-z]`, and beside these
/// `{a,b}`. Relative patterns begin in `folder`.
pub fn matching_paths(folder: &Path, pattern: &Path) -> Result<Vec<PathBuf>, globset::Error> {
    let mut found = vec![folder.to_owned()];
    for part in pattern {
        let text = part.to_string_lossy();
        for parent in std::mem::take(&mut found) {
            if parent.join(part).exists() {
                found.push(parent.join(part));
            } else if text.contains(['*', '?', '[', '\\']) {
                let glob = Glob::new(&text)?.compile_matcher();
                let names = parent.join(".").read_dir().into_iter().flatten().flatten().map(|entry| entry.file_name());
                found.extend(names.filter(|name| glob.is_match(name)).map(|name| parent.join(name)));
            }
        }
    }
    found.sort();
    Ok(found)
}

/// Like [`matching_paths`], but only files. As in Go, braces match themselves. An invalid pattern matches nothing.
pub fn matching_files(pattern: &Path) -> Vec<PathBuf> {
    let escaped = pattern.to_string_lossy().replace('{', "\\{").replace('}', "\\}");
    matching_paths(Path::new(""), Path::new(&escaped)).into_iter().flatten().filter(|path| path.is_file()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_part_of_a_pattern_can_have_wildcards() {
        let root = tempfile::tempdir().expect("folder");
        let folder = root.path().join("[conf]");
        for file in
            ["top.tmpl", "a/1.tmpl", "a/2.txt", "b/3.tmpl", "b/c/4.tmpl", "b/{x}.txt"].map(|name| folder.join(name))
        {
            std::fs::create_dir_all(file.parent().expect("parent")).expect("created");
            std::fs::write(file, "").expect("written");
        }
        for (pattern, want) in [
            ("*", "top.tmpl"),
            ("*/*.tmpl", "1.tmpl 3.tmpl"),
            ("**/*.tmpl", "1.tmpl 3.tmpl"),
            ("./a/../b/?.tmpl", "3.tmpl"),
            ("[^b]/[1-9].*", "1.tmpl 2.txt"),
            ("b/{x}.*", "{x}.txt"),
            (&format!("{}/*/t*p.*", root.path().display()), "top.tmpl"),
            ("missing/*.tmpl", ""),
            ("[", ""),
            ("", ""),
        ] {
            let found = matching_files(&folder.join(pattern));
            let names: Vec<_> = found.iter().filter_map(|file| file.file_name()?.to_str()).collect();
            assert_eq!(names.join(" "), want, "{pattern}");
        }
    }
}
