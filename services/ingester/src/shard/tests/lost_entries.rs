//! A shard whose only copy of an entry is damaged.

use super::*;
use crate::control::ControlReplica;
use crate::damage_watcher::record_loss;
use crate::peers::IngesterPeers;
use control::catalog::{Catalog, CatalogCommand};
use control::state::{ControlPart, FeatureVersion};
use model::{ByteSize, TimeRange};
use std::os::unix::fs::FileExt;

fn one_line_entry(n: u8) -> Bytes {
    ShardLogEntry::encode_batches(&[one_line_batch(n)])
}

/// Logs three lines, and returns when the second is given up.
async fn open_with_lost_entry(dir: &Path) -> (RaftHost, Arc<LocalShard>) {
    let (host, shard) = open_shard(dir, &FlushSettings::default()).await;
    for n in 1..=3 {
        shard.group().expect("attached").propose(one_line_entry(n)).await.expect("logged");
    }

    let files = std::fs::read_dir(dir.join("journal")).expect("lists").map(|file| file.expect("a file").path());
    let path = files.filter(|path| path.extension().is_some_and(|end| end == "log")).max().expect("a journal file");
    let file = std::fs::File::options().read(true).write(true).open(path).expect("opens");
    let mut bytes = [0; 4096];
    file.read_exact_at(&mut bytes, 0).expect("read");
    let offset = bytes.windows(6).position(|text| text == b"line 2").expect("is stored");
    file.write_all_at(b"m", offset as u64).expect("written");

    assert!(shard.next_to_flush().expect("sound").expect("there are rows").rows.encode().is_err());
    let given_up = async {
        while !shard.needs_head_repair() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(Duration::from_secs(60), given_up).await.expect("the entry is given up");
    (host, shard)
}

#[tokio::test]
async fn a_head_continues_once_the_loss_is_recorded_and_accepts_the_entry_again() {
    let dir = tempfile::tempdir().expect("a folder");
    let (host, shard) = open_with_lost_entry(dir.path()).await;
    let catalog = Catalog::default();
    assert!(shard.find_unrecorded_loss(&catalog, 0).is_none(), "a head may have the rows in memory");

    shard.repair_head();
    assert!(shard.view().is_err() && shard.next_to_flush().is_err());
    let loss = shard.find_unrecorded_loss(&catalog, 0).expect("a loss");
    let gap = loss.gap.as_ref().expect("a gap");
    assert_eq!((gap.tenants(), gap.min, gap.max), (Some(&[one_line_batch(2).header.tenant][..]), 2, 2));

    shard.confirm_loss_recorded(&loss, 7);
    assert_eq!(shard.view().expect("serves").0.version, 7);
    assert_eq!(count_rows(&shard.next_to_flush().expect("sound").expect("there are rows")), 2);
    assert!(!shard.needs_head_repair() && shard.find_unrecorded_loss(&catalog, 0).is_none());

    shard.group().expect("attached").propose(one_line_entry(2)).await.expect("logged");
    assert_eq!(shard.stats().rows, 3);
    host.shutdown().await;
}

#[tokio::test]
async fn the_catalog_gets_the_gap_during_an_upgrade_too() {
    for version in [FeatureVersion::FLOOR, FeatureVersion::LOST_ENTRIES] {
        let dir = tempfile::tempdir().expect("a folder");
        let (host, shard) = open_with_lost_entry(dir.path()).await;
        let control =
            ControlReplica::open(&host, &[NodeId(1)], IngesterPeers::none(), control::new_state(), ByteSize::mib(64));
        let control = control.expect("opens");
        control.wait_for_leadership().await.expect("leads");
        control.raise_version(version).await.expect("raised");

        shard.repair_head();
        record_loss(&control, &shard).await.expect("recorded");
        let catalog = control.catalog();
        assert_eq!(shard.view().expect("serves").0.version, catalog.version());
        let has_gap =
            |tenant: &TenantId, time| catalog.find_gap(tenant, Signal::Logs, TimeRange::new(time, time)).is_some();
        let tenant = one_line_batch(2).header.tenant;
        assert_eq!([1, 2, 3].map(|time| has_gap(&tenant, time)), [false, true, false], "{version}");
        assert!(!has_gap(&TenantId::ouro(), 2), "{version}");
        // Delete requests wait for gaps that can be filled.
        let gap = catalog.find_gap(&tenant, Signal::Logs, TimeRange::new(2, 2)).expect("a gap");
        assert!(!gap.can_be_filled() && gap.cause().contains("journal"), "{version}");
        host.shutdown().await;
    }
}

#[tokio::test]
async fn an_entry_that_a_new_leader_has_skipped_may_have_had_any_rows() {
    let dir = tempfile::tempdir().expect("a folder");
    let (host, shard) = open_with_lost_entry(dir.path()).await;
    shard.change_leadership(None);
    shard.change_leadership(Some(9));
    assert!(shard.view().is_err());

    let gap = shard.find_unrecorded_loss(&Catalog::default(), 0).and_then(|loss| loss.gap).expect("a gap");
    assert!(gap.may_have_rows(&TenantId::anonymous(), Signal::Logs, TimeRange::new(1, 1)));
    host.shutdown().await;
}

#[tokio::test]
async fn a_new_leader_keeps_the_gap_that_names_the_tenants() {
    let dir = tempfile::tempdir().expect("a folder");
    let (host, shard) = open_with_lost_entry(dir.path()).await;
    shard.repair_head();
    let mut catalog = Catalog::default();
    let gap = shard.find_unrecorded_loss(&catalog, 0).and_then(|loss| loss.gap).expect("a gap");
    catalog.apply_command(&CatalogCommand::OpenGap { gap }.encode(), FeatureVersion::LOST_ENTRIES);

    shard.change_leadership(None);
    shard.change_leadership(Some(9));
    assert!(shard.find_unrecorded_loss(&catalog, 0).expect("a loss").gap.is_none());
    host.shutdown().await;
}
