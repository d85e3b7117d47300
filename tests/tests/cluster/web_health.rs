//! The tiles that the metrics of servers, proxies, scrapers, probes, hosts and Kubernetes give.

use crate::{PROGRAM, new_home};
use ouro_tests::ledger::{REMOTE_WRITE_PATH, now_ms};
use ouro_tests::remote_write::{WriteSeries, encode_v1};
use serde_json::json;

const MINUTES: i64 = 120;
const FAULT_MINUTE: i64 = 100;

/// Name and labels, the first value, and the change in each minute before the fault, at its start, and during it.
const SERIES: [(&str, [f64; 4]); 52] = [
    ("up job=well instance=a", [1.0, 0.0, 0.0, 0.0]),
    ("process_start_time_seconds job=well instance=a", [0.0, 0.0, 6000.0, 0.0]),
    ("up job=down instance=a", [1.0, 0.0, -1.0, 0.0]),
    ("up job=old instance=a", [0.0, 0.0, 0.0, 0.0]),
    ("up job=pair instance=a", [1.0, 0.0, 0.0, 0.0]),
    ("up job=pair instance=b", [1.0, 0.0, -1.0, 0.0]),
    ("up job=odd instance=a", [f64::NAN, 0.0, 0.0, 0.0]),
    ("probe_success job=probes instance=https://www.example/a", [1.0, 0.0, -1.0, 0.0]),
    ("process_start_time_seconds job=loop instance=a", [0.0, 0.0, 6000.0, 60.0]),
    ("kube_pod_container_status_restarts_total namespace=n pod=web-7d9f8-x2x4z container=c", [0.0, 0.0, 0.0, 1.0]),
    ("container_oom_events_total namespace=n pod=web-7d9f8-x2x4z container=c", [0.0, 0.0, 0.0, 1.0]),
    ("kube_pod_container_status_restarts_total namespace=n pod=calm-0 container=c", [7.0, 0.0, 0.0, 0.0]),
    ("kube_pod_container_status_waiting_reason namespace=n pod=db-0 reason=ErrImagePull", [0.0, 0.0, 1.0, 0.0]),
    ("traefik_service_request_duration_seconds_count service=blog@file code=200", [0.0, 60.0, 0.0, 60.0]),
    (
        "traefik_service_request_duration_seconds_count service=t exported_service=wiki@file code=502",
        [0.0, 0.0, 0.0, 9.0],
    ),
    ("traefik_service_request_duration_seconds_count service=docs@file code=200", [0.0, 10.0, 0.0, 10.0]),
    ("traefik_service_request_duration_seconds_sum service=docs@file code=200", [0.0, 0.2, 0.0, 3.0]),
    ("http_server_requests_seconds_count job=spring uri=/news status=200", [0.0, 97.0, 0.0, 97.0]),
    ("http_server_requests_seconds_count job=spring uri=/pay status=200", [0.0, 3.0, 0.0, 0.0]),
    ("http_server_requests_seconds_count job=spring uri=/pay status=500", [0.0, 0.0, 0.0, 3.0]),
    ("http_request_duration_seconds_count job=classes", [0.0, 0.0, 0.0, 9.0]),
    ("http_requests_total job=classes status=5xx", [0.0, 0.0, 0.0, 9.0]),
    ("http_requests_total job=plain", [0.0, 9.0, 0.0, 9.0]),
    ("http_requests_total job=stopped code=200", [0.0, 60.0, 0.0, 0.0]),
    ("node_filesystem_avail_bytes job=full instance=a mountpoint=/srv fstype=ext4", [50.0, 0.0, -50.0, 0.0]),
    ("node_filesystem_size_bytes job=full instance=a mountpoint=/srv fstype=ext4", [100.0, 0.0, 0.0, 0.0]),
    ("node_systemd_unit_state job=full instance=b name=a.service state=failed", [1.0, 0.0, 0.0, 0.0]),
    ("up job=tight instance=a", [1.0, 0.0, 0.0, 0.0]),
    ("node_filesystem_avail_bytes job=tight instance=a mountpoint=/srv fstype=ext4", [4.0, 0.0, 0.0, 0.0]),
    ("node_filesystem_size_bytes job=tight instance=a mountpoint=/srv fstype=ext4", [100.0, 0.0, 0.0, 0.0]),
    ("node_filesystem_files_free job=inodes instance=a mountpoint=/srv fstype=ext4", [50.0, 0.0, -50.0, 0.0]),
    ("node_filesystem_files job=inodes instance=a mountpoint=/srv fstype=ext4", [100.0, 0.0, 0.0, 0.0]),
    ("node_filesystem_readonly job=remounted instance=a mountpoint=/srv fstype=ext4", [0.0, 0.0, 1.0, 0.0]),
    ("node_filesystem_readonly job=well instance=a mountpoint=/srv fstype=ext4", [1.0, 0.0, 0.0, 0.0]),
    ("node_filesystem_avail_bytes job=well instance=a mountpoint=/srv fstype=ext4", [0.0, 0.0, 0.0, 0.0]),
    ("node_filesystem_size_bytes job=well instance=a mountpoint=/srv fstype=ext4", [100.0, 0.0, 0.0, 0.0]),
    ("node_systemd_unit_state job=well instance=a name=a.service state=failed", [1.0, 0.0, -1.0, 0.0]),
    ("node_systemd_unit_state job=well instance=a name=a.service state=active", [0.0, 0.0, 1.0, 0.0]),
    ("node_systemd_unit_state job=unit instance=a name=backup-db.service state=failed", [0.0, 0.0, 1.0, 0.0]),
    ("node_memory_MemAvailable_bytes job=memory instance=a", [50.0, 0.0, -49.0, 0.0]),
    ("node_memory_MemTotal_bytes job=memory instance=a", [100.0, 0.0, 0.0, 0.0]),
    ("probe_success instance=http://busy", [1.0, 0.0, -1.0, 0.0]),
    ("probe_http_status_code instance=http://busy", [200.0, 0.0, 303.0, 0.0]),
    ("probe_success instance=tcp://closed", [1.0, 0.0, -1.0, 0.0]),
    ("probe_failure_info instance=tcp://closed reason=timeout", [1.0, 0.0, 0.0, 0.0]),
    ("probe_success instance=tls://expired", [1.0, 0.0, -1.0, 0.0]),
    ("probe_ssl_earliest_cert_expiry instance=tls://expired", [6030.0, 0.0, 0.0, 0.0]),
    ("probe_success instance=tls://soon", [1.0, 0.0, 0.0, 0.0]),
    ("probe_ssl_earliest_cert_expiry instance=tls://soon", [440000.0, 0.0, 0.0, 0.0]),
    ("kube_pod_container_status_waiting_reason namespace=n pod=new-0 reason=ErrImagePull", [0.0, 0.0, 1.0, 0.0]),
    ("kube_pod_start_failure_info namespace=n pod=new-0 service_name=forum reason=denied", [0.0, 0.0, 1.0, 0.0]),
    ("kube_pod_start_failure_info namespace=n pod=big-0 service_name=big reason=unschedulable", [0.0, 0.0, 1.0, 0.0]),
];

const TILES: [&str; 27] = [
    "big: failing: big-0 cannot start: unschedulable",
    "blog: no errors now",
    "busy: failing: the probe of http://busy fails: status 503",
    "classes: failing: 100% of its requests failed in that time",
    "closed: failing: the probe of tcp://closed fails: timeout",
    "db: failing: db-0 cannot start: ErrImagePull",
    "docs: slow: a request takes about 300 ms instead of 20 ms",
    "down: failing: a does not answer (up is 0)",
    "expired: failing: the probe of tls://expired fails: expired certificate",
    "forum: failing: new-0 cannot start: denied",
    "full: failing: the disk /srv of a is full, and 1 more problem",
    "inodes: failing: the disk /srv of a has run out of inodes",
    "loop: restarting: it has restarted 20 times",
    "memory: failing: a has run out of memory",
    "old: failing: a does not answer (up is 0)",
    "pair: needs a look: b does not answer (up is 0)",
    "plain: health unknown",
    "remounted: failing: the disk /srv of a has turned read-only",
    "shop: restarting: it has restarted 20 times; it ran out of memory",
    "soon: needs a look: the certificate of tls://soon expires in 5 days",
    "spring: failing: 100% of the requests for /pay failed",
    "stopped: silent: no requests; usual pauses last up to a minute",
    "tight: needs a look: the disk /srv of a is 96% full",
    "unit: failing: backup-db.service has failed on a",
    "well: running",
    "wiki: failing: 100% of its requests failed in that time",
    "www.example: failing: https://www.example/a does not answer (probe_success is 0)",
];

fn make_series(text: &str, [first, before, jump, during]: [f64; 4], start: i64) -> WriteSeries {
    let mut labels: Vec<_> = text.split(' ').map(|pair| pair.split_once('=').unwrap_or(("__name__", pair))).collect();
    labels.sort_unstable();
    let first = if text.contains("start_time") || text.contains("expiry") { start as f64 + first } else { first };

    let sample = |minute: i64| {
        let fault = if minute > FAULT_MINUTE { jump + during * (minute - FAULT_MINUTE) as f64 } else { 0.0 };
        ((start + 60 * minute) * 1000, first + before * minute.min(FAULT_MINUTE) as f64 + fault)
    };
    WriteSeries::new(&labels, &(0..=MINUTES).map(sample).collect::<Vec<_>>())
}

#[tokio::test]
async fn metrics_give_tiles() {
    let home = new_home("");
    let process = home.start();
    let client = process.client();
    let end = now_ms() / 60_000 * 60 - 60;
    let start = end - 60 * MINUTES;

    let samples = encode_v1(&SERIES.map(|(text, values)| make_series(text, values, start)));
    let stream = json!({"service_name": "shop", "namespace": "n", "pod": "web-55c6b-qqqqq", "container": "c"});
    let lines = json!({"streams": [{"stream": stream, "values": [[format!("{start}000000000"), "hello"]]}]});
    for (path, header, body) in [
        (REMOTE_WRITE_PATH, ("content-encoding", "snappy"), encoding::snappy::compress(&samples)),
        ("/loki/api/v1/push", ("content-type", "application/json"), lines.to_string().into_bytes()),
    ] {
        let answer = client.send("POST", path, &[("x-scope-orgid", "team"), header], body).await;
        answer.expect("an answer").assert_status(path, 204, &[]);
    }

    let overview = client.get_json("team", "/api/v1/ouro/overview", &[("end", &(end + 2).to_string())]).await;
    let tiles = overview["applications"].as_array().expect("a list");
    let texts = tiles.iter().map(|tile| {
        let parts = [&tile["name"], &tile["badge"], &tile["finding"]["text"], &tile["doubt"]];
        parts.iter().filter_map(|part| part.as_str()).collect::<Vec<_>>().join(": ")
    });
    let mut texts: Vec<_> = texts.collect();
    texts.sort();
    assert_eq!(texts, TILES, "{}", overview["warnings"]);
    assert_eq!(tiles.iter().find(|tile| tile["name"] == "old").expect("a tile")["errors_since"], start + 1);

    // When the samples end, a tile does not turn green before it is silent.
    let series = make_series("probe_success job=probes instance=lost", [1.0, 0.0, -1.0, 0.0], start - 900);
    let body = encoding::snappy::compress(&encode_v1(&[series]));
    let answer = client.send("POST", REMOTE_WRITE_PATH, &[("x-scope-orgid", "lost")], body).await;
    answer.expect("an answer").assert_status("samples", 204, &[]);
    for time in (end - 898..end).step_by(60) {
        let overview = client.get_json("lost", "/api/v1/ouro/overview", &[("end", &time.to_string())]).await;
        assert!(matches!(overview["applications"][0]["health"].as_str(), Some("failing" | "silent")), "{overview}");
    }

    // The program under test ends when its input does.
    let (input, _writer) = std::io::pipe().expect("a pipe");
    let arguments = ["health", "blog", "--tenant", "team", "--address", &process.url];
    let output = std::process::Command::new(PROGRAM).args(arguments).stdin(input).output().expect("a run");
    assert!(String::from_utf8_lossy(&output.stdout).contains("request metrics"), "{output:?}");
}
