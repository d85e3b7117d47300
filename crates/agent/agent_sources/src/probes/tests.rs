//! Probes of servers on this machine.

use super::ListedProbes;
use super::outcome::{CERTIFICATE_EXPIRY, ProbeFailure};
use super::pool::{MarkTrial, ProbePool, probe_once};
use super::target::ProbeTarget;
use agent_core::config::ConfigFile;
use axum::Router;
use axum::body::{Body, Bytes};
use axum::http::header::{COOKIE, SET_COOKIE};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use model::rows::STALE_NAN_BITS;
use source_fixture::{AgentFixture, RecordedSample, read_settings, serve_routes, wait_for};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpSocket};
use tokio_rustls::TlsAcceptor;

fn read_target(url: &str, keys: &str) -> ProbeTarget {
    let text = format!("probes: [{{targets: ['{url}'], {keys}}}]");
    read_settings(&text, |root| ListedProbes::read(&root.get("probes"))).targets.remove(0)
}

async fn require_cookie(headers: HeaderMap) -> Response {
    if headers.contains_key(COOKIE) {
        return "all is well".into_response();
    }
    ([(SET_COOKIE, "session=1")], Redirect::to("/session")).into_response()
}

fn cut_body_after(mib: usize) -> Body {
    let chunks = std::iter::repeat_n(Bytes::from(vec![b'x'; 1 << 20]), mib).map(Ok);
    Body::from_stream(futures::stream::iter(chunks.chain([Err(std::io::Error::other("cut"))])))
}

async fn serve_site() -> String {
    let routes = Router::new()
        .route("/", get("all is well"))
        .route("/busy", get(StatusCode::SERVICE_UNAVAILABLE))
        .route("/moved", get(Redirect::to("/")))
        .route("/loop", get(Redirect::to("/loop")))
        .route("/long", get("x".repeat(2 << 20) + "well"))
        .route("/session", get(require_cookie))
        .route("/cut", get(|| async { cut_body_after(4) }))
        .route("/huge", get(|| async { cut_body_after(1024) }))
        .route(
            "/chunks",
            get(|| async {
                Body::from_stream(futures::stream::iter(["all ", "is well"].map(Ok::<_, std::io::Error>)))
            }),
        )
        .route("/hang", get(std::future::pending::<()>));
    serve_routes(routes).await
}

/// Also returns the path and query of each request. `/twice` works only for the first two.
async fn serve_logged_site() -> (String, mpsc::Receiver<String>) {
    let (log, requests) = mpsc::channel();
    let served = Arc::new(AtomicUsize::new(0));
    let respond = move |uri: Uri| async move {
        log.send(uri.to_string()).unwrap();
        let query = uri.query().unwrap_or_default();
        match uri.path() {
            "/moved" => Redirect::to("/").into_response(),
            "/moved-with-query" => Redirect::to(&format!("/?{query}")).into_response(),
            "/canonical" if !query.is_empty() => Redirect::to("/canonical").into_response(),
            "/signed" if query != "key=1" => StatusCode::FORBIDDEN.into_response(),
            "/busy" => StatusCode::SERVICE_UNAVAILABLE.into_response(),
            "/limited" if query.is_empty() => StatusCode::TOO_MANY_REQUESTS.into_response(),
            "/exact" if query.is_empty() => Redirect::to("/").into_response(),
            "/twice" if served.fetch_add(1, Ordering::Relaxed) >= 2 => {
                StatusCode::INTERNAL_SERVER_ERROR.into_response()
            }
            _ => StatusCode::OK.into_response(),
        }
    };
    (serve_routes(Router::new().fallback(respond)).await, requests)
}

/// Serves a greeting, and then HTTPS. Returns its address and its certificate, which expires at the start of a year.
async fn serve_tls(year: i32, greeting: &'static str, redirect: Option<SocketAddr>) -> (SocketAddr, String) {
    let key = rcgen::KeyPair::generate().unwrap();
    let mut parameters = rcgen::CertificateParams::new(["127.0.0.1".to_owned()]).unwrap();
    parameters.not_after = rcgen::date_time_ymd(year, 1, 1);
    let certificate = parameters.self_signed(&key).unwrap();
    let config = rustls::ServerConfig::builder_with_provider(outbound::provider());
    let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let config = config.with_single_cert(vec![certificate.der().clone()], key.serialize_der().try_into().unwrap());
    let acceptor = TlsAcceptor::from(Arc::new(config.unwrap()));

    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let response = match redirect {
        Some(next) => format!("HTTP/1.1 301 Moved\r\nLocation: https://{next}\r\nContent-Length: 0\r\n\r\n"),
        None => "HTTP/1.1 204 No Content\r\n\r\n".to_owned(),
    };
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let _ = stream.write_all(greeting.as_bytes()).await;
            let Ok(stream) = acceptor.accept(stream).await else { continue };
            let mut lines = BufReader::new(stream).lines();
            while let Ok(Some(line)) = lines.next_line().await {
                if line.is_empty() {
                    let _ = lines.get_mut().write_all(response.as_bytes()).await;
                }
            }
        }
    });
    (address, certificate.pem())
}

#[tokio::test]
async fn a_failure_has_its_reason() {
    use ProbeFailure::*;

    let site = serve_site().await;
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let closed = socket.local_addr().unwrap();
    let tcp = site.replace("http", "tcp");
    let dialog = |path| format!(r#"query_response: [{{send: "GET {path} HTTP/1.0\r\n\r"}}, {{expect: well}}]"#);

    for (url, keys, want) in [
        (format!("{site}/moved"), "fail_if_body_not_matches_regexp: [well]", None),
        (format!("{site}/long"), "fail_if_body_not_matches_regexp: [well]", Some(UnexpectedResponse)),
        (format!("{site}/moved"), "follow_redirects: false", Some(Status(303))),
        (format!("{site}/busy"), "", Some(Status(503))),
        (format!("{site}/busy"), "valid_status_codes: [503]", None),
        (format!("{site}/loop"), "", Some(Redirects)),
        (format!("{site}/session"), "fail_if_body_not_matches_regexp: [well]", None),
        (format!("{site}/cut"), "", Some(Connection)),
        (format!("{site}/huge"), "", None),
        (format!("{site}/hang"), "timeout: 50ms", Some(Timeout)),
        (format!("http://{closed}"), "", Some(Refused)),
        (format!("tcp://{closed}"), "", Some(Refused)),
        (tcp.clone(), &dialog("/"), None),
        (tcp.clone(), &dialog("/long"), Some(UnexpectedResponse)),
        (site.replace("http", "tls"), "", Some(Handshake)),
    ] {
        assert_eq!(probe_once(&read_target(&url, keys)).await.1.err(), want, "{url} {keys}");
    }
}

#[tokio::test]
async fn requests_are_marked_unless_that_changes_the_answer() {
    let (site, requests) = serve_logged_site().await;
    let looped = "/canonical?ouro_probe=1 ".repeat(11) + "/canonical";
    let refused = "/signed?key=1&ouro_probe=1 /signed?key=1 ".repeat(3) + "/signed?key=1";
    let misled = "/exact?ouro_probe=1 /exact / ".repeat(3) + "/exact /";

    // The results of successive probes, and all their requests.
    for (path, keys, results, want) in [
        ("/", "", &[true; 2][..], "/?ouro_probe=1 /?ouro_probe=1"),
        ("/a?b=c%20d", "method: HEAD", &[true; 2], "/a?b=c%20d&ouro_probe=1 /a?b=c%20d /a?b=c%20d&ouro_probe=1"),
        ("/", "mark_requests: false", &[true], "/"),
        ("/", "method: POST", &[true], "/"),
        ("/", "method: POST, mark_requests: true", &[true], "/?ouro_probe=1"),
        ("/moved", "", &[true; 2], "/moved?ouro_probe=1 /?ouro_probe=1 /moved / /moved?ouro_probe=1 /?ouro_probe=1"),
        ("/moved-with-query", "", &[true], "/moved-with-query?ouro_probe=1 /?ouro_probe=1 /moved-with-query /?"),
        ("/canonical", "", &[true], looped.as_str()),
        ("/signed?key=1", "", &[true; 4], refused.as_str()),
        ("/exact", "", &[true; 4], misled.as_str()),
        ("/signed", "", &[false], "/signed?ouro_probe=1 /signed"),
        ("/busy", "", &[false], "/busy?ouro_probe=1"),
        ("/limited", "", &[true], "/limited?ouro_probe=1 /limited"),
        ("/twice", "", &[true, false], "/twice?ouro_probe=1 /twice /twice?ouro_probe=1"),
    ] {
        let target = read_target(&format!("{site}{path}"), keys);
        let mut trial = MarkTrial::default();
        let mut reported = 0.0;
        for &should_pass in results {
            let (values, result) = trial.probe(&target).await;
            assert_eq!(result.is_ok(), should_pass, "{path} {keys}");
            for prefix in ["probe_http", "probe_http_trial"] {
                let redirects = values.get(format!("{prefix}_redirects").as_str());
                reported += redirects.map_or(0.0, |count| count + 1.0);
            }
        }
        if !["/canonical", "/exact"].contains(&path) {
            assert_eq!(reported, want.split(' ').count() as f64, "the samples tell of each request to {path}");
        }
        assert_eq!(Vec::from_iter(requests.try_iter()).join(" "), want, "{path} {keys}");
    }
}

#[tokio::test]
async fn the_size_of_a_body_is_known_without_a_stated_length() {
    let site = serve_site().await;
    for (path, stated) in [("/", 11.0), ("/chunks", -1.0)] {
        let (values, _) = MarkTrial::default().probe(&read_target(&format!("{site}{path}"), "")).await;
        assert_eq!(values["probe_http_content_length"], stated);
        assert_eq!(values["probe_http_uncompressed_body_length"], 11.0);
    }
}

#[tokio::test]
async fn the_expiry_is_known_also_for_a_rejected_certificate() {
    let starttls = "query_response: [{expect: '^220 ', starttls: true}]";
    for (scheme, greeting, keys) in [("https", "", ""), ("tls", "", ""), ("tcp", "220-a\r\n220 b\r\n", starttls)] {
        for (year, expiry, name, want) in [
            (2100, 4_102_444_800.0, "", None),
            (2100, 4_102_444_800.0, "server_name: other", Some(ProbeFailure::WrongName)),
            (2000, 946_684_800.0, "", Some(ProbeFailure::ExpiredCertificate)),
        ] {
            let (address, ca) = serve_tls(year, greeting, None).await;
            let keys = format!("tls_config: {{ca: {ca:?}, {name}}}, {keys}");
            let (values, result) = probe_once(&read_target(&format!("{scheme}://{address}"), &keys)).await;
            assert_eq!((result.err(), values.get(CERTIFICATE_EXPIRY)), (want, Some(&expiry)), "{scheme}");
        }
    }
}

#[tokio::test]
async fn the_expiry_is_the_earliest_of_all_servers_that_redirects_lead_through() {
    for years in [[2100, 2101, 2102], [2101, 2100, 2102], [2102, 2101, 2100]] {
        let mut first = None;
        for year in years {
            first = Some(serve_tls(year, "", first).await.0);
        }
        let target = read_target(&format!("https://{}", first.unwrap()), "tls_config: {insecure_skip_verify: true}");
        let (values, result) = probe_once(&target).await;
        assert_eq!((result, values.get(CERTIFICATE_EXPIRY)), (Ok(()), Some(&4_102_444_800.0)), "{years:?}");
    }
}

#[tokio::test]
async fn samples_go_to_the_tenant_until_the_target_is_removed() {
    let agent = AgentFixture::start().await;
    let url = serve_site().await + "/busy";
    let mut pool = ProbePool::new(&agent.context);
    pool.update(vec![read_target(&url, "interval: 50ms, timeout: 1m, tenant: shop, labels: {service_name: web}")]);
    let wait_for_sample = async |name: &str, bits: u64| {
        let is_wanted = |sample: &RecordedSample| sample.labels.metric_name() == name && sample.value.to_bits() == bits;
        wait_for(name, || agent.server.samples().into_iter().find(is_wanted)).await
    };

    let failure = wait_for_sample("probe_failure_info", 1f64.to_bits()).await;
    assert_eq!(failure.tenant, "shop");
    assert_eq!(
        ["instance", "service_name", "reason"].map(|name| failure.labels.value(name)),
        [&url, "web", "status 503"]
    );
    assert!(agent.context.status.sources().iter().all(|source| source.last_error.is_none()));

    pool.update(Vec::new());
    wait_for_sample("probe_success", STALE_NAN_BITS).await;
}

#[test]
fn mistakes_are_reported() {
    for (job, want) in [
        ("", "needs `targets`"),
        ("targets: ['db:5432']", "tcp://HOST:PORT"),
        ("targets: ['tcp://db']", "tcp://HOST:PORT"),
        ("targets: ['http://me:secret@a']", "basic_auth"),
        ("targets: ['http://a', 'http://a']", "twice"),
        ("targets: ['http://a'], valid_status_codes: [7]", "100 to 599"),
        ("targets: ['http://a'], labels: {a-b: c}", "name of a label"),
        ("targets: ['http://a'], interval: 1h", "5m"),
    ] {
        let file = ConfigFile::parse("agent.yaml", &format!("probes: [{{{job}}}]"));
        ListedProbes::read(&file.root().get("probes"));
        let findings = format!("{:?}", file.finish());
        assert!(findings.contains(want) && !findings.contains("secret"), "{job}: {findings}");
    }
}
