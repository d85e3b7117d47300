//! The names that rotations give. They tell where to look for a file and which log it may belong to, and never whether
//! its text was read.

use crate::folder_cache::FolderCache;
use crate::open_file::modified_nanos;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

const COMPRESSED_ENDINGS: [&str; 4] = [".gz", ".zst", ".xz", ".bz2"];
const SEPARATORS: [char; 3] = ['.', '-', '_'];
const YEAR_DIGITS: usize = 4;
const MIN_DATE_DIGITS: usize = 8;
/// As `SYMLOOP_MAX` of POSIX.
const MAX_LINKS: usize = 8;

/// How much a name looks like that of a rotated file of `app.log`, compressed or not.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum NameLikeness {
    Unrelated,
    /// `app-errors.log`
    SameStem,
    /// `app-2.log`, or `web-2` for `web`
    Numbered,
    /// `app.2.log`, `app.log.tmp`
    Derived,
    /// `app.log-20261220`, `app-2026-12-20.log`
    Dated,
    /// `app.log.1`, `app.log.old`, `app.log.gz`
    Rotated,
}

#[derive(Debug, Clone)]
pub struct ListedFile {
    pub path: PathBuf,
    pub about: Metadata,
}

/// The path of a log and, for a link, those of its targets. A target with a date also counts without it.
pub struct LogNames(Vec<PathBuf>);

impl ListedFile {
    /// Follows links.
    pub fn at(path: &Path) -> Option<ListedFile> {
        Some(ListedFile { path: path.to_owned(), about: path.metadata().ok()? })
    }

    pub fn inode(&self) -> (u64, u64) {
        (self.about.dev(), self.about.ino())
    }

    pub fn modified(&self) -> i64 {
        modified_nanos(&self.about)
    }
}

impl PartialEq for ListedFile {
    fn eq(&self, other: &ListedFile) -> bool {
        self.path == other.path && self.inode() == other.inode()
    }
}

impl LogNames {
    pub fn new(log: &Path) -> LogNames {
        let follow_link = |path: &PathBuf| Some(folder_of(path).join(std::fs::read_link(path).ok()?));
        let mut paths: Vec<_> = std::iter::successors(Some(log.to_owned()), follow_link).take(MAX_LINKS).collect();
        if let [_, .., target] = &paths[..] {
            let is_undated = |live: &PathBuf| compare_names(name_of(live), name_of(target)) == NameLikeness::Dated;
            paths.extend(live_names(target).into_iter().find(is_undated));
        }
        LogNames(paths)
    }

    pub fn folders(&self) -> BTreeSet<PathBuf> {
        self.0.iter().map(|path| parent_of(path).to_owned()).collect()
    }

    pub fn likeness(&self, other: &Path) -> NameLikeness {
        self.0.iter().map(|log| compare_names(name_of(log), name_of(other))).max().unwrap_or(NameLikeness::Unrelated)
    }

    /// Returns the other files in `folders` with a related name, by path.
    pub fn list(&self, folders: &BTreeSet<PathBuf>, cache: &FolderCache) -> Vec<ListedFile> {
        let mut paths = BTreeSet::new();
        for folder in folders {
            for log in &self.0 {
                let mut names = cache.find_names(or_current(folder), split_name(name_of(log)).0);
                names.retain(|name| compare_names(name_of(log), name) > NameLikeness::Unrelated);
                paths.extend(names.iter().map(|name| folder.join(name)));
            }
        }
        let describe = |path: PathBuf| Some(ListedFile { about: path.symlink_metadata().ok()?, path });
        let others = paths.into_iter().filter(|path| !self.0.contains(path));
        others.filter_map(describe).filter(|file| file.about.is_file()).collect()
    }

    /// `describe` gives the path and the time of a file.
    pub fn sort_oldest_first<T>(&self, files: &mut [T], describe: impl Fn(&T) -> (&Path, i64)) {
        let number = |file: &T| {
            let digits = strip_compression(name_of(describe(file).0)).replace(|c: char| !c.is_ascii_digit(), "");
            (digits.len(), digits)
        };
        // The kubelet gives a file a new time when it compresses it, so dates in names are more reliable.
        let are_dated = files.iter().all(|file| self.likeness(describe(file).0) == NameLikeness::Dated);
        files.sort_by_cached_key(|file| match are_dated {
            true => (Some(number(file)), describe(file).1, None),
            false => (None, describe(file).1, Some(Reverse(number(file)))),
        });
    }

    /// What the names of one scheme of rotation have in common: `app.log.#` for `app.log.12.gz`.
    pub fn scheme_of(&self, other: &Path) -> Option<(NameLikeness, String)> {
        let plain = strip_compression(name_of(other));
        let mut letters: Vec<char> = plain.chars().map(|c| if c.is_ascii_digit() { '#' } else { c }).collect();
        letters.dedup_by(|letter, before| *letter == '#' && *before == '#');
        let likeness = self.likeness(other);
        (likeness >= NameLikeness::Numbered).then(|| (likeness, letters.into_iter().collect()))
    }
}

/// Returns whether the log or one of its rotated files may still exist.
pub fn has_files(log: &Path, folders: &FolderCache) -> bool {
    let has_rotated = |names: LogNames| {
        names.list(&names.folders(), folders).iter().any(|file| names.likeness(&file.path) >= NameLikeness::Numbered)
    };
    log.try_exists().unwrap_or(true) || has_rotated(LogNames::new(log))
}

pub fn is_compressed_name(path: &Path) -> bool {
    strip_compression(name_of(path)) != name_of(path)
}

/// Returns the paths that a compression may give the file.
pub fn compressed_paths(path: &Path) -> impl Iterator<Item = PathBuf> {
    COMPRESSED_ENDINGS.iter().map(|ending| path.with_file_name(format!("{}{ending}", name_of(path))))
}

/// Returns the logs of which `path` may be a rotated file: `app.log` for `app.log.1` and `app.1.log.gz`.
pub fn live_names(path: &Path) -> Vec<PathBuf> {
    let name = name_of(path);
    let extension = split_name(strip_compression(name)).1;
    let starts = name.match_indices(SEPARATORS).map(|(end, _)| &name[..end]);
    let names = starts.flat_map(|start| [start.to_owned(), format!("{start}{extension}")]);
    names
        .filter(|live| compare_names(live, name) >= NameLikeness::Numbered)
        .map(|live| path.with_file_name(live))
        .collect()
}

/// Empty for the current folder, so that joining the name gives `path` again.
pub fn parent_of(path: &Path) -> &Path {
    path.parent().unwrap_or(Path::new(""))
}

pub fn folder_of(path: &Path) -> &Path {
    or_current(parent_of(path))
}

fn or_current(folder: &Path) -> &Path {
    if folder.as_os_str().is_empty() { Path::new(".") } else { folder }
}

fn name_of(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}

/// The extension has its dot. A number is no extension.
fn split_name(name: &str) -> (&str, &str) {
    let dot = name.rfind('.').filter(|dot| name[dot + 1..].starts_with(char::is_alphabetic));
    name.split_at(dot.unwrap_or(name.len()))
}

fn strip_compression(name: &str) -> &str {
    COMPRESSED_ENDINGS.iter().find_map(|ending| name.strip_suffix(ending)).unwrap_or(name)
}

fn compare_names(log: &str, other: &str) -> NameLikeness {
    let (stem, extension) = split_name(log);
    if !other.strip_prefix(stem).is_some_and(|rest| rest.starts_with(SEPARATORS)) {
        return NameLikeness::Unrelated;
    }

    let plain = strip_compression(other);
    let suffix = plain.strip_prefix(log).filter(|_| other != log);
    let added = suffix.or_else(|| plain.strip_prefix(stem)?.strip_suffix(extension)).unwrap_or_default();
    let number = added.strip_prefix(SEPARATORS).unwrap_or_default();
    let digits = number.bytes().filter(u8::is_ascii_digit).count();
    let is_numeric = digits > 0 && number.bytes().all(|byte| b"0123456789.-_:T".contains(&byte));
    let has_year = number.split(|c: char| !c.is_ascii_digit()).next().is_some_and(|first| first.len() >= YEAR_DIGITS);
    let is_set_off = added.starts_with('.') || suffix.is_some() && !extension.is_empty();

    match suffix {
        _ if is_numeric && has_year && digits >= MIN_DATE_DIGITS => NameLikeness::Dated,
        Some("" | ".old" | ".bak" | ".prev") => NameLikeness::Rotated,
        Some(_) if is_set_off && is_numeric && (digits == number.len() || !extension.is_empty()) => {
            NameLikeness::Rotated
        }
        _ if is_set_off && (is_numeric || suffix.is_some()) => NameLikeness::Derived,
        _ if is_numeric => NameLikeness::Numbered,
        _ => NameLikeness::SameStem,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_compared() {
        for (log, others, expected) in [
            ("a.log", "a.log.1 a.log.2.gz a.log.old a.log.gz a.log-1", NameLikeness::Rotated),
            ("a.log", "a.log-20261220.xz a-2026-12-20.log a.log.20261226-101010", NameLikeness::Dated),
            ("a.log", "a.2.log a.1.log.gz a.log.tmp", NameLikeness::Derived),
            ("a.log", "a-2.log a-192.0.2.100.log", NameLikeness::Numbered),
            ("web", "web-1 web-1.1 web-1-20261220", NameLikeness::Numbered),
            ("a.log", "a.log a_errors.log a.txt", NameLikeness::SameStem),
            ("a.log", "ab.log b.log.1 é", NameLikeness::Unrelated),
        ] {
            for other in others.split(' ') {
                assert_eq!(compare_names(log, other), expected, "{other}");
                let leads_to_log = live_names(Path::new(other)).contains(&log.into());
                assert_eq!(leads_to_log, expected >= NameLikeness::Numbered, "{other}");
            }
        }
    }

    #[test]
    fn rotated_files_are_sorted_oldest_first() {
        for expected in [
            [("0.log.1", 1), ("0.log.2", 2)],
            [("0.log.10.gz", 5), ("0.log.9", 5)],
            [("0.log.20261226-101010.gz", 7), ("0.log.20261226-101020", 1)],
        ] {
            let mut files = [expected[1], expected[0]];
            LogNames(vec!["0.log".into()]).sort_oldest_first(&mut files, |file| (Path::new(file.0), file.1));
            assert_eq!(files, expected);
        }
    }
}
