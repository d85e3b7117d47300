//! Compares `docs/reference/settings.md` with what the program prints and accepts.

use crate::settings::{check, run};
use std::collections::BTreeMap;
use std::path::Path;
use tempfile::TempDir;
use toml::{Table, Value};

/// Sets the keys that are printed only if they are set. Entries of maps are called `NAME`, as on the page.
const OPTIONAL_SETTINGS: &str = r#"
limit_templates.small = {}
ingester.placement.moves = 4
tls.names = [{ dns = "*.example.org", role = "querier" }]
limits.retention.shorter = [{ logs = '{app="a"}', keep = "1d" }, { metrics = "up", keep = "1d" }, { traces = "{}", keep = "1d" }]
limits.redact = { key_file = "secret", rules = [{ expression = "(a)", source = "address" }] }
ruler.alertmanagers = [{ url = "https://alerts.example.org", http_config = {} }]
web.suggestions = [{ title = "Logs", text = "All lines.", url = "/ui/logs" }]

[http]
max_connections = 1000
tls = { certificate = "certs/web.crt", key = "certs/web.key", client_ca = "certs/ca.crt" }

[access]
oidc = { client_secret_file = "secret", ca = "certs/ca.crt" }
public_url = "https://ouro.example.org"
github = { client_id = "ouro", client_secret_file = "secret", api_url = "https://api.example.org", ca = "certs/ca.crt" }
platform = { jwks_url = "https://platform.example.org/keys", ca = "certs/ca.crt" }
tokens.NAME = { file = "secret", expires = "2030-01-31T00:00:00Z", tenants = ["a"], rights = ["read"] }
tokens.NAME2 = { sha256 = "0000000000000000000000000000000000000000000000000000000000000000", admin = true }
tokens.NAME3 = { file = "secret", all_tenants = true, rights = ["write"] }
groups.NAME = { tenants = ["a"], rights = ["read"], template = "small" }
groups.NAME2 = { admin = true }
groups.NAME3 = { all_tenants = true, rights = ["read"] }
"#;

/// Values by key, written as on the page: `a.b`, `a[].b`, `a.NAME.b`.
type ValuesByKey = BTreeMap<String, Option<Value>>;

/// Returns the keys of the page with their defaults.
fn read_page() -> ValuesByKey {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/settings.md");
    let page = std::fs::read_to_string(path).expect("the page of all settings");
    let parse_row = |row: &str| {
        let (key, rest) = row.strip_prefix("| `")?.split_once("` | ")?;
        let default = rest.strip_prefix('`').and_then(|rest| rest.split_once("` | "));
        let value = default.map(|(text, _)| text.parse().unwrap_or_else(|_| Value::from(text)));
        Some((key.trim_end_matches("[]").to_owned(), value))
    };
    page.lines().filter_map(parse_row).collect()
}

/// Returns a folder with the files that [`OPTIONAL_SETTINGS`] names.
fn create_folder() -> TempDir {
    let folder = tempfile::tempdir().expect("a folder");
    check(folder.path(), &["certs", "init"], &[], 0, &[]);
    check(folder.path(), &["certs", "issue", "querier", "web", "--host", "127.0.0.1"], &[], 0, &[]);
    let token =
        crate::settings::ouro(folder.path(), &["tokens", "generate"], &[]).output().expect("the program runs").stdout;
    std::fs::write(folder.path().join("secret"), token).expect("written");
    folder
}

fn print_settings(settings: &str, page: &ValuesByKey) -> ValuesByKey {
    let folder = create_folder();
    std::fs::write(folder.path().join("ouro.toml"), settings).expect("written");
    let (code, text) = run(folder.path(), &["--config", "ouro.toml", "--print-settings"], &[]);
    assert_eq!(code, 0, "{text}");
    let mut printed = ValuesByKey::new();
    for (name, value) in text.parse::<Table>().expect("settings in TOML") {
        collect_values(&name, &value, page, &mut printed);
    }
    printed
}

/// Descends into a value as far as the page describes its parts.
fn collect_values(key: &str, value: &Value, page: &ValuesByKey, found: &mut ValuesByKey) {
    let has_parts = |separator: &str| page.keys().any(|listed| listed.starts_with(&format!("{key}{separator}")));
    match value {
        Value::Table(table) if has_parts(".") => {
            for (name, value) in table {
                let name = if has_parts(".NAME.") { "NAME" } else { name };
                collect_values(&format!("{key}.{name}"), value, page, found);
            }
        }
        Value::Array(items) if has_parts("[].") => {
            items.iter().for_each(|item| collect_values(&format!("{key}[]"), item, page, found));
        }
        _ => {
            found.insert(key.to_owned(), Some(value.clone()));
            return;
        }
    }
    if page.contains_key(key) {
        found.insert(key.to_owned(), None);
    }
}

/// Sets a key. In a list of sections, it is set in the first one.
fn set_value(section: &mut Value, key: &str, value: Value) {
    let table = match section {
        Value::Array(items) => items[0].as_table_mut(),
        other => other.as_table_mut(),
    };
    let table = table.expect("a section");
    match key.split_once('.') {
        Some((name, rest)) => {
            let inner = table.entry(name.trim_end_matches("[]")).or_insert_with(|| Table::new().into());
            set_value(inner, rest, value);
        }
        None => drop(table.insert(key.to_owned(), value)),
    }
}

#[test]
fn the_page_lists_the_keys_that_the_program_prints() {
    let page = read_page();
    let printed = print_settings(OPTIONAL_SETTINGS, &page);
    let unlisted: Vec<&String> = printed.keys().filter(|key| !page.contains_key(*key)).collect();
    assert!(unlisted.is_empty(), "the page lacks {unlisted:?}");
    let unknown: Vec<&String> = page.keys().filter(|key| !printed.contains_key(*key)).collect();
    assert!(unknown.is_empty(), "the program does not print {unknown:?}; add optional keys to OPTIONAL_SETTINGS");
}

#[test]
fn the_page_has_the_defaults_of_the_program() {
    let page = read_page();
    // The page has the defaults of a large machine.
    let settings = "memory.limit = '1TiB'\nruler.alertmanagers = [{ url = 'https://alerts.example.org' }]";
    let printed = print_settings(settings, &page);
    let is_empty = |value: &Value| ["\"\"", "[]", "{}"].contains(&value.to_string().as_str());
    for (key, stated) in
        page.iter().filter(|(key, _)| !["memory.limit", "ruler.alertmanagers[].url"].contains(&key.as_str()))
    {
        let actual = printed.get(key).cloned().flatten().filter(|value| !is_empty(value));
        assert_eq!(*stated, actual, "{key}");
    }
}

#[test]
fn check_accepts_the_keys_of_the_page_with_their_defaults() {
    let mut settings = Value::Table(OPTIONAL_SETTINGS.parse().expect("TOML"));
    for (key, default) in read_page() {
        if let Some(default) = default {
            set_value(&mut settings, &key, default);
        }
    }
    let folder = create_folder();
    std::fs::write(folder.path().join("ouro.toml"), toml::to_string(&settings).expect("TOML")).expect("written");
    check(folder.path(), &["--config", "ouro.toml", "--check"], &[], 0, &["the settings are good"]);
}
