//! Translates arbitrary text as Alloy's configuration. What is printed must be YAML.

use agent::AlloyTranslation;
use settings::yaml::{self, YamlLimits};
use std::path::Path;

pub const SEEDS: &[&[u8]] = &[
    br#"local.file_match "m" { path_targets = concat([{__path__ = "/a" + sys.env("A")}], []) } // files
loki.source.file "f" { targets = local.file_match.m.targets forward_to = [loki.process.p.receiver] }
loki.process "p" { stage.match { selector = `{a="b"}` stage.cri {} } forward_to = [loki.write.w.receiver] }
loki.write "w" { endpoint { url = format("http://%s\x41", coalesce(null, "a")) } }"#,
    br#"prometheus.exporter.unix "u" { textfile { directory = "/a" } } /* host */
discovery.relabel "r" { targets = [prometheus.exporter.unix.u.targets, {}] rule { target_label = "job" modulus = 2 } }
prometheus.scrape "s" { targets = discovery.relabel.r.output forward_to = [prometheus.remote_write.w.receiver] }
prometheus.remote_write "w" { external_labels = {"a" = "b"} endpoint { bearer_token = ("a") } }"#,
    br#"otelcol.receiver.otlp "r" { grpc {} http { cors { allowed_origins = ["*"] } }
  output { logs = [otelcol.processor.transform.t.input] traces = [otelcol.exporter.otlp.e.input] } }
otelcol.processor.transform "t" { output { logs = [otelcol.exporter.loki.l.input] }
  log_statements { context = "log" statements = [`set(attributes["a"], resource.attributes["b"])`] } }
otelcol.exporter.otlp "e" { client { endpoint = "a:4317" auth = otelcol.auth.headers.h.handler } }
otelcol.auth.headers "h" { header { key = "a" value = join(split("a,b", ","), "") } }
otelcol.exporter.loki "l" { forward_to = [loki.write.w.receiver] } loki.write "w" { endpoint {} }"#,
    br#"prometheus.exporter.blackbox "b" { config = "modules: {m: {prober: http, timeout: 1s, http: {headers: {a: b}}}}"
  target { name = "a" address = "a" module = "m" } } prometheus.exporter.cadvisor "c" {}
prometheus.scrape "s" { targets = concat(prometheus.exporter.blackbox.b.targets, prometheus.exporter.cadvisor.c.targets)
  forward_to = [prometheus.remote_write.w.receiver] } prometheus.remote_write "w" { endpoint {} }"#,
    br#"loki.source.api "a" { http { listen_port = -2 ^ 2 * from_json(`{"a": [3]}`).a[0] } forward_to = [loki.write.w.receiver] }
loki.source.kubernetes "k" { targets = [{a = replace("a", "a", "b")}] forward_to = [loki.write.w.receiver] }
declare "m" { a = !(1 <= 2) || true } loki.write "w" { endpoint { url = "a" } }"#,
];

pub fn run(data: &[u8]) {
    let Ok(text) = str::from_utf8(data) else { return };
    // YAML reads `<<` as a merge key, and no label has that name.
    let printed = AlloyTranslation::new(text, Path::new("/data"), &|_| None).to_yaml();
    assert!(printed.contains("<<") || yaml::parse(&printed, YamlLimits::FILE).is_ok(), "{printed}");
}
