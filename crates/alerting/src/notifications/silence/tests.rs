//! The forms of silences that Alertmanager takes, and those that it refuses.

use super::*;
use serde_json::json;

fn parse(json: &str) -> Result<Silence, NotificationError> {
    let silence = Silence::parse(json.as_bytes(), None)?;
    silence.check(1_000_000).map(|()| silence)
}

fn with_matchers(matchers: &str) -> String {
    format!(r#"{{"matchers": {matchers}, "endsAt": "2999-01-01T00:00:00Z"}}"#)
}

#[test]
fn matchers_are_checked_as_in_alertmanager() {
    for (matchers, want) in [
        (r#"[{"name": "a.é", "value": "b"}]"#, r#"a.é="b""#),
        (r#"[{"NAME": "a", "Value": "b", "isregex": true, "isEqual": null}]"#, r#"a=~"b""#),
        (r#"[{"name": "a", "value": "b", "isEqual": false}]"#, r#"a!="b""#),
        (r#"[{"name": "a", "value": "b", "isEqual": false, "isRegex": true}]"#, r#"a!~"b""#),
        (r#"[{"name": "a", "value": ""}, {"name": "b", "value": ".*", "isRegex": true}]"#, "the empty string"),
        ("null", "the empty string"),
        (r#"[{"name": "a"}]"#, "needs a value"),
        (r#"[{"value": "b"}]"#, "needs the name"),
        (r#"[{"name": "a", "value": "b", "isRegex": "no"}]"#, "isRegex must be true or false"),
    ] {
        let got = parse(&with_matchers(matchers))
            .map_or_else(|error| error.to_string(), |silence| silence.matchers.texts().join(","));
        assert!(got.contains(want), "{matchers}: {got}");
    }
}

#[test]
fn a_silence_is_stored_in_one_form() {
    let posted = r#"{"ID": null, "Matchers": [{"name": "a", "value": "b"}], "startsAt": "2020-01-02 03:04:05",
        "endsAt": "2999-01-01T02:00+02:00", "updatedAt": "never", "status": {}, "createdby": "ada", "comment": null,
        "annotations": {"ticket": "7"}}"#;
    let want = json!({
        "id": null, "matchers": [{ "name": "a", "value": "b", "isRegex": false, "isEqual": true }],
        "startsAt": "2020-01-02T03:04:05.000Z", "endsAt": "2999-01-01T00:00:00.000Z", "updatedAt": "0001-01-01T00:00:00Z",
        "createdBy": "ada", "comment": "", "annotations": { "ticket": "7" },
    });
    let silence = parse(posted).expect("valid");
    assert_eq!(json!(silence), want);
    assert_eq!(parse(&want.to_string()).expect("valid"), silence);
}
