//! Serves small reads of a remote object from few requests, for readers that go through some of its sections in order.

use block::ObjectSource;
use bytes::Bytes;
use objects::{ObjectHandle, ObjectStorageError, ReadCosts};
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::{Arc, Mutex};

const BUFFER_BYTES: u64 = 1 << 20;
/// More than a part has sections.
const MAX_BUFFERS: usize = 16;

pub struct BufferedObject {
    object: ObjectHandle,
    size_bytes: u64,
    /// With their offsets, newest first.
    buffers: Mutex<VecDeque<(u64, Bytes)>>,
}

impl BufferedObject {
    pub fn new(object: ObjectHandle, size_bytes: u64) -> BufferedObject {
        BufferedObject { object, size_bytes, buffers: Mutex::default() }
    }
}

impl ObjectSource for BufferedObject {
    fn name(&self) -> &str {
        self.object.name()
    }

    fn size(&self) -> Result<u64, ObjectStorageError> {
        Ok(self.size_bytes)
    }

    fn read(&self, range: Range<u64>) -> Result<Bytes, ObjectStorageError> {
        if range.is_empty() {
            return Ok(Bytes::new());
        }
        let ahead = range.start..self.size_bytes.min(range.start.saturating_add(BUFFER_BYTES));
        if self.object.is_local() || range.end > ahead.end {
            return self.object.read(range);
        }

        let mut buffers = model::lock(&self.buffers);
        let found =
            buffers.iter().find(|(start, data)| *start <= range.start && range.end <= start + data.len() as u64);
        let (start, data) = match found {
            Some(buffer) => buffer,
            None => {
                buffers.truncate(MAX_BUFFERS - 1);
                buffers.push_front((ahead.start, self.object.read(ahead)?));
                &buffers[0]
            }
        };
        // A slice would keep the whole buffer in memory.
        Ok(Bytes::copy_from_slice(&data[(range.start - start) as usize..(range.end - start) as usize]))
    }

    fn has_cheap_reads(&self) -> bool {
        self.object.is_local()
    }

    fn with_costs(self: Arc<Self>, _: &Arc<ReadCosts>) -> Arc<dyn ObjectSource> {
        self
    }
}
