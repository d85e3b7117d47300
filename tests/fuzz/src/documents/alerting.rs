//! Everything that tenants send to a ruler: rules, notification configurations, matchers, silences and alerts.

use alerting::notifications::{ConfigSource, DispatchState, MatcherSet, NotificationConfig, PostedBatch, Silence};

pub const SEEDS: &[&[u8]] = &[
    b"groups: [{name: a, rules: [{alert: b, expr: up == 0, for: 1m}]}]",
    b"groups: [{name: a, exact: true, interval: 1h, rules: [{record: b, expr: 'sum(count_over_time({a=`b`}[1h]))'}]}]",
    b"{route: {receiver: a}, receivers: [name: a]}\0[{\"labels\":{\"alertname\":\"b\"}}]",
];

pub fn run(data: &[u8]) {
    let Ok(text) = str::from_utf8(data) else { return };
    for api in [model::RuleLanguage::LogQl, model::RuleLanguage::PromQl] {
        let _ = ruler::lint_text("f".as_ref(), text, api);
    }
    let _ = MatcherSet::parse_filter(vec![text.to_owned()]);
    let (config, json) = text.split_once('\0').unwrap_or((text, text));
    let max_regex_size = Some(model::ByteSize::mib(1));
    if let Ok(silence) = Silence::parse(json.as_bytes(), max_regex_size) {
        let stored = serde_json::to_string(&silence).expect("encodes");
        assert_eq!(Silence::parse(stored.as_bytes(), None).expect("decodes"), silence);
    }
    let source = ConfigSource::Tenant { template_files: &Default::default(), max_regex_size };
    let config_text = config;
    let config = NotificationConfig::parse(config_text, source).unwrap_or_default();
    alerting::notifications::find_config_warnings(&config, config_text, std::time::Duration::from_millis(100));
    config.describe(&Default::default());
    let mut state = DispatchState::default();
    state.post(PostedBatch::parse(json.as_bytes(), 10).unwrap_or_default().alerts, &config, 10, 1);
    for now in [1, 60_000, 600_000] {
        state.plan(&config, &[], 10, now).iter().for_each(|planned| state.finish(planned, &Ok(()), now));
    }
    assert!(DispatchState::decode(&state.encode(1000), 600_000).is_some());
}
