//! Gives each component the agent's keys, by its schema.

use super::functions::AlloyEnvironment;
use super::parser::AlloyBlock;
use super::report::{AlloyResult, TranslationReport, fail};
use super::schema::{ADVICE, BlockSchema, COMPONENTS, ComponentRole, KeyTreatment, PROCESS_BLOCKS, STAGES};
use super::stage_settings::complete_stage;
use super::value::{AlloyContent, AlloyValue};
use std::collections::BTreeMap;

const MAX_PATH_BYTES: usize = 4096;

pub struct AlloyComponent {
    pub id: String,
    pub role: ComponentRole,
    /// An object with the agent's keys.
    pub settings: AlloyValue,
    /// An object with the attributes that may refer to other components.
    pub links: AlloyValue,
}

/// By id.
pub type AlloyComponents = BTreeMap<String, AlloyComponent>;

struct BlockConverter<'c> {
    report: &'c TranslationReport,
    environment: &'c AlloyEnvironment<'c>,
}

pub fn convert_components(blocks: &[AlloyBlock], environment: &AlloyEnvironment<'_>) -> AlloyComponents {
    let report = environment.report;
    let converter = BlockConverter { report, environment };

    let mut components = AlloyComponents::new();
    for block in blocks {
        if !PROCESS_BLOCKS.contains(&block.name.as_str()) {
            if components.insert(block.id(), converter.convert_component(block)).is_some() {
                converter.check(fail(block.line, "another component has this name"));
            }
        } else if block.attributes.items_of("write_to").is_empty() {
            report.notice(block.line, "ignored: it configures Alloy's own process");
        } else {
            report.warn(block.line, "ignored: the agent does not send its own log or spans");
        }
    }
    components
}

impl BlockConverter<'_> {
    fn convert_component(&self, block: &AlloyBlock) -> AlloyComponent {
        let mut links = AlloyValue::object(block.line);
        let Some(&(_, role, schema)) = COMPONENTS.iter().find(|(name, ..)| *name == block.name) else {
            self.check(refuse_name(&block.name, block.line));
            return AlloyComponent { id: block.id(), role: ComponentRole::Refused, settings: links.clone(), links };
        };
        if let ComponentRole::Unneeded(_) = role {
            return AlloyComponent { id: block.id(), role, settings: links.clone(), links };
        }

        for (name, value) in block.attributes.entries() {
            if let Some(KeyTreatment::Link) = find_treatment(schema, name) {
                let mut value = value.clone();
                self.check(self.environment.insert_files(&mut value));
                links.set(name, value);
            }
        }
        AlloyComponent { id: block.id(), role, settings: self.convert_block(block, schema), links }
    }

    fn convert_block(&self, block: &AlloyBlock, schema: BlockSchema) -> AlloyValue {
        let mut settings = AlloyValue::object(block.line);
        for (name, value) in block.attributes.entries() {
            self.check(self.add_attribute(&mut settings, name, value, schema));
        }
        for child in &block.blocks {
            self.check(self.add_block(&mut settings, child, schema));
        }
        settings
    }

    fn add_attribute(
        &self,
        settings: &mut AlloyValue,
        name: &str,
        value: &AlloyValue,
        schema: BlockSchema,
    ) -> AlloyResult<()> {
        use KeyTreatment::*;
        let line = value.line;
        let treatment = match find_treatment(schema, name) {
            None => return refuse_name(name, line),
            Some(UnlessDefault(default, _)) if value.as_text() == Some(default) => return Ok(()),
            Some(UnlessDefault(_, treatment)) => *treatment,
            Some(treatment) => treatment,
        };

        let mut value = value.clone();
        if !matches!(treatment, Link | Secret(_)) {
            self.environment.insert_files(&mut value)?;
        }

        match (treatment, &value.content) {
            (Link, _) | (_, AlloyContent::Null) => {}
            (NestedLink, _) => settings.set(name, value),
            (Secret(key), AlloyContent::Reference(content))
                if let Some(path) = self.environment.local_files.get(content) =>
            {
                settings.set(&format!("{key}_file"), absolute_path(path)?);
            }
            _ if let Some(path) = value.find_reference() => {
                return fail(line, format!("{name} cannot refer to {path}; write the value"));
            }
            (NonEmpty | FilePath | CommaList | BinarySize, _) if value.is_zero() => {}
            (Same | NonEmpty, _) => settings.set(name, value),
            (Renamed(key) | Secret(key), _) => settings.set(key, value),
            (HeaderLists, AlloyContent::Object(lists)) => {
                let mut headers = AlloyValue::object(line);
                for (header, values) in lists {
                    headers.set(header, AlloyValue::object(line).with("secrets", values.content.clone()));
                }
                settings.set(name, headers);
            }
            (Whole, _) => *settings = value,
            (LabelMap, AlloyContent::Object(labels)) => settings.set(name, convert_labels(labels, line)?),
            (FilePath, AlloyContent::List(paths)) => {
                settings.append(name, paths.iter().map(absolute_path).collect::<AlloyResult<Vec<_>>>()?);
            }
            (FilePath, _) => settings.set(name, absolute_path(&value)?),
            (CommaList, AlloyContent::Text(text)) => {
                settings.append(name, text.split(',').map(|item| AlloyValue::new(line, item.trim())));
            }
            (BinarySize, AlloyContent::Text(text)) => {
                settings.set(name, AlloyValue::new(line, &*text.replace("KB", "KiB").replace("MB", "MiB")));
            }
            _ => return self.leave_out(name, line, treatment, value.is_zero()),
        }
        Ok(())
    }

    fn add_block(&self, settings: &mut AlloyValue, block: &AlloyBlock, schema: BlockSchema) -> AlloyResult<()> {
        let name = block.name.as_str();
        let Some(treatment) = find_treatment(schema, name) else { return refuse_name(name, block.line) };

        match treatment {
            KeyTreatment::Section(_) if settings.get(name).is_some() => {
                return fail(block.line, format!("{name} is set twice"));
            }
            KeyTreatment::Section(schema) => settings.set(name, self.convert_block(block, schema)),
            KeyTreatment::Opaque => settings.set(name, AlloyValue::object(block.line)),
            KeyTreatment::Inline(schema) => {
                for (key, value) in self.convert_block(block, schema).entries() {
                    settings.set(key, value.clone());
                }
            }
            KeyTreatment::Items(key, schema) => settings.append(key, [self.convert_block(block, schema)]),
            KeyTreatment::Stages => {
                let Some((_, key, schema)) = STAGES.iter().find(|(stage, ..)| *stage == name) else {
                    return refuse_name(name, block.line);
                };
                let stage = complete_stage(block, self.convert_block(block, schema), self.report);
                let stage = AlloyValue::object(block.line).with(key, stage.content);
                settings.append("stages", [stage]);
            }
            _ => {
                let is_off = match block.attributes.get("enabled") {
                    Some(enabled) => enabled.is_zero(),
                    None => {
                        block.blocks.is_empty() && block.attributes.entries().iter().all(|(_, value)| value.is_zero())
                    }
                };
                return self.leave_out(name, block.line, treatment, is_off);
            }
        }
        Ok(())
    }

    fn leave_out(&self, name: &str, line: u32, treatment: KeyTreatment, is_off: bool) -> AlloyResult<()> {
        match treatment {
            KeyTreatment::Tuning => self.report.notice(line, format!("{name} is ignored: the agent does not need it")),
            KeyTreatment::Differs(_) | KeyTreatment::OnlyOff if is_off => {}
            KeyTreatment::Differs(how) => self.report.warn(line, format!("{name} is ignored: {how}")),
            KeyTreatment::OnlyOff => return refuse_name(name, line),
            _ => return fail(line, format!("{name} has the wrong type")),
        }
        Ok(())
    }

    fn check(&self, result: AlloyResult<()>) {
        result.unwrap_or_else(|error| self.report.refuse(error));
    }
}

fn find_treatment(schema: BlockSchema, name: &str) -> Option<KeyTreatment> {
    schema.iter().find_map(|&(names, treatment)| match treatment {
        KeyTreatment::Include(schema) => find_treatment(schema, name),
        KeyTreatment::Stages => name.starts_with("stage.").then_some(treatment),
        _ => names.split(' ').any(|known| known == name).then_some(treatment),
    })
}

fn refuse_name(name: &str, line: u32) -> AlloyResult<()> {
    let advice = ADVICE.iter().find(|(prefix, _)| name.starts_with(prefix)).map_or("", |(_, advice)| advice);
    fail(line, format!("{name} is not supported; {advice}"))
}

/// Alloy takes a number where it expects a string.
fn convert_labels(labels: &[(String, AlloyValue)], line: u32) -> AlloyResult<AlloyValue> {
    let mut converted = AlloyValue::object(line);
    for (name, value) in labels {
        if !matches!(value.content, AlloyContent::Text(_) | AlloyContent::Number(_) | AlloyContent::Null) {
            return fail(value.line, format!("{name} has the wrong type"));
        }
        converted.set(name, AlloyValue::new(value.line, &*value.to_node().text));
    }
    Ok(converted)
}

fn absolute_path(value: &AlloyValue) -> AlloyResult<AlloyValue> {
    match value.as_text().filter(|path| path.len() <= MAX_PATH_BYTES).map(std::path::absolute) {
        Some(Ok(path)) => Ok(AlloyValue::new(value.line, &*path.to_string_lossy())),
        _ => fail(value.line, "expected a path"),
    }
}
