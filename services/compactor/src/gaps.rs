//! Ends the gaps of the catalog: their segments have returned, their rows have expired, or an operator gives them up.

use crate::error::CompactorError;
use crate::lease::HeldLease;
use crate::merger::BlockMerger;
use control::catalog::{Catalog, CatalogCommand, CatalogGap, CatalogReply, GapKind, LogRange};
use model::{CompactSort, Signal, TenantId};
use objects::ListedObject;
use std::cmp::Reverse;

/// Adds the listed segments that are readable and fit into a gap. The janitor keeps all others, so they are tried again.
pub async fn place_segments(
    merger: &BlockMerger,
    catalog: &Catalog,
    listed: &[ListedObject],
) -> Result<(), CompactorError> {
    let has_room = |entries: &LogRange| catalog.gap_around(*entries).is_some();
    let mut found = Vec::from_iter(
        listed.iter().filter_map(|object| Some((LogRange::of_segment(&object.name).filter(has_room)?, object))),
    );
    // Of two leaders' segments with the same beginning, the longer one has all rows of the other.
    found.compact_sort_by_key(|(entries, _)| (entries.after, Reverse(entries.through)));

    for (_, object) in found {
        let entry = integrity::read_segment_entry(&merger.store, object).await;
        let entry = entry.map_err(|source| CompactorError::Check { name: object.name.clone(), source })?;
        let Some(segment) = entry else { continue };
        if let CatalogReply::Done { .. } = merger.control.propose(&CatalogCommand::FillGap { segment }).await? {
            tracing::info!(object = object.name, "segment added to the catalog, which had a gap for it");
        }
    }
    Ok(())
}

/// Returns the gaps whose rows may be destroyed. `oldest_kept` gives the first time within a tenant's retention. A gap of
/// unknown tenants never expires.
pub fn find_given_up(
    catalog: &Catalog,
    accepted_losses: &[String],
    oldest_kept: impl Fn(&TenantId, Signal) -> i64,
) -> Vec<String> {
    let mut names = Vec::new();
    for gap in catalog.gaps() {
        let has_expired = match &gap.kind {
            GapKind::UnlistedBlock { signal, tenant: Some(tenant) } => gap.max < oldest_kept(tenant, *signal),
            _ => false,
        };
        if has_expired || is_accepted(gap, accepted_losses) {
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

fn is_accepted(gap: &CatalogGap, accepted_losses: &[String]) -> bool {
    accepted_losses.iter().any(|name| *name == gap.name || (name.ends_with('/') && gap.name.starts_with(name)))
}

#[cfg(test)]
mod tests {
    use super::*;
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

        for (accepted, oldest_kept, want) in [
            ("", 5, &[][..]),
            ("", 6, &["blocks/a/1"]),
            ("blocks/a/1", 0, &["blocks/a/1"]),
            ("blocks/a/", 0, &["blocks/a/1", "blocks/a/10"]),
        ] {
            assert_eq!(find_given_up(&catalog, &[accepted.to_owned()], |_, _| oldest_kept), want, "{accepted}");
        }
    }
}
