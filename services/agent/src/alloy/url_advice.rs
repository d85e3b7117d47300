//! Tells how Alloy itself can send to Ouro, if the agent cannot replace it.

use super::files::AlloyFiles;
use super::parser::AlloyBlock;

const MAX_LISTED_URLS: usize = 50;
/// A component, its attribute, and the new value. The old one is not shown, because it may have a password.
const URLS: [(&str, &str, &str); 7] = [
    ("loki.write", "url", "http://OURO:3100/loki/api/v1/push"),
    ("prometheus.remote_write", "url", "http://OURO:3100/api/v1/push"),
    ("otelcol.exporter.otlphttp", "endpoint", "http://OURO:3100/otlp"),
    ("otelcol.exporter.otlp", "endpoint", "OURO:3100, with tls { insecure = true } unless Ouro has TLS"),
    ("otelcol.exporter.otlphttp", "logs_endpoint", "http://OURO:3100/otlp/v1/logs"),
    ("otelcol.exporter.otlphttp", "metrics_endpoint", "http://OURO:3100/otlp/v1/metrics"),
    ("otelcol.exporter.otlphttp", "traces_endpoint", "http://OURO:3100/otlp/v1/traces"),
];

pub fn advise_urls(blocks: &[AlloyBlock], files: &AlloyFiles) -> String {
    let mut changes = Vec::new();
    for block in blocks {
        find_urls(block, "", files, &mut changes);
    }

    // The writers may be in a module, or come from the values of a chart.
    let has_modules = blocks.iter().any(|block| block.name.starts_with("import.") || block.name == "remotecfg");
    if changes.is_empty() || changes.len() == MAX_LISTED_URLS || has_modules {
        for (component, key, url) in &URLS[..4] {
            changes.push(format!("in each {component}, also of modules or a chart's destinations: {key} to {url}"));
        }
    }
    format!("Alloy can keep running and send to Ouro. With Ouro's host for OURO, change:\n  {}", changes.join("\n  "))
}

fn find_urls(block: &AlloyBlock, parent: &str, files: &AlloyFiles, changes: &mut Vec<String>) {
    let component = if block.label.is_some() { block.name.as_str() } else { parent };
    for (name, key, url) in URLS {
        if name == component
            && changes.len() < MAX_LISTED_URLS
            && let Some(value) = block.attributes.get(key)
        {
            let (file, line) = files.locate(value.line);
            changes.push(format!("{}:{line}: {key} to {url}", file.path.display()));
        }
    }
    for child in &block.blocks {
        find_urls(child, component, files, changes);
    }
}
