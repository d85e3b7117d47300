//! Every response of Jaeger's API is an object with one list.

use crate::api::tempo::streamed_body::StreamedBody;
use crate::error::QueryError;
use serde_json::Value;

/// The name of the list in the first version of the API. Its responses have further fields.
pub const DATA_LIST: &str = "data";

pub struct JaegerListBody<'b> {
    body: &'b mut StreamedBody,
    name: &'static str,
    items: usize,
}

impl<'b> JaegerListBody<'b> {
    pub fn new(body: &'b mut StreamedBody, name: &'static str) -> JaegerListBody<'b> {
        body.buffer.extend(format!("{{\"{name}\":[").bytes());
        JaegerListBody { body, name, items: 0 }
    }

    /// Returns the body, to which the caller writes the item.
    pub fn begin_item(&mut self) -> &mut StreamedBody {
        self.body.buffer.extend((self.items > 0).then_some(b','));
        self.items += 1;
        self.body
    }

    pub fn with_items(mut self, items: impl IntoIterator<Item = Value>) -> Result<(), QueryError> {
        for item in items {
            self.begin_item().write(item.to_string().as_bytes())?;
        }
        self.finish()
    }

    pub fn finish(self) -> Result<(), QueryError> {
        let end = match self.name {
            DATA_LIST => format!("],\"total\":{},\"limit\":0,\"offset\":0,\"errors\":null}}", self.items),
            _ => "]}".to_owned(),
        };
        self.body.write(end.as_bytes())
    }
}
