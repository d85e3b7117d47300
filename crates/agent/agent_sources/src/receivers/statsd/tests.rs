//! From lines to samples, without sockets or a clock.

use super::aggregator::StatsdAggregator;
use super::line::LineError;
use super::series_table::MAX_HELD_VALUES;
use super::{StatsdReceiver, aggregate_datagram};
use crate::receivers::senders::{KnownSender, SenderAddress};
use agent_core::config::ConfigFile;
use model::rows::STALE_NAN_BITS;
use model::{Labels, TenantId};
use proptest::prelude::*;
use wire::prometheus::{RemoteWriteVersion, TimeSeries};

/// Lines arrive in the middle of intervals of 10 ms.
struct TestReceiver {
    aggregator: StatsdAggregator,
    now: i64,
}

impl TestReceiver {
    fn new(settings: &str) -> TestReceiver {
        let file = ConfigFile::parse("agent.yaml", &format!("instance: n1\n{settings}"));
        let aggregator = StatsdReceiver::read(&file.root()).build_aggregator(&Labels::empty(), 0);
        assert_eq!(file.finish(), []);
        TestReceiver { aggregator, now: 0 }
    }

    fn send_as(&mut self, address: SenderAddress, tenant: &str, lines: &str) -> Vec<LineError> {
        let identity = KnownSender { tenant: TenantId::new(tenant).ok(), pod: None };
        let sender = self.aggregator.describe_sender(address, identity);
        let mut errors = Vec::new();
        self.aggregator.add_datagram(&sender, lines.as_bytes(), self.now + 5, |_, error| errors.push(error));
        errors
    }

    fn send(&mut self, lines: &str) -> Vec<LineError> {
        self.send_as(SenderAddress::Socket, "", lines)
    }

    fn flush(&mut self) -> Vec<String> {
        self.now += 10;
        let mut texts = Vec::new();
        for (_, request) in self.aggregator.flush(self.now, |_| false) {
            let series = wire::prometheus::series(&request.bytes, RemoteWriteVersion::V1);
            texts.extend(series.map(|series| describe(&series.unwrap())));
        }
        texts.sort();
        texts
    }
}

/// The name, the labels without the agent's, and `value@time` or `count/sum@time` for each sample.
fn describe(series: &TimeSeries<'_>) -> String {
    let mut words = Vec::new();
    for label in series.labels() {
        match label.unwrap() {
            ("__name__", name) => words.push(name.to_owned()),
            ("job", "statsd") | ("instance", "n1") => {}
            (name, value) => words.push(format!("{name}={value}")),
        }
    }
    words.extend(series.samples().map(Result::unwrap).map(|sample| match sample.value.to_bits() {
        STALE_NAN_BITS => format!("stale@{}", sample.time),
        _ => format!("{}@{}", sample.value, sample.time),
    }));
    let histograms = series.histograms().map(Result::unwrap);
    words.extend(histograms.map(|sample| format!("{}/{}@{}", sample.value.count, sample.value.sum, sample.time)));
    words.join(" ")
}

fn check(settings: &str, lines: &str, expected: &[&str]) {
    let mut receiver = TestReceiver::new(settings);
    assert_eq!(receiver.send(lines), [], "{lines}");
    assert_eq!(receiver.flush(), expected, "{lines}");
}

#[test]
fn each_type_is_aggregated() {
    for (lines, expected) in [
        ("a:1|c\r\na:2|c|@0.5\n\n", "a 0@5 5@10"),
        ("a:1|c:2|c|@0.1:3|c", "a 0@5 24@10"),
        ("a:1|c|@0.5:1|c", "a 0@5 3@10"),
        ("a:1|c|c:ci-83c0|e:it-false,cn-web|card:low|T1700000000", "a 0@5 1@10"),
        ("a:7|g\na:10|g|@0.5\na:-3|g\na:+1|g", "a 8@10"),
        ("a:2|g|T20\na:-1|g|T10\na:3|g|T20", "a -1@10000 3@20000"),
        ("a:ann|s\na:ann|s\na:fe80::1|s", "a 2@10"),
        ("a:1:2:32|d|@0.25\na:-5|h", "a 0/0@5 13/135@10"),
        ("_sc|db.up|2|d:1|#env:prod|m:late|#a:b", "db_up env=prod 2@10"),
    ] {
        check("", lines, &[expected]);
    }
    check("gauge_deltas: false", "a:-3|g\na:-3|g", &["a -3@10"]);
}

#[test]
fn only_milliseconds_are_scaled() {
    let expected = ["queries 0/0@5 1/250@10", "rows 0/0@5 1/250@10", "time 0/0@5 1/0.25@10"];
    check("", "queries:250|h\nrows:250|d\ntime:250|ms", &expected);
}

#[test]
fn names_and_tags_become_labels() {
    for (line, expected) in [
        ("test.web-server.föö:1|g", "test_web_server_f__"),
        ("5xx:1|g|#b.c:http://x,a:1,a:2,bare,empty:,dd.internal.entity_id:7", "_5xx a=2 b_c=http://x"),
        ("m,a=1,b=2:1|g", "m a=1 b=2"),
        ("m#a=1,b=2:1|g", "m a=1 b=2"),
        ("m;a=1;b=2:1|g", "m a=1 b=2"),
        ("m.[a=1,b=2]n:1|g", "m_n a=1 b=2"),
        ("m:1|g|#pod:p,instance:i,..name..:n", "m exported___name__=n exported_instance=i exported_pod=p"),
    ] {
        check("", line, &[&format!("{expected} 1@10")]);
    }
}

#[test]
fn rules_apply_before_the_aggregation() {
    let rules = "metric_relabel_configs: [{action: labeldrop, regex: user|instance}, \
                 {action: drop, source_labels: [__name__], regex: b}]";
    check(rules, "a:1|c|#user:1\na:1|c|#user:2\nb:1|c", &["a 0@5 2@10"]);
}

#[test]
fn a_bad_line_does_not_affect_its_neighbours() {
    let many_tags = format!("b:1|c|#{}", "t:v,".repeat(31));
    let long_name = format!("{}:1|c", "b".repeat(2049));
    for (line, error) in [
        ("b", LineError::Syntax),
        ("b:1", LineError::Syntax),
        (":1|c", LineError::Syntax),
        ("b[a=1:1|c", LineError::Syntax),
        ("b:1|kv", LineError::UnknownType),
        ("b:NaN|g", LineError::Value),
        ("a:1:1e999|c", LineError::Value),
        ("b:1|c|@0", LineError::SampleRate),
        ("b:1|c|@NaN", LineError::SampleRate),
        ("b:1|g|T1700000000000", LineError::Timestamp),
        ("a:-1|c", LineError::NegativeCounter),
        ("a:1|g", LineError::TypeConflict),
        ("b:1|c:1|ms", LineError::TypeConflict),
        ("_e{1,1}:a|b", LineError::Event),
        (&many_tags, LineError::TooLarge { what: "tags", limit: 30 }),
        (&long_name, LineError::TooLarge { what: "bytes in its name and tags", limit: 2048 }),
    ] {
        let mut receiver = TestReceiver::new("");
        assert_eq!(receiver.send(&format!("a:1|c\n{line}\na:1|c")), [error], "{line}");
        assert_eq!(receiver.flush(), ["a 0@5 2@10"], "{line}");
    }
}

#[test]
fn series_are_cumulative_until_they_expire_and_then_start_at_zero() {
    let mut receiver = TestReceiver::new("interval: 1s\nexpire_after: 2s");
    let lines = "c:1|c\nh:3|h\ns:ann|s";
    receiver.send(lines);
    receiver.flush();
    receiver.send(lines);
    assert_eq!(receiver.flush(), ["c 2@20", "h 2/6@20", "s 1@20"]);
    assert_eq!(receiver.flush(), ["c 2@30", "h 2/6@30", "s 0@30"]);
    assert_eq!(receiver.flush(), ["c stale@40", "h stale@40", "s stale@40"]);
    // The clock is set back.
    receiver.now = 0;
    receiver.send(lines);
    assert_eq!(receiver.flush(), ["c 0@41 1@42", "h 0/0@41 1/3@42", "s 1@42"]);
}

#[test]
fn each_tenant_has_its_own_limits() {
    let mut receiver = TestReceiver::new("max_series: 2");
    let mut send = |tenant, lines: &str| receiver.send_as(SenderAddress::Socket, tenant, lines);
    let members: String = (0..=MAX_HELD_VALUES).map(|member| format!("s:{member}|s\n")).collect();
    assert_eq!(send("greedy", &members), [LineError::ValueLimit { limit: MAX_HELD_VALUES }]);
    assert_eq!(send("greedy", "a:1|c\nb:1|c\na:1|c"), [LineError::SeriesLimit { limit: 2 }]);
    assert_eq!(send("modest", "b:1|c\ns:1|s"), []);
    receiver.flush();
    assert_eq!(receiver.send_as(SenderAddress::Socket, "greedy", "s:1|s"), []);
}

#[test]
fn other_hosts_have_their_own_series() {
    let mut receiver = TestReceiver::new("");
    for ip in [[127, 0, 0, 1], [192, 0, 2, 1], [192, 0, 2, 2]] {
        receiver.send_as(SenderAddress::Ip(ip.into()), "", "a:1|g");
    }
    assert_eq!(receiver.flush(), ["a 1@10", "a sender=192.0.2.1 1@10", "a sender=192.0.2.2 1@10"]);
}

#[test]
fn the_type_of_a_metric_is_sent_once() {
    let request = aggregate_datagram(b"a:1|c|#n:1\na:1|c|#n:2").concat();
    let types = wire::prometheus::metadata(&request, RemoteWriteVersion::V1).map(Result::unwrap);
    assert_eq!(types.map(|it| format!("{} {}", it.family, it.kind)).collect::<Vec<_>>(), ["a counter"]);
}

const NEARLY_VALID_LINES: &str =
    r"((_sc\||[aé_1\[\],;#=]{0,4}:)[-+0-9.e:]{1,5}\|(c|g|s|ms|h|é)(\|[@#Té][0-9.:a_,|]{0,6}){0,2}\n){0,20}";

proptest! {
    #[test]
    fn any_datagram_gives_valid_requests(text in NEARLY_VALID_LINES) {
        for request in aggregate_datagram(text.as_bytes()) {
            prop_assert!(wire::prometheus::series(&request, RemoteWriteVersion::V1)
                .all(|series| series.is_ok_and(|series| !describe(&series).is_empty())));
        }
    }
}
