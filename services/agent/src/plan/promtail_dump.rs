//! Finds the configuration in Promtail's page `/config`, and in the output of `-print-config-stderr`.

/// Go's longest duration, a default of the section `server` that nobody writes by hand.
const PRINTED_DEFAULT: &str = ": 2562047h47m16.854775807s";
const PAGE_START: &str = r#"<pre id="config_yaml">"#;
const STDERR_START: &str = "---\n# Loki Config\n";
/// The ampersand comes last, so that nothing is decoded twice.
const HTML_ESCAPES: [(&str, &str); 6] =
    [("&#34;", "\""), ("&#39;", "'"), ("&#43;", "+"), ("&lt;", "<"), ("&gt;", ">"), ("&amp;", "&")];

/// Returns `None` unless Promtail has printed the text. Lines keep their numbers.
pub fn extract_yaml(text: &str) -> Option<String> {
    if !text.contains(PRINTED_DEFAULT) {
        return None;
    }

    if let Some((head, rest)) = text.split_once(PAGE_START) {
        let mut yaml = "\n".repeat(head.matches('\n').count()) + rest.split_once("</pre>")?.0;
        for (escape, character) in HTML_ESCAPES {
            yaml = yaml.replace(escape, character);
        }
        return Some(yaml);
    }

    let has_log = text.contains(STDERR_START);
    let mut yaml = String::new();
    for line in text.lines() {
        yaml.extend([if has_log && is_log_line(line) { "" } else { line }, "\n"]);
    }
    Some(yaml)
}

/// Promtail logs logfmt or JSON. Its Kubernetes client starts with a level and a date, such as `W0131`.
fn is_log_line(line: &str) -> bool {
    ["level=", "ts=", "{\""].iter().any(|start| line.starts_with(start))
        || matches!(line.as_bytes(), [b'I' | b'W' | b'E', b'0' | b'1', ..])
}
