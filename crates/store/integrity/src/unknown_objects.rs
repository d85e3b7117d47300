//! Segments and blocks that another history has written. Each becomes a gap, so that operators and readers learn of it.

use crate::error::IntegrityError;
use crate::stored_directory::read_directories;
use block::ContainerDirectory;
use control::catalog::{Catalog, CatalogCommand, CatalogGap, GapKind, HistoryCommand, ObjectName};
use model::TimeRange;
use objects::{ListedObject, ObjectStorage};

/// The gap of a segment can name a thousand tenants.
const MAX_GAPS_PER_COMMAND: usize = 32;

/// Returns the commands that open a gap for each unknown object. `listed` must be older than the catalog.
pub async fn keep_unknown_objects(
    store: &ObjectStorage,
    catalog: &Catalog,
    listed: &[ListedObject],
) -> Result<Vec<CatalogCommand>, IntegrityError> {
    let unknown = Vec::from_iter(listed.iter().filter(|object| catalog.is_unknown(&object.name)));
    let mut commands = Vec::new();
    for objects in unknown.chunks(MAX_GAPS_PER_COMMAND) {
        let mut gaps = Vec::new();
        for (object, directory) in objects.iter().zip(read_directories(store, objects).await?) {
            gaps.extend(gap_of_object(&object.name, directory.as_ref()));
        }
        commands.push(CatalogCommand::History { command: HistoryCommand::KeepUnknown { gaps } });
    }
    Ok(commands)
}

/// `directory` is `None` if it is damaged. Returns `None` for a name that is no segment's or block's.
pub(crate) fn gap_of_object(name: &str, directory: Option<&ContainerDirectory>) -> Option<CatalogGap> {
    let parts = directory.map(|directory| &directory.parts);
    let tenants = parts.map(|parts| Vec::from_iter(parts.iter().map(|part| part.tenant.clone())));
    let kind = match ObjectName::parse(name)? {
        ObjectName::Segment { shard, .. } => GapKind::UnlistedSegment { signal: shard.signal, tenants },
        ObjectName::Block { signal, .. } => {
            GapKind::UnlistedBlock { signal, tenant: tenants.unwrap_or_default().pop() }
        }
        ObjectName::Derived { .. } => return None,
    };

    let TimeRange { min, max } = match parts {
        Some(parts) => parts.iter().fold(TimeRange::EMPTY, |all, part| all.union(part.times)),
        None => TimeRange::ALL,
    };
    Some(CatalogGap { name: name.to_owned(), kind, min, max })
}
