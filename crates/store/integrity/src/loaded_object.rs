//! An object that is completely in memory.

use block::ObjectSource;
use bytes::Bytes;
use objects::ReadCosts;
use std::ops::Range;
use std::sync::Arc;

#[derive(Clone)]
pub struct LoadedObject {
    pub name: String,
    pub data: Bytes,
}

impl ObjectSource for LoadedObject {
    fn name(&self) -> &str {
        &self.name
    }

    fn size(&self) -> Result<u64, objects::ObjectStorageError> {
        Ok(self.data.len() as u64)
    }

    fn read(&self, range: Range<u64>) -> Result<Bytes, objects::ObjectStorageError> {
        let inside = range.start <= range.end && range.end <= self.data.len() as u64;
        let failed = || objects::ObjectStorageError::Failed {
            operation: "get",
            name: self.name.clone(),
            why: format!("it has no bytes {}..{}, its length is {}", range.start, range.end, self.data.len()),
        };
        if inside { Ok(self.data.slice(range.start as usize..range.end as usize)) } else { Err(failed()) }
    }

    fn has_cheap_reads(&self) -> bool {
        true
    }

    fn with_costs(self: Arc<Self>, _: &Arc<ReadCosts>) -> Arc<dyn ObjectSource> {
        self
    }
}
