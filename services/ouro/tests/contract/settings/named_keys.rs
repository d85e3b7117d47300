//! Finds settings keys in the string literals of all source files: `(limits.max_series)`, or a literal that is a key.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Names of files, hosts and span attributes that look like keys.
const KEY_LIKE_NAMES: [&str; 15] = [
    "github.com",
    "http.request.method",
    "http.response.status_code",
    "http.route",
    "http.target",
    "http.url",
    "http.user_agent",
    "journal.new",
    "otlp.yaml",
    "platform.yaml",
    "rules.yaml",
    "tls.crt",
    "memory.max",
    "memory.high",
    "memory.limit_in_bytes",
];
/// The agent has a file of its own, with other keys.
const SKIPPED_FOLDERS: [&str; 6] = ["agent", "tests", "examples", "benches", "fuzz", "target"];

/// Returns the keys that do not exist in any of these settings, with their location.
pub fn find_unknown_keys(settings: &[toml::Table]) -> Vec<String> {
    let mut keys = BTreeSet::new();
    let mut sections = BTreeSet::new();
    settings.iter().for_each(|table| collect_keys(table, "", &mut keys, &mut sections));
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    // Keys without a default are not printed, but the generated page has them.
    let page = std::fs::read_to_string(root.join("docs/reference/settings.md")).expect("the page of all settings");
    keys.extend(page.lines().filter_map(|row| Some(row.strip_prefix("| `")?.split_once('`')?.0.to_owned())));
    let mut files = Vec::new();
    ["crates", "services"].iter().for_each(|folder| collect_source_files(&root.join(folder), &mut files));
    assert!(files.len() > 300, "only {} source files were found", files.len());
    let mut wrong = Vec::new();
    for file in files {
        let text = std::fs::read_to_string(&file).expect("a source file");
        let program = text.split("#[cfg(test)]\nmod ").next().unwrap_or_default();
        for (line, literal) in string_literals(program) {
            let named = find_keys(&literal, &sections);
            // The checks of limits name a key alone. Their callers add `limits` or the tenant.
            let is_limit = keys.contains(&format!("limits.{literal}"));
            let unknown = named.into_iter().filter(|key| !is_limit && !keys.contains(*key));
            wrong.extend(unknown.map(|key| format!("{key} in {}:{line}", file.display())));
        }
    }
    wrong
}

/// Collects all keys with their sections, and the names of all sections.
fn collect_keys(table: &toml::Table, within: &str, keys: &mut BTreeSet<String>, sections: &mut BTreeSet<String>) {
    for (name, value) in table {
        let key = if within.is_empty() { name.clone() } else { format!("{within}.{name}") };
        if let toml::Value::Table(inner) = value {
            sections.insert(name.clone());
            collect_keys(inner, &key, keys, sections);
        }
        keys.insert(key);
    }
}

fn collect_source_files(folder: &Path, files: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry").path()) {
        let name = entry.file_name().and_then(|name| name.to_str()).unwrap_or_default().to_owned();
        if entry.is_dir() && !SKIPPED_FOLDERS.contains(&name.as_str()) {
            collect_source_files(&entry, files);
        } else if name.ends_with(".rs") && name != "tests.rs" {
            files.push(entry);
        }
    }
}

/// Returns the keys in a string literal: those in parentheses, or the whole literal if it starts with the name of a
/// section.
fn find_keys<'t>(literal: &'t str, sections: &BTreeSet<String>) -> Vec<&'t str> {
    let is_key = |text: &str| {
        let mut parts = text.split('.');
        let is_name = |part: &str| !part.is_empty() && part.bytes().all(|b| b.is_ascii_lowercase() || b == b'_');
        text.contains('.') && sections.contains(parts.clone().next().unwrap_or_default()) && parts.all(is_name)
    };
    let inside = literal.split('(').skip(1).filter_map(|rest| rest.split([')', ' ', ',', ':']).next());
    inside.chain([literal]).filter(|text| is_key(text) && !KEY_LIKE_NAMES.contains(text)).collect()
}

/// Returns the string literals and their line numbers. Comments are skipped.
fn string_literals(program: &str) -> Vec<(usize, String)> {
    let bytes = program.as_bytes();
    let mut at = 0;
    let mut line = 1;
    let mut found = Vec::new();
    while at < bytes.len() {
        let rest = &program[at..];
        let skipped = if rest.starts_with("//") {
            rest.find('\n').unwrap_or(rest.len())
        } else if rest.starts_with("'\"'") || rest.starts_with("'\\\"'") {
            rest[1..].find("'").map_or(1, |end| end + 2).max(3)
        } else if let Some(hashes) = raw_string_hashes(rest) {
            let end = format!("\"{}", "#".repeat(hashes));
            let begin = hashes + 2;
            let length = rest[begin..].find(&end).unwrap_or(rest.len() - begin);
            found.push((line, rest[begin..begin + length].to_owned()));
            (begin + length + end.len()).min(rest.len())
        } else if rest.starts_with('"') {
            let mut end = 1;
            while end < rest.len() && rest.as_bytes()[end] != b'"' {
                end += if rest.as_bytes()[end] == b'\\' { 2 } else { 1 };
            }
            found.push((line, program[at + 1..(at + end).min(program.len())].to_owned()));
            (end + 1).min(rest.len())
        } else {
            rest.chars().next().map_or(1, char::len_utf8)
        };
        line += rest[..skipped].matches('\n').count();
        at += skipped;
    }
    found
}

/// Returns the number of `#` if a raw string starts here.
fn raw_string_hashes(text: &str) -> Option<usize> {
    let hashes = text.strip_prefix('r')?;
    let count = hashes.bytes().take_while(|b| *b == b'#').count();
    hashes[count..].starts_with('"').then_some(count)
}

#[test]
fn keys_are_found_in_texts() {
    let sections = ["limits", "journal"].map(str::to_owned).into();
    let program = r##"
        // "(limits.comment)"
        let a = "the limit is {limit} (limits.max_series is 5), or \" (journal.max_size)"; drop(limits.code);
        let b = ['"', 'r']; let c = r#"limits.raw"#; let d = "limits.a b"; let e = "(a.b) file.txt";
    "##;
    let found: Vec<(usize, String)> = string_literals(program);
    let named: Vec<(usize, &str)> =
        found.iter().flat_map(|(line, text)| find_keys(text, &sections).into_iter().map(|key| (*line, key))).collect();
    assert_eq!(named, [(3, "limits.max_series"), (3, "journal.max_size"), (4, "limits.raw")]);
}
