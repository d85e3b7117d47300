//! Checks of the source tree, as functions from the text of files to rule violations.
//!
//! The checks match lines of text and do not parse Rust. That is enough for code that `rustfmt` has formatted.

mod error_types;

use std::collections::BTreeMap;
use std::fmt;

/// A file and its path from the root of the workspace.
pub struct SourceFile {
    pub path: String,
    pub text: String,
}

/// A place that breaks a rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RuleViolation {
    pub path: String,
    /// From 1.
    pub line: usize,
    pub rule: String,
}

impl fmt::Display for RuleViolation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}: {}", self.path, self.line, self.rule)
    }
}

const MAX_FILE_LINES: usize = 800;
const VAGUE_WORDS: [&str; 8] = ["util", "utils", "common", "helper", "helpers", "misc", "manager", "managers"];
/// Crates without I/O, which may not depend on tokio.
pub const PURE_CRATES: [&str; 9] =
    ["model", "encoding", "control", "block", "logs", "metrics", "eval", "promql", "logql"];
const SIGNAL_NEUTRAL_FOLDERS: [&str; 5] = [
    "crates/store/signals/src",
    "crates/store/integrity/src",
    "services/distributor/src",
    "services/ingester/src",
    "services/compactor/src",
];
/// Stands for the packages that a profile does not name.
const OTHER_PACKAGES: &str = "all other packages";
// Split in two, so that this file does not break the rule.
const UNFINISHED_MACROS: [&str; 3] = [concat!("todo", "!("), concat!("unimplemented", "!("), concat!("dbg", "!(")];
const CFG_MACRO: &str = concat!("cfg", "!(");

impl SourceFile {
    fn violation(&self, line: usize, rule: impl Into<String>) -> RuleViolation {
        RuleViolation { path: self.path.clone(), line, rule: rule.into() }
    }

    fn name(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or(&self.path)
    }

    fn lines(&self) -> impl Iterator<Item = (usize, &str)> {
        self.text.lines().enumerate().map(|(at, line)| (at + 1, line))
    }
}

/// Checks what holds for every Rust file: its length, its `//!` line, its name, no unfinished code, one binding a line,
/// no values that differ in tests, and no strings as public errors.
pub fn check_source(file: &SourceFile) -> Vec<RuleViolation> {
    let mut found = Vec::new();
    let lines = file.text.lines().count();
    if lines > MAX_FILE_LINES {
        found.push(file.violation(
            lines,
            format!("a file may have at most {MAX_FILE_LINES} lines: split it into foo.rs and foo/bar.rs"),
        ));
    }
    if !file.text.starts_with("//! ") {
        found.push(file.violation(1, "a file must start with a `//!` sentence about its purpose"));
    }
    if file.name() == "mod.rs" {
        found.push(file.violation(1, "use foo.rs next to foo/ instead of mod.rs"));
    }
    for part in file.path.trim_end_matches(".rs").split('/') {
        if VAGUE_WORDS.iter().any(|vague| part.split(['_', '-']).any(|word| word == *vague)) {
            found.push(file.violation(1, format!("{part:?} is vague: name the file or folder for its contents")));
        }
    }
    for (number, line) in file.lines() {
        let code = line.split("//").next().unwrap_or_default();
        for word in UNFINISHED_MACROS {
            if code.contains(word) {
                found.push(file.violation(number, format!("remove `{word}…)`")));
            }
        }
        if depends_on_tests(code) {
            found.push(file.violation(number, "tests must run the same code as releases: pass a parameter"));
        }
        if binds_several_values(code) {
            found.push(file.violation(number, "bind one value a line"));
        }
    }
    if (file.path.starts_with("crates/") || file.path.starts_with("services/")) && file.path.contains("/src/") {
        let rule = "an error that other crates can get must be a type; otherwise write pub(crate)";
        found.extend(error_types::find_string_errors(&file.text).into_iter().map(|line| file.violation(line, rule)));
    }
    found
}

/// Whether a line asks at run time, or in a constant, if it was compiled for tests.
fn depends_on_tests(code: &str) -> bool {
    let Some((_, condition)) = code.split_once(CFG_MACRO) else { return false };
    let condition = condition.split(['{', ';']).next().unwrap_or(condition);
    condition.split(|c: char| !c.is_alphanumeric() && c != '_').any(|word| word == "test")
}

/// Whether a line builds a tuple only to take it apart.
fn binds_several_values(code: &str) -> bool {
    let Some((_, value)) = code.trim().strip_prefix("let (").and_then(|rest| rest.split_once(") = (")) else {
        return false;
    };
    let mut depth = 1;
    let closes_tuple = |c: char| {
        depth += i32::from(c == '(') - i32::from(c == ')');
        depth == 0
    };
    value.is_empty() || value.split_once(closes_tuple).is_some_and(|(_, rest)| rest == ";")
}

/// Checks that every field of a settings struct has a doc comment, from which the settings page is generated.
pub fn check_settings_docs(file: &SourceFile) -> Vec<RuleViolation> {
    let mut found = Vec::new();
    let mut inside: Option<&str> = None;
    let mut documented: bool = false;
    let mut depth: usize = 0;
    for (number, line) in file.lines() {
        let text = line.trim();
        let Some(name) = inside else {
            let name = text
                .strip_prefix("pub struct ")
                .map(|rest| rest.split(['<', ' ', '{', '(', ';']).next().unwrap_or(rest));
            let settings = name.filter(|name| name.ends_with("Settings") || name.ends_with("Limits"));
            inside = settings.filter(|_| text.ends_with('{'));
            (documented, depth) = (false, 0);
            continue;
        };
        if text == "}" && depth == 0 {
            inside = None;
            continue;
        }
        // Attributes may span several lines.
        if depth > 0 || text.starts_with("#[") {
            depth += text.matches(['[', '(']).count();
            depth = depth.saturating_sub(text.matches([']', ')']).count());
            continue;
        }
        if text.starts_with("///") {
            documented = true;
        } else if let Some(field) = text.strip_suffix(',').and_then(|text| text.split_once(':')) {
            if !documented {
                let field = field.0.trim_start_matches("pub ").trim_start_matches("pub(crate) ");
                found.push(file.violation(number, format!("{name}.{field} has no doc line")));
            }
            documented = false;
        }
    }
    found
}

/// Checks that code which serves all signals names none of them, except in its tests.
pub fn check_signal_names(file: &SourceFile) -> Vec<RuleViolation> {
    let is_test = file.name() == "tests.rs" || file.name().starts_with("test_") || file.path.contains("/tests/");
    if is_test || !SIGNAL_NEUTRAL_FOLDERS.iter().any(|folder| file.path.starts_with(folder)) {
        return Vec::new();
    }
    let names_signal = |line: &str| {
        let mut paths = line.split(|c: char| !c.is_ascii_alphanumeric() && c != ':');
        paths.any(|path| matches!(path.trim_start_matches("model::"), "Signal::Logs" | "Signal::Metrics"))
    };
    let code = file.lines().take_while(|(_, line)| *line != "mod tests {");
    let rule = "this code serves all signals: put what differs into `signals::SignalStore`";
    code.filter(|(_, line)| names_signal(line)).map(|(number, _)| file.violation(number, rule)).collect()
}

/// A member of the workspace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WorkspaceMember {
    /// Folder of the package.
    pub path: String,
    /// Name of the package.
    pub package: String,
    /// Its normal dependencies, by their names in the workspace, each with its line in the manifest.
    pub dependencies: Vec<(String, usize)>,
}

/// Returns the folders of the members in the order of the workspace's manifest, each with its line.
pub fn list_members(manifest: &SourceFile) -> Vec<(String, usize)> {
    let inside = manifest.lines().skip_while(|(_, line)| !line.starts_with("members")).skip(1);
    let entries = inside.take_while(|(_, line)| !line.starts_with(']'));
    entries
        .filter_map(|(number, line)| Some((line.trim().strip_prefix('"')?.split('"').next()?.to_owned(), number)))
        .collect()
}

/// Parses the manifest of a member.
pub fn parse_manifest(manifest: &SourceFile) -> Result<WorkspaceMember, RuleViolation> {
    let table: toml::Table =
        manifest.text.parse().map_err(|error| manifest.violation(1, format!("is not TOML: {error}")))?;
    let package = table.get("package").and_then(|package| package.get("name")).and_then(toml::Value::as_str);
    let package = package.ok_or_else(|| manifest.violation(1, "has no package name"))?.to_owned();
    let normal = table.get("dependencies").and_then(toml::Value::as_table).into_iter().flatten();
    let targets = table.get("target").and_then(toml::Value::as_table).into_iter().flatten();
    let of_targets = targets.filter_map(|(_, target)| target.get("dependencies")?.as_table()).flatten();
    let line = |name: &str| {
        let found = manifest.lines().find(|(_, line)| line.trim_start().starts_with(name));
        found.map_or(1, |(number, _)| number)
    };
    let uses = normal.chain(of_targets).map(|(name, value)| {
        let renamed = value.get("package").and_then(toml::Value::as_str).unwrap_or(name);
        (short_name(renamed), line(name))
    });
    let path = manifest.path.trim_end_matches("/Cargo.toml").to_owned();
    Ok(WorkspaceMember { path, package, dependencies: uses.collect() })
}

/// Returns the name by which other crates use a package: `ouro-rule-leases` is `rule_leases`.
pub fn short_name(package: &str) -> String {
    package.strip_prefix("ouro-").unwrap_or(package).replace('-', "_")
}

/// Checks that each crate depends only on crates that the workspace's manifest lists above it.
pub fn check_crate_order(members: &[WorkspaceMember]) -> Vec<RuleViolation> {
    let order: BTreeMap<String, usize> =
        members.iter().enumerate().map(|(at, member)| (short_name(&member.package), at)).collect();
    let mut found = Vec::new();
    for (at, member) in members.iter().enumerate() {
        for (name, line) in &member.dependencies {
            if order.get(name).is_some_and(|other| *other >= at) {
                let rule = format!(
                    "{} uses {name}, which is listed below it: a crate may only use crates listed above it",
                    member.package
                );
                found.push(RuleViolation { path: format!("{}/Cargo.toml", member.path), line: *line, rule });
            }
        }
    }
    found
}

/// Checks that the modules under a `lib.rs`, or a file beside it, use only modules that its `//!` lines mention later.
pub fn check_module_layers(lib: &SourceFile, sources: &[SourceFile]) -> Vec<RuleViolation> {
    let (folder, prefix) = match lib.name().trim_end_matches(".rs") {
        "lib" => (lib.path.replace("lib.rs", ""), "crate::".to_owned()),
        module => (lib.path.replace(".rs", "/"), format!("crate::{module}::")),
    };
    let introduction = lib.text.lines().take_while(|line| line.starts_with("//!"));
    let layers: Vec<&str> = introduction.flat_map(|line| line.split('`').skip(1).step_by(2)).collect();
    let mut found = Vec::new();
    for file in sources.iter().filter(|file| file.path != lib.path) {
        let Some(path) = file.path.strip_prefix(&folder) else { continue };
        if path.split(['/', '.']).any(|part| part == "tests") {
            continue;
        }
        let module = path.split(['/', '.']).next().unwrap_or(path);
        let Some(layer) = layers.iter().position(|name| *name == module) else {
            found.push(file.violation(1, format!("list the module {module} in {}", lib.path)));
            continue;
        };
        for (number, line) in file.lines() {
            let code = line.split("//").next().unwrap_or_default();
            for used in code.split(&prefix).skip(1).filter_map(|path| path.split([':', ';']).next()) {
                if !layers[layer..].contains(&used) {
                    found.push(file.violation(number, format!("{used} is not listed below {module} in {}", lib.path)));
                }
            }
        }
    }
    found
}

/// Checks that the crates without I/O do not depend on tokio, so that their tests need no runtime.
pub fn check_pure_crates(members: &[WorkspaceMember]) -> Vec<RuleViolation> {
    let mut found = Vec::new();
    for member in members.iter().filter(|member| PURE_CRATES.contains(&short_name(&member.package).as_str())) {
        for (name, line) in member.dependencies.iter().filter(|(name, _)| name.split('_').next() == Some("tokio")) {
            let rule = format!("{} may not depend on {name}, since it has no I/O", member.package);
            found.push(RuleViolation { path: format!("{}/Cargo.toml", member.path), line: *line, rule });
        }
    }
    found
}

/// Checks that a profile of the workspace's manifest gives no package a lower level than 3, also by inheritance.
pub fn check_full_optimization(manifest: &SourceFile, profile: &str) -> Vec<RuleViolation> {
    let table: toml::Table = manifest.text.parse().unwrap_or_default();
    let find_profile = |name: &str| table.get("profile")?.get(name);
    let lineage = std::iter::successors(find_profile(profile), |child| find_profile(child.get("inherits")?.as_str()?));
    let mut levels = BTreeMap::new();
    for settings in lineage {
        let packages = settings.get("package").and_then(toml::Value::as_table).into_iter().flatten();
        let packages = packages.map(|(name, settings)| (name.as_str(), settings));
        for (name, settings) in packages.chain([(OTHER_PACKAGES, settings)]) {
            if let Some(level) = settings.get("opt-level") {
                levels.entry(name).or_insert(level.as_integer());
            }
        }
    }
    levels.entry(OTHER_PACKAGES).or_insert(None);
    let header = manifest.lines().find(|(_, line)| *line == format!("[profile.{profile}]"));
    let line = header.map_or(1, |(number, _)| number);
    let lower = levels.into_iter().filter(|(_, level)| *level != Some(3));
    lower
        .map(|(name, _)| manifest.violation(line, format!("the profile {profile} needs opt-level = 3 for {name}")))
        .collect()
}

/// Checks that a page mentions every crate, by its package name or folder.
pub fn check_mentions(page: &SourceFile, members: &[WorkspaceMember]) -> Vec<RuleViolation> {
    let words: Vec<&str> = page.text.split(|c: char| !c.is_ascii_alphanumeric() && c != '-' && c != '_').collect();
    let missing = members.iter().filter(|member| {
        let folder = member.path.rsplit('/').next().unwrap_or(&member.path);
        !words.contains(&folder) && !words.contains(&member.package.as_str())
    });
    let last = page.text.lines().count().max(1);
    missing
        .map(|member| page.violation(last, format!("does not mention the crate {} ({})", member.package, member.path)))
        .collect()
}

/// How the types of the workspace are named.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct TypeNameCounts {
    pub types: usize,
    /// Types whose name is a single word, such as `Entry`.
    pub one_word: usize,
    /// Types whose name another type has too.
    pub shared: usize,
}

impl TypeNameCounts {
    /// Counts types that are defined at the top level of files.
    pub fn from_sources(files: &[SourceFile]) -> TypeNameCounts {
        let mut names: BTreeMap<&str, usize> = BTreeMap::new();
        for (_, line) in files.iter().flat_map(SourceFile::lines) {
            if let Some(name) = defined_type(line) {
                *names.entry(name).or_default() += 1;
            }
        }
        let is_one_word = |name: &str| name.chars().filter(char::is_ascii_uppercase).count() <= 1;
        TypeNameCounts {
            types: names.values().sum(),
            one_word: names.iter().filter(|(name, _)| is_one_word(name)).map(|(_, count)| count).sum(),
            shared: names.values().filter(|count| **count > 1).sum(),
        }
    }
}

/// Whether a text has `definition`, and not only the beginning of a longer name.
fn defines_item(text: &str, definition: &str) -> bool {
    let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
    text.match_indices(definition).any(|(at, found)| !text[at + found.len()..].starts_with(is_name))
}

/// Returns the name of the type that a line without indentation defines.
fn defined_type(line: &str) -> Option<&str> {
    let line = line.strip_prefix("pub").map_or(line, |rest| rest.strip_prefix("(crate)").unwrap_or(rest).trim_start());
    let rest = ["struct ", "enum ", "union ", "trait ", "type "].iter().find_map(|kind| line.strip_prefix(kind))?;
    rest.split(|c: char| !c.is_ascii_alphanumeric()).next().filter(|name| !name.is_empty())
}

/// Checks that the code that a page mentions as `crate::item` exists.
pub fn check_code_references(
    page: &SourceFile,
    members: &[WorkspaceMember],
    sources: &[SourceFile],
) -> Vec<RuleViolation> {
    let mut found = Vec::new();
    for (number, line) in page.lines() {
        for path in line.split('`').skip(1).step_by(2).filter(|code| code.contains("::")) {
            let name = path.split("::").next().unwrap_or(path);
            let item = path.rsplit("::").next().unwrap_or(path);
            let Some(member) = members.iter().find(|member| short_name(&member.package) == name) else { continue };
            let folder = format!("{}/src/", member.path);
            let defines = |file: &SourceFile| {
                file.path.starts_with(&folder)
                    && (file.name().strip_suffix(".rs") == Some(item)
                        || ["fn ", "mod "].iter().any(|kind| defines_item(&file.text, &format!("{kind}{item}")))
                        || file.text.lines().filter_map(defined_type).any(|defined| defined == item))
            };
            if !sources.iter().any(defines) {
                found.push(page.violation(number, format!("{path} does not exist")));
            }
        }
    }
    found
}

#[cfg(test)]
mod tests;
