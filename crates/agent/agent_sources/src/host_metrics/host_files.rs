//! Finds the host's files, also from within a container.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

/// The table of mounts is the largest file: 200 to 2,000 bytes for each.
const MAX_FILE_BYTES: u64 = 16 << 20;

pub struct HostFiles {
    root: PathBuf,
}

impl HostFiles {
    pub fn new(root: &Path) -> HostFiles {
        HostFiles { root: root.into() }
    }

    /// Whether the agent's own namespaces may differ from the host's.
    pub fn is_in_container(&self) -> bool {
        self.root != Path::new("/")
    }

    /// Where the agent finds an absolute path of the host.
    pub fn path(&self, host_path: impl AsRef<Path>) -> PathBuf {
        let host_path = host_path.as_ref();
        self.root.join(host_path.strip_prefix("/").unwrap_or(host_path))
    }

    /// The text of an error has the path.
    pub fn read_bytes(&self, host_path: &str) -> io::Result<Vec<u8>> {
        let path = self.path(host_path);
        let mut bytes = Vec::with_capacity(4096);
        let read = File::open(&path).and_then(|file| file.take(MAX_FILE_BYTES).read_to_end(&mut bytes));
        read.map_err(|error| add_path(error, &path))?;
        Ok(bytes)
    }

    /// The names in a folder.
    pub fn list(&self, host_path: &str) -> io::Result<Vec<String>> {
        let path = self.path(host_path);
        let entries = path.read_dir().map_err(|error| add_path(error, &path))?;
        Ok(entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok()).collect())
    }

    pub fn read(&self, host_path: &str) -> io::Result<String> {
        Ok(String::from_utf8_lossy(&self.read_bytes(host_path)?).into_owned())
    }

    /// Reads a file of `/proc/net`. That folder shows the reader's network, wherever it is mounted. The first process
    /// is in the host's.
    pub fn read_net(&self, name: &str) -> io::Result<String> {
        let folder = if self.is_in_container() { "/proc/1/net" } else { "/proc/net" };
        self.read(&format!("{folder}/{name}"))
    }

    /// In a container, the kernel reports the container's name.
    pub fn host_name(&self) -> String {
        let configured = if self.is_in_container() { self.read("/etc/hostname").ok() } else { None };
        let mut lines = configured.as_deref().unwrap_or("").lines().map(str::trim);
        match lines.find(|line| !line.is_empty() && !line.starts_with('#')) {
            Some(name) => name.to_owned(),
            None => crate::host::host_name(),
        }
    }
}

fn add_path(error: io::Error, path: &Path) -> io::Error {
    io::Error::new(error.kind(), format!("cannot read {}: {error}", path.display()))
}
