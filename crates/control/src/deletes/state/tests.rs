//! Requests hide rows, can be cancelled until rows are removed, and are limited in number.

use super::*;
use proptest::prelude::*;

fn tenant(name: &str) -> TenantId {
    TenantId::new(name).expect("a name")
}

fn delete_rows(name: &str, query: &str, start: i64, end: i64) -> DeleteCommand {
    DeleteCommand::Request { tenant: tenant(name), signal: Signal::Logs, query: query.into(), start, end, created: 5 }
}

fn cancel(name: &str, request: u64, force: bool) -> DeleteCommand {
    DeleteCommand::Cancel { tenant: tenant(name), signal: Signal::Logs, request, force }
}

fn finish(name: &str, request: u64) -> DeleteCommand {
    DeleteCommand::Finish { done: vec![(tenant(name), request)] }
}

#[test]
fn a_request_hides_until_it_is_processed() {
    let mut deletes = DeleteRequests::default();
    assert!(matches!(deletes.apply(delete_rows("a", "{x=\"1\"}", 10, 20), 3), DeleteReply::Accepted { .. }));
    let hidden = |deletes: &DeleteRequests, name, signal, min, max, asked| {
        deletes.hiding_requests(&tenant(name), signal, TimeRange::new(min, max), asked).count()
    };
    assert_eq!(hidden(&deletes, "a", Signal::Logs, 20, 30, 9), 1);
    assert_eq!(hidden(&deletes, "a", Signal::Logs, 21, 30, 9), 0, "another time");
    assert_eq!(hidden(&deletes, "a", Signal::Metrics, 0, 30, 9), 0, "another signal");
    assert_eq!(hidden(&deletes, "b", Signal::Logs, 0, 30, 9), 0, "another tenant");
    deletes.mark_begun(&[(tenant("a"), 3)], 4);
    assert_eq!(hidden(&deletes, "a", Signal::Logs, 0, 30, 9), 1);
    assert_eq!((deletes.apply(finish("a", 3), 7), deletes.changed_version()), (DeleteReply::Done, 7));
    assert_eq!(hidden(&deletes, "a", Signal::Logs, 0, 30, 7), 0);
    assert_eq!(hidden(&deletes, "a", Signal::Logs, 0, 30, 6), 1, "a head that was asked before");
}

#[test]
fn a_tenant_is_deleted_only_while_all_signals_are() {
    let mut deletes = DeleteRequests::default();
    for (signal, version) in Signal::INITIAL.into_iter().zip(1..) {
        let query = String::new();
        deletes.apply(
            DeleteCommand::Request { tenant: tenant("a"), signal, query, start: i64::MIN, end: 9, created: 5 },
            version,
        );
    }
    deletes.apply(delete_rows("a", "q", 0, 9), 8);
    let deleting = |deletes: &DeleteRequests| {
        deletes
            .open_requests()
            .filter(|(tenant, request)| deletes.deletes_tenant(tenant, request, model::ShardCounts::default()))
            .count()
    };
    assert_eq!(deleting(&deletes), Signal::INITIAL.len());
    assert_eq!(deletes.apply(cancel("a", 1, false), 9), DeleteReply::Done);
    assert_eq!(deleting(&deletes), 0);
}

#[test]
fn a_request_can_be_cancelled_until_rows_are_removed() {
    let mut deletes = DeleteRequests::default();
    deletes.apply(delete_rows("a", "q", 0, 9), 1);
    assert_eq!(deletes.apply(cancel("b", 1, false), 2), DeleteReply::Unknown, "another's");
    assert_eq!(deletes.apply(cancel("a", 1, false), 2), DeleteReply::Done);
    assert_eq!(deletes.apply(cancel("a", 1, false), 3), DeleteReply::Unknown);
    assert!(!deletes.are_open(&[(tenant("a"), 1)]));
    deletes.apply(delete_rows("a", "q", 0, 9), 4);
    deletes.mark_begun(&[(tenant("a"), 4)], 5);
    assert_eq!(deletes.apply(cancel("a", 4, false), 6), DeleteReply::Begun);
    assert_eq!(deletes.apply(cancel("a", 4, true), 6), DeleteReply::Done);
    deletes.apply(delete_rows("a", "q", 0, 9), 7);
    deletes.apply(finish("a", 7), 8);
    assert_eq!(deletes.apply(cancel("a", 7, true), 9), DeleteReply::Processed);
    assert_eq!(deletes.changed_version(), 8);
}

#[test]
fn requests_are_limited_and_duplicates_are_merged() {
    let mut deletes = DeleteRequests::default();
    let DeleteReply::Accepted { request } = deletes.apply(delete_rows("a", "q", 0, 0), 1) else { panic!("refused") };
    assert_eq!(deletes.apply(delete_rows("a", "q", 0, 0), 2), DeleteReply::Accepted { request });
    for at in 1..MAX_OPEN_REQUESTS as i64 {
        deletes.apply(delete_rows("a", "q", at, at), 2 + at as u64);
    }
    let full = DeleteReply::Full { open: MAX_OPEN_REQUESTS as u64, limit: MAX_OPEN_REQUESTS as u64 };
    assert_eq!(deletes.apply(delete_rows("a", "other", 0, 0), 900), full);
    assert!(
        matches!(deletes.apply(delete_rows("b", "q", 1, 0), 900), DeleteReply::Refused { .. }),
        "ends before it begins"
    );
    assert!(matches!(
        deletes.apply(delete_rows("b", &"q".repeat(MAX_SELECTOR_BYTES + 1), 0, 0), 900),
        DeleteReply::Refused { .. }
    ));
    assert!(matches!(deletes.apply(delete_rows("b", "q", 0, 0), 900), DeleteReply::Accepted { .. }), "others may");
    for round in 0..3 * MAX_PROCESSED_REQUESTS as u64 {
        deletes.apply(delete_rows("c", "q", 0, 0), 1000 + round);
        deletes.apply(finish("c", 1000 + round), 1000 + round);
    }
    assert_eq!(deletes.tenant_requests(&tenant("c")).len(), MAX_PROCESSED_REQUESTS);
    assert_eq!(
        deletes.tenant_requests(&tenant("c")).last().map(|r| r.version),
        Some(1000 + 3 * MAX_PROCESSED_REQUESTS as u64 - 1)
    );
}

#[test]
fn names_are_read_back() {
    for version in [0, 255, u64::from(u32::MAX), u64::MAX] {
        let DeleteReply::Accepted { request } = DeleteRequests::default().apply(delete_rows("a", "q", 0, 0), version)
        else {
            panic!("refused")
        };
        assert_eq!(DeleteRequest::parse_id(&request.id()), Some(version));
    }
    for bad in ["", "1", "+0000001", "0000000g", "000000000000000001", "ABCDEF01"] {
        assert_eq!(DeleteRequest::parse_id(bad), None, "{bad}");
    }
}

fn any_command() -> impl Strategy<Value = DeleteCommand> {
    let name = || prop_oneof![Just("a"), Just("b")];
    prop_oneof![
        4 => (name(), "[pq]", 0..3i64, 0..3i64).prop_map(|(name, query, start, end)| delete_rows(name, &query, start, end)),
        2 => (name(), 0..40u64, any::<bool>()).prop_map(|(name, request, force)| cancel(name, request, force)),
        1 => (name(), 0..40u64).prop_map(|(name, request)| finish(name, request)),
    ]
}

proptest! {
    /// After any commands, versions are unique and ascending, processed requests stay processed, and the state survives
    /// encoding.
    #[test]
    fn requests_keep_their_invariants(commands in prop::collection::vec(any_command(), 0..40)) {
        let mut deletes = DeleteRequests::default();
        for (version, command) in (1..).zip(commands) {
            let before = deletes.clone();
            let reply = deletes.apply(command, version);
            let changes = matches!(reply, DeleteReply::Accepted { .. } | DeleteReply::Done);
            prop_assert!(changes || before == deletes, "{reply:?}");
            for name in ["a", "b"] {
                let of = deletes.tenant_requests(&tenant(name));
                prop_assert!(of.windows(2).all(|pair| pair[0].version < pair[1].version));
                for done in before.tenant_requests(&tenant(name)).iter().filter(|request| !request.is_open()) {
                    prop_assert!(of.contains(done));
                }
            }
            let text = serde_json::to_vec(&deletes).expect("writes");
            prop_assert_eq!(serde_json::from_slice::<DeleteRequests>(&text).expect("reads"), deletes.clone());
        }
    }
}
