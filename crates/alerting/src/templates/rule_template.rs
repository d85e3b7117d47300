//! Templates of the labels and annotations of alerts.

mod dialect;
mod functions;

pub use functions::parse_duration;

use crate::templates::inputs::{AlertData, ExpandError, QueryAnswers, label_map};
use crate::templates::regex_functions::REGEX_FUNCTIONS;
use dialect::expand;
use functions::{FunctionState, RULE_FUNCTIONS};
use go_template::{GoTemplate, Strictness, TemplateSyntax, TemplateSyntaxError, TemplateValue};
use std::sync::Arc;

/// The maximum number of queries in one template.
const MAX_QUERIES: usize = 10;

const SYNTAX: TemplateSyntax = TemplateSyntax {
    functions: &[RULE_FUNCTIONS, REGEX_FUNCTIONS],
    // In the order of the fields of the dot.
    variables: &["labels", "externalLabels", "externalURL", "value"],
    strictness: Strictness::Strict,
};

/// A parsed template.
#[derive(Debug, PartialEq)]
pub struct AlertTemplate(GoTemplate);

impl AlertTemplate {
    /// Parses a template. Errors begin with the position: `1:14: …`.
    pub fn parse(text: &str) -> Result<AlertTemplate, TemplateSyntaxError> {
        GoTemplate::parse(text, SYNTAX).map(AlertTemplate)
    }

    /// Executes the template.
    pub fn expand(&self, data: &AlertData<'_>, answers: &QueryAnswers) -> Result<String, ExpandError> {
        let fields = [
            ("Labels", TemplateValue::Labels(Arc::new(label_map(data.labels)))),
            ("ExternalLabels", TemplateValue::labels(data.external_labels)),
            ("ExternalURL", TemplateValue::text(data.external_url)),
            ("Value", TemplateValue::Float(data.value)),
        ];
        let variables = fields.iter().map(|(_, value)| value.clone()).collect();
        match expand(&self.0, FunctionState::new(data, answers), TemplateValue::Record(Arc::new(fields)), variables) {
            Err(ExpandError::MissingAnswer(_)) if answers.len() >= MAX_QUERIES => {
                Err(ExpandError::Failed(format!("it asks more than {MAX_QUERIES} queries")))
            }
            made => made,
        }
    }
}

#[cfg(test)]
mod tests;
