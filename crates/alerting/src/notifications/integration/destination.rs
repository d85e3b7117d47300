//! Tells apart the addresses, channels and accounts among which the templates of one integration choose.

use crate::notifications::message::NotificationMessage;
use crate::notifications::planned::DestinationHash;
use crate::notifications::shared_fields::TemplateField;
use outbound::SecretSource;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The fields of an integration that can be templates, and decide where a message goes.
#[derive(Default)]
pub struct DestinationFields<'a> {
    templates: Vec<&'a TemplateField>,
    secrets: Vec<&'a SecretSource>,
}

impl<'a> DestinationFields<'a> {
    pub fn with_templates(mut self, fields: impl IntoIterator<Item = &'a TemplateField>) -> Self {
        self.templates.extend(fields);
        self
    }

    pub fn with_secrets(mut self, fields: impl IntoIterator<Item = &'a SecretSource>) -> Self {
        self.secrets.extend(fields);
        self
    }

    /// Returns `None` if no field is a template. Blocks while it reads the files of secrets.
    pub fn hash_for(self, message: &NotificationMessage<'_>) -> Option<DestinationHash> {
        let in_secrets = Vec::from_iter(self.secrets.into_iter().filter_map(find_template));
        let mut hash = None;
        for field in self.templates.into_iter().chain(&in_secrets) {
            if field.template().is_ok_and(|template| template.as_literal().is_none()) {
                // The attempt reports a template that fails.
                let text = message.try_expand(field, false).unwrap_or_default();
                hash = Some(xxh3_64_with_seed(text.trim().as_bytes(), hash.unwrap_or(0)));
            }
        }
        hash.map(DestinationHash)
    }
}

fn find_template(secret: &SecretSource) -> Option<TemplateField> {
    let parse = |text: &str| text.contains("{{").then(|| TemplateField::parse(text));
    match secret {
        SecretSource::Text(text) => parse(text),
        SecretSource::File(path) => parse(&std::fs::read_to_string(path).ok()?),
        SecretSource::Hidden(_) => None,
    }
}
