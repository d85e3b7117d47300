//! The newest state is read back, whoever wrote it and however late an older one arrives.

use super::*;
use control::alerting_store::{AlertingCommand, AlertingStore, DocumentKey};
use control::credentials::{CredentialCommand, CredentialState};
use control::state::{ControlPart, FeatureVersion};
use model::TenantId;
use std::sync::Arc;

fn open_store() -> (tempfile::TempDir, ObjectStorage) {
    let folder = tempfile::tempdir().expect("a folder");
    let store = ObjectStorage::open(&Default::default(), folder.path()).expect("opens");
    (folder, store)
}

fn save(documents: &mut AlertingStore, tenant: &str, text: Option<&str>) -> AnyPart {
    let tenant = TenantId::new(tenant).expect("a name");
    let planned_on = documents.documents(&tenant).map_or(0, |own| own.version);
    let changes = vec![(DocumentKey::Silence { id: "1".into() }, text.map(Arc::from))];
    assert!(documents.apply(&AlertingCommand::Change { tenant, planned_on, changes, now: 0 }.encode()));
    AnyPart::new(documents.clone())
}

async fn open_writer(store: &ObjectStorage, term: u64) -> PartCopyWriter {
    PartCopyWriter::open(store, AnyPart::new(AlertingStore::default()).info, term).await.expect("listed")
}

async fn read_back(store: &ObjectStorage) -> Result<AlertingStore, IntegrityError> {
    let part = read_part_copy(store, &AnyPart::new(AlertingStore::default())).await?.expect("a copy");
    Ok(AlertingStore::clone(&part.value().downcast().expect("its type")))
}

async fn list_names(store: &ObjectStorage) -> BTreeSet<String> {
    store.list(COPIES_FOLDER).await.expect("listed").into_iter().map(|object| object.name).collect()
}

#[tokio::test]
async fn a_large_copy_is_continued_by_increments_under_new_names() {
    let (_folder, store) = open_store();
    let large = "x".repeat(400_000);
    let mut documents = AlertingStore::default();
    let mut writer = open_writer(&store, 1).await;

    let mut used_names = BTreeSet::new();
    for (tenant, text, objects) in [
        ("a", Some(&large[..]), 1),
        ("b", Some("small"), 2),
        ("c", Some("small"), 2),
        ("b", None, 2),
        ("d", Some(&large), 1),
    ] {
        let part = save(&mut documents, tenant, text);
        assert!(writer.is_write_due(&part));
        writer.write(&store, part.clone()).await.expect("written");
        assert!(!writer.is_write_due(&part));

        let names = list_names(&store).await;
        assert_eq!((names.len(), names.difference(&used_names).count()), (objects, 1), "after a change of {tenant}");
        assert!(read_back(&store).await.expect("read") == documents);
        used_names.extend(names);
    }
}

#[tokio::test]
async fn a_late_write_of_a_former_leader_hides_nothing() {
    // The last pair is a lost group and the one that was rebuilt from its bucket.
    for (former_term, term) in [(1, 2), (7, 1)] {
        let (_folder, store) = open_store();
        let mut documents = AlertingStore::default();
        let mut former = open_writer(&store, former_term).await;
        let outdated = save(&mut documents, "a", Some("outdated"));
        former.write(&store, outdated.clone()).await.expect("written");

        let current = save(&mut documents, "a", None);
        open_writer(&store, term).await.write(&store, current).await.expect("written");
        for _ in 0..3 {
            former.write(&store, outdated.clone()).await.expect("written");
        }
        assert_eq!(read_back(&store).await.expect("read"), documents, "terms {former_term} and {term}");
    }
}

#[tokio::test]
async fn an_older_state_never_stands_in_for_a_damaged_one() {
    let (_folder, store) = open_store();
    let mut documents = AlertingStore::default();
    let mut writer = open_writer(&store, 1).await;
    writer.write(&store, save(&mut documents, "a", Some(&"x".repeat(400_000)))).await.expect("written");
    writer.write(&store, save(&mut documents, "b", Some("small"))).await.expect("written");

    for name in list_names(&store).await {
        let intact = store.get(&name).await.expect("read");
        let mut flipped = intact.to_vec();
        flipped[40] ^= 1;
        for damaged in [flipped.into(), intact.slice(..3), bytes::Bytes::new()] {
            store.put(&name, damaged).await.expect("written");
            assert!(matches!(read_back(&store).await, Err(IntegrityError::DamagedPartCopy { .. })), "{name}");
        }
        store.put(&name, intact).await.expect("written");
    }
    store.delete(list_names(&store).await.first().expect("the base")).await.expect("deleted");
    assert!(matches!(read_back(&store).await, Err(IntegrityError::DamagedPartCopy { .. })));
}

#[tokio::test]
async fn the_use_of_a_token_is_copied_only_after_a_while() {
    let (_folder, store) = open_store();
    let mut credentials = CredentialState::default();
    let mut apply = |command: CredentialCommand| {
        credentials.apply_command(&command.encode(), FeatureVersion::SUPPORTED);
        AnyPart::new(credentials.clone())
    };
    let part = apply(CredentialCommand::SetGroup { name: "web".into(), mapping: Some(Default::default()) });
    let mut writer = PartCopyWriter::open(&store, part.info, 1).await.expect("listed");
    writer.write(&store, part).await.expect("written");

    let used = apply(CredentialCommand::RecordUse { ids: Vec::new(), now: 1 });
    assert!(!writer.is_write_due(&used));
    assert!(writer.is_write_due(&apply(CredentialCommand::SetGroup { name: "web".into(), mapping: None })));
    tokio::time::pause();
    tokio::time::advance(MAX_BASE_AGE * 2).await;
    assert!(writer.is_write_due(&used));
}

#[tokio::test]
async fn a_lost_damaged_or_hidden_copy_is_written_again() {
    let (_folder, store) = open_store();
    let mut documents = AlertingStore::default();
    let part = save(&mut documents, "a", Some("own"));
    let mut writer = open_writer(&store, 1).await;
    let mut foreign_writer = open_writer(&store, 1 << 50).await;
    let is_own = |history| history == HistoryId::UNNAMED;
    writer.write(&store, part.clone()).await.expect("written");

    for fault in ["lost", "damaged", "hidden"] {
        assert!(writer.verify(&store, is_own).await.expect("read") && !writer.is_write_due(&part));
        let name = list_names(&store).await.pop_last().expect("a copy");
        match fault {
            "lost" => store.delete(&name).await.expect("deleted"),
            "damaged" => store.put(&name, "damaged".into()).await.expect("written"),
            _ => foreign_writer.write(&store, part.empty()).await.expect("written"),
        }

        assert!(!writer.verify(&store, is_own).await.expect("read") && writer.is_write_due(&part), "{fault}");
        writer.write(&store, part.clone()).await.expect("written");
        assert_eq!(read_back(&store).await.expect("read"), documents, "{fault}");
    }
    assert_eq!(store.list("control/foreign").await.expect("listed").len(), 1);
}
