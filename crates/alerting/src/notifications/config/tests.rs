//! Routing, and the errors of invalid configurations.

use super::*;
use crate::notifications::alert::LabelMap;

impl NotificationConfig {
    pub(crate) fn of_tenant(text: &str) -> Result<NotificationConfig, NotificationError> {
        let max_regex_size = Some(ByteSize::mib(1));
        NotificationConfig::parse(text, ConfigSource::Tenant { template_files: &BTreeMap::new(), max_regex_size })
    }
}

impl PostedAlert {
    /// Takes labels such as `a=1,b=2`.
    pub(crate) fn with_labels(text: &str) -> PostedAlert {
        PostedAlert { labels: labels(text), ..PostedAlert::default() }
    }
}

fn labels(text: &str) -> LabelMap {
    text.split(',').filter_map(|pair| pair.split_once('=')).map(|(name, value)| (name.into(), value.into())).collect()
}

const ROUTES: &str = "
receivers: [{name: root}, {name: audit}, {name: shop}, {name: pager}]
route:
  receiver: root
  group_by: [app]
  routes:
  - &audit {receiver: audit, match: {code: 500}, continue: true, group_by: []}
  - receiver: shop
    matchers: [tenant=~shop|blog]
    routes: [{receiver: pager, match_re: {severity: page|critical}, group_by: ['...']}]
  - {<<: *audit, match: {app: a}}
";

#[test]
fn alerts_take_the_deepest_matching_routes() {
    let config = NotificationConfig::of_tenant(ROUTES).expect("valid");
    for (alert, want) in [
        ("app=b", &[r#"root {}:{app="b"}"#][..]),
        ("app=a", &[r#"audit {}/{app="a"}:{}"#]),
        ("app=a,code=500,tenant=shop", &[r#"audit {}/{code="500"}:{}"#, r#"shop {}/{tenant=~"shop|blog"}:{app="a"}"#]),
        (
            "severity=page,tenant=blog",
            &[r#"pager {}/{tenant=~"shop|blog"}/{severity=~"^(?:page|critical)$"}:{severity="page", tenant="blog"}"#],
        ),
    ] {
        let labels = labels(alert);
        let show = |route: &AlertRoute| format!("{} {}", route.receiver, route.group_key(&labels));
        assert_eq!(config.route.find_routes(&labels).into_iter().map(show).collect::<Vec<_>>(), want);
    }
}

#[test]
fn tenants_see_only_their_own_routes() {
    let config = NotificationConfig::of_tenant(ROUTES).expect("valid");
    let [own, other] = ["tenant=shop", "tenant=wiki"].map(|fixed| config.describe(&labels(fixed)).to_string());
    assert!(own.contains("pager") && !own.contains("blog") && !other.contains("pager"), "{own} {other}");
}

const SCHEDULES: &str = "
receivers: [{name: r}]
route:
  receiver: r
  routes:
  - {match: {a: mute}, mute_time_intervals: [weekend, night, night], routes: [{match: {b: child}}]}
  - {match: {a: both}, active_time_intervals: [weekend], mute_time_intervals: [night]}
  - {match: {a: other}, active_time_intervals: [holidays]}
time_intervals:
- {name: weekend, time_intervals: [{weekdays: [saturday, sunday], location: UTC}]}
- {name: holidays, time_intervals: [{months: [august]}]}
mute_time_intervals: [{name: night, time_intervals: [{times: [{start_time: 00:00, end_time: 06:00}]}]}]
";

#[test]
fn time_intervals_mute_the_routes_that_name_them() {
    let written = NotificationConfig::of_tenant(SCHEDULES).expect("valid");
    let shown = NotificationConfig::of_tenant(&written.describe(&LabelMap::new()).to_string()).expect("valid");
    // 5 January 2030 is a Saturday.
    for (alert, time, want) in [
        ("a=mute", "2030-01-04T12:00Z", ""),
        ("a=mute", "2030-01-04T03:00Z", "night"),
        ("a=mute", "2030-01-05T03:00Z", "night weekend"),
        ("a=mute,b=child", "2030-01-05T03:00Z", ""),
        ("a=both", "2030-01-04T12:00Z", "weekend"),
        ("a=both", "2030-01-05T12:00Z", ""),
        ("a=both", "2030-01-05T03:00Z", "night"),
    ] {
        let now_ms = time.parse::<jiff::Timestamp>().expect(time).as_millisecond();
        for config in [&written, &shown] {
            let route = config.route.find_routes(&labels(alert))[0];
            assert_eq!(config.muting_intervals(route, now_ms).join(" "), want, "{alert} at {time}");
        }
    }
    assert!(!written.describe(&labels("a=mute")).to_string().contains("holidays"));
}

#[test]
fn inherited_values_are_not_repeated() {
    let text = format!(
        "route: {{receiver: r, group_by: [once], routes: [{{matchers: [a=b], routes: [{}]}}]}}\nreceivers: [{{name: r}}]",
        "{},".repeat(100)
    );
    let config = NotificationConfig::of_tenant(&text).expect("valid");
    assert_eq!(config.describe(&LabelMap::new()).to_string().matches("once").count(), 1);
    let labels = labels("a=b,once=1");
    assert_eq!(config.route.find_routes(&labels)[0].group_key(&labels), r#"{}/{a="b"}/{}:{once="1"}"#);
}

#[test]
fn what_alertmanager_loads_is_loaded() {
    let plain = "route: {receiver: r}\nreceivers: [{name: r}]";
    let route = |fields: &str| format!("route: {{receiver: r, routes: [{{{fields}}}]}}\nreceivers: [{{name: r}}]");
    let receiver = |fields: &str| format!("route: {{receiver: r}}\nreceivers: [{{name: r, {fields}}}]");
    for text in [
        format!("{plain}\nglobal: {{hipchat_api_url: 'https://h/', jira_api_url: null, http_config: null}}"),
        format!("{plain}\ntracing: {{endpoint: 'h:4317'}}\nevent_recorder: {{}}\ntemplates: null\ntime_intervals: ~"),
        format!("{plain}\ninhibit_rules: [{{name: n, source_match: {{up: 0}}, target_matchers: null, equal: ~}}]"),
        route("receiver: '', continue: on, routes: null, match: null, mute_time_intervals: []"),
        route("group_wait: 0, group_interval: 100ms, repeat_interval: 1y2w3d"),
        receiver("email_configs: null, slack_configs: [{api_url: <secret>, api_url_file: '', fields: ~}]"),
        receiver("webhook_configs: [{url: <secret>, url_file: '', http_config: {bearer_token: <secret>}}]"),
    ] {
        let config = NotificationConfig::of_tenant(&text).expect(&text);
        let found = config.route.find_routes(&LabelMap::new())[0];
        assert!(found.receiver == "r" && found.group_interval_ms >= 1000, "{text}");
    }
}

#[test]
fn costly_or_flawed_configurations_are_refused_unless_they_are_saved() {
    let many = |item: &str| (0..200).map(|n| item.replace('N', &n.to_string()) + ",").collect::<String>();
    let config = |routes: &str, receivers: &str, rest: &str| {
        format!("route: {{receiver: r, routes: [{routes}]}}\nreceivers: [{receivers}{{name: r}}]\n{rest}")
    };
    let global = format!("global: {{http_config: {{bearer_token: {}}}}}", "x".repeat(100_000));
    for (text, words) in [
        (config(&many("{matchers: ['a=~[ab]{40}N']}"), "", ""), "max_regex_size"),
        (config(&many("{match_re: {a: '[ab]{40}N'}}"), "", ""), "max_regex_size"),
        (
            config("", "", &format!("inhibit_rules: [{}]", many("{target_match_re: {a: '[ab]{40}N'}}"))),
            "max_regex_size",
        ),
        (config("", &many("{name: rN, webhook_configs: [{url: 'http://unused'}]}"), &global), "for 200 integrations"),
        (config("", "{name: w, webhook_configs: [{url: 'http://unused/{{'}]},", ""), "not a valid template"),
    ] {
        let error = NotificationConfig::of_tenant(&text).err().expect(words).to_string();
        assert!(error.contains(words), "{error}");
        let saved = ConfigSource::Tenant { template_files: &BTreeMap::new(), max_regex_size: None };
        assert!(NotificationConfig::parse(&text, saved).is_ok(), "{words}");
    }
}

#[test]
fn mistakes_are_named() {
    let receiver = |fields: &str| format!("route: {{receiver: r}}\nreceivers:\n- {{name: r, {fields}}}");
    let mail =
        |fields: &str| receiver(&format!("email_configs: [{{from: a@example.org, smarthost: 'h:25', {fields}}}]"));
    for (text, words) in [
        ("".into(), "root route needs a receiver"),
        ("route: [".into(), "line 1 column 8"),
        ("time_intervals: [{}]".into(), "needs a name"),
        ("{time_intervals: [{name: i}], mute_time_intervals: [{name: i}]}".into(), "\"i\" is defined twice"),
        ("route: {receiver: r, active_time_intervals: [i]}".into(), "set them on a child route"),
        ("route: {receiver: r, routes: [{mute_time_intervals: [i]}]}".into(), "\"i\" is not defined"),
        ("route: {receiver: r}".into(), "\"r\", which is not defined"),
        ("route: {receiver: r, group_interval: 0s}".into(), "cannot be zero"),
        ("route: {receiver: r, routes: [{matchers: [a]}]}".into(), "not a matcher"),
        ("receivers: [{name: r}, {name: r}]".into(), "defined twice"),
        (receiver("pigeon_configs: []"), "`pigeon_configs`"),
        (receiver("pigeon_configs: []"), "line 3"),
        (receiver("webhook_configs: [{}]"), "receiver \"r\", webhook_configs: url is missing"),
        (receiver("webhook_configs: [{url: 'file:///hush'}]"), "URL is not valid"),
        (receiver("webhook_configs: [{url_file: f}]"), "url_file: only the operator"),
        (receiver("webhook_configs: [{url: 'http://h', http_config: {bearer_token_file: f}}]"), "only the operator"),
        (mail("to: nobody"), "not a list of mail addresses"),
        (mail("to: b@example.org, tls_config: {ca_file: f}"), "only the operator"),
        (mail("to: b@example.org, hello: \"a\\r\\nDATA\""), "write a host name"),
    ] {
        let error = NotificationConfig::of_tenant(&text).err().expect(&text).to_string();
        assert!(error.contains(words) && !error.contains("hush"), "{text}: {error}");
    }
}
