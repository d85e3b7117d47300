//! Finds the operator's template files. Patterns are those of Go's `filepath.Glob`.

use globset::GlobBuilder;
use std::path::{Path, PathBuf};

/// Any part of a pattern can have `*`, `?` and `[a-z]`. Relative patterns begin in `folder`. The files are sorted, and
/// there may be none.
pub fn find_template_files(folder: &Path, pattern: &str) -> Vec<PathBuf> {
    let mut found = vec![folder.to_owned()];
    for part in Path::new(pattern).iter().map(|part| part.to_string_lossy()) {
        found = found.iter().flat_map(|parent| find_children(parent, &part)).collect();
    }
    found.retain(|path| path.is_file());
    found
}

fn find_children(parent: &Path, part: &str) -> Vec<PathBuf> {
    let literal = parent.join(part);
    if !part.contains(['*', '?', '[', '\\']) || literal.exists() {
        return vec![literal];
    }
    // Go has no alternatives in braces.
    let escaped = part.replace('{', "\\{").replace('}', "\\}");
    let Ok(glob) = GlobBuilder::new(&escaped).backslash_escape(true).build() else { return Vec::new() };
    let matcher = glob.compile_matcher();
    let names = std::fs::read_dir(parent.join(".")).into_iter().flatten().flatten().map(|entry| entry.file_name());
    let mut children: Vec<_> = names.filter(|name| matcher.is_match(name)).map(|name| parent.join(name)).collect();
    children.sort();
    children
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
            let found = find_template_files(&folder, pattern);
            let names: Vec<_> = found.iter().filter_map(|file| file.file_name()?.to_str()).collect();
            assert_eq!(names.join(" "), want, "{pattern}");
        }
    }
}
