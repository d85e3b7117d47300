//! cAdvisor's response and the cgroups, apart and together.

use super::cadvisor::CadvisorResponse;
use super::cgroups::tests::write_v2;
use super::container_series::{CPU_SERIES, MEMORY_SERIES};
use super::*;
use crate::pod_metrics::test_objects::{index_of, pod, tenants_by_label};
use crate::scraper::SeriesTenant;
use exposition::{ExpositionFormat, ExpositionParser};
use outbound::{HttpAuthorization, SecretSource};
use serde_json::{Value, json};
use source_fixture::{AgentFixture, read_settings};

const POD_CGROUP: &str = "kubepods/pod12ab-34cd";
const NODE_LABELS: [&str; 5] = ["job", "instance", "node", "namespace", "pod"];

fn run_id(run: char) -> String {
    run.to_string().repeat(64)
}

/// A line for a run of the container `app`.
fn served(name: &str, run: char, value: f64) -> String {
    let id = run_id(run);
    let cpu = if name == CPU_SERIES { "cpu=\"total\"," } else { "" };
    format!(
        "{name}{{container=\"app\",{cpu}id=\"/{POD_CGROUP}/{id}\",image=\"example.invalid/web:1\",name=\"{id}\",\
         namespace=\"docs\",pod=\"web-1\"}} {value} 1700000000000\n"
    )
}

fn report_of(body: &str, pods: &PodIndex, context: &SourceContext) -> CadvisorReport {
    let mut response = CadvisorResponse::default();
    let mut parser = ExpositionParser::new(ExpositionFormat::Text, kubelet::PARSER_OPTIONS);
    parser.push(body.as_bytes(), |item| response.add(item, &default_names())).unwrap();
    response.into_report(pods, context, "node-1")
}

#[tokio::test]
async fn series_are_filtered_and_do_not_collide() {
    let agent = AgentFixture::start().await;
    let of_pod = |path: &str, image: &str, value| {
        format!(
            "{MEMORY_SERIES}{{container=\"\",id=\"/{POD_CGROUP}{path}\",image=\"{image}\",\
             namespace=\"docs\",pod=\"web-1\"}} {value}\n"
        )
    };
    let mut body =
        format!("{MEMORY_SERIES}{{id=\"/\",pod=\"\"}} 1\n") + &of_pod("", "", 2) + &of_pod("/sandbox", "pause", 3);
    for (run, start, memory) in [('a', 100.0, 4.0), ('b', 300.0, 5.0), ('c', 200.0, 6.0)] {
        body += &(served(MEMORY_SERIES, run, memory) + &served("container_start_time_seconds", run, start));
    }
    body += &served("container_last_seen", 'a', 1.0);
    let report = report_of(&body, &index_of(&[pod("docs", json!({}))]), &agent.context);
    let expected = ["docs  2", "docs container=app,image=web:1 5", "docs image=pause 3"];
    assert_eq!(report.series.lines(MEMORY_SERIES, &NODE_LABELS), expected);
    assert_eq!((report.series.values.len(), default_names().len()), (4, 40));
}

#[tokio::test]
async fn containers_that_cadvisor_cannot_name_get_their_names_from_the_pod() {
    let agent = AgentFixture::start().await;
    let unnamed = |run| format!("container_threads{{id=\"/{POD_CGROUP}/{}\",pod=\"\"}} 2\n", run_id(run));
    let status = json!({"name": "app", "containerID": format!("docker://{}", run_id('a'))});
    let pods = index_of(&[pod("docs", json!({"status": {"containerStatuses": [status]}}))]);
    let report = report_of(&(unnamed('a') + &unnamed('b')), &pods, &agent.context);
    let expected = ["docs container=app,image=web:1,namespace=docs,pod=web-1 2"];
    assert_eq!(report.series.lines("container_threads", &["job", "instance", "node"]), expected);
}

#[tokio::test]
async fn a_tenant_that_depends_on_the_pod_is_never_guessed() {
    let mut agent = AgentFixture::start().await;
    let tenants = |pods: &[Value], context: &SourceContext| {
        report_of(&served(MEMORY_SERIES, 'a', 1.0), &index_of(pods), context)
            .series
            .lines(MEMORY_SERIES, &[&NODE_LABELS[..], &["container", "image"]].concat())
    };
    assert_eq!(tenants(&[], &agent.context), ["docs  1"]);
    agent.context.tenants = tenants_by_label();
    let of_infra = pod("docs", json!({"metadata": {"labels": {"team": "b"}}}));
    let namesake = pod("docs", json!({"metadata": {"uid": "99"}}));
    assert_eq!(tenants(&[namesake.clone(), of_infra.clone()], &agent.context), ["infra  1"]);
    assert_eq!(tenants(std::slice::from_ref(&namesake), &agent.context), [""; 0]);
    assert_eq!(agent.lost_rows("unknown_pod"), 1);

    let of_volume = |pods: &[Value]| volumes::tenant_of_volume("docs", &index_of(pods), &agent.context.tenants);
    assert_eq!(of_volume(&[]), SeriesTenant::Unknown);
    assert_eq!(of_volume(std::slice::from_ref(&of_infra)), SeriesTenant::Known(model::TenantId::new("infra").ok()));
    assert_eq!(of_volume(&[namesake, of_infra]), SeriesTenant::OfTarget);
}

#[test]
fn the_kubelets_certificate_is_checked_by_default() {
    let read = |text| read_settings(text, KubeletConfig::read).http;
    let default = read("");
    assert!(!default.tls.insecure_skip_verify && !default.follow_redirects);
    assert!(matches!(
        default.authorization,
        Some(HttpAuthorization::Scheme { credentials: SecretSource::File(_), .. })
    ));
    assert!(!read("tls_config: {ca_file: ca.crt}").tls.insecure_skip_verify);
    assert!(read("tls_config: {insecure_skip_verify: true}").tls.insecure_skip_verify);
}

/// A node whose agent has started at the time 0.
struct TestNode {
    agent: AgentFixture,
    tracker: CgroupTracker,
    pods: PodIndex,
}

impl TestNode {
    async fn start(older_run: Option<char>) -> TestNode {
        let agent = AgentFixture::start().await;
        write_v2(agent.folder(), &format!("{POD_CGROUP}/{}", run_id('0')), 1, 1);
        let tracker =
            CgroupTracker::new(agent.folder().to_owned(), &agent.context.status, agent.context.tenants.clone());
        let mut node = TestNode { agent, tracker, pods: index_of(&[]) };
        match older_run {
            Some(run) => node.use_up(run, 9000, 90),
            None => node.tracker.update_pods(&node.pods, 0),
        }
        node.set_status(older_run, None, 0);
        node
    }

    fn use_up(&self, run: char, cpu_millis: u64, bytes: u64) {
        write_v2(self.agent.folder(), &format!("{POD_CGROUP}/{}", run_id(run)), cpu_millis, bytes);
    }

    /// Runs a container from `time` for a second.
    fn run_briefly(&mut self, run: char, cpu_millis: u64, time: i64) {
        for (offset, cpu_millis, bytes) in [(0, 1, 10), (500, cpu_millis / 2, 70), (900, cpu_millis, 0)] {
            self.use_up(run, cpu_millis, bytes);
            self.tracker.poll(time + offset);
        }
        std::fs::remove_dir_all(self.agent.folder().join(POD_CGROUP).join(run_id(run))).unwrap();
        self.tracker.poll(time + 1000);
    }

    fn set_status(&mut self, run: Option<char>, previous: Option<char>, time: i64) {
        let id = |run: Option<char>| run.map_or(String::new(), |run| format!("containerd://{}", run_id(run)));
        let status =
            json!({"name": "app", "containerID": id(run), "lastState": {"terminated": {"containerID": id(previous)}}});
        self.pods = index_of(&[pod("docs", json!({"status": {"containerStatuses": [status]}}))]);
        self.tracker.update_pods(&self.pods, time);
    }

    /// Returns the CPU samples, and the memory.
    fn report(&mut self, cadvisor: Option<(char, f64, f64)>, time: i64) -> (Vec<(i64, f64)>, Option<f64>) {
        let body = cadvisor.map(|(run, cpu, bytes)| served(CPU_SERIES, run, cpu) + &served(MEMORY_SERIES, run, bytes));
        let mut report = report_of(&body.unwrap_or_default(), &self.pods, &self.agent.context);
        self.tracker.add_series(&mut report, "node-1", time);
        let series = report.series;
        assert!(series.values.len() <= 2, "a container has one series of each name: {series:?}");
        let find = |name| series.values.iter().find(|(key, _)| key.1.metric_name() == name);
        let cpu = find(CPU_SERIES)
            .map(|(key, value)| [series.earlier.get(key).cloned().unwrap_or_default(), vec![(time, *value)]].concat());
        (cpu.unwrap_or_default(), find(MEMORY_SERIES).map(|(_, value)| *value))
    }
}

#[tokio::test]
async fn a_container_that_ends_before_it_is_named_is_reported_for_a_minute() {
    let mut node = TestNode::start(None).await;
    assert!(node.tracker.poll(10) <= Duration::from_millis(25));
    node.run_briefly('a', 800, 2000);
    assert_eq!(node.report(None, 3500), (vec![], None));
    node.set_status(Some('a'), None, 4000);
    assert_eq!(node.report(None, 10_000), (vec![(2000, 0.0), (3000, 0.8), (10_000, 0.8)], Some(70.0)));
    assert_eq!(node.report(Some(('a', 0.1, 5.0)), 20_000), (vec![(20_000, 0.8)], Some(70.0)));
    assert_eq!(node.report(None, 60_000), (vec![(60_000, 0.8)], Some(70.0)));
    assert_eq!(node.report(None, 70_000), (vec![], None));
    assert!(node.tracker.poll(70_000) > Duration::from_secs(1));
    assert_eq!(node.agent.context.status.losses(), []);
}

#[tokio::test]
async fn each_run_of_a_crashing_container_counts() {
    let mut node = TestNode::start(None).await;
    node.run_briefly('a', 800, 1000);
    node.run_briefly('b', 600, 3000);
    node.set_status(Some('b'), Some('a'), 5000);
    assert_eq!(node.report(None, 10_000).0, [(1000, 0.0), (2000, 0.8), (3000, 0.0), (4000, 0.6), (10_000, 0.6)]);
    node.set_status(Some('c'), Some('b'), 11_000);
    node.set_status(Some('c'), Some('b'), 12_000);
    let losses = node.agent.context.status.losses();
    assert_eq!((losses[0].reason, losses[0].events), ("container_unseen", 1));
}

#[tokio::test]
async fn cadvisor_takes_over_the_same_series_without_a_reset() {
    let mut node = TestNode::start(None).await;
    node.use_up('a', 5000, 50);
    node.set_status(Some('a'), None, 1000);
    assert_eq!(node.report(Some(('a', 1.0, 10.0)), 10_000), (vec![(1000, 0.0), (10_000, 5.0)], Some(50.0)));
    node.use_up('a', 25_000, 50);
    assert_eq!(node.report(Some(('a', 9.0, 10.0)), 30_000), (vec![(30_000, 25.0)], Some(50.0)));
    node.use_up('a', 35_000, 50);
    assert_eq!(node.report(Some(('a', 21.0, 11.0)), 40_000), (vec![(40_000, 25.0)], Some(11.0)));
    assert_eq!(node.report(Some(('a', 33.0, 12.0)), 50_000), (vec![(50_000, 33.0)], Some(12.0)));
    assert_eq!(node.report(None, 60_000), (vec![(60_000, 35.0)], Some(50.0)));
}

#[tokio::test]
async fn a_container_that_was_reported_before_does_not_start_at_zero() {
    let mut older_than_agent = TestNode::start(Some('a')).await;
    assert_eq!(older_than_agent.report(None, 1000), (vec![(1000, 9.0)], Some(90.0)));

    let mut named_late = TestNode::start(None).await;
    named_late.use_up('a', 5000, 50);
    assert_eq!(named_late.report(Some(('a', 1.0, 10.0)), 10_000).0, [(10_000, 1.0)]);
    named_late.set_status(Some('a'), None, 11_000);
    assert_eq!(named_late.report(None, 20_000).0, [(20_000, 5.0)]);
}
