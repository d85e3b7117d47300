//! What `--keep` deletes, and what it holds.

use super::fixture::{BackedUpServer, ObjectDamage};
use super::{LATER_PAST_ID, PAST_ID, start_with_segment};
use crate::backup::repository::manifest_names;
use crate::backup::{BackupError, HoldReason, delete_backups, find_unrelated_backups};
use control::catalog::{CatalogCommand, CatalogGap, CompactionLease, HistoryCommand, HistoryId, LogRange};

#[tokio::test]
async fn deleted_and_expired_rows_leave_the_repository() {
    let (mut server, backups, _) = start_with_segment().await;
    server.back_up(&backups).await;
    server.flush(&[3]).await;
    server.copy_to(&backups).await;
    server.merge(&[1, 3]).await;
    for expected in [&[1, 2][..], &[2]] {
        server.back_up_and_prune(&backups, 2).await;
        assert_eq!(backups.restorable_lines().await, expected);
    }

    server.expire_all();
    server.back_up_and_prune(&backups, 1).await;
    assert!(backups.repository().list_copies().await.unwrap().is_empty());
}

#[tokio::test]
async fn a_server_prunes_only_its_ancestors() {
    for fate in ["empty", "rolled back", "restored from an older backup"] {
        let (mut lost, backups, _) = start_with_segment().await;
        let older = lost.back_up(&backups).await;
        let mut server = match fate {
            "empty" => BackedUpServer::new(),
            "rolled back" => lost.duplicate().await,
            _ => backups.restore(&older.id).await.0,
        };
        lost.flush(&[3]).await;
        lost.back_up_and_prune(&backups, 1).await;
        let last = backups.ids().await;

        // It overtakes the lost catalog in every number before its first backup.
        for line in 4..10 {
            server.flush(&[line]).await;
        }
        for _ in 0..3 {
            server.merge(&[]).await;
            let report = server.back_up_and_prune(&backups, 1).await;
            assert_eq!(report.held, [(last[0].clone(), HoldReason::NoAncestor)], "{fate}");
        }
        assert_eq!(backups.ids().await.len(), 2, "{fate}");
        assert_eq!(backups.restorable_lines().await, Vec::from_iter(1..10), "{fate}");

        let repository = backups.repository();
        let newest = repository.read_newest().await.unwrap().unwrap();
        assert_eq!(find_unrelated_backups(&repository, &newest).await.unwrap(), last);
        delete_backups(&repository, &last).await.unwrap();
        assert_eq!(backups.restorable_lines().await, server.read_lines().0);
        assert_eq!(repository.list_copies().await.unwrap().len(), 1);
    }
}

#[tokio::test]
async fn installations_that_share_a_repository_keep_their_own_number() {
    let (mut first, backups, _) = start_with_segment().await;
    let mut second = BackedUpServer::new();
    for line in 3..7 {
        first.back_up_and_prune(&backups, 3).await;
        second.flush(&[line]).await;
        let running = second.copy_to(&backups).await.manifest;
        if line > 3 {
            first.back_up_and_prune(&backups, 3).await;
        }
        let stored = backups.repository().list_copies().await.unwrap();
        assert!(running.objects.iter().all(|copy| stored.contains(copy)));
        second.back_up_and_prune(&backups, 1).await;
    }
    assert_eq!(backups.ids().await.len(), 4);
}

#[tokio::test]
async fn a_catalog_that_was_rebuilt_without_the_mark_continues_by_its_objects() {
    let (mut server, backups, _) = start_with_segment().await;
    let copy = server.catalog.clone();
    let before = server.back_up(&backups).await;
    server.catalog = copy.restored_into(&BackedUpServer::new().catalog);
    server.back_up(&backups).await;
    server.merge(&[]).await;
    assert_eq!(server.back_up_and_prune(&backups, 2).await.deleted, [before.id]);
}

#[tokio::test]
async fn released_backups_are_pruned_by_their_own_server_or_a_restored_one() {
    for (fate, deleted) in [("upgraded", 2), ("restored", 2), ("rolled back", 1), ("empty", 0)] {
        let (mut old, backups, _) = start_with_segment().await;
        old.back_up_as_released(&backups, PAST_ID).await;
        let rolled_back = old.duplicate().await;
        old.flush(&[3]).await;
        old.merge(&[]).await;
        old.back_up_as_released(&backups, LATER_PAST_ID).await;

        let mut server = match fate {
            "upgraded" => old,
            "restored" => backups.restore(LATER_PAST_ID).await.0,
            "rolled back" => rolled_back,
            _ => BackedUpServer::new(),
        };
        for line in 4..8 {
            server.flush(&[line]).await;
        }
        if fate != "rolled back" {
            server.merge(&[]).await;
        }
        assert_eq!(server.back_up_and_prune(&backups, 1).await.deleted.len(), deleted, "{fate}");
    }
}

#[tokio::test]
async fn rows_that_the_bucket_has_lost_are_held_until_they_expire() {
    for damage in [ObjectDamage::Truncate(40), ObjectDamage::Remove] {
        for night_of_salvage in 0..3 {
            let (mut server, backups, _) = start_with_segment().await;
            let good = server.back_up(&backups).await;
            let block = server.merge(&[]).await;
            server.bucket.damage(&block, damage).await;

            for night in 0..3 {
                server.flush(&[3 + night]).await;
                if night >= night_of_salvage {
                    server.merge(&[]).await;
                }
                let report = server.back_up_and_prune(&backups, 1).await;
                assert!(
                    matches!(&report.held[..], [(id, HoldReason::LostRows { .. })] if *id == good.id),
                    "{report:?}"
                );
                let (_, newest) = backups.restore(&backups.ids().await[1]).await;
                assert_eq!((&newest.lost_rows[0].object, newest.has_new_losses), (&block, false));
            }
            assert_eq!(backups.restorable_lines().await, [1, 2, 3, 4, 5]);

            server.expire_all();
            assert_eq!(server.back_up_and_prune(&backups, 1).await.deleted.len(), 2);
        }
    }
}

#[tokio::test]
async fn a_gap_holds_only_the_backups_before_it() {
    let (mut server, backups, segment) = start_with_segment().await;
    let before = server.back_up(&backups).await;
    let entries = LogRange { after: 1, through: 2, ..LogRange::of_segment(&segment).unwrap() };
    server.apply(CatalogCommand::OpenGap { gap: CatalogGap::missing(entries, 9) });
    for _ in 0..3 {
        server.merge(&[]).await;
        let held = server.back_up_and_prune(&backups, 1).await.held;
        assert!(matches!(&held[..], [(id, _)] if *id == before.id), "{held:?}");
    }
}

#[tokio::test]
async fn an_unreadable_manifest_deletes_nothing_and_is_not_skipped() {
    for damage in [ObjectDamage::Truncate(0), ObjectDamage::Truncate(40)] {
        let (mut server, backups, _) = start_with_segment().await;
        let first = server.back_up(&backups).await;
        server.merge(&[]).await;
        let damaged = server.back_up(&backups).await;
        for name in manifest_names(&damaged.id) {
            backups.damage(&name, damage).await;
        }
        assert!(matches!(backups.repository().read_newest().await, Err(BackupError::DamagedBackup { .. })));
        assert!(server.prune(&backups, &damaged, 1).await.is_err());

        server.merge(&[]).await;
        let created = server.back_up(&backups).await;
        assert!(matches!(server.prune(&backups, &created, 1).await, Err(BackupError::UnknownCopies { .. })));
        assert_eq!(backups.names("").await.len(), 9);
        assert_eq!(backups.restore(&first.id).await.0.read_lines().0, [1, 2]);

        delete_backups(&backups.repository(), &[damaged.id]).await.unwrap();
        assert_eq!(server.prune(&backups, &created, 1).await.unwrap().deleted, [first.id]);
    }
}

#[tokio::test]
async fn the_next_prune_finishes_one_that_was_killed() {
    for deleted_manifests in 1..=2 {
        let (mut server, backups, _) = start_with_segment().await;
        let old = server.back_up(&backups).await;
        server.merge(&[1]).await;
        server.back_up(&backups).await;
        for name in &manifest_names(&old.id)[..deleted_manifests] {
            backups.damage(name, ObjectDamage::Remove).await;
        }
        server.back_up_and_prune(&backups, 1).await;
        assert_eq!(backups.names("").await.len(), 3);
    }
}

#[tokio::test]
async fn an_empty_server_keeps_the_copies_of_a_lost_manifest() {
    let (mut server, backups, segment) = start_with_segment().await;
    for name in manifest_names(&server.back_up(&backups).await.id) {
        backups.damage(&name, ObjectDamage::Remove).await;
    }
    assert_eq!(BackedUpServer::new().back_up_and_prune(&backups, 1).await.unexplained_copies, 1);
    assert!(backups.names("").await.iter().any(|name| name.contains(&segment)));
}

#[tokio::test]
async fn the_object_of_a_gap_is_held_if_its_reclaimed_rows_are_lost() {
    let (mut old, backups, _) = start_with_segment().await;
    let name = old.merge(&[]).await;
    let blocks = Vec::from_iter(old.catalog.blocks().map(|block| (**block).clone()));
    let mut server = BackedUpServer { bucket: old.bucket, ..BackedUpServer::new() };
    server.apply(CatalogCommand::History { command: HistoryCommand::begin_after(HistoryId::UNNAMED) });
    let listed = server.bucket.store.list("blocks").await.unwrap();
    for command in crate::keep_unknown_objects(&server.bucket.store, &server.catalog, &listed).await.unwrap() {
        server.apply(command);
    }
    let with_gap = server.back_up(&backups).await;

    server.apply(CatalogCommand::Lease(CompactionLease { holder: "janitor".into(), ..Default::default() }));
    let command = HistoryCommand::Reclaim { epoch: server.catalog.epoch(), gaps: vec![name], blocks };
    server.apply(CatalogCommand::History { command });
    let merged = server.merge(&[]).await;
    server.bucket.damage(&merged, ObjectDamage::Remove).await;
    let held = server.back_up_and_prune(&backups, 1).await.held;
    assert_eq!(held, [(with_gap.id, HoldReason::LostRows { object: merged })]);
}
