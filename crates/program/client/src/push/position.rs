//! Stores the position in a followed log, so that a restart continues there.

use super::batch::BatchSeed;
use super::window_file::WindowFile;
use anyhow::{Context, bail};
use follow::{FileIdentity, LogPosition};
use model::labels::batch_id;
use serde::{Deserialize, Serialize};
use std::fs::{File, TryLockError};
use std::io::Read;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Duration;
use wire::lines::WindowSummary;

/// Least size of the file in bytes, so that it can be written when the disk is full.
const RECORD_BYTES: usize = 8192;
/// How often to try the lock. After a restart, the previous process may need a moment to exit.
const LOCK_TRIES: u32 = 50;
const LOCK_PAUSE: Duration = Duration::from_millis(100);

/// The position up to which a log is stored.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FollowPosition {
    /// Only for users who read the file.
    pub path: String,
    pub file: FileIdentity,
    /// Number of bytes whose lines are stored.
    pub place: u64,
    /// The batch in flight. A restart builds exactly the same batch, because it may be stored already.
    pub sending: Option<SendingBatch>,
    /// The lines before `place`, as far as they are in the window file. Missing in positions of older releases.
    pub window: Option<WindowSummary>,
    /// All files of the log, of which `file` is the current one. Missing in positions of older releases.
    pub log: Option<LogPosition>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SendingBatch {
    pub end: u64,
    pub seed: BatchSeed,
}

/// The file with the position.
#[derive(Debug)]
pub struct PositionFile {
    pub path: PathBuf,
    file: File,
    pub window: WindowFile,
}

impl PositionFile {
    /// Opens the position file of a log. `target` identifies server, tenant and labels.
    pub fn open(folder: &Path, log: &Path, target: &str) -> anyhow::Result<PositionFile> {
        std::fs::create_dir_all(folder).with_context(|| folder.display().to_string())?;
        let key = batch_id(target, log.as_os_str().as_encoded_bytes()).0 as u64;
        let name = log.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let path = folder.join(format!("{name}.{key:016x}.json"));
        let file = File::options().read(true).write(true).create(true).truncate(false).open(&path);
        let file = file.with_context(|| path.display().to_string())?;
        let window_path = path.with_extension("lines");
        let window = WindowFile::open(&window_path).with_context(|| window_path.display().to_string())?;
        Ok(PositionFile { path, file, window })
    }

    /// Locks the file, so that no other process follows the log to the same target.
    pub fn lock(&self) -> anyhow::Result<()> {
        for _ in 0..LOCK_TRIES {
            match self.file.try_lock() {
                Ok(()) => return Ok(()),
                Err(TryLockError::WouldBlock) => std::thread::sleep(LOCK_PAUSE),
                // Some network file systems do not support locks.
                Err(TryLockError::Error(_)) => return Ok(()),
            }
        }
        let path = self.path.display();
        bail!("another `ouro push --follow` sends this file to the same place with the same labels (it holds {path})")
    }

    /// Returns `None` if no position was stored yet.
    pub fn read(&self) -> anyhow::Result<Option<FollowPosition>> {
        let path = self.path.display();
        let mut text = String::new();
        (&self.file).read_to_string(&mut text).with_context(|| path.to_string())?;
        match text.trim() {
            "" => Ok(None),
            text => serde_json::from_str(text).map(Some).with_context(|| format!("{path} is damaged")),
        }
    }

    pub fn write(&self, position: &FollowPosition) -> std::io::Result<()> {
        let mut text = serde_json::to_vec(position)?;
        let old_bytes = self.file.metadata()?.len() as usize;
        text.resize(text.len().max(RECORD_BYTES.max(old_bytes) - 1), b' ');
        text.push(b'\n');
        self.file.write_all_at(&text, 0)
    }
}

/// Returns the default folder for positions: of the service manager, else of the user, else next to the log.
pub fn default_folder(log: &Path, variable: impl Fn(&str) -> Option<String>) -> PathBuf {
    let set = |name| variable(name).filter(|value| value.starts_with('/'));
    if let Some(folder) = set("STATE_DIRECTORY") {
        return PathBuf::from(folder.split(':').next().unwrap_or_default());
    }
    let user = set("XDG_STATE_HOME").map(PathBuf::from);
    let user = user.or_else(|| set("HOME").map(|home| Path::new(&home).join(".local/state")));
    match user {
        Some(user) => user.join("ouro"),
        None => log.parent().unwrap_or(Path::new(".")).join(".ouro"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_are_stored() {
        let folder = tempfile::tempdir().expect("a folder");
        let open = |target| PositionFile::open(&folder.path().join("a/b"), Path::new("/var/log/x.log"), target);
        let file = open("one").expect("opens");
        assert_eq!(file.read().expect("is empty"), None);
        let sending = SendingBatch { end: 9, seed: BatchSeed { now: 5, previous: None } };
        for place in [1_000_000, 7] {
            let position = FollowPosition { place, sending: Some(sending), ..FollowPosition::default() };
            file.write(&position).expect("writes");
            assert_eq!(std::fs::metadata(&file.path).expect("is there").len(), RECORD_BYTES as u64);
        }
        let read = |target| open(target).expect("opens").read();
        assert_eq!(read("two").expect("is empty"), None);
        let position = read("one").expect("reads").expect("is there");
        assert_eq!((position.place, position.sending), (7, Some(sending)));
        std::fs::write(&file.path, "{").expect("writes");
        assert!(format!("{:#}", read("one").expect_err("damaged")).contains("is damaged"));
    }

    #[test]
    fn only_one_process_can_follow_a_log() {
        let folder = tempfile::tempdir().expect("a folder");
        let open = || PositionFile::open(folder.path(), Path::new("x.log"), "one").expect("opens");
        let first = open();
        first.lock().expect("is free");
        let error = format!("{:#}", open().lock().expect_err("locked"));
        assert!(error.contains("another `ouro push --follow`"), "{error}");
        drop(first);
        assert!(open().lock().is_ok());
    }

    #[test]
    fn default_folders() {
        let folder = |variables: &[(&str, &str)]| {
            let find = |name: &str| variables.iter().find(|(n, _)| *n == name).map(|(_, value)| (*value).to_owned());
            default_folder(Path::new("/var/log/x.log"), find).display().to_string()
        };
        assert_eq!(folder(&[("HOME", "/home/a")]), "/home/a/.local/state/ouro");
        assert_eq!(folder(&[("HOME", "/home/a"), ("XDG_STATE_HOME", "/s")]), "/s/ouro");
        assert_eq!(folder(&[("STATE_DIRECTORY", "/var/lib/push:/x"), ("HOME", "/")]), "/var/lib/push");
        assert_eq!(folder(&[]), "/var/log/.ouro");
    }
}
