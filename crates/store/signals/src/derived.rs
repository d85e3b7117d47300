//! The trait of a kind of derived objects, such as an index over many segments or blocks of a tenant.
//!
//! A kind defines only the bytes. The compactor decides when to build, merge and remove them. The catalog lists the
//! sources of each object (`control::catalog::DerivedEntry`), and the bytes refer to a source by its position there.

use crate::error::SignalError;
use block::{ObjectSource, PartSections};
use control::deletes::DeleteRequest;
use std::io::Write;
use std::path::Path;
use std::sync::Arc;

/// The constant properties of a kind.
#[derive(Debug, Clone, Copy)]
pub struct DerivedProfile {
    /// Lowercase letters and digits, unique within the signal. Another format needs another name.
    pub name: &'static str,
    /// Older kinds. Their objects are removed once this kind describes all their sources.
    pub replaces: &'static [&'static str],
    /// Whether a build reads most of each source, which is then copied from the bucket in large requests.
    pub reads_whole_sources: bool,
    /// Whether each source gets an object at once. That suits a kind that is cheap to build and to merge.
    pub is_prompt: bool,
    /// Whether a build uses its ancestors. Objects are then kept for a while after their sources were merged.
    pub can_inherit: bool,
    /// Objects are merged only up to this size together.
    pub max_bytes: u64,
}

/// The tenant's part of each source, in order. Each is opened when it is requested.
pub type DerivedSources<'a> = &'a mut dyn Iterator<Item = Result<Arc<dyn PartSections>, SignalError>>;

/// Earlier objects of a kind, from whose sources those of a build may have been merged. That is only a guess, and rows
/// may have been deleted since. A kind must verify that what it takes from them describes the new sources.
pub type DerivedAncestors<'a> = &'a [Arc<dyn ObjectSource>];

/// A derived object that is merged.
pub struct DerivedInput {
    /// Every read may be a request to the bucket.
    pub object: Arc<dyn ObjectSource>,
    /// For each of its sources, the position in the merged object. Positions ascend within an input, and from one input
    /// to the next. `None` for a source that has left the catalog: nothing of it may remain, not even a label.
    pub positions: Vec<Option<u32>>,
}

/// The methods block, and need bounded memory. `scratch` is an existing folder for unnamed temporary files. Whatever
/// is read from a derived object must have a checksum.
pub trait DerivedKind: Send + Sync {
    fn profile(&self) -> DerivedProfile;

    /// Writes the object of these sources, with all their rows.
    fn build(
        &self,
        sources: DerivedSources<'_>,
        ancestors: DerivedAncestors<'_>,
        scratch: &Path,
        out: &mut dyn Write,
    ) -> Result<(), SignalError>;

    /// Writes one object for the remaining sources of one or more objects, without reading these sources.
    fn merge(&self, inputs: &[DerivedInput], scratch: &Path, out: &mut dyn Write) -> Result<(), SignalError>;

    /// Returns the positions of sources that certainly have no rows of a delete request.
    fn find_unaffected(
        &self,
        _object: &dyn ObjectSource,
        _source_count: usize,
        _request: &DeleteRequest,
    ) -> Result<Vec<usize>, SignalError> {
        Ok(Vec::new())
    }
}
