//! The output of an export: standard output, or a file that gets its name when it is complete.

use anyhow::{Context, bail};
use std::fs::{File, Permissions};
use std::io::{self, IsTerminal, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use tempfile::NamedTempFile;

/// Without a call of `persist`, the file is removed.
#[derive(Debug)]
pub struct ExportTarget {
    destination: TargetDestination,
    /// Bytes written so far.
    bytes_written: u64,
}

#[derive(Debug)]
enum TargetDestination {
    File {
        /// In the folder of the final file, so that it can be renamed.
        file: NamedTempFile,
        path: PathBuf,
        force: bool,
    },
    Stdout(io::Stdout),
}

/// Returns whether the path stands for standard output.
pub fn is_stdout(path: &Path) -> bool {
    path == Path::new("-")
}

impl ExportTarget {
    /// Opens the output. `-` is standard output. An existing file is replaced only with `force`.
    pub fn new(path: &Path, force: bool) -> anyhow::Result<ExportTarget> {
        if is_stdout(path) {
            let output = io::stdout();
            if output.is_terminal() {
                bail!("standard output is a terminal; name a file, or redirect the output");
            }
            return Ok(ExportTarget { destination: TargetDestination::Stdout(output), bytes_written: 0 });
        }
        if !force && path.symlink_metadata().is_ok() {
            bail!("{} already exists; use --force to replace it", path.display());
        }
        let name = path.file_name().with_context(|| format!("{} is not a file name", path.display()))?;
        let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
        // The umask of the process is applied, as for any new file.
        let file = tempfile::Builder::new()
            .prefix(&format!("{}.", name.to_string_lossy()))
            .suffix(".part")
            .permissions(Permissions::from_mode(0o666))
            .tempfile_in(folder)
            .with_context(|| format!("cannot write to {}", folder.display()))?;
        Ok(ExportTarget {
            destination: TargetDestination::File { file, path: path.to_owned(), force },
            bytes_written: 0,
        })
    }

    /// Creates a file without a name. It is beside the output, because the temporary folder may be in memory.
    pub fn create_scratch_file(&self) -> io::Result<File> {
        match &self.destination {
            TargetDestination::File { file, .. } => tempfile::tempfile_in(file.path().with_file_name(".")),
            TargetDestination::Stdout(_) => tempfile::tempfile(),
        }
    }

    /// Renames the file to its final name. Returns its size in bytes.
    pub fn persist(self) -> anyhow::Result<u64> {
        let TargetDestination::File { file, path, force } = self.destination else { return Ok(self.bytes_written) };
        // Sync first: after a power loss, the name must not refer to an incomplete file.
        file.as_file().sync_all().with_context(|| path.display().to_string())?;
        let named = if force { file.persist(&path) } else { file.persist_noclobber(&path) };
        named
            .map_err(|error| error.error)
            .with_context(|| format!("cannot rename the output to {}", path.display()))?;
        Ok(self.bytes_written)
    }
}

impl Write for ExportTarget {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = match &mut self.destination {
            TargetDestination::File { file, .. } => file.write(bytes)?,
            TargetDestination::Stdout(output) => output.write(bytes)?,
        };
        self.bytes_written += count as u64;
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        match &mut self.destination {
            TargetDestination::File { file, .. } => file.flush(),
            TargetDestination::Stdout(output) => output.flush(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_complete_or_do_not_exist() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("web.parquet");
        let files = || std::fs::read_dir(folder.path()).expect("read").count();
        let write = |text: &str, force| {
            let mut target = ExportTarget::new(&path, force)?;
            target.write_all(text.as_bytes())?;
            anyhow::Ok(target)
        };
        drop(write("half", false).expect("a file"));
        assert_eq!(files(), 0);
        let late = write("late", false).expect("a file");
        write("first", false).expect("a file").persist().expect("kept");
        assert!(format!("{:#}", late.persist().expect_err("the name is taken")).contains("web.parquet"));
        assert!(ExportTarget::new(&path, false).expect_err("it exists").to_string().contains("--force"));
        assert_eq!((std::fs::read_to_string(&path).expect("read"), files()), ("first".into(), 1));
        write("second", true).expect("a file").persist().expect("kept");
        assert_eq!((std::fs::read_to_string(&path).expect("read"), files()), ("second".into(), 1));
        for (path, word) in [("/nowhere/a.parquet", "/nowhere"), ("/", "not a file name")] {
            assert!(format!("{:#}", ExportTarget::new(Path::new(path), true).expect_err("refused")).contains(word));
        }
    }
}
