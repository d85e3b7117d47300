//! Replaces `journal` by `journal.new`, and keeps the original as `damaged/journal-N`.
//!
//! The original is moved only when its replacement is durable. So `journal.new` is complete if `journal` is missing.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

const REPLACEMENT: &str = "journal.new";
const ORIGINALS: &str = "damaged";

pub(super) fn journal(dir: &Path) -> PathBuf {
    dir.join("journal")
}

/// Returns the folder for the new journal, without the remains of an earlier attempt.
pub(super) fn begin_replacement(dir: &Path) -> io::Result<PathBuf> {
    let folder = dir.join(REPLACEMENT);
    if folder.exists() {
        fs::remove_dir_all(&folder)?;
    }
    Ok(folder)
}

/// Returns the folder of all originals.
pub(super) fn replace_journal(dir: &Path) -> io::Result<PathBuf> {
    let originals = create_originals(dir)?;
    rename_durably(&journal(dir), &original(dir, last_number(dir).unwrap_or(0) + 1))?;
    finish_replacement(dir)?;
    Ok(originals)
}

pub(super) fn finish_replacement(dir: &Path) -> io::Result<()> {
    let replacement = dir.join(REPLACEMENT);
    if replacement.exists() && !journal(dir).try_exists()? {
        rename_durably(&replacement, &journal(dir))?;
    }
    Ok(())
}

/// Moves a file to the originals.
pub(super) fn set_aside(dir: &Path, file: &Path) -> io::Result<()> {
    rename_durably(file, &create_originals(dir)?.join(file.file_name().unwrap_or_default()))
}

pub(super) fn last_original(dir: &Path) -> Option<PathBuf> {
    last_number(dir).map(|number| original(dir, number))
}

fn original(dir: &Path, number: u64) -> PathBuf {
    dir.join(ORIGINALS).join(format!("journal-{number}"))
}

fn last_number(dir: &Path) -> Option<u64> {
    let entries = fs::read_dir(dir.join(ORIGINALS)).ok()?.flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.strip_prefix("journal-")?.parse().ok()).max()
}

fn create_originals(dir: &Path) -> io::Result<PathBuf> {
    let folder = dir.join(ORIGINALS);
    fs::create_dir_all(&folder)?;
    File::open(dir)?.sync_all()?;
    Ok(folder)
}

fn rename_durably(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)?;
    [to, from].into_iter().filter_map(Path::parent).try_for_each(|folder| File::open(folder)?.sync_all())
}
