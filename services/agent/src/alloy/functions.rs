//! The constants and functions of Alloy's standard library.

use super::local_files::LocalFiles;
use super::operators::apply_operator;
use super::parser::MAX_KEYS;
use super::report::{AlloyResult, TranslationReport, fail};
use super::value::{AlloyContent, AlloyValue};
use crate::args::VariableLookup;
use agent_sources::host_name;
use settings::yaml::{self, YamlContent, YamlLimits, YamlNode};
use std::cell::Cell;
use std::io;
use std::path::Path;

/// For all arguments and results of a configuration.
const MAX_COMPUTED_BYTES: usize = 16 << 20;
/// Older versions have the same functions without these.
const NAMESPACES: [&str; 5] = ["sys.", "array.", "string.", "convert.", "encoding."];

/// Gives `None` for a missing file that is no error.
pub type FileLookup<'f> = &'f dyn Fn(&Path) -> io::Result<Option<String>>;

pub struct AlloyEnvironment<'e> {
    pub variable: VariableLookup<'e>,
    pub read_file: FileLookup<'e>,
    pub local_files: LocalFiles,
    pub report: &'e TranslationReport,
    pub computed_bytes: Cell<usize>,
}

impl AlloyEnvironment<'_> {
    pub fn look_up(&self, name: &str) -> AlloyContent {
        match name {
            "null" => AlloyContent::Null,
            "true" | "false" => AlloyContent::Bool(name == "true"),
            "constants.hostname" => AlloyContent::Text(host_name()),
            "constants.arch" => {
                AlloyContent::Text(std::env::consts::ARCH.replace("x86_64", "amd64").replace("aarch64", "arm64"))
            }
            "constants.os" => std::env::consts::OS.into(),
            _ => AlloyContent::Reference(name.to_owned()),
        }
    }

    /// A call that fails is reported, and gives null.
    pub fn call(&self, name: &str, args: Vec<AlloyValue>, line: u32) -> AlloyContent {
        self.try_call(name, args, line).map_err(|error| self.report.refuse(error)).unwrap_or(AlloyContent::Null)
    }

    fn try_call(&self, name: &str, mut args: Vec<AlloyValue>, line: u32) -> AlloyResult<AlloyContent> {
        let short_name = NAMESPACES.iter().find_map(|prefix| name.strip_prefix(prefix)).unwrap_or(name);
        if short_name == "nonsensitive" && args.len() == 1 {
            return Ok(args.remove(0).content);
        }

        for arg in &mut args {
            self.insert_files(arg)?;
        }
        self.charge(args.iter().map(AlloyValue::memory_bytes).sum(), line)?;
        if let Some(result) = apply_operator(name, &args) {
            return Ok(result);
        }

        let texts: Option<Vec<&str>> = args.iter().map(AlloyValue::as_text).collect();

        Ok(match (short_name, texts.as_deref()) {
            ("env", Some([variable])) => AlloyContent::Text(self.read_variable(variable, line)),
            ("to_lower", Some([text])) => AlloyContent::Text(text.to_lowercase()),
            ("to_upper", Some([text])) => AlloyContent::Text(text.to_uppercase()),
            ("trim_space", Some([text])) => text.trim().into(),
            ("trim", Some([text, set])) => {
                self.charge(text.len().saturating_mul(set.len()), line)?;
                text.trim_matches(|c| set.contains(c)).into()
            }
            ("trim_prefix", Some([text, prefix])) => text.strip_prefix(prefix).unwrap_or(text).into(),
            ("trim_suffix", Some([text, suffix])) => text.strip_suffix(suffix).unwrap_or(text).into(),
            ("replace", Some([text, old, new])) => {
                self.charge(text.matches(old).count().saturating_mul(new.len()), line)?;
                AlloyContent::Text(text.replace(old, new))
            }
            ("split", Some([text, separator])) if !separator.is_empty() => {
                self.charge(text.matches(separator).count() * size_of::<AlloyValue>(), line)?;
                AlloyContent::List(text.split(separator).map(|part| AlloyValue::new(line, part)).collect())
            }
            ("join", None) if let Some((parts, separator)) = read_join_arguments(&args) => {
                self.charge(parts.len().saturating_mul(separator.len()), line)?;
                AlloyContent::Text(parts.join(separator))
            }
            ("format", _) if let Some(text) = format_values(&args) => AlloyContent::Text(text),
            ("from_json" | "json_decode" | "from_yaml" | "yaml_decode", Some([text])) => {
                self.parse_yaml(text, line)?.content
            }
            ("coalesce", _) if !args.is_empty() && args.iter().all(|arg| arg.find_reference().is_none()) => {
                let index = args.iter().position(|arg| !arg.is_zero()).unwrap_or(args.len() - 1);
                args.swap_remove(index).content
            }
            ("concat", _) => AlloyContent::List(args.into_iter().flat_map(into_items).collect()),
            _ => return fail(line, format!("`{name}` is not supported with these arguments; write its result")),
        })
    }

    /// All values get the same line.
    pub fn parse_yaml(&self, text: &str, line: u32) -> AlloyResult<AlloyValue> {
        self.charge(text.len(), line)?;
        match yaml::parse(text, YamlLimits::FILE) {
            Ok(node) => self.convert_node(&node, line),
            Err(error) => fail(line, format!("invalid JSON or YAML: {}", error.problem())),
        }
    }

    fn convert_node(&self, node: &YamlNode, line: u32) -> AlloyResult<AlloyValue> {
        self.charge(size_of::<AlloyValue>() + node.text.len(), line)?;
        let content = match &node.content {
            YamlContent::Null(_) => AlloyContent::Null,
            YamlContent::Bool(value) => AlloyContent::Bool(*value),
            YamlContent::Number(_) if let Ok(number) = node.text.parse() => AlloyContent::Number(number),
            YamlContent::List(items) => {
                AlloyContent::List(items.iter().map(|item| self.convert_node(item, line)).collect::<AlloyResult<_>>()?)
            }
            YamlContent::Map(entries) if entries.len() > MAX_KEYS => {
                return fail(line, format!("an object has more than {MAX_KEYS} keys"));
            }
            YamlContent::Map(entries) => {
                // Merged entries come last, and do not replace others.
                let mut object = AlloyValue::object(line);
                for (key, value) in entries.iter().rev() {
                    self.charge(key.text.len(), line)?;
                    object.set(&key.text, self.convert_node(value, line)?);
                }
                object.content
            }
            _ => node.text.as_str().into(),
        };
        Ok(AlloyValue { line, content })
    }

    pub fn charge(&self, bytes: usize, line: u32) -> AlloyResult<()> {
        self.computed_bytes.update(|total| total.saturating_add(bytes));
        if self.computed_bytes.get() > MAX_COMPUTED_BYTES {
            return fail(line, format!("the expressions take more than {} MiB", MAX_COMPUTED_BYTES >> 20));
        }
        Ok(())
    }

    fn read_variable(&self, name: &str, line: u32) -> String {
        (self.variable)(name).unwrap_or_else(|| {
            self.report.warn(line, format!("the variable {name} is not set"));
            String::new()
        })
    }
}

/// A reference in a list stands for all that it exports.
fn into_items(value: AlloyValue) -> Vec<AlloyValue> {
    if let AlloyContent::List(items) = value.content { items } else { vec![value] }
}

fn read_join_arguments(args: &[AlloyValue]) -> Option<(Vec<&str>, &str)> {
    let [AlloyValue { content: AlloyContent::List(items), .. }, separator] = args else { return None };
    Some((items.iter().map(AlloyValue::as_text).collect::<Option<_>>()?, separator.as_text()?))
}

/// Knows `%s`, `%d`, `%v` and `%%`.
fn format_values(args: &[AlloyValue]) -> Option<String> {
    let mut values = args.iter();
    let mut rest = values.next()?.as_text()?;
    let mut result = String::new();
    while let Some((before, after)) = rest.split_once('%') {
        let verb = after.get(..1)?;
        result.push_str(before);
        rest = &after[1..];
        if verb == "%" {
            result.push('%');
            continue;
        }
        match (verb, &values.next()?.content) {
            ("s" | "v", AlloyContent::Text(text)) => result.push_str(text),
            ("d" | "v", AlloyContent::Number(number)) if number.fract() == 0.0 => result.push_str(&number.to_string()),
            _ => return None,
        }
    }
    values.next().is_none().then(|| result + rest)
}
