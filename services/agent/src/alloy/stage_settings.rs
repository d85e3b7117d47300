//! Completes the settings of a stage, and reports where the agent cannot do exactly as Alloy does.

use super::parser::AlloyBlock;
use super::report::TranslationReport;
use super::value::AlloyValue;

const NUMBERS_TEXT: &str = "the agent also applies this to numbers and booleans from stage.json, which Alloy skips";

/// `settings` are what the schema has made of the block.
pub fn complete_stage(block: &AlloyBlock, mut settings: AlloyValue, report: &TranslationReport) -> AlloyValue {
    let line = block.line;
    match block.name.as_str() {
        // Without this key, the others would be names of labels.
        "stage.labels" | "stage.structured_metadata" if settings.get("values").is_none() => {
            settings.set("values", AlloyValue::object(line));
        }
        "stage.drop" => keep_spaces_in_sources(block, &mut settings, report),
        "stage.limit" if settings.get("drop").is_some_and(|drop| !drop.is_zero()) => {
            report.notice(line, "each source has its own limit; in Alloy, the sources of a component share it");
        }
        "stage.luhn" if settings.get("source").is_some() => report.notice(line, NUMBERS_TEXT),
        "stage.truncate" if settings.mentions("extracted") => report.notice(line, NUMBERS_TEXT),
        "stage.timestamp" => {
            let action = settings.take("action_on_duplicate_timestamp");
            if action.is_some_and(|action| action.as_text() != Some("fudge")) {
                report.warn(line, "action_on_duplicate_timestamp is ignored: the agent makes equal times distinct");
            }
        }
        _ => {}
    }
    settings
}

fn keep_spaces_in_sources(block: &AlloyBlock, settings: &mut AlloyValue, report: &TranslationReport) {
    let names = block.attributes.text_of("source").unwrap_or_default().split(',');
    if names.clone().any(|name| name != name.trim()) {
        report.warn(block.line, "as in Alloy, the spaces in source are part of its names");
        settings.take("source");
        settings.append("source", names.map(|name| AlloyValue::new(block.line, name)));
    }
}
