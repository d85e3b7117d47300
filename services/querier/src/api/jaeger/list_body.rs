//! Every response of Jaeger's API is an object with one list.

use crate::api::tempo::request::TempoAnswer;
use crate::error::QueryError;
use crate::execution::query_context::QueryContext;
use serde_json::Value;

/// The JSON of a response.
pub type JaegerAnswer = Result<TempoAnswer<Vec<u8>>, QueryError>;

/// The name of the list in the first version of the API. Its responses have further fields.
pub const DATA_LIST: &str = "data";

/// Writes a response, and charges it as it grows.
pub struct JaegerListBody<'c> {
    context: &'c QueryContext,
    name: &'static str,
    pub text: Vec<u8>,
    items: usize,
    charged_bytes: usize,
}

impl<'c> JaegerListBody<'c> {
    pub fn new(context: &'c QueryContext, name: &'static str) -> JaegerListBody<'c> {
        JaegerListBody { context, name, text: format!("{{\"{name}\":[").into_bytes(), items: 0, charged_bytes: 0 }
    }

    /// The caller then appends the item to `text`.
    pub fn begin_item(&mut self) {
        self.text.extend((self.items > 0).then_some(b','));
        self.items += 1;
    }

    /// Charges the text, and `pending_bytes` that will be appended.
    pub fn charge(&mut self, pending_bytes: usize) -> Result<(), QueryError> {
        self.context.budget.check()?;
        let added = (self.text.len() + pending_bytes).saturating_sub(self.charged_bytes);
        self.charged_bytes += added;
        self.context.budget.hold(added)
    }

    pub fn with_items(mut self, items: impl IntoIterator<Item = Value>) -> Result<Vec<u8>, QueryError> {
        for item in items {
            self.begin_item();
            self.text.extend(item.to_string().bytes());
            self.charge(0)?;
        }
        Ok(self.finish())
    }

    /// The gate charges the finished body until it is sent.
    pub fn finish(mut self) -> Vec<u8> {
        let end = match self.name {
            DATA_LIST => format!("],\"total\":{},\"limit\":0,\"offset\":0,\"errors\":null}}", self.items),
            _ => "]}".to_owned(),
        };
        self.text.extend(end.bytes());
        self.text
    }
}
