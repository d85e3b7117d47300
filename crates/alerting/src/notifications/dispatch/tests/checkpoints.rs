//! The saved form, and the cost of writing it.

use super::*;
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};
use xxhash_rust::xxh3::xxh3_64;

fn read_json(checkpoint: &str) -> Value {
    let frames = BASE64_STANDARD.decode(checkpoint).expect("base64");
    serde_json::from_slice(&zstd::decode_all(&*frames).expect("zstd")).expect("JSON")
}

#[test]
fn checkpoints_have_the_format_of_earlier_releases() {
    let fingerprint = PostedAlert::with_labels("n=a").fingerprint();
    let key = xxh3_64(br#"{}:{} "r" webhook 0"#);
    let posted = json!({
        "labels": {"n": "a"}, "annotations": {}, "generatorURL": "",
        "startsAt": "1970-01-01T00:15:00Z", "endsAt": "1970-01-01T00:17:00Z",
    });
    let entry = json!({"due_at": 0, "notified_at": START_MS, "notified": [fingerprint], "members": [fingerprint], "is_owed": false});
    let mut released = json!({
        "alerts": {fingerprint.to_string(): {"posted": posted, "updated_at": START_MS}},
        "log": {key.to_string(): entry},
        "active_at": START_MS,
    });
    let text = BASE64_STANDARD.encode(zstd::encode_all(released.to_string().as_bytes(), 1).expect("zstd"));
    let mut state = DispatchState::decode(&text, START_MS).expect("a state");
    // Every release reads all forms of an alert that senders post.
    let alert = &mut released["alerts"][fingerprint.to_string()];
    alert["posted"] = json!(PostedAlert { starts_at: 900_000, ends_at: 1_020_000, ..PostedAlert::with_labels("n=a") });
    alert["has_own_end"] = json!(false);
    assert_eq!(read_json(&state.encode(usize::MAX)), released);

    let config = NotificationConfig::of_tenant(CONFIG).expect("valid");
    let sent =
        [0, 20_000].map(|later| state.plan(&config, &[], 9, START_MS + later).iter().map(describe).collect::<String>());
    assert_eq!(sent, ["", "-a"]);
}

#[test]
fn a_save_encodes_only_what_has_changed() {
    let config = NotificationConfig::of_tenant(CONFIG).expect("valid");
    let alerts = |numbers: std::ops::Range<usize>| {
        Vec::from_iter(numbers.map(|n| PostedAlert::with_labels(&format!("n={n},group={}", n % 200))))
    };
    let unencoded =
        |state: &DispatchState| (state.alerts.by_fingerprint.count_unencoded(), state.log.entries.count_unencoded());
    let mut state = DispatchState::default();
    state.post(alerts(0..1024), &config, 9999, START_MS);
    state.encode(usize::MAX);
    state.post(alerts(1024..1025), &config, 9999, START_MS);
    assert_eq!(unencoded(&state), (1, 16));

    let planned = state.plan(&config, &[], 1, START_MS + 5000);
    state.encode(usize::MAX);
    state.finish(&planned[0], &Ok(()), START_MS + 5000);
    assert!(matches!(unencoded(&state), (0, 1..=16)));

    let revision = state.revision();
    state.post(alerts(0..1025), &config, 9999, START_MS + 6000);
    assert_eq!(state.revision(), revision);

    let size = state.encode(usize::MAX).len();
    for (max_bytes, want) in [(size, 1025), (size - 1, 0)] {
        let restored = DispatchState::decode(&state.encode(max_bytes), START_MS + 6000).expect("a state");
        assert_eq!((restored.alerts.len(), restored.log.membership_count()), (want, 1025));
    }
}
