//! Templates of the labels and annotations of alerts.

use crate::expand::{ExpandError, TemplateContext, expand};
use crate::value::TemplateValue;
use crate::{functions, syntax};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// The largest argument of `lines`.
pub const MAX_LINES: usize = 20;
/// The maximum number of queries in one template.
const MAX_QUERIES: usize = 10;

/// Variables that every template has.
const VARIABLES: [&str; 4] = ["labels", "externalLabels", "externalURL", "value"];

/// A parsed template.
#[derive(Debug, PartialEq)]
pub struct AlertTemplate(syntax::SyntaxTree);

/// The data that templates can use.
pub struct AlertData<'a> {
    pub labels: &'a model::Labels,
    pub external_labels: &'a BTreeMap<String, String>,
    /// The URL at which users reach this cluster.
    pub external_url: &'a str,
    pub value: f64,
    /// The time of the evaluation, in Unix milliseconds.
    pub time: i64,
    /// The newest log lines, oldest first, by query. The empty query stands for the lines that the alert counts.
    pub lines: &'a HashMap<String, Vec<String>>,
}

/// The labels and values of series, by query.
pub type QueryAnswers = HashMap<String, Vec<(BTreeMap<String, String>, f64)>>;

impl AlertTemplate {
    /// Parses a template. Errors begin with the position: `1:14: …`.
    pub fn parse(text: &str) -> Result<AlertTemplate, String> {
        syntax::parse(text, &VARIABLES, functions::is_rule_function).map(AlertTemplate)
    }

    /// Executes the template.
    pub fn expand(&self, data: &AlertData<'_>, answers: &QueryAnswers) -> Result<String, ExpandError> {
        let labels = data.labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned()));
        let fields = [
            ("Labels", TemplateValue::Labels(Arc::new(labels.collect()))),
            ("ExternalLabels", TemplateValue::labels(data.external_labels)),
            ("ExternalURL", TemplateValue::text(data.external_url)),
            ("Value", TemplateValue::Float(data.value)),
        ];
        let variables = VARIABLES.into_iter().zip(&fields).map(|(name, (_, value))| (name, value.clone())).collect();
        match expand(&self.0, TemplateContext::Rule(data, answers), &TemplateValue::Record(Arc::new(fields)), variables)
        {
            Err(ExpandError::MissingAnswer(_)) if answers.len() >= MAX_QUERIES => {
                Err(ExpandError::Failed(format!("it asks more than {MAX_QUERIES} queries")))
            }
            made => made,
        }
    }
}

#[cfg(test)]
mod tests;
