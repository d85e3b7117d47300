//! Reads the directory of an object that no catalog describes, and tells damage from failure.

use crate::catalog_copies::run_blocking;
use crate::error::IntegrityError;
use crate::verify::check_name;
use block::{BlockError, ContainerDirectory, SegmentReader};
use futures::{StreamExt, TryStreamExt, stream};
use objects::{ListedObject, ObjectStorage};

/// A fault of the network can change bytes too, so an object is damaged only if this many reads agree.
pub(crate) const READS_OF_DAMAGE: usize = 2;
const MAX_CONCURRENT_READS: usize = 16;

/// Returns the directory of each object, or `None` if it is damaged.
pub(crate) async fn read_directories(
    store: &ObjectStorage,
    objects: &[&ListedObject],
) -> Result<Vec<Option<ContainerDirectory>>, IntegrityError> {
    let reads = Vec::from_iter(objects.iter().map(|object| read_directory(store.clone(), object.name.clone())));
    stream::iter(reads).buffered(MAX_CONCURRENT_READS).try_collect().await
}

/// Returns `None` if it is damaged.
///
/// # Errors
/// A request has failed, the object is gone, or a newer release has written it. None of these is damage.
pub async fn read_directory(store: ObjectStorage, name: String) -> Result<Option<ContainerDirectory>, IntegrityError> {
    for _ in 0..READS_OF_DAMAGE {
        let object = store.object(&name);
        match run_blocking(move || SegmentReader::open_correcting(object)).await? {
            Ok(reader) if check_name(&name, &reader.directory().meta).is_ok() => {
                return Ok(Some(reader.directory().clone()));
            }
            Ok(_) | Err(BlockError::Corrupt { .. }) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(None)
}
