//! Patterns of paths, with `*`, `?`, `[a-z]`, `**` and `{a,b}`.
//!
//! A tenant's annotation may be part of a pattern, so the work for one is bounded.

use super::folder_scan::FolderScan;
use globset::{GlobBuilder, GlobMatcher};
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

const MAX_PATTERN_BYTES: usize = 4096;
const MAX_ALTERNATIVES: usize = 64;
const MAX_DOUBLE_STARS: usize = 3;
/// Of all alternatives together. Each is compiled.
const MAX_COMPLEX_PARTS: usize = 64;
const SPECIAL: [char; 4] = ['*', '?', '[', '\\'];

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GlobError {
    #[error("a `{{` has no `}}`")]
    UnclosedBrace,
    #[error("the pattern is too complex: at most {MAX_ALTERNATIVES} alternatives, each with {MAX_DOUBLE_STARS} `**`")]
    TooComplex,
    #[error("{0}")]
    Invalid(String),
}

#[derive(Debug, Clone)]
pub struct PathGlob {
    alternatives: Vec<Vec<GlobPart>>,
}

/// Matches one component of a path, except for `AnyFolders`.
#[derive(Debug, Clone)]
enum GlobPart {
    Literal(String),
    /// What is before and after a single `*`.
    Star(String, String),
    Complex(GlobMatcher),
    AnyFolders,
}

impl PathGlob {
    pub fn parse(pattern: &str) -> Result<PathGlob, GlobError> {
        if pattern.len() > MAX_PATTERN_BYTES {
            return Err(GlobError::TooComplex);
        }
        let mut complex_parts = 0;
        let texts = expand_braces(pattern)?;
        let alternatives = texts.iter().map(|text| parse_parts(text, &mut complex_parts)).collect::<Result<_, _>>()?;
        Ok(PathGlob { alternatives })
    }

    pub fn is_match(&self, path: &Path) -> bool {
        let names: Vec<&OsStr> = path.iter().collect();
        self.alternatives.iter().any(|parts| matches_names(parts, &names))
    }

    /// Returns the files that match, maybe more than once. `**` follows no links to folders, which may form loops.
    pub(crate) fn find_files(&self, scan: &mut FolderScan<'_>) -> Vec<PathBuf> {
        let mut found = Vec::new();
        for parts in &self.alternatives {
            walk(parts, Path::new(""), scan, &mut found);
        }
        found
    }
}

impl GlobPart {
    fn is_match(&self, name: &OsStr) -> bool {
        match self {
            GlobPart::Literal(text) => name == text.as_str(),
            GlobPart::Star(start, end) => name
                .as_encoded_bytes()
                .strip_prefix(start.as_bytes())
                .is_some_and(|rest| rest.ends_with(end.as_bytes())),
            GlobPart::Complex(matcher) => matcher.is_match(name),
            GlobPart::AnyFolders => true,
        }
    }
}

fn matches_names(parts: &[GlobPart], names: &[&OsStr]) -> bool {
    match (parts.split_first(), names.split_first()) {
        (Some((GlobPart::AnyFolders, rest)), _) => (0..names.len()).any(|skip| matches_names(rest, &names[skip..])),
        (Some((part, rest)), Some((name, names))) => part.is_match(name) && matches_names(rest, names),
        (part, name) => part.is_none() && name.is_none(),
    }
}

fn walk(parts: &[GlobPart], folder: &Path, scan: &mut FolderScan<'_>, found: &mut Vec<PathBuf>) {
    match parts {
        [] => {}
        [GlobPart::Literal(name)] => {
            scan.watch_folder(folder);
            found.extend(Some(folder.join(name)).filter(|path| scan.is_file(path)));
        }
        [GlobPart::Literal(name), rest @ ..] => walk(rest, &folder.join(name), scan, found),
        [GlobPart::AnyFolders, rest @ ..] => {
            walk(rest, folder, scan, found);
            for entry in scan.list(folder).iter().filter(|entry| entry.kind.is_dir()) {
                walk(parts, &folder.join(&entry.name), scan, found);
            }
        }
        [part, rest @ ..] => {
            for entry in scan.list(folder).iter().filter(|entry| part.is_match(&entry.name)) {
                let path = folder.join(&entry.name);
                if !rest.is_empty() && !entry.kind.is_file() {
                    scan.watch_folder(&path);
                    walk(rest, &path, scan, found);
                } else if rest.is_empty() && (entry.kind.is_file() || entry.kind.is_symlink() && scan.is_file(&path)) {
                    found.push(path);
                }
            }
        }
    }
}

fn parse_parts(text: &str, complex_parts: &mut usize) -> Result<Vec<GlobPart>, GlobError> {
    let mut parts = Vec::new();
    for name in Path::new(text).iter().filter_map(OsStr::to_str) {
        let is_plain = |text: &str| !text.contains(SPECIAL);
        parts.push(match name.split_once('*') {
            _ if name == "**" => GlobPart::AnyFolders,
            _ if is_plain(name) => GlobPart::Literal(name.into()),
            Some((start, end)) if is_plain(start) && is_plain(end) => GlobPart::Star(start.into(), end.into()),
            _ if *complex_parts == MAX_COMPLEX_PARTS => return Err(GlobError::TooComplex),
            _ => {
                *complex_parts += 1;
                let glob = GlobBuilder::new(&name.replace("**", "*")).backslash_escape(true).build();
                GlobPart::Complex(glob.map_err(|error| GlobError::Invalid(error.kind().to_string()))?.compile_matcher())
            }
        });
    }
    if matches!(parts.last(), Some(GlobPart::AnyFolders)) {
        parts.push(GlobPart::Star(String::new(), String::new()));
    }
    let double_stars = parts.iter().filter(|part| matches!(part, GlobPart::AnyFolders)).count();
    if double_stars > MAX_DOUBLE_STARS { Err(GlobError::TooComplex) } else { Ok(parts) }
}

/// Alternatives may contain `/`, so they are written out before a pattern is split.
fn expand_braces(pattern: &str) -> Result<Vec<String>, GlobError> {
    let mut done = Vec::new();
    let mut pending = vec![pattern.to_owned()];
    while let Some(text) = pending.pop() {
        let marks = find_first_group(&text)?;
        let (Some(open), Some(close)) = (marks.first(), marks.last()) else {
            done.push(text);
            continue;
        };
        if done.len() + pending.len() + marks.len() - 1 > MAX_ALTERNATIVES {
            return Err(GlobError::TooComplex);
        }
        let write_out = |pair: &[usize]| [&text[..*open], &text[pair[0] + 1..pair[1]], &text[close + 1..]].concat();
        pending.extend(marks.windows(2).map(write_out));
    }
    Ok(done)
}

/// Returns the indexes of the first `{`, of its commas and of its `}`; none if there is no group.
fn find_first_group(text: &str) -> Result<Vec<usize>, GlobError> {
    let mut marks = Vec::new();
    let mut depth = 0;
    let mut bytes = text.bytes().enumerate();
    while let Some((index, byte)) = bytes.next() {
        match (byte, depth) {
            (b'\\', _) => drop(bytes.next()),
            (b'{', 0) | (b',' | b'}', 1) => marks.push(index),
            _ => {}
        }
        match (byte, depth) {
            (b'{', _) => depth += 1,
            (b'}', 1) => return Ok(marks),
            (b'}', 2..) => depth -= 1,
            _ => {}
        }
    }
    if marks.is_empty() { Ok(marks) } else { Err(GlobError::UnclosedBrace) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::logs::files::finder::FolderWatch;

    const FILES: [&str; 6] = ["a.log", "b.txt", "x/c.log", "x/y/d.log", "z/a1.log", "{e}.log"];

    #[test]
    fn walking_and_matching_agree() {
        let folder = tempfile::tempdir().unwrap();
        for path in FILES.map(|name| folder.path().join(name)) {
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, "").unwrap();
        }
        std::os::unix::fs::symlink(folder.path(), folder.path().join("x/y/loop")).unwrap();
        let watch = FolderWatch::new().unwrap();
        for (pattern, expected) in [
            ("*.log", &["a.log", "{e}.log"][..]),
            ("**.txt", &["b.txt"]),
            ("x/**/*.log", &["x/c.log", "x/y/d.log"]),
            ("x/**", &["x/c.log", "x/y/d.log"]),
            ("{b.txt,x/{c,y/d}.log}", &["b.txt", "x/c.log", "x/y/d.log"]),
            ("*//a[0-9].l?g", &["z/a1.log"]),
            ("\\{e\\}.log", &["{e}.log"]),
            ("x", &[]),
        ] {
            let glob = PathGlob::parse(&format!("{}/{pattern}", folder.path().display())).unwrap();
            let mut found = glob.find_files(&mut FolderScan::new(&watch));
            found.sort();
            assert_eq!(found, expected.iter().map(|name| folder.path().join(name)).collect::<Vec<_>>(), "{pattern}");
            let matched: Vec<_> = FILES.into_iter().filter(|name| glob.is_match(&folder.path().join(name))).collect();
            assert_eq!(matched, expected, "{pattern}");
        }
    }

    #[test]
    fn costly_and_invalid_patterns_are_refused() {
        for pattern in ["{a,b}".repeat(7), "**/a/".repeat(4), "a".repeat(5000), "?/".repeat(100)] {
            assert_eq!(PathGlob::parse(&pattern).err(), Some(GlobError::TooComplex), "{pattern}");
        }
        assert_eq!(PathGlob::parse("/{a,b").err(), Some(GlobError::UnclosedBrace));
        assert!(matches!(PathGlob::parse("/[a"), Err(GlobError::Invalid(_))));
    }
}
