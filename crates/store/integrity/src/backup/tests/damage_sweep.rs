//! Damages each object of a repository in turn, after each backup and each prune of a story.

use super::fixture::{BackedUpServer, DOCUMENT, ObjectDamage, TOKENS, TestBucket};
use crate::PartFinding;
use crate::backup::repository::copy_name;
use crate::backup::{BackupManifest, restored_part_object};
use std::collections::{BTreeMap, BTreeSet};
use xxhash_rust::xxh3::xxh3_64_with_seed;

const KEEP: usize = 2;

struct DamageSweep {
    server: BackedUpServer,
    backups: TestBucket,
    /// The lines and the document of each backup.
    contents: BTreeMap<String, (Vec<i64>, &'static str)>,
    seed: u64,
    trials: u64,
}

#[tokio::test]
async fn damage_to_any_object_costs_only_its_own_rows() {
    let seed = std::env::var("PROPTEST_RNG_SEED").map_or(1, |seed| seed.parse().expect("a number"));
    let mut sweep = DamageSweep {
        server: BackedUpServer::new(),
        backups: TestBucket::new(),
        contents: BTreeMap::new(),
        seed,
        trials: 0,
    };
    sweep.server.flush(&[1, 2]).await;
    sweep.server.flush(&[3, 4]).await;
    sweep.run_night("first").await;

    sweep.server.merge(&[2]).await;
    sweep.server.flush(&[5, 6]).await;
    let id = sweep.run_night("second").await;

    sweep.server = sweep.backups.restore(&id).await.0;
    sweep.server.flush(&[7]).await;
    sweep.run_night("second").await;
    assert_eq!(sweep.backups.restorable_lines().await, [1, 3, 4, 5, 6, 7]);
    assert!(sweep.trials > 100, "{}", sweep.trials);
}

impl DamageSweep {
    async fn run_night(&mut self, document: &'static str) -> String {
        self.server.save_document(document).await;
        let manifest = self.server.back_up(&self.backups).await;
        self.contents.insert(manifest.id.clone(), (self.server.read_lines().0, document));
        self.damage_each_object(&manifest).await;
        if !self.server.prune(&self.backups, &manifest, KEEP).await.unwrap().deleted.is_empty() {
            self.damage_each_object(&manifest).await;
        }
        manifest.id
    }

    async fn damage_each_object(&mut self, newest: &BackupManifest) {
        for name in self.backups.names("").await {
            let number = xxh3_64_with_seed(&self.trials.to_le_bytes(), self.seed) as usize;
            for damage in [ObjectDamage::Flip(number), ObjectDamage::Truncate(number), ObjectDamage::Remove] {
                println!("{damage:?} of {name}");
                self.trials += 1;
                let damaged = self.backups.duplicate().await;
                damaged.damage(&name, damage).await;

                let mut restorable = BTreeSet::new();
                for id in self.backups.ids().await {
                    restorable.extend(self.check_restore(&damaged, &id, &name).await);
                }
                self.check_loss_of_server(damaged.duplicate().await, newest, &restorable).await;
                self.check_next_backup(damaged).await;
            }
        }
    }

    /// The restore lacks exactly what it names, and only of the damaged object. Returns its lines.
    async fn check_restore(&self, backups: &TestBucket, id: &str, damaged_name: &str) -> Vec<i64> {
        let manifest = self.backups.repository().read_manifest(id).await.unwrap();
        let hit = manifest.objects.iter().find(|copy| copy_name(copy) == damaged_name).map(|copy| copy.name.as_str());
        let (restored, report) = backups.restore(id).await;
        assert!(hit.is_none() || report.damaged_copies == [damaged_name], "{report:?}");
        assert!(report.lost_rows.iter().all(|loss| Some(loss.object.as_str()) == hit), "{report:?}");

        let (mut expected, document) = self.contents[id].clone();
        let count_rows =
            |losses: &[PartFinding]| losses.iter().map(|loss| loss.unreadable_rows as usize).sum::<usize>();
        let (lines, warnings) = restored.read_lines();
        assert_eq!([count_rows(&report.lost_rows), count_rows(&warnings)], [expected.len() - lines.len(); 2]);
        expected.retain(|line| !report.lost_rows.iter().any(|loss| (loss.times.min..=loss.times.max).contains(line)));
        assert_eq!(lines, expected);

        let store = &restored.bucket.store;
        let lacks_document = hit == Some(DOCUMENT);
        assert_eq!(store.get_if_exists(DOCUMENT).await.unwrap(), (!lacks_document).then(|| document.into()));
        assert_eq!(report.lost_objects == [DOCUMENT], lacks_document);
        assert_eq!(report.has_new_losses, lacks_document || !warnings.is_empty());
        assert_eq!(store.get(&restored_part_object("credentials")).await.unwrap(), format!("{TOKENS:?}"));
        lines
    }

    /// Nothing can be mended. No prune costs a line: not the pending one, an empty server's, or a restored server's.
    async fn check_loss_of_server(&self, backups: TestBucket, newest: &BackupManifest, restorable: &BTreeSet<i64>) {
        let mut empty = BackedUpServer::new();
        empty.prune(&backups, newest, 1).await.unwrap();
        empty.back_up_and_prune(&backups, 1).await;
        backups.restore(&newest.id).await.0.back_up_and_prune(&backups, 1).await;

        let left = backups.restorable_lines().await;
        for line in &self.contents[&newest.id].0 {
            assert_eq!(left.contains(line), restorable.contains(line), "line {line}");
        }
    }

    /// The running server's next backup is whole, and its prune leaves nothing else.
    async fn check_next_backup(&self, backups: TestBucket) {
        let mut server = self.server.duplicate().await;
        let manifest = server.back_up(&backups).await;
        let (restored, report) = backups.restore(&manifest.id).await;
        assert_eq!(report.damaged_copies, [""; 0]);
        assert_eq!(restored.read_lines(), server.read_lines());

        server.prune(&backups, &manifest, 1).await.unwrap();
        assert_eq!(backups.names("").await.len(), manifest.object_count() + 2);
    }
}
