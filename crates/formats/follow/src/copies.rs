//! Tells the copy of a file from another file with the same first lines.

use crate::log_file::{FileIdentity, HEAD_BYTES};
use crate::open_file::OpenFile;
use crate::rotation::compressed_paths;
use std::collections::HashSet;
use std::path::PathBuf;

/// The file of a log that was read last.
pub struct PreviousFile {
    pub identity: FileIdentity,
    /// Whether it is not among the rotated files.
    pub is_gone: bool,
}

impl PreviousFile {
    /// Returns whether the next file, which begins with `head`, is a copy of this one: from `rsync`, an editor, or a
    /// compression that is not finished. The same few lines do not show that, because a program may write them before
    /// and after a rotation.
    pub fn is_copied_in(&self, head: &[u8]) -> bool {
        self.identity.is_start_of(head) && is_distinctive(&head[..self.identity.head_len], self.is_gone)
    }
}

/// Returns whether a file that begins with `head` as another one does must be a copy of it.
pub(crate) fn is_distinctive(head: &[u8], is_other_gone: bool) -> bool {
    let lines: Vec<&[u8]> = head.split_inclusive(|byte| *byte == b'\n').filter(|line| line.ends_with(b"\n")).collect();
    let distinct = lines.iter().collect::<HashSet<_>>().len();
    let is_varied = head.len() == HEAD_BYTES && 2 * distinct > lines.len();
    distinct > 1 && (is_other_gone || is_varied)
}

/// Returns whether `shred` has overwritten the file. It first overwrites a short one within its length, where random
/// bytes can pass for text. Its compressed copy then has as many bytes, but others.
pub(crate) fn is_shredded(file: &OpenFile) -> bool {
    let has_other_text = |copy: OpenFile| copy.is_compressed() && copy.length == file.length && copy.head != file.head;
    let open_copy = |path: PathBuf| OpenFile::open(&path).ok();
    is_noise(&file.head)
        || file.head.len() < HEAD_BYTES && compressed_paths(&file.path).filter_map(open_copy).any(has_other_text)
}

/// Returns whether the bytes look random. No text has that many different control characters.
fn is_noise(head: &[u8]) -> bool {
    let controls: HashSet<&u8> = head.iter().filter(|byte| matches!(byte, 1..=8 | 14..=26)).collect();
    // UTF-16 can have them, but it has a zero for each ASCII character too.
    controls.len() > 16 && head.iter().filter(|byte| **byte == 0).count() < 20
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_are_told_from_files_with_equal_lines() {
        let about = std::fs::metadata(".").expect("a folder");
        let varied: String = (0..200).map(|number| format!("line {number}\n")).collect();
        for (text, is_gone, is_copy) in [
            (varied, false, true),
            ("a\nb\na\n".into(), true, true),
            ("a\nb\na\n".into(), false, false),
            ("a\nb\n".repeat(300), false, false),
            ("equal\n".repeat(300), true, false),
        ] {
            let identity = FileIdentity::new(&about, &text.as_bytes()[..text.len().min(HEAD_BYTES)]);
            let previous = PreviousFile { identity, is_gone };
            assert_eq!(previous.is_copied_in(format!("{text}more\n").as_bytes()), is_copy, "{text:?} {is_gone}");
            assert!(!previous.is_copied_in(format!("other\n{text}").as_bytes()));
        }
    }
}
