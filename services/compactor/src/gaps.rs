//! Opens gaps for unknown objects, and ends gaps whose segments have returned, whose rows have expired, or that an
//! operator gives up.

use crate::error::CompactorError;
use crate::lease::HeldLease;
use crate::merger::BlockMerger;
use control::catalog::{Catalog, CatalogCommand, CatalogReply, ObjectName};
use model::{Signal, TenantId};
use objects::ListedObject;

/// Adds the listed segments that are readable and fit into a gap. The janitor keeps all others, so they are tried again.
pub async fn place_segments(
    merger: &BlockMerger,
    catalog: &Catalog,
    listed: &[ListedObject],
) -> Result<(), CompactorError> {
    let returned = integrity::find_returned_segments(&merger.store, catalog, listed).await;
    for segment in returned.map_err(|source| CompactorError::Check { name: "the segments of gaps".into(), source })? {
        let object = segment.name.clone();
        if let CatalogReply::Done { .. } = merger.control.propose(&CatalogCommand::FillGap { segment }).await? {
            tracing::info!(object, "segment added to the catalog, which had a gap for it");
        }
    }
    Ok(())
}

/// Opens a gap for each segment and block of another history. `listed` must be older than the catalog.
pub async fn keep_unknown_objects(
    merger: &BlockMerger,
    catalog: &Catalog,
    listed: &[ListedObject],
) -> Result<(), CompactorError> {
    let Some(first) = listed.iter().find(|object| catalog.is_unknown(&object.name)) else { return Ok(()) };
    tracing::warn!(
        first = first.name,
        "the bucket has objects that this catalog did not write; see `ouro catalog reclaim`"
    );

    let commands = integrity::keep_unknown_objects(&merger.store, catalog, listed).await;
    for command in commands.map_err(|source| CompactorError::Check { name: "unknown objects".into(), source })? {
        if let CatalogReply::Refused { why } = merger.control.propose(&command).await? {
            return Err(CompactorError::Refused(why));
        }
    }
    Ok(())
}

/// Returns the gaps whose rows may be destroyed. `oldest_kept` gives the first time within a tenant's retention. A gap of
/// unknown tenants or of an unknown history never expires.
pub fn find_given_up(
    catalog: &Catalog,
    accepted_losses: &[String],
    oldest_kept: impl Fn(&TenantId, Signal) -> i64,
) -> Vec<String> {
    let mut names = Vec::new();
    for gap in catalog.gaps() {
        // Another installation may have had a longer retention for a tenant of the same name.
        let is_own = ObjectName::parse(&gap.name).is_none() || catalog.has_history_of(&gap.name);
        let has_expired_for = |tenant| gap.max < oldest_kept(tenant, gap.signal());
        let has_expired = is_own && gap.tenants().is_some_and(|tenants| tenants.iter().all(has_expired_for));
        if has_expired || accepted_losses.contains(&gap.name) {
            names.push(gap.name.clone());
        }
    }
    names
}

pub async fn close_gaps(merger: &BlockMerger, lease: &HeldLease, names: &[String]) -> Result<(), CompactorError> {
    match merger.control.propose(&CatalogCommand::CloseGaps { names: names.to_vec(), epoch: lease.epoch }).await? {
        CatalogReply::Done { .. } => {
            tracing::warn!(gaps = names.len(), first = names.first(), "gaps of the catalog given up");
            Ok(())
        }
        CatalogReply::Fenced { .. } => Err(CompactorError::LeaseLost { epoch: lease.epoch }),
        other => Err(CompactorError::Refused(format!("{other:?}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use control::catalog::{CatalogGap, GapKind, LogRange};
    use model::ShardId;

    #[test]
    fn a_gap_ends_when_it_is_accepted_or_known_to_have_expired() {
        let block = |name: &str, tenant| {
            let kind = GapKind::UnlistedBlock { signal: Signal::Logs, tenant };
            CatalogGap { name: name.to_owned(), kind, min: 0, max: 5 }
        };
        let missing = CatalogGap::missing(LogRange { shard: ShardId::new(Signal::Logs, 0), after: 0, through: 1 }, 5);
        let mut catalog = Catalog::default();
        for gap in [block("blocks/a/1", Some(TenantId::anonymous())), block("blocks/a/10", None), missing] {
            catalog.apply(&CatalogCommand::OpenGap { gap }.encode());
        }

        for (accepted, oldest_kept, want) in
            [("", 5, &[][..]), ("", 6, &["blocks/a/1"]), ("blocks/a/1", 0, &["blocks/a/1"]), ("blocks/a/", 0, &[])]
        {
            assert_eq!(find_given_up(&catalog, &[accepted.to_owned()], |_, _| oldest_kept), want, "{accepted}");
        }
    }
}
