//! Imports beside leases, merges and delete requests.

use super::*;
use crate::catalog::{CatalogCommand, RowPlace};
use crate::deletes::DeleteCommand;
use crate::state::FeatureVersion;

fn block_of_day(name: &str, day: u32) -> BlockEntry {
    BlockEntry {
        name: name.into(),
        signal: Signal::Metrics,
        tenant: TenantId::anonymous(),
        level: 1,
        place: RowPlace::of_import(Signal::Metrics, day, 0),
        created: 0,
        rows: 1,
        raw_bytes: 1,
        bytes: 1,
        min: day.into(),
        max: day.into(),
        flushed: Vec::new(),
        without: Vec::new(),
        shortened: Vec::new(),
        imports: vec![ImportReceipt { id: day.into(), window: 0, rows: 1, total: 1, read: 1 }],
        arrival: None,
        counts: None,
    }
}

fn lease_command(inputs: &[&str]) -> Vec<u8> {
    let inputs: Vec<String> = inputs.iter().map(|name| (*name).to_owned()).collect();
    CatalogCommand::Lease(CompactionLease { holder: inputs.concat(), inputs, ..CompactionLease::default() }).encode()
}

fn import(catalog: &mut Catalog, name: &str, day: u32) -> CatalogReply {
    catalog.apply(&lease_command(&[&CompactionLease::import_input(name)]));
    catalog.apply(&CatalogCommand::Import { epoch: catalog.epoch(), block: block_of_day(name, day) }.encode())
}

#[test]
fn an_import_needs_a_lease_and_the_feature_version() {
    let mut catalog = Catalog::default();
    let lease = lease_command(&["import:a"]);
    let command = CatalogCommand::Import { epoch: 1, block: block_of_day("a", 1) }.encode();
    assert_eq!(catalog.apply_at(&lease, FeatureVersion(6)), CatalogReply::Gone { version: 0 });
    assert_eq!(catalog.apply(&command), CatalogReply::Fenced { epoch: 0 });

    catalog.apply(&lease);
    assert!(matches!(catalog.apply_at(&command, FeatureVersion(6)), CatalogReply::Refused { .. }));
    assert_eq!(catalog.apply(&command), CatalogReply::Done { version: 1 });
    assert_eq!(import(&mut catalog, "repeat", 1), CatalogReply::Done { version: 1 });
    assert_eq!(catalog.recent_usage_days().count(), 0);
}

#[test]
fn an_open_delete_request_refuses_its_time() {
    let mut catalog = Catalog::default();
    let tenant = TenantId::anonymous();
    let command =
        DeleteCommand::Request { tenant, signal: Signal::Metrics, query: "m".into(), start: 0, end: 1, created: 0 };
    catalog.apply(&CatalogCommand::Delete { command, epoch: None }.encode());
    assert!(matches!(import(&mut catalog, "a", 1), CatalogReply::Refused { .. }));
    assert!(matches!(import(&mut catalog, "b", 2), CatalogReply::Done { .. }));
}

#[test]
fn only_a_block_between_its_inputs_ends_a_merge() {
    let mut catalog = Catalog::default();
    import(&mut catalog, "a", 1);
    import(&mut catalog, "c", 3);
    catalog.apply(&lease_command(&["a", "c"]));
    import(&mut catalog, "d", 4);
    assert!(catalog.is_being_merged("a"));
    import(&mut catalog, "b", 2);
    assert!(!catalog.is_being_merged("a"));
}

#[test]
fn a_receipt_expires_with_the_first_of_its_blocks() {
    let mut catalog = Catalog::default();
    import(&mut catalog, "whole", 1);
    catalog.apply(&lease_command(&["whole"]));
    let added = ["a", "b"].map(|name| BlockEntry { level: 2, ..block_of_day(name, 1) }).to_vec();
    let removed = vec!["whole".to_owned()];
    let epoch = catalog.epoch();
    catalog.apply(
        &CatalogCommand::Replace { epoch, removed, added, without: Vec::new(), is_repair: false, settled: Vec::new() }
            .encode(),
    );

    catalog.apply(&CatalogCommand::Remove { names: vec!["a".to_owned()], epoch: None }.encode());
    assert_eq!(catalog.block("b").expect("not removed").imports, []);
}

#[test]
fn a_receipt_goes_with_any_of_its_rows() {
    let mut catalog = Catalog::default();
    import(&mut catalog, "whole", 1);
    for (input, level, outputs, receipts) in [("whole", 2, &["a", "b"][..], 2), ("a", 3, &[], 0), ("b", 3, &["c"], 0)] {
        catalog.apply(&lease_command(&[input]));
        let added = outputs.iter().map(|name| BlockEntry { level, ..block_of_day(name, 1) }).collect();
        let removed = vec![input.to_owned()];
        let replace = CatalogCommand::Replace {
            epoch: catalog.epoch(),
            removed,
            added,
            without: Vec::new(),
            is_repair: false,
            settled: Vec::new(),
        };
        assert!(matches!(catalog.apply(&replace.encode()), CatalogReply::Done { .. }));
        assert_eq!(catalog.import_receipts(&TenantId::anonymous(), Signal::Metrics).count(), receipts, "{input}");
    }
}
