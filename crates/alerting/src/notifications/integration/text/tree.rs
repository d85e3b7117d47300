//! Nested values whose texts are templates: a webhook's `payload`, PagerDuty's `details`, Slack's `actions`.

use crate::notifications::message::NotificationMessage;
use crate::notifications::shared_fields::TemplateField;
use serde::Deserialize;
use serde_json::Value;
use settings::yaml::YamlValue;

#[derive(Deserialize)]
#[serde(from = "YamlValue")]
pub enum TemplateTree {
    Text(TemplateField),
    /// A number, a boolean or null.
    Constant(Value),
    List(Vec<TemplateTree>),
    Map(Vec<(TemplateField, TemplateTree)>),
}

/// What becomes of the leaves of a tree.
#[derive(Clone, Copy, PartialEq)]
pub enum LeafTyping {
    /// All are strings.
    Strings,
    /// A text that is a JSON object or array, such as the result of `toJson`, becomes that value.
    Collections,
    /// So does one that is a number or a boolean.
    AnyJson,
}

impl From<YamlValue> for TemplateTree {
    fn from(value: YamlValue) -> TemplateTree {
        match value {
            YamlValue::Text(text) => TemplateTree::Text(TemplateField::parse(&text)),
            YamlValue::List(items) => TemplateTree::List(items.into_iter().map(TemplateTree::from).collect()),
            YamlValue::Map(entries) => {
                let entries = entries.into_iter().map(|(key, value)| (TemplateField::parse(&key), value.into()));
                TemplateTree::Map(entries.collect())
            }
            constant => TemplateTree::Constant(serde_json::to_value(constant).unwrap_or_default()),
        }
    }
}

impl TemplateTree {
    pub fn expand(&self, message: &NotificationMessage<'_>, typing: LeafTyping) -> Value {
        match self {
            TemplateTree::Text(field) => typing.apply(message, message.expand(field)),
            TemplateTree::Constant(Value::Null) if typing == LeafTyping::Strings => "".into(),
            TemplateTree::Constant(value) if typing == LeafTyping::Strings => value.to_string().into(),
            TemplateTree::Constant(value) => value.clone(),
            TemplateTree::List(items) => items.iter().map(|item| item.expand(message, typing)).collect(),
            TemplateTree::Map(entries) => {
                let fields = entries.iter().map(|(key, value)| (message.expand(key), value.expand(message, typing)));
                Value::Object(fields.collect())
            }
        }
    }
}

impl LeafTyping {
    fn apply(self, message: &NotificationMessage<'_>, text: String) -> Value {
        let may_be_json = match self {
            LeafTyping::Strings => false,
            LeafTyping::Collections => text.trim_start().starts_with(['{', '[']),
            LeafTyping::AnyJson => true,
        };
        may_be_json.then(|| message.parse_json(&text)).flatten().unwrap_or(Value::String(text))
    }
}
