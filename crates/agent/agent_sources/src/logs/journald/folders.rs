//! Finds the journal files in a job's folders.

use super::format::JournalFileError;
use std::fs::{DirEntry, read_dir};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

#[derive(Debug, Clone)]
pub struct JournalFolder {
    pub path: PathBuf,
    /// Whether journald may copy these entries to another folder of the job, as it does for `journalctl --flush`.
    pub is_volatile: bool,
}

impl JournalFolder {
    /// The folders that journald writes.
    pub fn defaults() -> Vec<JournalFolder> {
        let folder = |path: &str, is_volatile| JournalFolder { path: path.into(), is_volatile };
        vec![folder("/run/log/journal", true), folder("/var/log/journal", false)]
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ListedFile {
    pub path: PathBuf,
    /// The device and the inode.
    pub inode: (u64, u64),
    pub is_volatile: bool,
}

#[derive(Debug, Default)]
pub struct FolderListing {
    pub files: Vec<ListedFile>,
    pub failures: Vec<(PathBuf, JournalFileError)>,
}

impl FolderListing {
    /// Lists the folders, and those in them that are named after a machine id. A missing folder is empty.
    pub fn read(folders: &[JournalFolder]) -> FolderListing {
        let mut listing = FolderListing::default();
        for folder in folders {
            for machine_folder in listing.add_folder(&folder.path, folder.is_volatile) {
                listing.add_folder(&machine_folder, folder.is_volatile);
            }
        }
        listing
    }

    /// Returns the folders of machines in this one.
    fn add_folder(&mut self, folder: &Path, is_volatile: bool) -> Vec<PathBuf> {
        let entries = read_dir(folder).and_then(Iterator::collect::<io::Result<Vec<DirEntry>>>);
        let mut machine_folders = Vec::new();
        for entry in self.check(folder, entries).unwrap_or_default() {
            let path = entry.path();
            let name = entry.file_name();
            let name = name.as_encoded_bytes();
            if name.len() == 32 && name.iter().all(u8::is_ascii_hexdigit) {
                machine_folders.push(path);
            } else if (name.ends_with(b".journal") || name.ends_with(b".journal~"))
                && let Some(metadata) = self.check(&path, path.metadata())
                // journald has not written the header of an empty file yet.
                && metadata.is_file()
                && metadata.len() > 0
            {
                self.files.push(ListedFile { path, inode: (metadata.dev(), metadata.ino()), is_volatile });
            }
        }
        machine_folders
    }

    fn check<T>(&mut self, path: &Path, result: io::Result<T>) -> Option<T> {
        match result {
            Ok(value) => return Some(value),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => self.failures.push((path.to_owned(), error.into())),
        }
        None
    }
}
