//! StatsD.

use super::{bound_address, pod_index, problem_of};
use crate::receivers::StatsdReceiver;
use discovery::PodIndex;
use model::Labels;
use model::rows::STALE_NAN_BITS;
use source_fixture::{AgentFixture, RecordedSample, read_settings, wait_for};
use std::net::UdpSocket;
use std::os::unix::net::UnixDatagram;
use tokio::sync::watch;

fn start(agent: &AgentFixture, settings: &str, pods: Option<watch::Receiver<PodIndex>>) {
    let socket = agent.folder().join("statsd.sock");
    let text = format!("{{listen: '127.0.0.1:0', socket: {}, {settings}}}", socket.display());
    read_settings(&text, StatsdReceiver::read).on_node(Some("n1")).start(&agent.context, pods).expect("it binds");
}

fn send(agent: &AgentFixture, from: &str, lines: &str) {
    let sent = match from {
        "socket" => {
            UnixDatagram::unbound().and_then(|it| it.send_to(lines.as_bytes(), agent.folder().join("statsd.sock")))
        }
        ip => UdpSocket::bind((ip, 0)).and_then(|it| it.send_to(lines.as_bytes(), bound_address(agent))),
    };
    sent.expect("the datagram is sent");
}

async fn wait_for_sample(agent: &AgentFixture, is_wanted: impl Fn(&RecordedSample) -> bool) -> RecordedSample {
    wait_for("a sample", || agent.server.samples().into_iter().find(&is_wanted)).await
}

#[tokio::test]
async fn a_stop_writes_what_has_arrived_and_no_markers() {
    let mut agent = AgentFixture::start().await;
    agent.context.external_labels = Labels::from_pairs([("cluster", "a"), ("env", "prod"), ("job", "other")]);
    start(&agent, "interval: 10m", None);
    send(&agent, "127.0.0.1", "hits:1|c|#env:dev");
    send(&agent, "socket", "hits:2|c|#env:dev");
    send(&agent, "socket", &"hits:1|c\n".repeat(8000));
    agent.stop().await;
    let samples = agent.server.samples();
    assert_eq!(samples.iter().map(|sample| sample.value).collect::<Vec<_>>(), [0.0, 3.0]);
    let labels = r#"{__name__="hits", cluster="a", env="dev", instance="n1", job="statsd"}"#;
    assert_eq!((samples[1].labels.to_string().as_str(), samples[1].tenant.as_str()), (labels, ""));
    assert_eq!(agent.context.status.losses().iter().map(|loss| loss.reason).collect::<Vec<_>>(), ["too_large"]);
}

#[tokio::test]
async fn the_address_alone_decides_the_tenant() {
    let agent = AgentFixture::start().await;
    let (_pods, index) = watch::channel(pod_index(&[("shop", "127.0.0.2"), ("bank", "127.0.0.3")]));
    start(&agent, "host_senders: [127.0.0.4]", Some(index));
    for from in ["127.0.0.2", "127.0.0.4", "127.0.0.5", "socket"] {
        send(&agent, from, "m:1|g|#namespace:bank,__tenant_id__:bank|c:bank");
    }
    agent.stop().await;
    let describe = |it: RecordedSample| {
        [it.tenant.as_str(), it.labels.value("namespace"), it.labels.value("pod"), it.labels.value("sender")].join("|")
    };
    let mut senders: Vec<_> = agent.server.samples().into_iter().map(describe).collect();
    senders.sort();
    assert_eq!(senders, ["shop|shop|web|", "|||"]);
    assert_eq!(agent.lost_rows("unknown_sender"), 2);
}

#[tokio::test]
async fn lines_wait_for_their_pod_and_series_end_with_it() {
    let agent = AgentFixture::start().await;
    let (pods, index) = watch::channel(pod_index(&[("old", "127.0.0.2")]));
    start(&agent, "interval: 100ms", Some(index));
    send(&agent, "127.0.0.3", "level:5|g");
    send(&agent, "127.0.0.3", "level:+1|g");
    send(&agent, "127.0.0.2", "level:1|g\nnonsense");
    let problem = wait_for("the problem", || problem_of(&agent, "old")).await;
    assert!(problem.contains("expected name:value|type") && problem.contains("nonsense"), "{problem}");

    pods.send_replace(pod_index(&[("new", "127.0.0.3"), ("heir", "127.0.0.2")]));
    send(&agent, "127.0.0.2", "level:9|g");
    assert_eq!(wait_for_sample(&agent, |sample| sample.tenant == "new").await.value, 6.0);
    assert_eq!(wait_for_sample(&agent, |sample| sample.value == 9.0).await.tenant, "heir");
    assert_eq!(wait_for_sample(&agent, |sample| sample.value.to_bits() == STALE_NAN_BITS).await.tenant, "old");
    assert_eq!((agent.lost_rows("statsd_invalid"), agent.lost_rows("unknown_sender")), (1, 0));
}

#[tokio::test]
async fn a_port_in_use_is_an_error_that_names_its_key() {
    let agent = AgentFixture::start().await;
    let taken = UdpSocket::bind("127.0.0.1:0").unwrap();
    let receiver = read_settings(&format!("listen: {}", taken.local_addr().unwrap()), StatsdReceiver::read);
    assert!(receiver.start(&agent.context, None).unwrap_err().to_string().contains("statsd.listen"));
}
