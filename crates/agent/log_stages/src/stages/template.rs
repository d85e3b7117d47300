//! The stage `template`, and the templates of `replace`.

mod alloy_calls;
mod execution;
mod functions;

use super::keys::read_required;
use crate::dialect::StageDialect;
use crate::entry::StageEntry;
use agent_core::config::ConfigValue;
use execution::StageTemplate;
use logql::TemplateScope;
use model::clock::unix_nanos;
use ring_crypto::hmac;
use std::borrow::Cow;

#[derive(Debug)]
pub(crate) enum EntryTemplate {
    Literal(String),
    Parsed(Box<StageTemplate>),
    /// The beginning of the value's HMAC, in hex.
    KeyedHash(Box<hmac::Key>),
}

impl EntryTemplate {
    pub(crate) fn parse(text: &str, dialect: StageDialect) -> Result<EntryTemplate, String> {
        match text.contains("{{") {
            true => Ok(EntryTemplate::Parsed(Box::new(StageTemplate::parse(text, dialect)?))),
            false => Ok(EntryTemplate::Literal(text.to_owned())),
        }
    }

    pub fn reads_extracted_values(&self) -> bool {
        matches!(self, EntryTemplate::Parsed(template) if !template.reads_only("Value"))
    }

    /// The template sees `value` as `.Value`, `line` as `.Entry`, and all extracted values. `None` if it fails.
    pub fn render(&self, entry: &StageEntry, value: Option<&str>, line: Option<&str>) -> Option<Cow<'_, str>> {
        let template = match self {
            EntryTemplate::Literal(text) => return Some(Cow::Borrowed(text)),
            EntryTemplate::KeyedHash(key) => {
                return Some(format!("{:016x}", hash_with_key(key, value?.as_bytes())).into());
            }
            EntryTemplate::Parsed(template) => template,
        };
        let field = |name: &str| match name {
            "Value" => value,
            "Entry" => line,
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
        template.run(scope).map(Cow::Owned)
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
    pub fn read(config: &ConfigValue<'_>, dialect: StageDialect) -> Option<TemplateStage> {
        let source = config.get("source").required_text();
        let text = config.get("template");
        let template = match text.text() {
            Some("") => EntryTemplate::Literal(String::new()),
            _ => read_required(&text, |text| EntryTemplate::parse(text, dialect))?,
        };
        Some(TemplateStage { source: source?.to_owned(), template })
    }

    pub fn apply(&self, entry: &mut StageEntry) {
        match self.template.render(entry, entry.extracted_value(&self.source), Some(&entry.line)).as_deref() {
            Some("") => entry.extracted.remove(&self.source),
            Some(text) => entry.extracted.set(&self.source, text),
            None => {}
        }
    }
}
