//! The constants and functions of Alloy's standard library. None repeats an argument, so results stay small.

use super::report::{AlloyResult, TranslationReport, fail};
use super::value::{AlloyContent, AlloyValue};
use crate::args::VariableLookup;
use agent_sources::host_name;

pub struct AlloyEnvironment<'e> {
    pub variable: VariableLookup<'e>,
    pub report: &'e TranslationReport,
}

impl AlloyEnvironment<'_> {
    pub fn look_up(&self, name: &str) -> AlloyContent {
        match name {
            "null" => AlloyContent::Null,
            "true" | "false" => AlloyContent::Bool(name == "true"),
            "constants.hostname" => AlloyContent::Text(host_name()),
            "constants.os" => std::env::consts::OS.into(),
            _ => AlloyContent::Reference(name.to_owned()),
        }
    }

    /// A call that fails is reported, and gives null.
    pub fn call(&self, name: &str, args: Vec<AlloyValue>, line: u32) -> AlloyContent {
        self.try_call(name, args, line).map_err(|error| self.report.refuse(error)).unwrap_or(AlloyContent::Null)
    }

    fn try_call(&self, name: &str, mut args: Vec<AlloyValue>, line: u32) -> AlloyResult<AlloyContent> {
        // Older versions have the same functions without a namespace.
        let short_name = ["sys.", "array.", "string.", "convert."].iter().find_map(|prefix| name.strip_prefix(prefix));
        let texts: Option<Vec<&str>> = args.iter().map(AlloyValue::as_text).collect();

        Ok(match (short_name.unwrap_or(name), texts.as_deref()) {
            ("+", Some(texts)) => AlloyContent::Text(texts.concat()),
            ("env", Some([variable])) => AlloyContent::Text(self.read_variable(variable, line)),
            ("to_lower", Some([text])) => AlloyContent::Text(text.to_lowercase()),
            ("to_upper", Some([text])) => AlloyContent::Text(text.to_uppercase()),
            ("trim_space", Some([text])) => text.trim().into(),
            ("format", Some([layout, texts @ ..])) => AlloyContent::Text(format_texts(layout, texts, line)?),
            ("nonsensitive", _) if args.len() == 1 => args.remove(0).content,
            ("coalesce", _) if !args.is_empty() && args.iter().all(|arg| arg.find_reference().is_none()) => {
                let index = args.iter().position(|arg| !arg.is_zero()).unwrap_or(args.len() - 1);
                args.swap_remove(index).content
            }
            ("concat", _) => AlloyContent::List(args.into_iter().flat_map(into_items).collect()),
            _ => return fail(line, format!("`{name}` is not supported with these arguments; write its result")),
        })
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

fn format_texts(layout: &str, texts: &[&str], line: u32) -> AlloyResult<String> {
    if layout.matches('%').count() != texts.len() || layout.matches("%s").count() != texts.len() {
        return fail(line, "`format` is supported with one %s for each string");
    }
    Ok(layout.split("%s").zip(texts.iter().chain(&[""])).flat_map(|(part, text)| [part, *text]).collect())
}
