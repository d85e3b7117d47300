//! `ouro catalog rebuild`: shows the catalog that can be rebuilt from the bucket, and lets new ingesters start with it
//! if all others are lost.

use super::object_location;
use crate::args::CatalogRebuildArgs;
use ingester::INITIAL_INGESTERS_PREFIX;
use integrity::RebuiltCatalog;
use integrity::ownership::OwnerMarker;
use model::{ByteSize, TenantId};
use std::collections::BTreeSet;

pub async fn rebuild_catalog(args: CatalogRebuildArgs) -> anyhow::Result<()> {
    let store = object_location::open_store(&args.store)?;
    let found = integrity::rebuild_catalog(&store).await?;
    println!("{}", format_catalog(&found));
    found.faults.iter().for_each(|fault| println!("{fault}"));
    let marker = OwnerMarker::read(&store).await?;
    if args.lost && marker != OwnerMarker::Missing {
        OwnerMarker::write_vacant(&store).await?;
    }
    match marker.owner() {
        Some(owner) if args.lost => {
            println!("installation {owner} can no longer write to the bucket or delete from it")
        }
        Some(owner) => println!("the bucket belongs to installation {owner}"),
        None => {}
    }
    let notes = store.list(INITIAL_INGESTERS_PREFIX).await?;
    let names: BTreeSet<&str> = notes.iter().filter_map(|note| note.name.rsplit('/').next()).collect();
    let names = names.into_iter().collect::<Vec<_>>().join(", ");
    if names.is_empty() {
        println!("an ingester that starts with an empty disk uses this catalog");
    } else if args.lost {
        for note in &notes {
            store.delete(&note.name).await?;
        }
        println!("{names} are forgotten; ingesters that start with empty disks use this catalog");
    } else {
        println!(
            "{names} keep the catalog. If they and their disks are lost for good, --lost lets new ingesters start with \
             this one. Rows that were not flushed are lost"
        );
    }
    Ok(())
}

fn format_catalog(found: &RebuiltCatalog) -> String {
    let catalog = &found.catalog;
    let rows = catalog.segments().map(|s| s.rows).chain(catalog.blocks().map(|b| b.rows)).sum::<u64>();
    let bytes = catalog.segments().map(|s| s.bytes).chain(catalog.blocks().map(|b| b.bytes)).sum();
    let of_segments = catalog.segments().flat_map(|segment| segment.tenants.iter().map(|entry| &entry.tenant));
    let tenants: BTreeSet<&TenantId> = of_segments.chain(catalog.blocks().map(|block| &block.tenant)).collect();
    let from = match found.copy_version {
        Some(version) => format!("version {version} of the catalog's copy and {} later segments", found.added_segments),
        None => format!("{} segments, without a copy of the catalog", found.added_segments),
    };
    format!(
        "{rows} rows, tenants: {}, segments: {}, blocks: {}, {}: from {from}",
        tenants.len(),
        catalog.segments().count(),
        catalog.blocks().count(),
        ByteSize(bytes),
    )
}
