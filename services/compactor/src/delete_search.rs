//! Searches blocks for the rows of delete requests, so that they are rewritten only if they have some.
//!
//! A derived object can answer for many blocks at once. The blocks that it does not rule out are opened one by one.

use crate::buffered_object::BufferedObject;
use crate::due_deletes::block_has_rows;
use crate::error::CompactorError;
use crate::lease::HeldLease;
use crate::merge_planner::MergeJob;
use crate::merger::BlockMerger;
use block::SegmentReader;
use control::catalog::{BlockEntry, Catalog, CatalogCommand, CatalogReply};
use control::deletes::DeleteRequest;
use node::WorkKind;
use signals::{DerivedKind, SignalError};
use std::sync::Arc;

/// All members receive the entries that a command changes.
const MAX_MARKED_BLOCKS: usize = 512;

/// Blocks of which the catalog now says that they have no rows of a request.
pub struct MarkedBlocks {
    pub count: usize,
    pub catalog_version: u64,
}

impl BlockMerger {
    /// Returns `None` if the job must run. Otherwise it must be planned again.
    pub async fn mark_unaffected(
        &self,
        job: &MergeJob,
        lease: &HeldLease,
    ) -> Result<Option<MarkedBlocks>, CompactorError> {
        let Some(block) = job.rewritten_block() else { return Ok(None) };
        let requests = job.due.requests_to_search(block);
        if requests.is_empty() {
            return Ok(None);
        }

        let signal = self.signals.get(job.signal).map_err(CompactorError::UnknownSignal)?.clone();
        let catalog = self.control.catalog(0).await?;
        let mut marked: Option<MarkedBlocks> = None;
        for request in &requests {
            for kind in signal.derived_kinds() {
                let Some(blocks) = self.ask_derived(&catalog, kind, block, request).await else { continue };
                let earlier = marked.map_or(0, |earlier| earlier.count);
                let added = self.mark_blocks(lease, blocks, vec![request.version]).await?;
                marked = added.map(|added| MarkedBlocks { count: earlier + added.count, ..added });
            }
        }
        if marked.is_some() {
            return Ok(marked);
        }

        let versions = requests.iter().map(|request| request.version).collect();
        let object = BufferedObject::new(self.store.object(&block.name), block.bytes);
        let tenant = block.tenant.clone();
        let search = move || -> Result<bool, SignalError> {
            let sections = SegmentReader::open(object)?.tenant_sections(&tenant);
            sections.map_or(Ok(true), |sections| signal.may_have_deleted_rows(sections, &requests))
        };
        // The merge meets the same errors, and handles them.
        if self.compute.run(WorkKind::Compactions, search).await.unwrap_or(true) {
            return Ok(None);
        }
        self.mark_blocks(lease, vec![block.name.clone()], versions).await
    }

    /// Returns the unmarked blocks that the derived object of `block` rules out, if there are any.
    async fn ask_derived(
        &self,
        catalog: &Catalog,
        kind: Arc<dyn DerivedKind>,
        block: &BlockEntry,
        request: &Arc<DeleteRequest>,
    ) -> Option<Vec<String>> {
        let entry = catalog
            .derived_objects(&block.tenant, block.signal, kind.profile().name)
            .find(|entry| entry.sources.contains(&block.name))?;
        let object = self.store.object(&entry.name);
        let source_count = entry.sources.len();
        let searched = request.clone();
        let look_up = move || kind.find_unaffected(&object, source_count, &searched);
        let positions = self.compute.run(WorkKind::Compactions, look_up).await.unwrap_or_else(|error| {
            tracing::warn!(object = entry.name, %error, "cannot use a derived object; searching a block instead");
            Vec::new()
        });

        let ruled_out = positions.into_iter().filter_map(|position| catalog.block(entry.sources.get(position)?));
        let unmarked = ruled_out.filter(|other| block_has_rows(other, &block.tenant, request));
        let names: Vec<_> = unmarked.take(MAX_MARKED_BLOCKS).map(|other| other.name.clone()).collect();
        (!names.is_empty()).then_some(names)
    }

    async fn mark_blocks(
        &self,
        lease: &HeldLease,
        blocks: Vec<String>,
        requests: Vec<u64>,
    ) -> Result<Option<MarkedBlocks>, CompactorError> {
        let count = blocks.len();
        match self.control.propose(&CatalogCommand::MarkUnaffected { epoch: lease.epoch, blocks, requests }).await? {
            CatalogReply::Done { version } => Ok(Some(MarkedBlocks { count, catalog_version: version })),
            // Some members do not know the command yet.
            CatalogReply::Refused { .. } => Ok(None),
            _ => Err(CompactorError::LeaseLost { epoch: lease.epoch }),
        }
    }
}
