//! The stage `template`, and the templates of `replace`.

use super::keys::read_required;
use crate::entry::StageEntry;
use agent_core::config::ConfigValue;
use logql::{TemplateScope, TextTemplate};
use model::clock::unix_nanos;
use ring_crypto::hmac;
use std::borrow::Cow;

#[derive(Debug)]
pub(crate) enum EntryTemplate {
    Literal(String),
    Parsed(Box<TextTemplate>),
    /// The beginning of the value's HMAC, in hex.
    KeyedHash(Box<hmac::Key>),
}

impl EntryTemplate {
    pub(crate) fn parse(text: &str) -> Result<EntryTemplate, String> {
        match text.contains("{{") {
            true => Ok(EntryTemplate::Parsed(Box::new(TextTemplate::parse_for_stage(text).map_err(|e| e.text)?))),
            false => Ok(EntryTemplate::Literal(text.to_owned())),
        }
    }

    /// The template sees `value` as `.Value`, the line as `.Entry`, and all extracted values. `None` if it fails.
    pub fn render(&self, entry: &StageEntry, value: Option<&str>) -> Option<Cow<'_, str>> {
        let template = match self {
            EntryTemplate::Literal(text) => return Some(Cow::Borrowed(text)),
            EntryTemplate::KeyedHash(key) => {
                return Some(format!("{:016x}", hash_with_key(key, value?.as_bytes())).into());
            }
            EntryTemplate::Parsed(template) => template,
        };
        let field = |name: &str| match name {
            "Value" => value,
            "Entry" => Some(entry.line.as_str()),
            _ => entry.extracted_value(name),
        };
        let all_fields = || {
            let mut fields = entry.all_extracted();
            fields.extend(["Value", "Entry"].into_iter().filter_map(|name| Some((name.into(), field(name)?.into()))));
            fields
        };
        let scope = TemplateScope {
            line: &entry.line,
            time: entry.time,
            now: unix_nanos(),
            label: &field,
            labels: &all_fields,
        };
        template.run(scope).ok().map(Cow::Owned)
    }
}

/// Returns the first 64 bits of the HMAC.
pub(crate) fn hash_with_key(key: &hmac::Key, data: &[u8]) -> u64 {
    hmac::sign(key, data).as_ref().first_chunk().map_or(0, |first| u64::from_be_bytes(*first))
}

#[derive(Debug)]
pub(crate) struct TemplateStage {
    source: String,
    template: EntryTemplate,
}

impl TemplateStage {
    pub fn read(config: &ConfigValue<'_>) -> Option<TemplateStage> {
        let source = config.get("source").required_text();
        let text = config.get("template");
        let template = match text.text() {
            Some("") => EntryTemplate::Literal(String::new()),
            _ => read_required(&text, EntryTemplate::parse)?,
        };
        Some(TemplateStage { source: source?.to_owned(), template })
    }

    pub fn apply(&self, entry: &mut StageEntry) {
        match self.template.render(entry, entry.extracted_value(&self.source)).as_deref() {
            Some("") => entry.extracted.remove(&self.source),
            Some(text) => entry.extracted.set(&self.source, text),
            None => {}
        }
    }
}
