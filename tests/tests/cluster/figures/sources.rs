//! Tiles, the API and the stored series agree with the visitors' own record, whatever stands in front of a site.

use super::{FigureSender, MINUTE_MS, TENANT};
use crate::new_home;
use ouro_tests::client::wait_until;
use ouro_tests::ledger::{LOKI_PUSH_PATH, REMOTE_WRITE_PATH, now_ms};
use ouro_tests::remote_write::{WriteSeries, encode_v1};
use serde_json::{Value, json};

const MINUTES: i64 = 40;
/// The site is down in these minutes, so only its proxies see the requests.
const OUTAGE: std::ops::Range<i64> = 20..26;
const TRAEFIK_METRIC: &str = "traefik_service_request_duration_seconds_count";
const TRAEFIK_SIZE_METRIC: &str = "traefik_service_responses_bytes_total";
/// The page that probes ask for is larger than the others, so an average would not take them out.
const PROBED_PAGE_BYTES: u64 = 9000;
const PAGE_BYTES: u64 = 100;

#[derive(Clone)]
struct SiteVisit {
    time_ms: i64,
    path: String,
    status: u16,
}

impl SiteVisit {
    fn bytes(&self) -> u64 {
        if self.path.starts_with("/talks/0") { PROBED_PAGE_BYTES } else { PAGE_BYTES }
    }
}

/// Returns 10 to 20 visits a minute, to a few popular pages and many rare ones.
fn draw_visits(seed: u64, start_ms: i64) -> Vec<SiteVisit> {
    let draw = |salt: i64, count: u64| {
        let mixed = (seed << 32 | salt as u64).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        (((mixed ^ (mixed >> 31)).wrapping_mul(0xBF58_476D_1CE4_E5B9) >> 33) % count) as i64
    };
    let mut visits = Vec::new();
    let mut time_ms = start_ms + 1000;
    while time_ms < start_ms + MINUTES * MINUTE_MS {
        let salt = 3 * visits.len() as i64;
        let page = draw(salt, 1 + draw(salt + 1, 12).pow(3) as u64);
        let status = if OUTAGE.contains(&((time_ms - start_ms) / MINUTE_MS)) { 502 } else { 200 };
        visits.push(SiteVisit { time_ms, path: format!("/talks/{page}"), status });
        time_ms += 3000 + draw(salt + 2, 3000);
    }
    visits
}

impl FigureSender {
    async fn log_visits(&self, labels: Value, visits: impl Iterator<Item = &SiteVisit>) {
        let mut values = Vec::new();
        for visit @ SiteVisit { time_ms, path, status } in visits {
            let line = json!({"method": "GET", "path": path, "status": status, "bytes": visit.bytes()});
            values.push(json!([format!("{time_ms}000000"), line.to_string()]));
        }
        self.post(LOKI_PUSH_PATH, json!({"streams": [{"stream": labels, "values": values}]}), 204).await;
    }

    /// Sends the samples of a probe, and returns its requests. The first is a trial without the mark.
    async fn probe(&self, site: &str, query: &str) -> Vec<SiteVisit> {
        let mut probes = Vec::new();
        for time_ms in (self.start_ms + 7000..self.start_ms + MINUTES * MINUTE_MS).step_by(30_000) {
            let status = if OUTAGE.contains(&((time_ms - self.start_ms) / MINUTE_MS)) { 502 } else { 200 };
            probes.push(SiteVisit { time_ms, path: format!("/talks/0{query}"), status });
        }

        let samples = Vec::from_iter(probes.iter().map(|probe| (probe.time_ms, f64::from(probe.status))));
        // Only the page of an error states its length.
        let mut stated = Vec::new();
        let mut read = Vec::new();
        for probe in &probes {
            if probe.status == 200 {
                stated.push((probe.time_ms, -1.0));
                read.push((probe.time_ms, probe.bytes() as f64));
            } else {
                stated.push((probe.time_ms, probe.bytes() as f64));
            }
        }

        let mut series = Vec::new();
        for (name, samples) in [
            ("probe_http_status_code", &samples[..]),
            ("probe_http_trial_status_code", &samples[..1]),
            ("probe_http_content_length", &stated[..]),
            ("probe_http_uncompressed_body_length", &read[..]),
        ] {
            let labels = [("__name__", name), ("service_name", site), ("instance", "https://a.test/talks/0")];
            series.push(WriteSeries::new(&labels, samples));
        }
        self.write_series(&series).await;

        probes.insert(0, SiteVisit { time_ms: probes[0].time_ms + 5, path: "/talks/0".into(), status: 200 });
        probes
    }

    /// Sends Traefik's counters of a site, which count its probe too.
    async fn count_visits(&self, site: &str, visits: &[SiteVisit]) {
        let end_ms = self.start_ms + MINUTES * MINUTE_MS;
        let probes = self.probe(site, "").await;

        let mut series = Vec::new();
        for code in [200, 502] {
            let mut counts = Vec::new();
            let mut sizes = Vec::new();
            for time_ms in (self.start_ms..=end_ms).step_by(15_000) {
                let served = visits.iter().chain(&probes).filter(|one| one.time_ms < time_ms && one.status == code);
                counts.push((time_ms, served.clone().count() as f64));
                sizes.push((time_ms, served.map(SiteVisit::bytes).sum::<u64>() as f64));
            }
            let [service, code] = [format!("{site}@file"), code.to_string()];
            for (name, samples) in [(TRAEFIK_METRIC, counts), (TRAEFIK_SIZE_METRIC, sizes)] {
                let labels = [("__name__", name), ("job", "traefik"), ("service", &service), ("code", &code)];
                series.push(WriteSeries::new(&labels, &samples));
            }
        }
        self.write_series(&series).await;
    }

    async fn write_series(&self, series: &[WriteSeries]) {
        let body = encoding::snappy::compress(&encode_v1(series));
        let answer = self.client.send("POST", REMOTE_WRITE_PATH, &[("x-scope-orgid", TENANT)], body).await;
        answer.expect("an answer").assert_status("samples", 204, &[]);
    }

    async fn read_requests(&self, path: &str, list: &str, name: &str) -> [Option<u64>; 2] {
        let answer =
            self.client.get_json(TENANT, path, &[("since", "3h")][..usize::from(list == "/applications")]).await;
        let all = answer.pointer(list).and_then(Value::as_array).expect("services");
        let service = all.iter().find(|one| one["name"] == name).unwrap_or(&Value::Null);
        let total = service.get("total").unwrap_or(service);
        [total["requests"].as_u64(), total["failed_requests"].as_u64()]
    }

    async fn read_bytes(&self, name: &str) -> Option<u64> {
        let answer = self.client.get_json(TENANT, "/api/v1/ouro/figures", &[]).await;
        let all = answer["tenants"][0]["applications"].as_array()?;
        all.iter().find(|one| one["name"] == name)?["total"]["delivered_bytes"].as_u64()
    }

    async fn read_stored_requests(&self, name: &str) -> [Option<u64>; 2] {
        let mut found = [None; 2];
        for (value, figure) in found.iter_mut().zip(["requests", "failed_requests"]) {
            let query = format!(r#"sum_over_time(ouro_application_{figure}{{service_name="{name}"}}[1d])"#);
            let answer = self.client.get_json(TENANT, "/prometheus/api/v1/query", &[("query", &query)]).await;
            *value = answer["data"]["result"][0]["value"][1].as_str().and_then(|text| text.parse().ok());
        }
        found
    }
}

#[tokio::test]
async fn each_visit_counts_once_behind_any_proxies() {
    let home = new_home("");
    let process = home.start();
    // The visits lie within the previous hour, whose series are stored right after a flush.
    let start_ms = (now_ms() / (60 * MINUTE_MS) - 1) * 60 * MINUTE_MS + 5 * MINUTE_MS;
    let sender = FigureSender { client: process.client(), start_ms };

    let mut expected = Vec::new();
    let mut expected_bytes = Vec::new();
    let sites = [
        "chain",
        "pair",
        "fan",
        "counted",
        "only-failures",
        "half-fan",
        "uneven",
        "no-agent",
        "no-query",
        "two-routers",
        "direct",
        "two-chains",
        "only-queries",
        "cached",
    ];
    for (seed, site) in (0..).zip(sites) {
        let visits = draw_visits(seed, start_ms);
        let (served, failed): (Vec<_>, Vec<_>) = visits.iter().partition(|visit| visit.status == 200);
        expected.push((site, [Some(visits.len() as u64), Some(failed.len() as u64)]));
        if matches!(site, "counted" | "no-agent" | "no-query" | "two-routers" | "direct" | "cached") {
            expected_bytes.push((site, Some(visits.iter().map(SiteVisit::bytes).sum::<u64>())));
        }

        let at = |proxy: &str| json!({"service_name": format!("{site}-{proxy}"), "request_backend": site});
        if site != "direct" {
            sender.log_visits(json!({"service_name": site}), served.iter().copied()).await;
        }
        if matches!(site, "chain" | "fan" | "half-fan" | "no-agent" | "no-query") {
            sender.log_visits(at("outer"), visits.iter()).await;
        }
        match site {
            "chain" => sender.log_visits(at("inner"), served.into_iter()).await,
            "counted" => sender.count_visits(site, &visits).await,
            "only-failures" => sender.log_visits(at("outer"), failed.into_iter()).await,
            "half-fan" => sender.log_visits(at("even"), visits.iter().step_by(2)).await,
            "two-chains" => {
                for (proxy, first) in [("outer-a", 0), ("inner-a", 0), ("outer-b", 1), ("inner-b", 1)] {
                    sender.log_visits(at(proxy), visits.iter().skip(first).step_by(2)).await;
                }
            }
            "only-queries" => {
                let to_query =
                    |visit: &SiteVisit| SiteVisit { path: format!("/?id={}", visit.time_ms), ..visit.clone() };
                let visits = Vec::from_iter(visits.iter().map(to_query));
                sender.log_visits(at("even"), visits.iter().step_by(2)).await;
                sender.log_visits(at("odd"), visits.iter().skip(1).step_by(2)).await;
            }
            "cached" => {
                sender.probe(site, "").await;
                sender.log_visits(at("outer"), visits.iter()).await;
            }
            "uneven" => {
                sender.log_visits(at("small"), visits.iter().step_by(3)).await;
                sender.log_visits(at("large"), visits.chunks(3).flat_map(|three| &three[1..])).await;
            }
            "no-agent" => sender.log_visits(at("outer"), sender.probe(site, "?ouro_probe=1").await.iter()).await,
            "no-query" => sender.log_visits(at("outer"), sender.probe(site, "").await.iter()).await,
            "two-routers" => {
                // Only the probe's own router has its mark, and visitors ask the other for the same page.
                let at = |router: &str| json!({"service_name": "traefik", "request_backend": site, "request_router": router});
                sender.log_visits(at("org"), sender.probe(site, "?ouro_probe=1").await.iter()).await;
                sender.log_visits(at("com"), visits.iter()).await;
            }
            "direct" => {
                let probes = sender.probe(site, "").await;
                sender.log_visits(json!({"service_name": site}), visits.iter().chain(&probes)).await;
            }
            _ => {
                sender.log_visits(at("even"), visits.iter().step_by(2)).await;
                sender.log_visits(at("odd"), visits.iter().skip(1).step_by(2)).await;
            }
        }
    }

    for is_flushed in [false, true] {
        if is_flushed {
            process.client().flush().await;
            for (site, expected) in &expected {
                let is_stored = async || sender.read_stored_requests(site).await == *expected;
                wait_until(&format!("the series of {site} have {expected:?}"), is_stored).await;
            }
        }
        for (path, list) in
            [("/api/v1/ouro/figures", "/tenants/0/applications"), ("/api/v1/ouro/overview", "/applications")]
        {
            for (site, expected) in &expected {
                let is_shown = async || sender.read_requests(path, list, site).await == *expected;
                wait_until(&format!("{path} has {expected:?} for {site}"), is_shown).await;
            }
        }
        for (site, bytes) in &expected_bytes {
            assert_eq!(sender.read_bytes(site).await, *bytes, "{site}, flushed: {is_flushed}");
        }
    }
}
