//! The files of one configuration. Lines are counted through all of them, so a line also names its file.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

const MAX_TOTAL_BYTES: usize = 1 << 20;
const MAX_FILES: usize = 1000;

/// Has at least one file.
pub struct AlloyFiles(Vec<AlloyFile>);

pub struct AlloyFile {
    pub path: PathBuf,
    pub text: String,
    pub first_line: u32,
}

impl AlloyFiles {
    pub fn of_text(path: &Path, text: String) -> AlloyFiles {
        AlloyFiles(vec![AlloyFile { path: path.to_owned(), text, first_line: 1 }])
    }

    /// Reads a file, or the `*.alloy` of a folder without its subfolders, as Alloy does.
    pub fn read(path: &Path) -> Result<AlloyFiles, (PathBuf, io::Error)> {
        let mut files = Vec::new();
        let mut first_line = 1;
        let mut room = MAX_TOTAL_BYTES;
        for path in list_files(path).map_err(|error| (path.to_owned(), error))? {
            let text = read_within(&path, room).map_err(|error| (path.clone(), error))?;
            let lines = text.split('\n').count() as u32;
            room = room.saturating_sub(text.len());
            files.push(AlloyFile { path, text, first_line });
            first_line += lines;
        }
        Ok(AlloyFiles(files))
    }

    pub fn all(&self) -> &[AlloyFile] {
        &self.0
    }

    /// Returns the file, and the line within it.
    pub fn locate(&self, line: u32) -> (&AlloyFile, u32) {
        let file = &self.0[self.0.partition_point(|file| file.first_line <= line).saturating_sub(1)];
        (file, line.saturating_sub(file.first_line) + 1)
    }
}

/// Reads a file that a component names. A check goes on without one that is missing.
pub fn read_named_file(path: &Path, is_checked: bool) -> io::Result<Option<String>> {
    match path.metadata() {
        Err(error) if is_checked && error.kind() == io::ErrorKind::NotFound => Ok(None),
        Ok(metadata) if !metadata.is_file() => Err(io::Error::other("it is not a regular file")),
        _ => read_within(path, MAX_TOTAL_BYTES).map(Some),
    }
}

fn list_files(path: &Path) -> io::Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }

    let mut paths = Vec::new();
    for entry in path.read_dir()? {
        let path = entry?.path();
        if path.as_os_str().as_encoded_bytes().ends_with(b".alloy") && !path.is_dir() {
            paths.push(path);
        }
        if paths.len() > MAX_FILES {
            return Err(io::Error::other(format!("the folder has more than {MAX_FILES} files")));
        }
    }
    if paths.is_empty() {
        return Err(io::Error::other("the folder has no file that ends in .alloy"));
    }
    paths.sort();
    Ok(paths)
}

fn read_within(path: &Path, max_bytes: usize) -> io::Result<String> {
    let mut bytes = Vec::new();
    File::open(path)?.take(max_bytes as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > max_bytes {
        return Err(io::Error::other(format!("the configuration is larger than {} MiB", MAX_TOTAL_BYTES >> 20)));
    }
    settings::decode_with_comments(&bytes, &["//", "/*"]).map_err(io::Error::other)
}
