//! The placement and the catalog for members of the first releases, which refuse the name of any later signal.
//!
//! Such a member can return after traces have got shards, and should still serve logs and metrics.

use control::catalog::Catalog;
use control::placement::PlacementTable;
use mesh::PeerIdentity;
use model::{Role, Signal};
use serde_json::Value;
use std::sync::Arc;
use tonic::Request;

pub fn knows_all_signals<T>(request: &Request<T>) -> bool {
    request.metadata().contains_key(mesh::control_client::ALL_SIGNALS_HEADER)
}

/// A compactor must not work with a part of the catalog: it would store that as the catalog's copy in the bucket. An old
/// one gets all of it, and stops working once it cannot read that.
pub fn gets_whole_catalog<T>(request: &Request<T>) -> bool {
    let role = request.extensions().get::<Arc<PeerIdentity>>().map(|peer| peer.role);
    knows_all_signals(request) || role != Some(Role::Querier)
}

/// The groups of later signals stay, since they are only numbers.
pub fn encode_placement(table: &PlacementTable) -> Vec<u8> {
    let mut json: Value = serde_json::from_slice(&table.encode()).unwrap_or_default();
    for field in ["readable", "writable"] {
        if let Some(Value::Object(counts)) = json.get_mut(field) {
            counts.retain(|name, _| !is_later_signal(name));
        }
    }
    json.to_string().into_bytes()
}

pub fn encode_catalog(catalog: &Catalog) -> Vec<u8> {
    let has_later_shards = catalog.shards().any(|(shard, _)| !shard.signal.is_initial());
    let deletes = serde_json::to_string(catalog.deletes()).unwrap_or_default();
    let has_requests = |signal: Signal| !signal.is_initial() && deletes.contains(&format!("\"signal\":\"{signal}\""));
    if !has_later_shards && !Signal::all().any(has_requests) {
        return catalog.encode();
    }
    let mut json: Value = serde_json::from_slice(&catalog.encode()).unwrap_or_default();
    remove_later_entries(&mut json);
    json.to_string().into_bytes()
}

fn remove_later_entries(json: &mut Value) {
    match json {
        Value::Array(items) => {
            items.retain(|item| !is_later_entry(item));
            items.iter_mut().for_each(remove_later_entries);
        }
        Value::Object(fields) => {
            fields.retain(|_, field| !is_later_entry(field));
            fields.values_mut().for_each(remove_later_entries);
        }
        _ => {}
    }
}

/// Blocks and delete requests have a signal, segments have a shard, and the progress of a shard is a pair.
fn is_later_entry(entry: &Value) -> bool {
    let progress = entry.get(0).filter(|first| first.get("index").is_some());
    let holders = [Some(entry), entry.get("shard"), progress];
    holders.into_iter().flatten().any(|holder| holder["signal"].as_str().is_some_and(is_later_signal))
}

fn is_later_signal(name: &str) -> bool {
    Signal::from_name(name).is_some_and(|signal| !signal.is_initial())
}

#[cfg(test)]
mod tests {
    use super::*;
    use control::catalog::{CatalogCommand, ObjectName, SegmentEntry, TenantEntry};
    use control::deletes::DeleteCommand;
    use control::placement::PlacementCommand;
    use model::{ShardCounts, ShardId, TenantId};

    fn add_segment(catalog: &mut Catalog, signal: Signal) {
        let shard = ShardId::new(signal, 0);
        let tenant = TenantEntry { tenant: TenantId::anonymous(), rows: 1, min: 0, max: 9, size: Default::default() };
        let segment = SegmentEntry {
            name: ObjectName::Segment { shard, after: 0, through: 1, term: 1 }.to_string(),
            shard,
            level: 0,
            after: 0,
            through: 1,
            term: 1,
            created: 0,
            order: 0,
            rows: 1,
            raw_bytes: 1,
            bytes: 1,
            tenants: vec![tenant],
        };
        catalog.apply(&CatalogCommand::Add { segment }.encode());
    }

    fn add_request(catalog: &mut Catalog, signal: Signal) {
        let tenant = TenantId::anonymous();
        let command = DeleteCommand::Request { tenant, signal, query: String::new(), start: 0, end: 9, created: 0 };
        catalog.apply(&CatalogCommand::Delete { command, epoch: None }.encode());
    }

    #[test]
    fn the_catalog_keeps_only_logs_and_metrics() {
        let check = |add: fn(&mut Catalog, Signal), want: [usize; 3]| {
            let mut catalog = Catalog::default();
            [Signal::Traces, Signal::Logs].into_iter().for_each(|signal| add(&mut catalog, signal));
            let json = String::from_utf8(encode_catalog(&catalog)).expect("text");
            assert!(!json.contains(":\"traces\""), "{json}");
            let read = Catalog::decode(json.as_bytes()).expect("decodes");
            assert_eq!([read.shards().count(), read.segments().count(), read.deletes().open_requests().count()], want);
            assert_eq!(read.version(), catalog.version());
        };
        check(add_segment, [1, 1, 0]);
        check(add_request, [0, 0, 1]);
    }

    #[test]
    fn the_placement_counts_only_their_shards() {
        let mut table = PlacementTable::default();
        table.apply(&PlacementCommand::Read { shards: ShardCounts::default().with_count(Signal::Traces, 1) }.encode());
        let read: PlacementTable = serde_json::from_slice(&encode_placement(&table)).expect("decodes");
        assert_eq!((read.readable(), read.version()), (ShardCounts::default(), table.version()));
    }
}
