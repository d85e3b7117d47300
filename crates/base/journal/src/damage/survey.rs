//! Reads a closed journal past any damage, and restores what follows from its other bytes.

use super::file_scan::scan_file;
use super::synced_end::SyncedEnd;
use crate::error::JournalError;
use crate::file_index::{self, FileTrailer, TRAILER_BYTES};
use crate::index::JournalIndex;
use crate::journal_file::{FILE_HEADER_BYTES, JournalFile};
use crate::open::{GroupLog, list_files, list_groups, lock_dir};
use crate::reader::JournalReader;
use crate::record::{FileSalt, HEADER_BYTES, JournalRecordHeader, u64_at};
use model::{ByteSize, GroupId};
use std::collections::BTreeMap;
use std::fmt;
use std::fs::{self, File};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::{Arc, RwLock};

/// Durable bytes whose records cannot be identified. They may have belonged to any group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JournalGap {
    pub file: u32,
    pub bytes: Range<u32>,
}

impl fmt::Display for JournalGap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "journal file {} is corrupt from byte {} to {}", self.file, self.bytes.start, self.bytes.end)
    }
}

/// All that is left of a journal. The directory is locked while this exists.
pub struct JournalSurvey {
    pub groups: BTreeMap<GroupId, GroupLog>,
    pub gaps: Vec<JournalGap>,
    /// Returns `NotFound` for entries in gaps and in missing files.
    pub reader: JournalReader,
    patches: Vec<FilePatch>,
    _lock: File,
}

/// The header, or the index and trailer, of a file: offsets and their bytes.
struct FilePatch {
    file: Arc<JournalFile>,
    writes: Vec<(u64, Vec<u8>)>,
}

#[derive(Default)]
struct SurveyFindings {
    index: JournalIndex,
    gaps: Vec<JournalGap>,
    patches: Vec<FilePatch>,
}

impl JournalSurvey {
    /// Reads the indexes of sealed files and scans the others. Entries of sealed files are not verified.
    pub fn take(dir: &Path) -> Result<JournalSurvey, JournalError> {
        fs::create_dir_all(dir).map_err(JournalError::io_error("make", dir))?;
        let lock = lock_dir(dir)?;
        let paths = list_files(dir)?.segments;
        let newest = paths.keys().next_back().copied().unwrap_or(0);
        let synced = SyncedEnd::read(dir);

        let mut findings = SurveyFindings::default();
        for (number, path) in paths {
            if let Some(file) = findings.open_file(&path, number, synced)? {
                findings.read_file(file, number == newest, synced)?;
            }
        }
        if let Some(missing) = synced.filter(|synced| synced.salt.number > newest) {
            findings.gaps.push(JournalGap { file: missing.salt.number, bytes: 0..missing.offset });
        }

        let SurveyFindings { index, gaps, patches } = findings;
        let groups = list_groups(&index);
        let reader = JournalReader::new(Arc::new(RwLock::new(index)));
        Ok(JournalSurvey { groups, gaps, reader, patches, _lock: lock })
    }

    /// Whether all hard states, and the index and term of all entries, are known.
    pub fn is_complete(&self) -> bool {
        self.gaps.is_empty() && self.reader.index().logs.values().all(|log| log.is_complete())
    }

    /// Whether a gap lies between the records of an entry and the one before it.
    pub fn follows_gap(&self, group: GroupId, index: u64) -> bool {
        let journal = self.reader.index();
        let position =
            |index| journal.find_entry(group, index).map(|record| (record.place.segment, record.place.offset));
        let (Some(before), Some(own)) = (position(index - 1), position(index)) else { return false };
        self.gaps.iter().any(|gap| (before..own).contains(&(gap.file, gap.bytes.start)))
    }

    pub fn largest_file(&self) -> ByteSize {
        ByteSize(self.reader.index().segments.values().map(|file| file.capacity).max().unwrap_or(0))
    }

    /// Lets a complete journal be opened: restores the headers and indexes of its files, and seals the last one if it
    /// has damaged records. Returns the number of repairs. Does nothing to an incomplete journal.
    pub fn mend_files(self) -> Result<u64, JournalError> {
        if !self.is_complete() {
            return Ok(0);
        }
        for FilePatch { file, writes } in &self.patches {
            let written = writes.iter().try_for_each(|(offset, bytes)| file.file.write_all_at(bytes, *offset));
            written.and_then(|()| file.file.sync_data()).map_err(JournalError::io_error("repair", &file.path))?;
            tracing::warn!(path = %file.path.display(), "restored the structure of a damaged journal file");
        }
        Ok(self.patches.len() as u64)
    }
}

impl SurveyFindings {
    /// Returns `None` if the whole file is a gap.
    fn open_file(
        &mut self,
        path: &Path,
        number: u32,
        synced: Option<SyncedEnd>,
    ) -> Result<Option<Arc<JournalFile>>, JournalError> {
        match JournalFile::open(path, number) {
            Err(JournalError::Corrupt { .. }) => {}
            opened => return Ok(Some(Arc::new(opened?))),
        }

        let mut file = JournalFile::open_without_header(path, number)?;
        let noted = synced.map(|synced| synced.salt).filter(|salt| salt.number == number);
        let Some(salt) = find_salt(&file, noted)? else {
            self.gaps.push(JournalGap { file: number, bytes: 0..file.capacity as u32 });
            return Ok(None);
        };
        file.salt = salt;
        let file = Arc::new(file);
        self.patches.push(FilePatch { file: Arc::clone(&file), writes: vec![(0, file.header().to_vec())] });
        Ok(Some(file))
    }

    fn read_file(
        &mut self,
        file: Arc<JournalFile>,
        is_newest: bool,
        synced: Option<SyncedEnd>,
    ) -> Result<(), JournalError> {
        let number = file.number();
        self.index.segments.insert(number, Arc::clone(&file));
        if let Some(groups) = file_index::read_index(&file)? {
            file_index::apply_groups(&mut self.index, number, groups);
            return Ok(());
        }

        let noted_end = synced.filter(|synced| synced.salt == file.salt).map(|synced| synced.offset);
        let trailer = FileTrailer::read(&file)?.filter(|trailer| trailer.mark == file.salt.mark);
        let sealed_end = trailer.map(|trailer| trailer.index_offset);
        let scan = scan_file(&file, noted_end.max(sealed_end).unwrap_or(0), is_newest, &mut self.index)?;
        self.gaps.extend(scan.gaps.into_iter().map(|bytes| JournalGap { file: number, bytes }));

        if self.gaps.is_empty() && !(is_newest && scan.is_intact) {
            let index = file_index::encode(&self.index, Some(number));
            let trailer = file_index::encode_trailer(&index, scan.end, file.salt).to_vec();
            let writes = vec![(scan.end.into(), index), (file.capacity - TRAILER_BYTES as u64, trailer)];
            self.patches.push(FilePatch { file, writes });
        }
        Ok(())
    }
}

/// Finds the mark of a file whose header is damaged. Looks only where no payload can be.
fn find_salt(file: &JournalFile, noted: Option<FileSalt>) -> Result<Option<FileSalt>, JournalError> {
    let salt_with = |mark| FileSalt { number: file.number(), mark };
    let of_trailer = FileTrailer::read(file)?.map(|trailer| salt_with(trailer.mark));
    let head = file.read(FILE_HEADER_BYTES.into(), HEADER_BYTES)?;
    let of_head = Some(salt_with(u64_at(&head, 0))).filter(|salt| JournalRecordHeader::decode(&head, *salt).is_some());
    Ok(of_trailer.or(noted).or(of_head))
}
