//! Turns a module of the blackbox exporter into an item of `probes`, whose reader refuses the keys that it lacks.

use crate::alloy::functions::AlloyEnvironment;
use crate::alloy::report::{AlloyResult, TranslationReport, fail};
use crate::alloy::value::{AlloyContent, AlloyValue};

/// `None` if a check finds no file, which may be on another machine.
pub fn read_modules(exporter: &AlloyValue, environment: &AlloyEnvironment<'_>) -> AlloyResult<Option<AlloyValue>> {
    let line = exporter.get("config_file").or(exporter.get("config")).unwrap_or(exporter).line;
    let text = match exporter.text_of("config_file") {
        Some(path) => environment.read_text(path, line)?,
        None => Some(exporter.text_of("config").unwrap_or_default().to_owned()),
    };
    let Some(text) = text else { return Ok(None) };

    match environment.parse_yaml(&text, line)?.take("modules") {
        None => fail(line, "config or config_file must have `modules`"),
        modules => Ok(modules),
    }
}

pub fn build_probe(module: &AlloyValue, address: &str, report: &TranslationReport) -> AlloyResult<AlloyValue> {
    let line = module.line;
    let prober = module.text_of("prober").unwrap_or_default();
    let mut probe =
        module.get(prober).filter(|keys| !keys.entries().is_empty()).cloned().unwrap_or(AlloyValue::object(line));
    let url = match prober {
        "http" if address.starts_with("http://") || address.starts_with("https://") => address.to_owned(),
        "http" => format!("http://{address}"),
        "tcp" if take_flag(&mut probe, "tls") => format!("tls://{address}"),
        "tcp" => format!("tcp://{address}"),
        _ => {
            return fail(
                line,
                format!("the prober {prober:?} is not supported; run the blackbox exporter, and scrape it"),
            );
        }
    };

    for (keys, difference) in [
        (["preferred_ip_protocol", "ip_protocol_fallback"], "the agent tries the addresses of both protocols"),
        (["valid_http_versions", "enable_http2"], "the agent uses HTTP/1.1"),
    ] {
        for key in keys {
            if probe.take(key).is_some() {
                report.warn(line, format!("{key} is ignored: {difference}"));
            }
        }
    }
    for key in ["fail_if_ssl", "fail_if_not_ssl"] {
        if take_flag(&mut probe, key) {
            report.warn(line, format!("{key} is ignored: alert on probe_http_ssl"));
        }
    }

    if take_flag(&mut probe, "no_follow_redirects") {
        probe = probe.with("follow_redirects", AlloyContent::Bool(false));
    }
    if let Some(headers) = probe.take("headers") {
        let mut all = probe.take("http_headers").unwrap_or(AlloyValue::object(line));
        for (name, value) in headers.entries() {
            all.set(name, AlloyValue::object(line).with("values", vec![value.clone()]));
        }
        probe.set("http_headers", all);
    }
    Ok(probe.with("targets", vec![AlloyValue::new(line, &*url)]))
}

fn take_flag(probe: &mut AlloyValue, key: &str) -> bool {
    probe.take(key).is_some_and(|value| !value.is_zero())
}
