//! Templates of notifications.

use crate::expand::{ExpandError, TemplateContext, expand};
use crate::functions::is_notification_function;
use crate::syntax::{self, NodeBlock, SyntaxNode, SyntaxTree};
use crate::value::TemplateValue;
use std::collections::HashMap;

#[derive(Debug)]
pub struct NotificationTemplate(SyntaxTree);

/// The templates that files define.
#[derive(Debug, Default)]
pub struct TemplateLibrary(HashMap<String, NodeBlock>);

impl NotificationTemplate {
    /// Errors begin with the position: `1:14: …`.
    pub fn parse(text: &str) -> Result<NotificationTemplate, String> {
        syntax::parse(text, &[], is_notification_function).map(NotificationTemplate)
    }
}

impl TemplateLibrary {
    /// Adds the definitions of a file. They replace earlier ones of the same name.
    pub fn add_file(&mut self, text: &str) -> Result<(), String> {
        self.0.extend(NotificationTemplate::parse(text)?.0.defined);
        Ok(())
    }

    /// Returns the name of a template that this one always calls, and that is not defined.
    pub fn find_undefined<'t>(&self, NotificationTemplate(tree): &'t NotificationTemplate) -> Option<&'t str> {
        let is_defined = |name: &str| self.0.contains_key(name) || tree.defined.contains_key(name);
        tree.main.iter().find_map(|node| match node {
            SyntaxNode::Template { name, .. } if !is_defined(name) => Some(name.as_str()),
            _ => None,
        })
    }

    /// With `is_html`, values are escaped unless they come from `safeHtml`.
    pub fn expand(
        &self,
        template: &NotificationTemplate,
        data: &TemplateValue,
        is_html: bool,
    ) -> Result<String, ExpandError> {
        expand(&template.0, TemplateContext::Notification { library: &self.0, is_html }, data, Vec::new())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn label_sets_have_alertmanagers_methods_and_html_is_escaped() {
        let labels =
            [("a", "<1>"), ("alertname", "Down"), ("b", " 2 ")].map(|(name, value)| (name.into(), value.into()));
        let data = TemplateValue::labels(&labels.into());
        let mut library = TemplateLibrary::default();
        library.add_file(r#"{{ define "bold" }}<b>{{ . }}</b>{{ end }}"#).expect("valid");
        for (text, is_html, want) in [
            (r#"{{ .SortedPairs.Values | join "," }}"#, false, "Down,<1>, 2 "),
            (r#"{{ (.Remove (stringSlice "a" "z")).Names }}{{ .b | trimSpace }}"#, false, "[alertname b]2"),
            (r#"{{ template "bold" .a }}{{ .a | safeHtml }}"#, true, "<b>&lt;1&gt;</b><1>"),
        ] {
            assert_eq!(
                library.expand(&NotificationTemplate::parse(text).expect(text), &data, is_html).as_deref(),
                Ok(want)
            );
        }
        assert!(NotificationTemplate::parse(r#"{{ query "up" }}"#).is_err());
    }
}
