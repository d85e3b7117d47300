//! A tenant's configuration together with the operator's.

use crate::notifications::alert::PostedAlert;
use crate::notifications::config::NotificationConfig;
use crate::notifications::dispatch::DispatchState;
use crate::notifications::shared_fields::ConfigSource;

const INHIBITION: &str = "inhibit_rules: [{source_matchers: [n=a], target_matchers: [n=b]}]";

fn config_text(receiver: &str, more: &str) -> String {
    format!(
        "route: {{receiver: {receiver}, group_by: [n], group_wait: 0s}}\n\
         receivers: [{{name: {receiver}, webhook_configs: [{{url: 'http://unused'}}]}}]\n{more}"
    )
}

fn of_operator(more: &str) -> NotificationConfig {
    let source = ConfigSource::Operator { folder: "".as_ref() };
    NotificationConfig::parse(&config_text("ops", more), source).expect("valid")
}

fn of_tenant(receiver: &str, more: &str) -> NotificationConfig {
    NotificationConfig::of_tenant(&config_text(receiver, more)).expect("valid")
}

/// Posts alerts, and returns who is told of which within three seconds.
fn notify(state: &mut DispatchState, config: &NotificationConfig, alerts: &[&str], start: i64) -> Vec<String> {
    state.post(alerts.iter().copied().map(PostedAlert::with_labels).collect(), config, 9, start);
    let mut told = Vec::new();
    for now in [start + 1000, start + 2000, start + 3000] {
        for planned in state.plan(config, &[], 9, now) {
            let owner = if config.defining(&planned.receiver).is_from_operator { "operator" } else { "tenant" };
            told.push(format!("{owner} {}: {}", planned.receiver, planned.group_labels["n"]));
            state.finish(&planned, &Ok(()), now);
        }
    }
    told.sort();
    told
}

fn check(tenant: NotificationConfig, operator: NotificationConfig, want: &[&str]) {
    let config = tenant.with_operator_routes(&operator);
    assert_eq!(notify(&mut DispatchState::default(), &config, &["n=a", "n=b"], 1000), want);
}

#[test]
fn each_configuration_inhibits_only_for_its_own_receivers() {
    check(of_tenant("chat", INHIBITION), of_operator(""), &["operator ops: a", "operator ops: b", "tenant chat: a"]);
    check(of_tenant("chat", ""), of_operator(INHIBITION), &["operator ops: a", "tenant chat: a", "tenant chat: b"]);
}

#[test]
fn a_receiver_of_the_same_name_takes_nothing_away() {
    let want = ["operator ops (operator): a", "operator ops (operator): b", "tenant ops: a", "tenant ops: b"];
    check(of_tenant("ops", ""), of_operator(""), &want);
}

#[test]
fn a_first_receiver_repeats_nothing_for_the_operator() {
    let operator = of_operator("");
    let both = of_tenant("chat", "").with_operator_routes(&operator);
    let mut state = DispatchState::default();
    assert_eq!(notify(&mut state, &operator, &["n=a"], 1000), ["operator ops: a"]);
    assert_eq!(notify(&mut state, &both, &[], 10_000), ["tenant chat: a"]);
}

#[test]
fn an_unreadable_configuration_delays_only_its_own_receivers() {
    let operator = of_operator("");
    let both = of_tenant("ops", "").with_operator_routes(&operator);
    let mut state = DispatchState::default();
    assert_eq!(notify(&mut state, &both, &["n=a"], 1000).len(), 2);
    assert_eq!(notify(&mut state, &operator.without_tenant_routes(), &["n=b"], 10_000), ["operator ops (operator): b"]);
    assert_eq!(notify(&mut state, &both, &[], 20_000), ["tenant ops: b"]);
}
