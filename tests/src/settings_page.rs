//! Generates the page of all settings: their keys, defaults, and the doc comments of their types.

use crate::tidy::SourceFile;
use std::collections::BTreeMap;
use toml::Value;

const HEADER: &str = "\
# All settings

Most installations set only the usual settings below. [Configure Ouro](../operating/configuration.md) says how to set \
them. A single process and every member of a cluster accept all sections, so one file can configure a whole cluster.

This page is generated from the source code. Defaults that depend on the memory of the machine are those of a large one.
";

/// A field of a settings type.
struct SettingsField {
    name: String,
    /// The identifiers of its type, outermost first.
    types: Vec<String>,
    doc: String,
    /// Its own fields stand in its place.
    is_flattened: bool,
}

/// The types of settings, by name.
pub struct SettingsTypes(BTreeMap<String, Vec<SettingsField>>);

impl SettingsTypes {
    /// Collects all structs. The code must be formatted by `rustfmt`.
    pub fn from_sources(sources: &[SourceFile]) -> SettingsTypes {
        let mut types = BTreeMap::new();
        for file in sources {
            let mut lines = file.text.lines();
            while let Some(line) = lines.next() {
                if let Some(name) = line.strip_prefix("pub struct ").and_then(|rest| rest.strip_suffix(" {")) {
                    types.insert(name.to_owned(), parse_fields(&mut lines));
                }
            }
        }
        SettingsTypes(types)
    }

    /// Describes all settings of `root`, whose default values are `defaults`.
    pub fn page(&self, root: &str, defaults: &Value, usual_keys: &[&str]) -> String {
        let mut sections = String::new();
        let mut general = Vec::new();
        let mut all = Vec::new();
        for field in self.0.get(root).into_iter().flatten() {
            let mut rows = Vec::new();
            self.collect_rows(field, "", defaults.get(&field.name), &mut rows);
            all.extend(rows.clone());
            match rows.len() {
                0 | 1 => general.append(&mut rows),
                _ => {
                    sections += &format!("\n## `{}`\n\n{}\n\n", field.name, sentence(&field.doc, &field.name));
                    sections += &table(&rows);
                }
            }
        }

        let find_row = |key: &&str| {
            let row = all.iter().find(|[own, ..]| own.trim_matches('`') == *key);
            row.unwrap_or_else(|| panic!("{key} is no setting")).clone()
        };
        let usual = table(&Vec::from_iter(usual_keys.iter().map(find_row)));
        format!("{HEADER}\n## The usual settings\n\n{usual}\n## General\n\n{}{sections}", table(&general))
    }

    /// Adds a row for each setting in a field. The defaults in a list of sections are those of its first element.
    fn collect_rows(&self, field: &SettingsField, prefix: &str, default: Option<&Value>, rows: &mut Vec<[String; 3]>) {
        let key = format!("{prefix}{}", field.name);
        let section = field.types.iter().rev().find_map(|name| self.0.get(name)).filter(|fields| !fields.is_empty());
        if let Some(fields) = section.filter(|_| field.is_flattened) {
            return fields.iter().for_each(|field| self.collect_rows(field, prefix, None, rows));
        }
        if let Some(fields) = section.filter(|_| field.types[0] == "BTreeMap") {
            rows.push([format!("`{key}`"), default_text(None), sentence(&field.doc, &key)]);
            return fields.iter().for_each(|field| self.collect_rows(field, &format!("{key}.NAME."), None, rows));
        }
        let (key, default) = match (section, default) {
            (Some(_), Some(Value::Array(items))) => (format!("{key}[]"), items.first()),
            _ => (key, default),
        };
        match section {
            Some(fields) if default.is_some_and(Value::is_table) || key.ends_with("[]") => {
                if default.is_none() {
                    rows.push([format!("`{key}`"), default_text(None), sentence(&field.doc, &key)]);
                }
                for field in fields {
                    if field.types[0] == "PerSignal" {
                        rows.extend(signal_rows(field, &key, default));
                        continue;
                    }
                    self.collect_rows(field, &format!("{key}."), default.and_then(|all| all.get(&field.name)), rows);
                }
            }
            _ => rows.push([format!("`{key}`"), default_text(default), sentence(&field.doc, &key)]),
        }
    }
}

/// The rows of a field whose keys are the names of signals, and stand in its section.
fn signal_rows(field: &SettingsField, section: &str, defaults: Option<&Value>) -> Vec<[String; 3]> {
    let row = |signal: model::Signal| {
        let default = match defaults {
            Some(defaults) => Some(defaults.get(signal.name())?),
            None if model::Signal::BUILT_IN.contains(&signal) => None,
            None => return None,
        };
        let meaning = sentence(&field.doc, section).replace("the signal", signal.name());
        Some([format!("`{section}.{signal}`"), default_text(default), meaning])
    };
    model::Signal::all().filter_map(row).collect()
}

/// Reads the fields of a struct up to its closing brace.
fn parse_fields<'t>(lines: &mut impl Iterator<Item = &'t str>) -> Vec<SettingsField> {
    let mut fields = Vec::new();
    let mut doc = String::new();
    let mut is_flattened = false;
    for line in lines.take_while(|line| *line != "}") {
        let line = line.trim();
        if let Some(text) = line.strip_prefix("///") {
            doc += text;
        } else if line == "#[serde(flatten)]" {
            is_flattened = true;
        } else if let Some((name, kind)) =
            line.strip_prefix("pub ").and_then(|field| field.strip_suffix(',')).and_then(|field| field.split_once(": "))
        {
            let types = kind.split(|c: char| !c.is_ascii_alphanumeric() && c != '_').map(str::to_owned).collect();
            fields.push(SettingsField {
                name: name.to_owned(),
                types,
                doc: std::mem::take(&mut doc),
                is_flattened: std::mem::take(&mut is_flattened),
            });
        } else if line.starts_with("pub(") {
            // Such a field is no setting, and its comment must not describe the next one.
            doc.clear();
        }
    }
    fields
}

/// The doc comment without the key that it may begin with.
fn sentence(doc: &str, key: &str) -> String {
    let doc = doc.trim();
    let doc = doc.strip_prefix(&format!("`{}`: ", key.trim_end_matches("[]"))).unwrap_or(doc).replace('|', "\\|");
    let mut letters = doc.chars();
    letters.next().map_or(String::new(), |first| first.to_uppercase().chain(letters).collect())
}

fn default_text(default: Option<&Value>) -> String {
    match default {
        Some(Value::String(text)) if !text.is_empty() => format!("`{text}`"),
        Some(value @ (Value::Integer(_) | Value::Float(_) | Value::Boolean(_))) => format!("`{value}`"),
        Some(Value::Array(items)) if !items.is_empty() => format!("`{}`", default.unwrap_or(&Value::Boolean(false))),
        _ => "–".to_owned(),
    }
}

fn table(rows: &[[String; 3]]) -> String {
    let lines = rows.iter().map(|[key, default, doc]| format!("| {key} | {default} | {doc} |\n"));
    format!("| Key | Default | Meaning |\n|---|---|---|\n{}", lines.collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_of_a_map_have_a_name_and_their_flattened_fields() {
        let text = "pub struct Root {\n    /// By name.\n    pub teams: BTreeMap<String, Team>,\n}\n\
            pub struct Team {\n    #[serde(flatten)]\n    pub scope: Scope,\n}\n\
            pub struct Scope {\n    /// Its rights.\n    pub rights: Vec<String>,\n}\n";
        let types = SettingsTypes::from_sources(&[SourceFile { path: "a.rs".into(), text: text.into() }]);
        let page = types.page("Root", &Value::Table("[teams]".parse().expect("TOML")), &[]);
        assert!(page.ends_with("| `teams` | – | By name. |\n| `teams.NAME.rights` | – | Its rights. |\n"), "{page}");
    }

    #[test]
    fn types_become_tables() {
        let text = "pub struct Root {\n    /// `data`: the folder.\n    pub data: PathBuf,\n    /// The server\n    /// itself.\n    \
            #[serde(default)]\n    pub http: HttpSettings,\n    /// All peers.\n    pub peers: Vec<PeerSettings>,\n}\n\
            pub struct HttpSettings {\n    /// Port.\n    pub port: u16,\n    /// A|B.\n    pub modes: Vec<String>,\n}\n\
            pub struct PeerSettings {\n    /// Its address.\n    pub url: String,\n    /// Its name.\n    pub name: String,\n}\n";
        let types = SettingsTypes::from_sources(&[SourceFile { path: "a.rs".into(), text: text.into() }]);
        let defaults = "data = 'd'\npeers = [{ url = '', name = 'x' }]\n[http]\nport = 80\nmodes = []\n";
        let page = types.page("Root", &Value::Table(defaults.parse().expect("TOML")), &["http.port"]);
        for want in [
            "|---|\n| `http.port` | `80` | Port. |\n\n## General",
            "| `data` | `d` | The folder. |\n",
            "\n## `http`\n\nThe server itself.\n\n| Key",
            "| `http.port` | `80` | Port. |\n| `http.modes` | – | A\\|B. |\n",
            "| `peers[].url` | – | Its address. |\n| `peers[].name` | `x` | Its name. |\n",
        ] {
            assert!(page.contains(want), "{want}\nis not in\n{page}");
        }
    }
}
