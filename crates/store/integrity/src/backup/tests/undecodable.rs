//! Backups keep rows that cannot be decoded, and the last copies that can.

use super::fixture::{BackedUpServer, ObjectDamage};
use super::start_with_segment;
use crate::PartCondition;
use crate::backup::{BackupRun, HoldReason};
use block::SegmentReader;

const LOG_DATA_SECTION: u8 = 3;

/// Adds the polynomial of CRC-32C to the header of the first row group, which leaves its checksum right.
async fn make_undecodable(server: &BackedUpServer, name: &str) {
    let store = &server.bucket.store;
    let reader = SegmentReader::open(store.object(name)).unwrap();
    let section = reader.directory().parts[0].sections.iter().find(|own| own.kind == LOG_DATA_SECTION).unwrap();
    let mut data = store.get(name).await.unwrap().to_vec();
    for (byte, bits) in data[section.offset as usize..].iter_mut().zip([0x80, 0x78, 0x3b, 0xf6, 0x82]) {
        *byte ^= bits;
    }
    store.put(name, data.into()).await.unwrap();
}

#[tokio::test]
async fn undecodable_rows_are_copied_once_and_restored_as_they_are() {
    let (mut server, backups, segment) = start_with_segment().await;
    make_undecodable(&server, &segment).await;
    let copied = server.copy_to(&backups).await;
    assert_eq!(copied.lost_rows[0].condition, PartCondition::Undecodable);
    assert!(copied.manifest.lost_rows.is_empty());

    let repository = backups.repository();
    assert_eq!(BackupRun::begin(&server.bucket.store, &repository).await.unwrap().scrub.damaged().count(), 0);
    let manifest = server.back_up(&backups).await;
    let (restored, report) = backups.restore(&manifest.id).await;
    assert!(!report.has_new_losses);
    assert_eq!(restored.bucket.store.get(&segment).await.unwrap(), server.bucket.store.get(&segment).await.unwrap());
}

#[tokio::test]
async fn the_readable_inputs_of_an_undecodable_block_are_held() {
    let (mut server, backups, _) = start_with_segment().await;
    let readable = server.back_up(&backups).await;
    let block = server.merge(&[]).await;
    make_undecodable(&server, &block).await;
    for _ in 0..2 {
        let report = server.back_up_and_prune(&backups, 1).await;
        assert_eq!(report.held, [(readable.id.clone(), HoldReason::LostRows { object: block.clone() })]);
    }
}

#[tokio::test]
async fn rows_that_an_earlier_release_took_for_lost_are_held_after_it_has_dropped_them() {
    let (mut server, backups, segment) = start_with_segment().await;
    let mut earlier = server.copy_to(&backups).await.manifest;
    earlier.lost_rows.insert(segment.clone(), 2);
    backups.repository().write_manifest(&earlier).await.unwrap();
    assert_eq!(backups.restore(&earlier.id).await.1.lost_rows, []);

    server.flush(&[3]).await;
    server.bucket.damage(&segment, ObjectDamage::Remove).await;
    server.merge(&[]).await;
    server.back_up_and_prune(&backups, 1).await;
    assert_eq!(backups.restorable_lines().await, [1, 2, 3]);
}
