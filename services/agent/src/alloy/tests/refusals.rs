//! What is not translated.

use super::*;

#[test]
fn what_is_not_translated_is_refused_by_component_and_line() {
    let process = |body: &str| format!("{FILE_SOURCE}\nloki.process \"p0\" {{\n{body} }}");
    let stage = |stage: &str| process(&format!("{stage} forward_to = [loki.write.w.receiver]"));
    let fork = |n| {
        format!("loki.process \"p{n}\" {{ forward_to = [{}] }}", format!("loki.process.p{}.receiver,", n + 1).repeat(2))
    };
    let forks = String::from_iter((0..30).map(fork)) + "loki.process \"p30\" { forward_to = [] }";
    for (text, expected) in [
        (
            "\notelcol.receiver.kafka \"a\" {}\n".into(),
            "2 otelcol.receiver.kafka.a: otelcol.receiver.kafka is not supp",
        ),
        (stage("stage.geoip {}"), "3 loki.process.p0: stage.geoip is not supported"),
        (stage("stage.cri { new = 1 }"), "3 loki.process.p0: new is not supported"),
        (stage("stage.regex { expression = `(` }"), "3 loki.process.p0: expression: "),
        (stage("stage.output { source = local.file.a.content }"), "3 loki.process.p0: source cannot refer"),
        (stage("stage.output { source = json_path(`a`) }"), "3 loki.process.p0: `json_path` is not supported"),
        (process("forward_to = [loki.process.p0.receiver]"), "3 loki.process.p0: forward_to leads in a circle"),
        (process("forward_to = [prometheus.remote_write.w.receiver]"), "does not receive these rows"),
        (process("forward_to = [loki.write.x.receiver]"), "3 loki.process.p0: no component exports"),
        (process("forward_to = []"), "no source of the file leads to a writer"),
        (process(r#"a = "\d""#), "3 : invalid escape"),
        (process("a = 2 * `3`"), "3 loki.process.p0: `*` is not supported"),
        (process("a = concat(a.b.targets, [1])[1]"), "3 loki.process.p0: `[]` is not supported"),
        (process("a = [1][1]"), "3 loki.process.p0: `[]` is not supported"),
        (process(&format!("a = {}1", "-".repeat(9999))), "nested more than 32"),
        (process(&format!("a = {}1", "1^".repeat(9999))), "nested more than 32"),
        (
            process(&format!("a = string.replace(`{0}`, `a`, `{0}`)", "a".repeat(9999))),
            "expressions take more than 16 MiB",
        ),
        (process(&format!("a = {}``", "`abc` + ".repeat(9999))), "expressions take more than 16 MiB"),
        (process("a = 1 a = 2"), "3 : a is set twice"),
        (process(&format!("a = {}", "[".repeat(9999))), "nested more than 32"),
        (" ".repeat(1 << 20), "larger than 1 MiB"),
        (forks + FILE_SOURCE, "more than 16 MiB"),
    ] {
        let (_, errors) = read(&text);
        assert!(errors.contains(expected), "{expected}: {errors}");
    }
    assert!(crate::alloy::lexer::tokenize("// a\rlogging {}", 1).is_err());
}
