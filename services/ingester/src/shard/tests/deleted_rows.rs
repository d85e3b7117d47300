//! A shard whose flushed rows have been deleted.

use super::*;
use crate::journal_purge::JournalPurge;
use crate::resent_batches::skip_removed_copies;
use control::catalog::{Catalog, CatalogCommand, CatalogGap, LogRange};

async fn append(shard: &LocalShard, catalog: &Catalog, mut batch: ShardBatch) {
    batch.header.id = skip_removed_copies(shard, catalog, &batch.header);
    shard.group().expect("attached").propose(ShardLogEntry::encode_batches(&[batch])).await.expect("logged");
}

/// Flushes the head, and returns a catalog in which nothing is left of the shard's rows.
async fn flush_and_delete(shard: &LocalShard) -> Catalog {
    let through = shard.next_to_flush().expect("sound").expect("there are rows").through;
    shard.log_flushed(FlushPosition { through, version: 1 }, through).await.expect("logged");
    let mut catalog = Catalog::default();
    let gap = CatalogGap::skipped(LogRange { shard: shard.id, after: 0, through });
    catalog.apply(&CatalogCommand::OpenGap { gap }.encode());
    catalog
}

#[tokio::test]
async fn a_resent_batch_is_stored_once_after_each_deletion() {
    let dir = tempfile::tempdir().expect("a folder");
    let mut catalog = Catalog::default();
    for _ in 0..3 {
        // The second attempt is a retry after a restart.
        for is_last in [false, true] {
            let (host, shard) = open_shard(dir.path(), &FlushSettings::default()).await;
            append(&shard, &catalog, one_line_batch(1)).await;
            assert_eq!(shard.stats().rows, 1);
            if is_last {
                catalog = flush_and_delete(&shard).await;
            }
            host.shutdown().await;
        }
    }
}

#[tokio::test]
async fn a_purge_removes_flushed_and_repeated_batches_from_the_journal() {
    let dir = tempfile::tempdir().expect("a folder");
    let has_line = || {
        let files = std::fs::read_dir(dir.path().join("journal")).expect("lists").flatten();
        let mut contents = files.filter_map(|file| std::fs::read(file.path()).ok());
        contents.any(|bytes| String::from_utf8_lossy(&bytes[..bytes.len().min(1 << 16)]).contains("line 1"))
    };
    let (host, shard) = open_shard(dir.path(), &FlushSettings::default()).await;
    append(&shard, &Catalog::default(), one_line_batch(1)).await;
    assert_eq!(shard.find_rowless_log(), None);
    flush_and_delete(&shard).await;
    append(&shard, &Catalog::default(), one_line_batch(1)).await;
    assert!(has_line() && shard.stats().rows == 0);

    let mut purge = JournalPurge::default();
    let groups = [shard.group().expect("attached").clone()];
    assert_eq!(purge.advance(None, &groups, &host), []);
    assert_eq!(purge.advance(Some(1), &groups, &host), [shard.id.group()]);
    let (flushed, through) = shard.find_rowless_log().expect("the repeat has no rows");
    shard.log_flushed(flushed, through).await.expect("logged");
    let purged = async {
        while !purge.advance(Some(1), &groups, &host).is_empty() || has_line() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(Duration::from_secs(60), purged).await.expect("the line leaves the journal");
    host.shutdown().await;

    let (host, shard) = open_shard(dir.path(), &FlushSettings::default()).await;
    append(&shard, &Catalog::default(), one_line_batch(1)).await;
    append(&shard, &Catalog::default(), one_line_batch(2)).await;
    let frozen = shard.next_to_flush().expect("sound").expect("there are rows");
    assert_eq!((count_rows(&frozen), frozen.after), (1, flushed.through));
    host.shutdown().await;
}
