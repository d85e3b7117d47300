//! Makes the texts of a notification: expands fields for the markup of a service, and shortens them to its limits.

mod balanced;
mod limit;
mod markup;
mod tree;

use crate::notifications::message::NotificationMessage;
use crate::notifications::shared_fields::TemplateField;

pub use balanced::{NestedSyntax, cut_balanced, html_to_text};
pub use limit::{TextLimit, shrink_json};
pub use markup::TextMarkup;
pub use tree::{LeafTyping, TemplateTree};

/// Expands fields that a service reads in one markup. The default templates escape what they show for that markup.
/// What an author's own template prints is escaped only in HTML, as in Alertmanager.
#[derive(Clone, Copy)]
pub struct FieldExpander<'a> {
    message: &'a NotificationMessage<'a>,
    markup: TextMarkup,
}

impl<'a> FieldExpander<'a> {
    pub fn new(message: &'a NotificationMessage<'a>, markup: TextMarkup) -> FieldExpander<'a> {
        FieldExpander { message, markup }
    }

    pub fn expand(self, field: &TemplateField) -> String {
        self.message.expand_escaping(field, self.markup == TextMarkup::Html, self.markup.escape())
    }

    /// A field that is not set is empty.
    pub fn text(self, field: &Option<TemplateField>) -> String {
        field.as_ref().map(|field| self.expand(field)).unwrap_or_default()
    }

    /// Expands the template with the name `default` if the field is not set.
    pub fn text_or(self, field: &Option<TemplateField>, default: &str) -> String {
        field.as_ref().map_or_else(|| self.named(default), |field| self.expand(field))
    }

    /// For a text that the service requires: the subject replaces a blank one.
    pub fn required_text(self, field: &Option<TemplateField>, default: &str) -> String {
        let text = self.text_or(field, default);
        if text.trim().is_empty() { self.named("__subject") } else { text }
    }

    pub fn named(self, name: &str) -> String {
        self.expand(&TemplateField::calling(name))
    }
}
