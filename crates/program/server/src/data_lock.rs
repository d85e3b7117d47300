//! Locks a data folder, so that only one server uses it. Read-only commands such as `ouro verify` do not need the
//! lock.

use anyhow::{Context, bail};
use std::fs::{File, TryLockError};
use std::io::{Read, Write};
use std::path::Path;
use std::time::Duration;

const LOCK_FILE: &str = "ouro.lock";

/// The lock is tried repeatedly, because the previous server may be about to exit.
const LOCK_TRIES: u32 = 100;
const LOCK_PAUSE: Duration = Duration::from_millis(10);

/// The lock of a data folder. The operating system releases it when the process ends.
#[derive(Debug)]
pub struct DataLock(#[allow(dead_code)] File);

impl DataLock {
    /// Creates the folder if necessary, and locks it.
    pub fn acquire(data: &Path) -> anyhow::Result<DataLock> {
        let shown = data.display();
        std::fs::create_dir_all(data).with_context(|| format!("cannot create the data folder {shown} (data)"))?;
        let path = data.join(LOCK_FILE);
        let file = File::options().create(true).truncate(false).read(true).write(true).open(&path);
        let mut file = file.with_context(|| format!("cannot write to the data folder {shown} (data)"))?;
        for _ in 0..LOCK_TRIES {
            match file.try_lock() {
                Ok(()) => {
                    // For users, and for the error message below.
                    let _ = file.set_len(0).and_then(|()| write!(file, "{}", std::process::id()));
                    return Ok(DataLock(file));
                }
                Err(TryLockError::WouldBlock) => std::thread::sleep(LOCK_PAUSE),
                Err(TryLockError::Error(error)) => {
                    return Err(error).with_context(|| format!("cannot lock {}", path.display()));
                }
            }
        }
        let mut holder = String::new();
        let _ = file.read_to_string(&mut holder);
        let holder = if holder.is_empty() { String::new() } else { format!(", process {holder}") };
        bail!("another ouro uses {shown}{holder}: end it, or give this one a folder of its own with --data or `data`")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_server_can_use_a_folder() {
        let dir = tempfile::tempdir().expect("a folder");
        let data = dir.path().join("new/data");
        let first = DataLock::acquire(&data).expect("free");
        let error = DataLock::acquire(&data).expect_err("taken").to_string();
        assert!(error.contains("another ouro uses") && error.contains(&data.display().to_string()), "{error}");
        assert!(error.contains(&format!("process {}", std::process::id())), "{error}");
        drop(first);
        DataLock::acquire(&data).expect("free again");
        std::fs::write(dir.path().join("file"), "").expect("written");
        let error = DataLock::acquire(&dir.path().join("file")).expect_err("no folder").to_string();
        assert!(error.contains("(data)"), "{error}");
    }
}
