//! Verifies a whole object: reads and decodes all of it and checks its checksums.

use crate::damage::PartCondition;
use crate::error::IntegrityError;
use crate::inspect::ObjectOrigin;
use crate::loss_marker::{LossMarker, is_loss_marker};
use block::{ContainerMeta, ObjectSource, PartEntry, PartSections, SegmentReader};
use control::catalog::ObjectName;
use model::TenantId;
use signals::{RegisteredSignal, SignalError, SignalRegistry};
use std::sync::Arc;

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
/// name. [`IntegrityError::Undecodable`] only if there is no other.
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
    let mut undecodable = None;
    for entry in &directory.parts {
        match check_part(&segment, &**signal, entry) {
            Err(error @ IntegrityError::Undecodable { .. }) => undecodable = undecodable.or(Some(error)),
            checked => checked?,
        }
    }
    if let Some(error) = undecodable {
        return Err(error);
    }

    let rows = directory.parts.iter().map(|part| part.rows).sum();
    Ok(VerifiedObject { bytes, rows, tenants: directory.parts.len() })
}

/// Returns whether an object has the bytes that were written under its name, by a program that read its rows back
/// before. Decodes no row. False says nothing: [`verify_object`] decides then.
pub fn is_as_written(object: impl ObjectSource + 'static) -> bool {
    let name = object.name().to_owned();
    !is_loss_marker(&name)
        && block::has_written_hash(&object).is_ok_and(|matches| matches)
        && SegmentReader::open(object).is_ok_and(|reader| check_name(&name, &reader.directory().meta).is_ok())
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
    let found = match signal.verify(sections.clone()) {
        Ok(rows) => rows,
        Err(source) => return Err(explain_failure(signal, sections, tenant.clone(), source)),
    };
    if found == entry.rows {
        Ok(())
    } else {
        Err(IntegrityError::Rows { tenant: tenant.clone(), rows: entry.rows, found })
    }
}

/// Tells a part that this program cannot decode from one that is damaged.
fn explain_failure(
    store: &dyn RegisteredSignal,
    sections: Arc<dyn PartSections>,
    tenant: TenantId,
    source: SignalError,
) -> IntegrityError {
    let signal = store.profile().signal;
    match store.find_damage(sections) {
        Ok(Some(damage)) if PartCondition::of_damage(&damage) == PartCondition::Undecodable => {
            IntegrityError::Undecodable { signal, tenant, source }
        }
        _ => IntegrityError::Part { signal, tenant, source },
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
