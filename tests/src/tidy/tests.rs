//! Tests that each check accepts valid files and reports violations.

use super::*;

fn file(path: &str, text: &str) -> SourceFile {
    SourceFile { path: path.to_owned(), text: text.to_owned() }
}

/// Returns the lines of the violations, each of which must contain `words`.
fn lines(found: &[RuleViolation], words: &str) -> Vec<usize> {
    assert!(found.iter().all(|complaint| complaint.to_string().contains(words)), "{words:?} is not in {found:?}");
    found.iter().map(|complaint| complaint.line).collect()
}

#[test]
fn checks_source_files() {
    let check = |path: &str, text: &str, words: &str, want: &[usize]| {
        assert_eq!(lines(&check_source(&file(path, text)), words), want, "{path}: {text:.60}");
    };
    check("a/src/lib.rs", "//! Good.\n\nfn f() {}\n", "", &[]);
    check("a/src/lib.rs", &format!("//! Good.\n{}", "\n".repeat(799)), "", &[]);
    check("a/src/lib.rs", &format!("//! Long.\n{}", "\n".repeat(800)), "800 lines", &[801]);
    check("a/src/lib.rs", "fn f() {}\n", "//!", &[1]);
    check("a/src/lib.rs", "", "//!", &[1]);
    check("a/src/lib.rs", "//!\n//! Late.\n", "//!", &[1]);
    check("a/src/x/mod.rs", "//! Good.\n", "mod.rs", &[1]);
    for name in ["util", "utils", "string_util", "common", "test_helpers", "misc", "task_manager"] {
        check(&format!("a/src/{name}.rs"), "//! Good.\n", "vague", &[1]);
        check(&format!("a/src/{name}/x.rs"), "//! Good.\n", "vague", &[1]);
    }
    check("a/src/utility_bill.rs", "//! Good.\n", "", &[]);
    for (value, want) in [("(1, f(2));", &[2][..]), ("(", &[2]), ("(0..9).unzip();", &[]), ("pair();", &[])] {
        check("a/src/lib.rs", &format!("//! Good.\n    let (a, b) = {value}\n"), "one value a line", want);
    }
    for (condition, want) in [("test", &[2][..]), ("not(test)", &[2]), ("unix", &[]), ("test_peers", &[])] {
        let text = format!("//! Good.\nconst N: u8 = if {CFG_MACRO}{condition}) {{ 1 }} else {{ test() }};\n");
        check("a/src/lib.rs", &text, "pass a parameter", want);
    }
    for word in UNFINISHED_MACROS {
        check("a/src/lib.rs", &format!("//! Good.\nfn f() {{ {word}) }}\n"), word, &[2]);
        check("a/src/lib.rs", &format!("//! Good.\n// {word}) was here\n"), "", &[]);
    }
}

#[test]
fn public_errors_are_types() {
    for (code, want) in [
        ("pub fn f() -> Result<(), String> {", &[2][..]),
        ("pub async fn f(\n    a: [u8; 2],\n) -> Result<Vec<u8>, &'static str> {", &[2]),
        ("pub fn f() -> io::Result<Result<fn() -> u8, &str>> {", &[2]),
        ("pub type Check = fn() -> Result<(), String>;", &[2]),
        ("pub trait T {\n    fn f() -> Result<(), String>;\n}\n    fn g() -> Result<(), String> {", &[3]),
        ("pub(crate) fn f() -> Result<(), String> {", &[]),
        ("pub fn f() -> io::Result<String> {\n    let a: Result<(), String>;", &[]),
        ("pub fn f() -> io::Result<(u8, String)> {", &[]),
        ("pub fn f() -> Result<Map<u8, String>, Error> {", &[]),
    ] {
        let found = check_source(&file("crates/a/src/lib.rs", &format!("//! Good.\n{code}\n")));
        assert_eq!(lines(&found, "must be a type"), want, "{code}");
    }
}

#[test]
fn checks_docs_of_settings() {
    let check = |text: &str, words: &str, want: &[usize]| {
        assert_eq!(lines(&check_settings_docs(&file("a/src/settings.rs", text)), words), want, "{text}");
    };
    check("pub struct Settings {\n    /// Port.\n    pub port: u16,\n}\n", "", &[]);
    check("pub struct Settings {\n    pub port: u16,\n}\n", "Settings.port", &[2]);
    check(
        "pub struct Settings {\n    /// Port.\n    pub port: u16,\n    pub host: String,\n}\n",
        "Settings.host",
        &[4],
    );
    check(
        "pub struct FlushSettings {\n    #[serde(with = \"x\")]\n    pub wait: Duration,\n}\n",
        "FlushSettings.wait",
        &[3],
    );
    check(
        "pub struct Limits {\n    /// Wait.\n    #[serde(\n        with = \"x\",\n    )]\n    pub wait: Duration,\n    rate: u64,\n}\n",
        "Limits.rate",
        &[7],
    );
    check("pub struct Limits {\n    // Not a doc line.\n    pub rate: Option<u64>,\n}\n", "Limits.rate", &[3]);
    check("pub struct Other {\n    pub port: u16,\n}\npub struct Settings;\n", "", &[]);
    check("pub struct Limits {\n}\npub struct Other {\n    pub port: u16,\n}\n", "", &[]);
}

fn workspace(manifests: &[(&str, &str)]) -> Vec<WorkspaceMember> {
    let read =
        |(path, text): &(&str, &str)| parse_manifest(&file(&format!("{path}/Cargo.toml"), text)).expect("a manifest");
    manifests.iter().map(read).collect()
}

#[test]
fn parses_manifests() {
    let text = "[workspace]\nmembers = [\n    # base\n    \"crates/base/model\",\n    \"loadtest\", # last\n]\ndefault-members = [\"x\"]\n";
    let found = list_members(&file("Cargo.toml", text));
    assert_eq!(found, [("crates/base/model".to_owned(), 4), ("loadtest".to_owned(), 5)]);
    assert!(parse_manifest(&file("a/Cargo.toml", "[package\n")).is_err());
    assert!(parse_manifest(&file("a/Cargo.toml", "[dependencies]\n")).is_err());
}

#[test]
fn checks_the_order_of_crates() {
    let low = "[package]\nname = \"ouro-model\"\n[dependencies]\nserde.workspace = true\n";
    let good = "[package]\nname = \"ouro-wire\"\n[dependencies]\nmodel.workspace = true\n[dev-dependencies]\nring.workspace = true\n";
    let top = "[package]\nname = \"ouro-ring\"\n[dependencies]\nwire = { workspace = true }\n";
    let check = |manifests: &[(&str, &str)], words: &str, want: &[usize]| {
        assert_eq!(lines(&check_crate_order(&workspace(manifests)), words), want, "{manifests:?}");
    };
    check(&[("crates/model", low), ("crates/wire", good), ("crates/ring", top)], "", &[]);
    check(&[("crates/wire", good), ("crates/model", low), ("crates/ring", top)], "ouro-wire uses model", &[4]);
    check(&[("crates/model", low), ("crates/ring", top), ("crates/wire", good)], "ouro-ring uses wire", &[4]);
    let renamed =
        "[package]\nname = \"ouro-model\"\n[dependencies]\n\nw = { path = \"../wire\", package = \"ouro-wire\" }\n";
    check(&[("crates/model", renamed), ("crates/wire", good)], "ouro-model uses wire", &[5]);
    let targets = "[package]\nname = \"ouro-model\"\n[target.'cfg(unix)'.dependencies]\nwire.workspace = true\n";
    check(&[("crates/model", targets), ("crates/wire", good)], "ouro-model uses wire", &[4]);
}

#[test]
fn checks_pure_crates() {
    let check = |package: &str, dependency: &str, want: usize| {
        let text = format!("[package]\nname = \"{package}\"\n[dependencies]\n{dependency}.workspace = true\n");
        assert_eq!(
            lines(&check_pure_crates(&workspace(&[("x", &text)])), &dependency.replace('-', "_")),
            vec![4; want],
            "{package} with {dependency}"
        );
    };
    check("ouro-eval", "tokio", 1);
    check("ouro-model", "tokio-stream", 1);
    check("ouro-eval", "regex", 0);
    check("ouro-wire", "tokio", 0);
}

#[test]
fn checks_mentions_of_crates() {
    let members = workspace(&[
        ("crates/net/ring", "[package]\nname = \"ouro-ring\"\n"),
        ("crates/query/logql", "[package]\nname = \"ouro-logql\"\n"),
    ]);
    let check = |text: &str, words: &str, want: usize| {
        assert_eq!(lines(&check_mentions(&file("README.md", text), &members), words).len(), want, "{text}");
    };
    check("# Ouro\n`crates/net/ring` and logql → eval\n", "", 0);
    check("# Ouro\n`ouro-ring`, `ouro-logql`\n", "", 0);
    check("# Ouro\nThe ring.\n", "ouro-logql", 1);
    check("# Ouro\nlogqlx strings\n", "does not mention", 2);
}

#[test]
fn type_names_are_counted() {
    let file = |text: &str| SourceFile { path: "a.rs".into(), text: text.into() };
    let files = [
        file("pub struct Entry {\n    Kind: u8,\n}\npub(crate) enum EntryKind<T> {}\n"),
        file("struct EntryKind;\ntype Entries = Vec<u8>;\nfn kind() {\n    struct Local;\n}\n"),
    ];
    let counts = TypeNameCounts { types: 4, one_word: 2, shared: 2 };
    assert_eq!(TypeNameCounts::from_sources(&files), counts);
}

#[test]
fn references_to_missing_code_are_found() {
    let members = [WorkspaceMember { path: "crates/log".into(), package: "ouro-log".into(), dependencies: Vec::new() }];
    let code = |path: &str, text: &str| SourceFile { path: path.into(), text: text.into() };
    let sources = [code("crates/log/src/head/index.rs", "pub struct HeadIndex;\nfn read_head() {}\n")];
    let check = |text: &str, lines: &[usize]| {
        let found = check_code_references(&code("a.md", text), &members, &sources);
        assert_eq!(found.iter().map(|violation| violation.line).collect::<Vec<_>>(), lines, "{text}");
    };
    check("`log::index`, `log::HeadIndex`, `log::index::read_head` and `std::fmt`, `log` and log::x", &[]);
    check("a\n`log::tail`\n`log::read`\n", &[2, 3]);
}

#[test]
fn lower_optimization_levels_are_found() {
    let release = "[profile.release.package]\nurl = { opt-level = 's' }\nnom = { debug = true }\n";
    let dist = "[profile.dist]\ninherits = 'release'\nopt-level = 3\n[profile.dist.package]\n";
    for (profile, words, want) in [
        (format!("{dist}url = {{ opt-level = 3 }}"), "", &[][..]),
        (format!("{dist}'*' = {{ opt-level = 3 }}"), "for url", &[4]),
        (format!("{dist}url = {{ debug = true }}"), "for url", &[4]),
        (format!("{dist}url = {{ opt-level = 3 }}\ntoml = {{ opt-level = 2 }}"), "for toml", &[4]),
        ("[profile.dist]\nopt-level = 1".to_owned(), "for all other packages", &[4]),
        (String::new(), "for all other packages", &[1]),
    ] {
        let found = check_full_optimization(&file("Cargo.toml", &format!("{release}{profile}")), "dist");
        assert_eq!(lines(&found, words), want, "{profile}");
    }
}

#[test]
fn signals_are_named_only_in_their_own_code() {
    let text = "OtlpSignal::Logs\nfind(model::Signal::Metrics)\nmod tests {\nSignal::Logs\n";
    for (path, lines) in [
        ("services/ingester/src/a.rs", &[2][..]),
        ("services/ingester/src/a/tests.rs", &[]),
        ("crates/store/logs/src/a.rs", &[]),
    ] {
        let found = check_signal_names(&SourceFile { path: path.into(), text: text.into() });
        assert_eq!(found.iter().map(|violation| violation.line).collect::<Vec<_>>(), lines, "{path}");
    }
}

#[test]
fn checks_the_layers_of_modules() {
    let lib = file("a/src/lib.rs", "//! - `api` uses `rows`.\n//! - `error`.\n\nmod api;\n");
    let check = |path: &str, text: &str, words: &str, want: &[usize]| {
        assert_eq!(lines(&check_module_layers(&lib, &[file(path, text)]), words), want, "{path}: {text}");
    };
    check("a/src/rows/head.rs", "use crate::error::E;\nuse crate::rows::{A, B};\n// crate::api\n", "", &[]);
    check(
        "a/src/rows/head.rs",
        "use crate::error;\nfn f() { crate::api::g() }\n",
        "api is not listed below rows",
        &[2],
    );
    check("a/src/error.rs", "use crate::{api, rows};\nuse crate::Exported;\n", "not listed below error", &[1, 2]);
    check("a/src/cache.rs", "", "list the module cache", &[1]);
    check("a/src/rows/tests.rs", "use crate::api;\n", "", &[]);
    check("b/src/rows.rs", "use crate::api;\n", "", &[]);
}
