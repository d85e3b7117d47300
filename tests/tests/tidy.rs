//! Checks the source tree of the workspace with the rules of `ouro_tests::tidy`.

use ouro::OuroSettings;
use ouro_tests::metrics_page;
use ouro_tests::settings_page::SettingsTypes;
use ouro_tests::tidy::{self, RuleViolation, SourceFile, TypeNameCounts, WorkspaceMember};
use std::path::{Path, PathBuf};

/// The page that describes all crates.
const CRATES_PAGE: &str = "crates/README.md";

fn workspace_root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn read_file(path: &str) -> SourceFile {
    let text = std::fs::read_to_string(workspace_root().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"));
    SourceFile { path: path.to_owned(), text }
}

/// Returns all Rust files of the workspace's members, except generated ones.
fn read_sources() -> Vec<SourceFile> {
    let mut found = Vec::new();
    for (member, _) in tidy::list_members(&read_file("Cargo.toml")) {
        collect_sources(&member, &mut found);
    }
    // The folder of one member can lie in that of another.
    let mut seen = std::collections::HashSet::new();
    found.retain(|file| seen.insert(file.path.clone()));
    assert!(found.len() > 50, "only {} files found", found.len());
    found
}

fn collect_sources(folder: &str, found: &mut Vec<SourceFile>) {
    let mut entries: Vec<_> =
        std::fs::read_dir(workspace_root().join(folder)).expect(folder).map(|entry| entry.expect(folder)).collect();
    entries.sort_by_key(|entry| entry.file_name());
    for entry in entries {
        let path = format!("{folder}/{}", entry.file_name().to_string_lossy());
        if entry.path().is_dir() {
            if entry.file_name() != "target" && entry.file_name() != "node_modules" {
                collect_sources(&path, found);
            }
        } else if path.ends_with(".rs") {
            let file = read_file(&path);
            if !file.text.starts_with("// This file is @generated") {
                found.push(file);
            }
        }
    }
}

fn read_manifests() -> Vec<WorkspaceMember> {
    let listed = tidy::list_members(&read_file("Cargo.toml"));
    let manifest = |(path, _): &(String, usize)| tidy::parse_manifest(&read_file(&format!("{path}/Cargo.toml")));
    let members: Vec<WorkspaceMember> =
        listed.iter().map(manifest).collect::<Result<_, _>>().unwrap_or_else(|error| panic!("{error}"));
    assert!(members.len() > 15, "only {} members found", members.len());
    members
}

/// Returns the pages for contributors, including the `ARCHITECTURE.md` of each member that has one.
fn read_design_pages(members: &[WorkspaceMember]) -> Vec<SourceFile> {
    let paths = members.iter().map(|member| format!("{}/ARCHITECTURE.md", member.path));
    let mut pages: Vec<SourceFile> =
        paths.filter(|path| workspace_root().join(path).exists()).map(|path| read_file(&path)).collect();
    assert!(pages.len() > 10, "only {} pages found", pages.len());

    pages.extend([CRATES_PAGE, "docs/internals/architecture.md", "docs/internals/contributing.md"].map(read_file));
    pages
}

fn assert_no_violations(found: Vec<RuleViolation>) {
    let text: Vec<String> = found.iter().map(RuleViolation::to_string).collect();
    assert!(text.is_empty(), "{} violations:\n{}", text.len(), text.join("\n"));
}

#[test]
fn files_are_short_and_documented() {
    assert_no_violations(read_sources().iter().flat_map(tidy::check_source).collect());
}

#[test]
fn settings_are_documented() {
    let files = read_sources();
    assert_no_violations(files.iter().flat_map(tidy::check_settings_docs).collect());
}

#[test]
fn shared_code_names_no_signal() {
    assert_no_violations(read_sources().iter().flat_map(tidy::check_signal_names).collect());
}

#[test]
fn crates_use_only_crates_listed_above() {
    assert_no_violations(tidy::check_crate_order(&read_manifests()));
}

#[test]
fn modules_use_only_modules_listed_below() {
    let sources = read_sources();
    for lib in [
        "crates/access/src/lib.rs",
        "crates/agent/agent_core/src/lib.rs",
        "crates/alerting/src/notifications.rs",
        "crates/applications/counts/src/lib.rs",
        "crates/applications/judge/src/lib.rs",
        "crates/applications/requests/src/lib.rs",
        "crates/applications/services/src/lib.rs",
        "crates/control/src/lib.rs",
        "crates/publishing/links/src/lib.rs",
        "crates/publishing/reports/src/lib.rs",
        "crates/publishing/status_pages/src/lib.rs",
        "services/querier/src/lib.rs",
    ] {
        assert_no_violations(tidy::check_module_layers(&read_file(lib), &sources));
    }
}

#[test]
fn pure_crates_have_no_runtime() {
    let members = read_manifests();
    for pure in tidy::PURE_CRATES {
        assert!(
            members.iter().any(|member| tidy::short_name(&member.package) == pure),
            "PURE_CRATES lists {pure}, which does not exist"
        );
    }
    assert_no_violations(tidy::check_pure_crates(&members));
}

#[test]
fn packages_are_fully_optimized() {
    assert!(read_file("deploy/package").text.contains("cargo build --profile dist "));
    assert_no_violations(tidy::check_full_optimization(&read_file("Cargo.toml"), "dist"));
}

#[test]
fn the_crates_page_mentions_every_crate() {
    let members = read_manifests();
    assert_no_violations(tidy::check_mentions(&read_file(CRATES_PAGE), &members));
}

#[test]
fn pages_mention_code_that_exists() {
    let members = read_manifests();
    let sources = read_sources();
    let pages = read_design_pages(&members);
    assert_no_violations(pages.iter().flat_map(|page| tidy::check_code_references(page, &members, &sources)).collect());
}

#[test]
fn type_names_explain_themselves() {
    let counts = TypeNameCounts::from_sources(&read_sources());
    assert!(counts.types > 1000, "only {} types found", counts.types);
    assert!(counts.one_word * 100 <= counts.types * 5, "more than 5 % of all types have one-word names: {counts:?}");
    assert!(counts.shared * 100 <= counts.types * 3, "more than 3 % of all types share their names: {counts:?}");
}

/// The page of settings begins with these.
const USUAL_SETTINGS: &[&str] = &[
    "data",
    "listen",
    "objects.url",
    "objects.options",
    "memory.limit",
    "limits.retention.logs",
    "limits.retention.metrics",
    "limits.retention.traces",
    "limits.ingestion_rate",
    "limits.max_series",
    "tenants",
    "access.mode",
    "access.public_url",
    "access.tokens",
    "http.tls.certificate",
    "http.tls.key",
    "http.allowed_hosts",
    "ruler.external_url",
    "ruler.notifications.mail.smarthost",
    "ruler.notifications.mail.from",
    "cluster.seeds",
    "cluster.zone",
    "log.level",
];

/// `UPDATE=1 cargo test -p ouro-tests --test tidy settings_page` writes the page.
#[test]
fn the_settings_page_is_current() {
    let mut settings = OuroSettings::default();
    settings.ruler.alertmanagers.push(Default::default());
    let defaults = toml::Value::try_from(&settings).expect("settings are written as TOML");
    let page = SettingsTypes::from_sources(&read_sources()).page("OuroSettings", &defaults, USUAL_SETTINGS);
    check_generated_page("docs/reference/settings.md", &page);
}

/// `UPDATE=1 cargo test -p ouro-tests --test tidy metrics_page` writes the page.
#[test]
fn the_metrics_page_is_current() {
    let page = metrics_page::render(&read_sources());
    assert!(page.lines().count() > 100, "few metrics were found:\n{page}");
    check_generated_page("docs/reference/metrics.md", &page);
}

fn check_generated_page(name: &str, page: &str) {
    let path = workspace_root().join(name);
    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(&path, page).expect("can be written");
    }
    let current = std::fs::read_to_string(&path).unwrap_or_default();
    assert!(page == current, "{name} is outdated: run this test with UPDATE=1");
}
