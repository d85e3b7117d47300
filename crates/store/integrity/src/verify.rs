//! Verifies a whole object: reads and decodes all of it and checks its checksums.

use crate::error::IntegrityError;
use crate::inspect::ObjectOrigin;
use crate::loss_marker::LossMarker;
use block::{ContainerMeta, ObjectSource, PartEntry, SegmentReader};
use control::catalog::ObjectName;
use model::TenantId;
use signals::{RegisteredSignal, SignalRegistry};

/// The counts of an object that is undamaged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifiedObject {
    pub bytes: u64,
    pub rows: u64,
    pub tenants: usize,
}

/// Reads and checks a whole object. `name` is its name in the bucket, if known. Blocks on I/O.
///
/// # Errors
/// The first fault: the object cannot be read or decoded, has other row counts than its directory, or does not fit its
/// name.
pub fn verify_object(
    object: impl ObjectSource + 'static,
    name: Option<&str>,
    signals: &SignalRegistry,
) -> Result<VerifiedObject, IntegrityError> {
    let bytes = object.size().map_err(block::BlockError::from)?;
    let segment = SegmentReader::open(object)?;
    let directory = segment.directory();
    if let Some(name) = name {
        check_name(name, &directory.meta)?;
    }
    let signal = signals.get(directory.meta.signal()).map_err(IntegrityError::UnknownSignal)?;
    for entry in &directory.parts {
        check_part(&segment, &**signal, entry)?;
    }
    let rows = directory.parts.iter().map(|part| part.rows).sum();
    Ok(VerifiedObject { bytes, rows, tenants: directory.parts.len() })
}

/// The number of a tenant's rows according to the object's directory. None if it has none of the tenant. Blocks on I/O.
pub fn count_tenant_rows(
    object: impl ObjectSource + 'static,
    tenant: &TenantId,
) -> Result<Option<u64>, IntegrityError> {
    Ok(SegmentReader::open(object)?.directory().part(tenant).map(|part| part.rows))
}

fn check_part(segment: &SegmentReader, signal: &dyn RegisteredSignal, entry: &PartEntry) -> Result<(), IntegrityError> {
    let tenant = &entry.tenant;
    let Some(sections) = segment.tenant_sections(tenant) else { return Ok(()) };
    if let Some(LossMarker { object, rows }) = LossMarker::read(&*sections)? {
        return Err(IntegrityError::LossMarker { object, rows });
    }
    let failed = |source| IntegrityError::Part { signal: signal.profile().signal, tenant: tenant.clone(), source };
    let found = signal.verify(sections).map_err(failed)?;
    if found == entry.rows {
        Ok(())
    } else {
        Err(IntegrityError::Rows { tenant: tenant.clone(), rows: entry.rows, found })
    }
}

/// Checks that an object's name fits its contents.
pub(crate) fn check_name(name: &str, meta: &ContainerMeta) -> Result<(), IntegrityError> {
    let fits = match (ObjectName::parse(name), meta) {
        (Some(ObjectName::Segment { shard, after, through, term }), ContainerMeta::Segment(own)) => {
            (shard, after, through, term) == (own.shard, own.after, own.through, own.term)
        }
        (Some(ObjectName::Block { signal, epoch, .. }), ContainerMeta::Block(own)) => {
            (signal, epoch) == (own.signal, own.epoch)
        }
        _ => false,
    };
    if fits {
        Ok(())
    } else {
        Err(IntegrityError::Name { name: name.to_owned(), is: ObjectOrigin::from_meta(meta).to_string() })
    }
}
