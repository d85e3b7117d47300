//! Changes the bytes of a node's files.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// An entry that is easy to find in a file, and too long to be corrected by its checksum.
pub fn long_entry(number: usize) -> String {
    format!("<entry {number}>{}", "x".repeat(100 + number % 7 * 100))
}

/// The files with the node's id, journal and snapshots, in the order of their names.
pub fn list_files(dir: &Path) -> Vec<PathBuf> {
    let entries =
        ["", "journal", "snapshots"].into_iter().flat_map(|name| fs::read_dir(dir.join(name)).expect("lists"));
    let has_content = |path: &PathBuf| {
        let name = path.file_name().expect("a name").to_string_lossy();
        path.is_file() && !["lock", "reserve", "spare"].iter().any(|prefix| name.starts_with(prefix))
    };
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.expect("is there").path()).filter(has_content).collect();
    files.sort();
    files
}

pub fn find_text(bytes: &[u8], text: &str) -> Option<usize> {
    bytes.windows(text.len()).rposition(|window| window == text.as_bytes())
}

pub fn flip_bits(path: &Path, offset: usize, mask: &[u8]) {
    let file = File::options().read(true).write(true).open(path).expect("opens");
    let mut bytes = vec![0; mask.len()];
    file.read_exact_at(&mut bytes, offset as u64).expect("reads");
    bytes.iter_mut().zip(mask).for_each(|(byte, bits)| *byte ^= bits);
    file.write_all_at(&bytes, offset as u64).expect("writes");
}

/// Damages the newest copy of a text, and `bytes_before` bytes before it.
pub fn damage_text(dir: &Path, text: &str, bytes_before: usize) {
    let locate = |path: PathBuf| Some((find_text(&fs::read(&path).ok()?, text)?, path));
    let (offset, path) = list_files(dir).into_iter().rev().find_map(locate).expect("the text is stored");
    flip_bits(&path, offset - bytes_before, &vec![0x5a; bytes_before + 1]);
}
