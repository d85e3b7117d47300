//! A local copy of a range of a remote object, for objects that are read completely but in many small reads.

use crate::error::BlockError;
use crate::part::ObjectSource;
use bytes::Bytes;
use objects::ReadCosts;
use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::panic::resume_unwind;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::thread;

/// Smaller reads would spend most of their time waiting for the first byte.
const MIN_READ_BYTES: u64 = 1 << 20;
const CONCURRENT_READS: usize = 4;

/// A range of an object in an unnamed temporary file, which the system deletes when the process ends for any reason.
pub struct LocalCopy {
    name: String,
    range: Range<u64>,
    file: File,
}

impl LocalCopy {
    /// Fetches the range into a file in `folder`. Holds a few reads of `read_bytes`. Blocks until it is complete.
    pub fn fetch(
        object: &dyn ObjectSource,
        range: Range<u64>,
        read_bytes: u64,
        folder: &Path,
    ) -> Result<LocalCopy, BlockError> {
        let failed = |error: std::io::Error| BlockError::Copy {
            name: object.name().to_owned(),
            folder: folder.to_owned(),
            why: error.to_string(),
        };
        let file = std::fs::create_dir_all(folder).and_then(|()| tempfile::tempfile_in(folder)).map_err(failed)?;
        let read_bytes = read_bytes.max(MIN_READ_BYTES);
        let next = AtomicU64::new(range.start);
        let fetch = || -> Result<(), BlockError> {
            loop {
                let start = next.fetch_add(read_bytes, Relaxed);
                if start >= range.end {
                    return Ok(());
                }
                let data = object.read(start..range.end.min(start + read_bytes))?;
                file.write_all_at(&data, start - range.start).map_err(failed)?;
            }
        };
        thread::scope(|scope| {
            let others: Vec<_> = (1..CONCURRENT_READS).map(|_| scope.spawn(fetch)).collect();
            let own = fetch();
            let others = others.into_iter().map(|other| other.join().unwrap_or_else(|panic| resume_unwind(panic)));
            others.fold(own, Result::and)
        })?;
        Ok(LocalCopy { name: object.name().to_owned(), range, file })
    }
}

impl ObjectSource for LocalCopy {
    fn name(&self) -> &str {
        &self.name
    }

    fn size(&self) -> Result<u64, objects::ObjectStorageError> {
        Ok(self.range.end)
    }

    fn read(&self, range: Range<u64>) -> Result<Bytes, objects::ObjectStorageError> {
        let failed = |why: String| objects::ObjectStorageError::Failed {
            operation: "read a copy of",
            name: self.name.clone(),
            why,
        };
        let start = range.start.checked_sub(self.range.start);
        let start = start.ok_or_else(|| failed(format!("it begins at byte {}", self.range.start)))?;
        let range = start..start + range.end.saturating_sub(range.start);
        Ok(objects::read_at(&self.file, range).map_err(|error| failed(error.to_string()))?.into())
    }

    fn has_cheap_reads(&self) -> bool {
        true
    }

    fn with_costs(self: Arc<Self>, _: &Arc<ReadCosts>) -> Arc<dyn ObjectSource> {
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const READ_BYTES: u64 = 2 << 20;

    /// Returns bytes that depend on their offset, and fails from some offset on.
    struct FakeRemoteObject {
        broken_from: u64,
        reads: AtomicU64,
    }

    impl ObjectSource for FakeRemoteObject {
        fn name(&self) -> &str {
            "far"
        }

        fn size(&self) -> Result<u64, objects::ObjectStorageError> {
            Ok(u64::MAX)
        }

        fn read(&self, range: Range<u64>) -> Result<Bytes, objects::ObjectStorageError> {
            self.reads.fetch_add(1, Relaxed);
            match range.end <= self.broken_from {
                true => Ok(range.map(|at| (at % 251) as u8).collect()),
                false => Err(objects::ObjectStorageError::NotFound { name: "far".to_owned() }),
            }
        }

        fn has_cheap_reads(&self) -> bool {
            false
        }

        fn with_costs(self: Arc<Self>, _: &Arc<ReadCosts>) -> Arc<dyn ObjectSource> {
            self
        }
    }

    #[test]
    fn a_copy_has_the_offsets_of_the_object() {
        let folder = tempfile::tempdir().expect("a folder");
        let far = FakeRemoteObject { broken_from: u64::MAX, reads: AtomicU64::new(0) };
        let start = 1000;
        let end = 1000 + 6 * READ_BYTES + 7;
        let copy = LocalCopy::fetch(&far, start..end, READ_BYTES, &folder.path().join("new")).expect("copied");
        for range in [start..start + 3, start + READ_BYTES - 2..start + READ_BYTES + 2, end - 9..end] {
            assert_eq!(copy.read(range.clone()).expect("there"), far.read(range).expect("there"));
        }
        assert_eq!(far.reads.load(Relaxed), 7 + 3);
        assert!(copy.read(end - 1..end + 1).is_err() && copy.read(start - 1..start).is_err());
        // The file has no name.
        assert_eq!(std::fs::read_dir(folder.path().join("new")).expect("a folder").count(), 0);
    }

    #[test]
    fn errors_name_the_object_that_was_not_copied() {
        let folder = tempfile::tempdir().expect("a folder");
        let far = FakeRemoteObject { broken_from: 2 * READ_BYTES, reads: AtomicU64::new(0) };
        assert!(matches!(
            LocalCopy::fetch(&far, 0..3 * READ_BYTES, READ_BYTES, folder.path()),
            Err(BlockError::Store(_))
        ));
        let file = folder.path().join("file");
        std::fs::write(&file, "").expect("written");
        let error = LocalCopy::fetch(&far, 0..3, READ_BYTES, &file).err().expect("no folder");
        assert!(error.to_string().starts_with("far cannot be copied to "), "{error}");
        assert_eq!(error.reason(), model::Reason::Unavailable);
    }
}
