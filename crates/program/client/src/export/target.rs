//! The output of an export: standard output, or a file that gets its name when it is complete.

use super::page_buffer::PageBuffer;
use anyhow::{Context, bail};
use std::fs::{File, Permissions};
use std::io::{self, IsTerminal, Seek, SeekFrom, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tempfile::TempPath;

/// Without a call of `persist`, the file is removed, even if its writers still exist.
#[derive(Debug)]
pub struct ExportTarget {
    destination: TargetDestination,
    writer: ExportWriter,
}

#[derive(Debug)]
enum TargetDestination {
    File {
        /// In the folder of the final file, so that it can be renamed.
        temporary: TempPath,
        path: PathBuf,
        force: bool,
    },
    Stdout,
}

/// Appends to an [`ExportTarget`] without a buffer. It can be given to a thread that outlives the export.
#[derive(Clone, Debug)]
pub struct ExportWriter {
    file: Arc<File>,
    bytes_written: Arc<AtomicU64>,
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
            let file = File::from(output.as_fd().try_clone_to_owned().context("cannot write to standard output")?);
            return Ok(ExportTarget { destination: TargetDestination::Stdout, writer: ExportWriter::new(file) });
        }
        let name = path.file_name().with_context(|| format!("{} is not a file name", path.display()))?;
        // The rename would put a file in the place of a pipe or a device.
        if path.metadata().is_ok_and(|existing| !existing.is_file()) {
            bail!("{} is not a regular file; name a file, or use - and redirect the output", path.display());
        }
        if !force && path.symlink_metadata().is_ok() {
            bail!("{} already exists; use --force to replace it", path.display());
        }
        let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
        // The umask of the process is applied, as for any new file.
        let file = tempfile::Builder::new()
            .prefix(&format!("{}.", name.to_string_lossy()))
            .suffix(".part")
            .permissions(Permissions::from_mode(0o666))
            .tempfile_in(folder)
            .with_context(|| format!("cannot write to {}", folder.display()))?;
        let (file, temporary) = file.into_parts();
        Ok(ExportTarget {
            destination: TargetDestination::File { temporary, path: path.to_owned(), force },
            writer: ExportWriter::new(file),
        })
    }

    pub fn writer(&self) -> ExportWriter {
        self.writer.clone()
    }

    /// Creates a file without a name. It is beside the output, because the temporary folder may be in memory.
    pub fn create_scratch_file(&self) -> io::Result<File> {
        match &self.destination {
            TargetDestination::File { temporary, .. } => tempfile::tempfile_in(temporary.with_file_name(".")),
            TargetDestination::Stdout => tempfile::tempfile(),
        }
    }

    /// Renames the file to its final name. Returns its size in bytes.
    pub fn persist(self) -> anyhow::Result<u64> {
        let bytes_written = self.writer.bytes_written.load(Ordering::Relaxed);
        let TargetDestination::File { temporary, path, force } = self.destination else { return Ok(bytes_written) };
        // Sync first: after a power loss, the name must not refer to an incomplete file.
        self.writer.file.sync_all().with_context(|| path.display().to_string())?;
        let named = if force { temporary.persist(&path) } else { temporary.persist_noclobber(&path) };
        named
            .map_err(|error| error.error)
            .with_context(|| format!("cannot rename the output to {}", path.display()))?;
        Ok(bytes_written)
    }
}

impl ExportWriter {
    fn new(file: File) -> ExportWriter {
        ExportWriter { file: Arc::new(file), bytes_written: Arc::default() }
    }
}

impl PageBuffer for ExportWriter {
    fn written_bytes(&self) -> u64 {
        self.bytes_written.load(Ordering::Relaxed)
    }

    /// Only for files.
    fn begin_page(&mut self, start: u64, _: u64) -> io::Result<()> {
        if self.bytes_written.swap(start, Ordering::Relaxed) > start {
            self.file.set_len(start)?;
            self.file.seek(SeekFrom::Start(start))?;
        }
        Ok(())
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.write_all(bytes)
    }
}

impl Write for ExportWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = self.file.write(bytes)?;
        self.bytes_written.fetch_add(count as u64, Ordering::Relaxed);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn special_files_are_not_replaced() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("socket");
        std::os::unix::net::UnixListener::bind(&path).expect("a socket");
        assert!(ExportTarget::new(&path, true).expect_err("refused").to_string().contains("not a regular file"));
    }

    #[test]
    fn files_are_complete_or_do_not_exist() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("web.parquet");
        let files = || std::fs::read_dir(folder.path()).expect("read").count();
        let write = |text: &str, force| {
            let target = ExportTarget::new(&path, force)?;
            target.writer().write_all(text.as_bytes())?;
            anyhow::Ok(target)
        };
        drop(write("half", false).expect("a file"));
        assert_eq!(files(), 0);
        let late = write("late", false).expect("a file");
        assert_eq!(write("first", false).expect("a file").persist().expect("kept"), 5);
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
