//! The bytes of an object.

use bytes::Bytes;
use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

#[derive(Clone)]
pub enum ObjectBody {
    Memory(Bytes),
    /// The server never changes or deletes the file.
    File {
        path: PathBuf,
        size: u64,
    },
}

impl ObjectBody {
    pub fn size(&self) -> u64 {
        match self {
            ObjectBody::Memory(bytes) => bytes.len() as u64,
            ObjectBody::File { size, .. } => *size,
        }
    }

    /// The range must lie within the size.
    pub fn read(&self, range: Range<u64>) -> std::io::Result<Bytes> {
        match self {
            ObjectBody::Memory(bytes) => Ok(bytes.slice(range.start as usize..range.end as usize)),
            ObjectBody::File { path, .. } => {
                let mut bytes = vec![0; (range.end - range.start) as usize];
                File::open(path)?.read_exact_at(&mut bytes, range.start)?;
                Ok(bytes.into())
            }
        }
    }
}
