//! The rows that a flush takes from a head, encoded tenant by tenant.

use crate::annotator::AnnotatorFactory;
use crate::encoder::LogEncoder;
use crate::error::LogStoreError;
use crate::head::LogGeneration;
use crate::settings::LogStoreSettings;
use block::TenantPart;
use model::TenantId;
use std::sync::Arc;

/// Rows between two cuts of a head. They stay readable through the head until it drops them.
#[derive(Clone)]
pub struct FrozenLogs {
    last_index: u64,
    generation: Arc<LogGeneration>,
    settings: LogStoreSettings,
    annotator: Option<AnnotatorFactory>,
}

impl FrozenLogs {
    pub(crate) fn new(
        last_index: u64,
        generation: Arc<LogGeneration>,
        settings: LogStoreSettings,
        annotator: Option<AnnotatorFactory>,
    ) -> FrozenLogs {
        FrozenLogs { last_index, generation, settings, annotator }
    }

    /// Returns the last log index included.
    pub fn last_index(&self) -> u64 {
        self.last_index
    }

    /// Tenants with rows, sorted by name.
    pub fn tenants(&self) -> Vec<TenantId> {
        self.generation.tenants()
    }

    /// Encodes the tenants in order of their names. Row groups that the head has encoded are copied. Of the others, one
    /// at a time is in memory, beside the encoded part.
    pub fn encode(&self) -> LogPartIter {
        let tenants = self.tenants().into_iter();
        LogPartIter { frozen: self.clone(), tenants, encoder: None }
    }
}

/// Encodes the parts of a segment one by one. Ends after an error.
pub struct LogPartIter {
    frozen: FrozenLogs,
    tenants: std::vec::IntoIter<TenantId>,
    encoder: Option<LogEncoder>,
}

impl Iterator for LogPartIter {
    type Item = Result<TenantPart, LogStoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let tenant = self.tenants.next()?;
            let batches = self.frozen.generation.batches(&tenant)?;
            let encoder = match self.encoder.as_mut() {
                Some(encoder) => encoder,
                None => match LogEncoder::acquire() {
                    Ok(encoder) => self.encoder.insert(encoder),
                    Err(error) => return Some(Err(error)),
                },
            };
            match encoder.encode(&batches, &self.frozen.settings, self.frozen.annotator) {
                Ok(part) if part.rows == 0 => continue,
                Ok(part) => return Some(Ok(part)),
                Err(error) => {
                    self.tenants = Vec::new().into_iter();
                    self.encoder = None;
                    return Some(Err(error));
                }
            }
        }
    }
}

impl Drop for LogPartIter {
    fn drop(&mut self) {
        if let Some(encoder) = self.encoder.take() {
            encoder.release();
        }
    }
}
