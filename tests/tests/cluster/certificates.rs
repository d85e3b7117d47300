//! Expired, foreign and rotated certificates: members without a valid certificate are refused, with a reason, and the
//! others are not affected.

use crate::{REPORT_FOLDER, new_cluster};
use identity::CertificateAuthority;
use model::Role;
use model::clock::unix_time;
use ouro_tests::client::wait_until;
use ouro_tests::cluster_load::ClusterLoad;
use ouro_tests::ledger::{PushGenerator, RowLedger};
use ouro_tests::process_cluster::{ClusterSpec, ProcessCluster, RunningMembers};
use rcgen::string::Ia5String;
use rcgen::{CertificateParams, ExtendedKeyUsagePurpose, Issuer, KeyPair, SanType};
use std::path::Path;
use std::time::Duration;

const ONE_OF_EACH: &[(Role, usize)] = &[(Role::Ingester, 1), (Role::Distributor, 1), (Role::Querier, 1)];

fn small_cluster(name: &str) -> ProcessCluster {
    new_cluster(ClusterSpec { name, roles: ONE_OF_EACH, placement: "replicas = 1", ..ClusterSpec::default() })
}

/// Returns how many connections a member has refused for this reason.
async fn refused_connections(cluster: &ProcessCluster, by: &str, reason: &str) -> f64 {
    cluster.client(by).read_metric(&format!("ouro_tls_refused_total{{reason=\"{reason}\"}}")).await
}

/// Issues a certificate of the cluster's authority that expires after `lasts`.
fn issue_short_certificate(cluster: &ProcessCluster, name: &str, lasts: Duration) {
    let folder = cluster.certs_folder();
    let member = cluster.member(name);
    let read = |name: &str| std::fs::read_to_string(folder.join(name)).expect("read");
    let key = KeyPair::from_pem(&read("ca.key")).expect("a key");
    let issuer = Issuer::from_ca_cert_pem(&read("ca.crt"), key).expect("an authority");
    let mut params = CertificateParams::default();
    let uri = format!("spiffe://{}/{}/{name}", cluster.name(), member.role);
    params.subject_alt_names = vec![SanType::URI(Ia5String::try_from(uri).expect("ASCII"))];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    let epoch = rcgen::date_time_ymd(1970, 1, 1);
    let now = unix_time();
    (params.not_before, params.not_after) = (epoch + now - Duration::from_secs(3600), epoch + now + lasts);
    let key = KeyPair::generate().expect("a key");
    let certificate = params.signed_by(&key, &issuer).expect("a certificate");
    write_certificate(&folder, name, &key.serialize_pem(), &certificate.pem());
}

fn write_certificate(folder: &Path, name: &str, key: &str, certificate: &str) {
    std::fs::write(folder.join(format!("{name}.key")), key).expect("written");
    std::fs::write(folder.join(format!("{name}.crt")), certificate).expect("written");
}

/// A member whose certificate expires while it runs can open no new connections until the certificate is renewed.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_expired_certificate_is_refused_until_it_is_renewed() {
    const LASTS: Duration = Duration::from_secs(5);
    let cluster = small_cluster("story");
    issue_short_certificate(&cluster, "querier-0", LASTS);
    let begun = tokio::time::Instant::now();
    let mut running = cluster.start_all().await;
    let generator = PushGenerator::new("expired");
    let mut ledger = RowLedger::default();
    ledger.send_many(&cluster.distributor_client(), &generator, 4).await;
    ledger.check_rows(&cluster.querier_client(), "with a certificate that is still good").await;
    tokio::time::sleep_until(begun + LASTS + Duration::from_secs(1)).await;
    // Existing connections continue, so restart the other end to force a new one.
    running.remove("ingester-0").expect("it runs").kill();
    cluster.start(&mut running, "ingester-0");
    wait_until("the ingester refuses the querier", async || {
        refused_connections(&cluster, "ingester-0", "expired").await > 0.0
    })
    .await;
    let querier = cluster.querier_client();
    let whole = [("query", "story_value"), ("partial_response", "false")];
    let asked = querier.get("expired", "/prometheus/api/v1/query", &whole);
    asked.await.expect("an answer").assert_status(
        "a query to the querier with the expired certificate",
        503,
        &["shard metrics-"],
    );
    assert!(running["ingester-0"].stderr().contains("expired"), "{}", running["ingester-0"].stderr());
    ledger.send_many(&cluster.distributor_client(), &generator, 4).await;
    // A member with an expired certificate does not start either.
    let stopped = running.remove("querier-0").expect("it runs");
    stopped.kill();
    let end = cluster.try_start("querier-0").err().expect("it does not start");
    assert!(!end.status.success() && end.stderr.contains("expired") && end.stderr.contains("renew"), "{}", end.stderr);
    cluster.issue_certificate(cluster.member("querier-0"));
    cluster.start(&mut running, "querier-0");
    cluster.wait_ready("querier-0").await;
    ledger.check_rows(&cluster.querier_client(), "once the certificate is renewed").await;
}

/// A member with a certificate of another authority is refused, even if its cluster has the same name.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_foreign_certificate_is_refused() {
    let cluster = small_cluster("story");
    let objects = Some(format!("url = \"file://{}\"\n", cluster.objects_folder().display()));
    let mut foreign =
        new_cluster(ClusterSpec { roles: ONE_OF_EACH, placement: "replicas = 1", objects, ..ClusterSpec::default() });
    let mut running = RunningMembers::new();
    ["ingester-0", "distributor-0"].into_iter().for_each(|name| cluster.start(&mut running, name));
    cluster.wait_ready("distributor-0").await;
    let generator = PushGenerator::new("foreign");
    let mut ledger = RowLedger::default();
    ledger.send_many(&cluster.distributor_client(), &generator, 4).await;
    let at = foreign.member_index("querier-0");
    foreign.write_settings_with_seeds(at, "", "", &[cluster.member("ingester-0").address()]);
    foreign.start(&mut running, "querier-0");
    wait_until("the foreign querier refuses the members", async || {
        refused_connections(&foreign, "querier-0", "unknown authority").await > 0.0
    })
    .await;
    let ready = foreign.querier_client().get("", "/ready", &[]).await.expect("an answer");
    ready.assert_status("a querier without a cluster", 503, &["no shard is known"]);
    // The members refuse it even if it trusts their authority.
    let ours = cluster.certs_folder().join("ca.crt");
    let theirs = foreign.certs_folder().join("ca.crt");
    let [ours, own] = [&ours, &theirs].map(|path| std::fs::read_to_string(path).expect("read"));
    std::fs::write(&theirs, format!("{own}{ours}")).expect("written");
    wait_until("the members refuse the foreign querier", async || {
        refused_connections(&cluster, "ingester-0", "unknown authority").await > 0.0
    })
    .await;
    let log = running["ingester-0"].stderr();
    assert!(log.contains("from no authority that is trusted here"), "{log}");
    let metrics = cluster.client("distributor-0").get_text("/metrics").await;
    assert!(metrics.contains("ouro_members{role=\"querier\"} 0"), "{metrics}");
    ledger.send_many(&cluster.distributor_client(), &generator, 4).await;
    // With a certificate of this cluster it joins, without a restart.
    let issued = CertificateAuthority::open(&cluster.certs_folder()).expect("an authority").issue(
        Role::Querier,
        "querier-0",
        1,
        &[],
    );
    issued.expect("a certificate").write(&foreign.certs_folder()).expect("written");
    foreign.wait_ready("querier-0").await;
    ledger.check_rows(&foreign.querier_client(), "once it has a certificate of this cluster").await;
}

/// Renews all certificates, and then replaces the authority. No request may fail.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn certificates_and_authority_are_rotated_under_load() {
    let roles = &[(Role::Ingester, 3), (Role::Distributor, 1), (Role::Querier, 1)];
    let cluster = new_cluster(ClusterSpec { roles, ..ClusterSpec::default() });
    let mut running = cluster.start_all().await;
    cluster.wait_settled(3).await;
    let mut load = ClusterLoad::start(REPORT_FOLDER, "certificates-rotated", &cluster).await;
    let names: Vec<String> = cluster.members.iter().map(|member| member.name.clone()).collect();
    let reloaded = async |times: f64| {
        for name in &names {
            wait_until(&format!("{name} has reloaded its certificates"), async || {
                cluster.client(name).read_metric("ouro_tls_reloads_total").await >= times
            })
            .await;
        }
    };
    load.begin_fault("all certificates are renewed");
    cluster.members.iter().for_each(|member| cluster.issue_certificate(member));
    reloaded(1.0).await;
    load.wait_recovered().await;
    load.begin_fault("the authority is replaced");
    let new_folder = tempfile::tempdir().expect("a folder");
    let next = CertificateAuthority::init(new_folder.path(), "story").expect("an authority");
    let ca = cluster.certs_folder().join("ca.crt");
    let new = new_folder.path().join("ca.crt");
    let [old, new] = [&ca, &new].map(|path| std::fs::read_to_string(path).expect("read"));
    std::fs::write(&ca, format!("{old}{new}")).expect("written");
    reloaded(2.0).await;
    for member in &cluster.members {
        let issued = next.issue(member.role, &member.name, 1, &[]).expect("a certificate");
        issued.write(&cluster.certs_folder()).expect("written");
    }
    reloaded(3.0).await;
    std::fs::write(&ca, &new).expect("written");
    reloaded(4.0).await;
    // The restart opens new connections, which use only the new authority.
    cluster.stop(&mut running, "ingester-0");
    cluster.start(&mut running, "ingester-0");
    cluster.wait_settled(3).await;
    load.wait_recovered().await;
    for name in &names {
        assert_eq!(cluster.client(name).read_metric("ouro_tls_failed_reloads_total").await, 0.0, "{name}");
    }
    load.finish().await.assert_none();
}

/// The ingesters of two clusters restart at each other's addresses. Both clusters trust both authorities, and still
/// each must find its own members again and refuse the others.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_clusters_swap_addresses() {
    let [mut one, mut other] = ["one", "other"].map(small_cluster);
    let authorities = [&one, &other].map(|cluster| cluster.certs_folder().join("ca.crt"));
    let both = authorities.each_ref().map(|path| std::fs::read_to_string(path).expect("read")).concat();
    authorities.iter().for_each(|path| std::fs::write(path, &both).expect("written"));
    let mut ones = one.start_all().await;
    let mut others = other.start_all().await;
    let mut loads = [
        ClusterLoad::start(REPORT_FOLDER, "swapped-one", &one).await,
        ClusterLoad::start(REPORT_FOLDER, "swapped-other", &other).await,
    ];
    loads.iter_mut().for_each(|load| load.begin_fault("ingesters swap addresses"));
    ones.remove("ingester-0").expect("it runs").kill();
    others.remove("ingester-0").expect("it runs").kill();
    one.swap_addresses(&mut other);
    for (cluster, running) in [(&mut one, &mut ones), (&mut other, &mut others)] {
        let at = cluster.member_index("ingester-0");
        let seeds: Vec<String> = cluster.members.iter().map(|member| member.address()).collect();
        cluster.write_settings_with_seeds(at, "replicas = 1", "", &seeds);
        cluster.start(running, "ingester-0");
    }
    for load in &mut loads {
        load.wait_recovered().await;
    }
    let mut refusals = 0.0;
    for cluster in [&one, &other] {
        for member in &cluster.members {
            refusals += refused_connections(cluster, &member.name, "foreign cluster").await;
        }
        let text = cluster.client("ingester-0").get_text("/metrics").await;
        for role in ["ingester", "distributor", "querier"] {
            assert!(text.contains(&format!("ouro_members{{role=\"{role}\"}} 1")), "{text}");
        }
    }
    assert!(refusals > 0.0, "no member tried to connect to the other cluster");
    for load in loads {
        load.finish().await;
    }
}

/// A member whose seeds belong to another cluster is refused there.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_clusters_never_merge() {
    let one = small_cluster("one");
    let mut other = small_cluster("other");
    let _first = one.start_all().await;
    let generator = PushGenerator::new("one");
    let mut ledger = RowLedger::default();
    ledger.send_many(&one.distributor_client(), &generator, 4).await;
    let at = other.member_index("querier-0");
    other.write_settings_with_seeds(at, "", "", &[one.member("ingester-0").address()]);
    let mut lost = RunningMembers::new();
    other.start(&mut lost, "querier-0");
    wait_until("the foreign member is refused", async || {
        one.client("ingester-0").read_metric("ouro_tls_refused_total").await > 0.0
    })
    .await;
    let names = one.fetch_ring().await["members"].to_string();
    assert_eq!(names.matches("querier-0").count(), 1, "{names}");
    let answer = other.client("querier-0").get("", "/ready", &[]).await.expect("an answer");
    answer.assert_status("a querier without a cluster", 503, &["no shard is known"]);
    ledger.check_rows(&one.querier_client(), "while a foreign member tries to join").await;
}
