//! Targets that run on their schedule. A refused target needs no request, so a slow machine cannot change its series.

use super::*;
use crate::scraper::start_targets;
use discovery::{DiscoveryHub, KubernetesAccess};
use source_fixture::wait_for;
use tokio::sync::watch;

fn refused_target(defaults: &ScrapeDefaults, url: &str, instance: &str) -> ScrapeTarget {
    let labels = Labels::from_pairs([("instance", instance)]);
    let target = ScrapeTarget::new("j", url.to_owned(), labels, None, Arc::new(defaults.settings.clone()));
    ScrapeTarget { refusal: Some("refused".into()), ..target }
}

async fn wait_for_sample(agent: &AgentFixture, start: &str) {
    wait_for(start, || describe_samples(agent).into_iter().find(|sample| sample.starts_with(start))).await;
}

fn start_job(agent: &AgentFixture, keys: &str) {
    let hub = DiscoveryHub::new(&agent.context.node, &agent.context.status, KubernetesAccess::default());
    read_job(keys, &read_defaults("scrape_interval: 200ms")).start(&agent.context, &hub);
}

/// Waits until the targets have this many errors. Returns them with the names of their targets.
async fn wait_for_errors(agent: &AgentFixture, count: usize) -> Vec<String> {
    wait_for("errors", || {
        let sources = agent.context.status.sources();
        let errors = sources.iter().filter_map(|one| Some(format!("{}: {}", one.name, one.current_error()?.text)));
        Some(errors.collect::<Vec<_>>()).filter(|errors| errors.len() == count)
    })
    .await
}

#[tokio::test]
async fn markers_follow_a_target_that_ends_but_not_a_move_or_a_stop() {
    let agent = AgentFixture::start().await;
    let defaults = read_defaults("scrape_interval: 300ms");
    let target = |url, instance| refused_target(&defaults, url, instance);
    let (first_job, targets) = watch::channel(vec![target("old", "moves"), target("", "ends")]);
    start_targets(&agent.context, &defaults, targets);
    let (second_job, targets) = watch::channel(Vec::new());
    start_targets(&agent.context, &defaults, targets);
    wait_for_sample(&agent, "up instance=moves 0").await;
    wait_for_sample(&agent, "up instance=ends 0").await;
    second_job.send_replace(vec![target("new", "moves")]);
    first_job.send_replace(Vec::new());
    wait_for_sample(&agent, "up instance=ends stale").await;
    assert_eq!(agent.context.status.sources().len(), 1);
    agent.stop().await;
    assert_eq!(describe_samples(&agent).iter().filter(|sample| sample.contains("stale")).count(), 1);
}

#[tokio::test]
async fn a_job_scrapes_equal_targets_once() {
    let agent = AgentFixture::start().await;
    let address = ScriptedTarget::start().await.address;
    let group = |note| format!("{{targets: ['{address}'], labels: {{instance: i, __note: {note}}}}}");
    start_job(&agent, &format!("static_configs: [{}, {}]", group("a"), group("b")));
    wait_for_sample(&agent, "a 1").await;
    let targets: Vec<_> = agent.context.status.sources().into_iter().filter(|one| one.kind == "target").collect();
    assert_eq!((targets.len(), targets[0].rows > 0), (1, true));
}

#[tokio::test]
async fn errors_are_on_the_status_board_without_secrets() {
    let agent = AgentFixture::start().await;
    let server = ScriptedTarget::start().await;
    let address = &server.address;
    (0..1000).for_each(|_| server.add_response(ScriptedResponse::with_head("403 Forbidden", "secret")));
    let targets = format!("static_configs: [{{targets: ['user:secret@{address}', 'http://u:secret@h/?secret']}}]");
    start_job(&agent, &format!("params: {{token: [secret]}}, {targets}"));
    let errors = wait_for_errors(&agent, 2).await;
    assert!(errors[0].starts_with(&format!("http://{address}/metrics: ")), "{errors:?}");
    assert!(errors[1].starts_with("http://h/: __address__ must"), "{errors:?}");
    wait_for_sample(&agent, &format!("up instance={address} 0")).await;
    assert!(!format!("{errors:?} {:?}", agent.context.status.sources()).contains("secret"));
}

#[tokio::test]
async fn too_many_targets_are_all_down() {
    let agent = AgentFixture::start().await;
    let server = ScriptedTarget::start().await;
    let group = |name| format!("{{targets: ['{}'], labels: {{instance: {name}}}}}", server.address);
    start_job(&agent, &format!("target_limit: 1, static_configs: [{}, {}]", group("a"), group("b")));
    assert!(wait_for_errors(&agent, 2).await.iter().all(|error| error.ends_with("(target_limit)")));
    wait_for_sample(&agent, "up instance=a 0").await;
    assert_eq!(server.requests().len(), 0);
}
