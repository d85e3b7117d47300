//! Templates of notifications.

mod dialect;
mod functions;
mod methods;
mod time_methods;

use crate::templates::inputs::ExpandError;
use crate::templates::regex_functions::REGEX_FUNCTIONS;
use dialect::NotificationDialect;
use functions::NOTIFICATION_FUNCTIONS;
use go_template::{DefinedTemplates, GoTemplate, Strictness, TemplateSyntax, TemplateSyntaxError, TemplateValue};
use std::sync::Arc;

const SYNTAX: TemplateSyntax = TemplateSyntax {
    functions: &[NOTIFICATION_FUNCTIONS, REGEX_FUNCTIONS],
    variables: &[],
    strictness: Strictness::Strict,
};

#[derive(Debug)]
pub struct NotificationTemplate(GoTemplate);

/// The templates that files define.
#[derive(Debug, Clone, Default)]
pub struct TemplateLibrary(Arc<DefinedTemplates>);

impl NotificationTemplate {
    /// Errors begin with the position: `1:14: …`.
    pub fn parse(text: &str) -> Result<NotificationTemplate, TemplateSyntaxError> {
        GoTemplate::parse(text, SYNTAX).map(NotificationTemplate)
    }

    /// Returns the text of a template without actions.
    pub fn as_literal(&self) -> Option<&str> {
        self.0.as_literal()
    }
}

impl TemplateLibrary {
    /// Returns a library that shares the templates of this one, and has those of `files` (paths and texts) too. A later
    /// definition replaces an earlier one. Each file is also a template, whose name is the last part of its path.
    pub(crate) fn with_files<'f>(
        &self,
        files: impl IntoIterator<Item = (&'f str, &'f str)>,
    ) -> Result<TemplateLibrary, String> {
        let mut defined = DefinedTemplates::on_top_of(self.0.clone());
        for (path, text) in files {
            let file = NotificationTemplate::parse(text).map_err(|why| format!("template file {path}, at {why}"))?;
            defined.add(path.rsplit('/').next().unwrap_or(path), file.0);
        }
        Ok(TemplateLibrary(Arc::new(defined)))
    }

    /// With `is_html`, each value is escaped for its place in the page.
    ///
    /// `escape` is the function `escapeText`. Default texts pass labels through it, so that these do not become the
    /// markup of a receiver.
    pub fn expand(
        &self,
        template: &NotificationTemplate,
        data: &TemplateValue<'_>,
        is_html: bool,
        escape: fn(&str) -> String,
    ) -> Result<String, ExpandError> {
        let mut dialect = NotificationDialect::new(data.clone(), &self.0, is_html, escape);
        template.0.execute(&mut dialect, Vec::new()).map_err(|error| ExpandError::Failed(error.to_string()))
    }
}

#[cfg(test)]
mod tests;
