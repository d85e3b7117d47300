//! What becomes of the samples of a scrape.

use super::*;
use crate::pod_metrics::PodMetrics;
use crate::scraper::{SeriesTenant, SeriesTenants};
use model::TenantId;
use wire::prometheus::RemoteWriteVersion::V1;

const OPEN_METRICS: &str = "200 OK\r\ncontent-type: application/openmetrics-text; version=1.0.0";

/// Scrapes twice, so that the second scrape uses the cache.
async fn check(global: &str, keys: &str, body: &str, expected: &[&str]) {
    let mut test = ScrapeTest::start(global).await;
    let mut target = test.target(keys);
    for _ in 0..2 {
        assert_eq!(test.scrape(&mut target, body).await, "");
    }
    let mut samples = test.finish().await;
    samples.retain(|sample| !sample.starts_with("up "));
    let at = |time| expected.iter().map(move |sample| format!("{sample} @{time}"));
    assert_eq!(samples, at(1).chain(at(2)).collect::<Vec<_>>());
}

#[tokio::test]
async fn target_labels_win_unless_served_ones_are_honored() {
    let body = "a{job=\"x\",exported_job=\"y\",instance=\"\"} 1";
    check("", "", body, &["a exported_exported_job=x exported_job=y 1"]).await;
    check("", "honor_labels: true", body, &["a exported_job=y job=x 1"]).await;
    let keys = "honor_labels: true, relabel_configs: [{target_label: zone, replacement: z}]";
    check("", keys, "a{zone=\"\"} 1\nb 2", &["a 1", "b zone=z 2"]).await;
}

#[tokio::test]
async fn rules_see_target_labels_and_not_external_ones() {
    let rules = "metric_relabel_configs: [{source_labels: [job, zone], target_label: seen}, \
                 {source_labels: [__name__], regex: c, action: drop}]";
    let expected = ["a seen=j; zone=z 1", "b seen=j;own zone=own 2"];
    check("external_labels: {zone: z}", rules, "a 1\nb{zone=\"own\"} 2\nc 3", &expected).await;
}

#[tokio::test]
async fn the_keep_list_takes_names_and_families() {
    let body = "a 1\na_count 2\nab 3\n# TYPE h histogram\nh_bucket{le=\"1\"} 4\nh_sum 5";
    check("", "keep_metrics: [a, h]", body, &["a 1", "h_bucket le=1 4", "h_sum 5"]).await;
}

#[tokio::test]
async fn state_that_the_agent_sends_to_the_same_tenant_is_dropped() {
    let mut test = ScrapeTest::start("").await;
    test.defaults =
        read_settings("{}", |section| PodMetrics::defaults_beside(section, &test.defaults, &TenantPolicy::default()));
    let mut target = test.changed_target("", |target| target.tenant = TenantId::new("ops").ok());
    let body = "kube_pod_info{namespace=\"ops\"} 1\nkube_job_failed{namespace=\"ops\"} 2\n\
                kube_pod_info{namespace=\"shop\"} 3\nkube_pod_ips{namespace=\"ops\"} 4\nkube_node_status_capacity 5";
    assert_eq!(test.scrape(&mut target, body).await, "");

    let samples = test.finish().await.join("\n");
    assert_eq!(
        [1, 2, 3, 4, 5]
            .map(|value| samples.lines().any(|line| line.contains("kube_") && line.contains(&format!(" {value} @")))),
        [false, false, true, true, true],
        "{samples}"
    );
}

#[tokio::test]
async fn bounds_are_rewritten_on_request() {
    let body = "a{le=\"1\"} 1\n# TYPE h histogram\nh_bucket{le=\"1\"} 2\n# TYPE s summary\ns{quantile=\"0\"} 3";
    check("normalize_bounds: true", "", body, &["a le=1 1", "h_bucket le=1.0 2", "s quantile=0.0 3"]).await;
}

#[tokio::test]
async fn served_times_can_be_ignored() {
    check("", "honor_timestamps: false", "a 1 77", &["a 1"]).await;
}

#[tokio::test]
async fn the_first_of_duplicates_wins_and_up_cannot_be_faked() {
    let mut test = ScrapeTest::start("extra_scrape_metrics: true").await;
    let mut target = test.target("metric_relabel_configs: [{regex: x, action: labeldrop}], keep_metrics: [a, up]");
    let body = "a 1\na 2\na{x=\"1\"} 3\nup 5\nb 1\n";
    test.scrape(&mut target, body).await;
    test.scrape(&mut target, body).await;
    assert_eq!(test.finish().await, ["a 1 @1", "up 1 @1", "a 1 @2", "up 1 @2"]);
    assert_eq!(test.agent.lost_rows("duplicate_sample"), 6);
    assert_eq!(test.values("scrape_samples_scraped"), [5.0; 2]);
    assert_eq!(test.values("scrape_samples_post_metric_relabeling"), [4.0; 2]);
    assert_eq!(test.values("scrape_series_added"), [1.0, 0.0]);
    assert_eq!(test.values("scrape_body_size_bytes"), [body.len() as f64; 2]);
}

#[tokio::test]
async fn metadata_and_exemplars_are_sent_once() {
    let mut test = ScrapeTest::start("").await;
    let mut first = test.target("keep_metrics: [a_total]");
    let mut second = test.changed_target("keep_metrics: [a_total]", |target| target.labels = Labels::empty());
    let response = |id| {
        let body = format!("# TYPE a counter\n# HELP a One.\na_total 1 # {{id=\"{id}\"}} 2\n# HELP b Two.\nb 1\n# EOF");
        ScriptedResponse::with_head(OPEN_METRICS, body)
    };
    for id in ["x", "x", "y"] {
        test.scrape(&mut first, response(id)).await;
    }
    test.scrape(&mut second, response(&"z".repeat(200))).await;
    test.finish().await;
    let requests = test.requests().concat();
    let metadata = wire::prometheus::metadata(&requests, V1).map(Result::unwrap);
    let metadata: Vec<_> =
        metadata.map(|family| format!("{} {} {}", family.family, family.kind, family.help)).collect();
    assert_eq!(metadata, ["a counter One."]);
    let exemplars = wire::prometheus::series(&requests, V1).flat_map(|series| series.unwrap().exemplars());
    let exemplars: Vec<_> = exemplars.map(Result::unwrap).map(|one| format!("{} {}", one.labels, one.time)).collect();
    assert_eq!(exemplars, ["{id=\"x\"} 1", "{id=\"y\"} 3"]);
}

#[tokio::test]
async fn nothing_that_a_target_serves_changes_its_tenant() {
    let mut test = ScrapeTest::start("").await;
    let keys = "honor_labels: true, relabel_configs: [{target_label: __tenant_id__, replacement: own}]";
    let response =
        ScriptedResponse::with_head("200 OK\r\nx-scope-orgid: b", "a{__tenant_id__=\"b\",namespace=\"b\"} 1");
    test.scrape(&mut test.target(keys), response).await;
    assert_eq!(test.finish().await, ["own a namespace=b 1 @1", "own up 1 @1"]);
}

#[tokio::test]
async fn a_trusted_target_can_have_series_of_many_tenants() {
    let mut test = ScrapeTest::start("").await;
    let by_namespace = SeriesTenants::by_namespace_label(TenantPolicy::default());
    let mut target = test.changed_target("", |target| {
        target.tenant = Some(TenantId::new("infra").unwrap());
        target.series_tenants = Some(SeriesTenants::new(move |labels| match labels.metric_name() {
            "late" => SeriesTenant::Unknown,
            _ => by_namespace.choose(labels),
        }));
    });
    test.scrape(&mut target, "a{namespace=\"x\"} 1\na{namespace=\"y\"} 2\nlate 3").await;
    test.scrape(&mut target, "a{namespace=\"y\"} 4").await;
    test.scrape(&mut target, "a{namespace=\"y\"} 5\na 6").await;
    let infra = ["infra up 1 @1", "infra up 1 @2", "infra a 6 @3", "infra up 1 @3"];
    let x = ["x a namespace=x 1 @1", "x a namespace=x stale @2"];
    let y = ["y a namespace=y 2 @1", "y a namespace=y 4 @2", "y a namespace=y 5 @3"];
    assert_eq!(test.finish().await, [&infra[..], &x, &y].concat());
    assert_eq!(test.agent.lost_rows("unknown_tenant"), 1);
}

#[tokio::test]
async fn the_request_negotiates_and_the_response_chooses() {
    let mut test = ScrapeTest::start("").await;
    let gzip = ScriptedResponse::with_head("200 OK\r\ncontent-encoding: gzip", encoding::gzip::compress(b"a 1"));
    assert_eq!(test.scrape(&mut test.target("scrape_native_histograms: true"), gzip).await, "");
    let keys = "scrape_protocols: [PrometheusText1.0.0], metric_name_validation_scheme: legacy, \
                enable_compression: false, fallback_scrape_protocol: OpenMetricsText1.0.0";
    let mut target = test.target(keys);
    assert!(test.scrape(&mut target, "a 1").await.contains("# EOF"));
    let text = ScriptedResponse::with_head("200 OK\r\ncontent-type: text/plain", "{\"a.b\"} 1");
    assert!(test.scrape(&mut target, text).await.contains("metric_name_validation_scheme"));
    let requests = test.server.requests();
    for (request, header) in [
        (0, "accept: application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited;"),
        (0, "accept-encoding: gzip\r\n"),
        (0, "x-prometheus-scrape-timeout-seconds: 60\r\n"),
        (1, "accept: text/plain;version=1.0.0;escaping=underscores;q=0.6,*/*;q=0.1\r\n"),
        (1, "accept-encoding: identity\r\n"),
    ] {
        assert!(requests[request].contains(header), "{header} in {}", requests[request]);
    }
}
