//! The labels of the series of counts.

use super::metrics::CountedThing;
use crate::keys::{CallCountKey, CountKey, SpanCountKey};
use model::labels::METRIC_NAME;
use model::{Labels, LabelsBuilder};
use spans::AttributeType;

pub const BUCKET_LABEL: &str = "le";
const SPAN_LABELS: [&str; 4] = ["service", "span_name", "span_kind", "status_code"];
const CALL_LABELS: [&str; 5] =
    ["client", "server", "connection_type", "client_service_namespace", "server_service_namespace"];

/// The attributes of `limits.traces.dimensions`, and the label of each.
pub struct DimensionLabels<'d> {
    pub attributes: &'d [String],
    labels: Vec<String>,
}

impl<'d> DimensionLabels<'d> {
    pub fn new(attributes: &'d [String]) -> DimensionLabels<'d> {
        DimensionLabels { attributes, labels: attributes.iter().map(|attribute| label_name(attribute)).collect() }
    }

    pub fn may_have_label(&self, counted: CountedThing, name: &str) -> bool {
        [METRIC_NAME, BUCKET_LABEL].contains(&name)
            || match counted {
                CountedThing::Spans => SPAN_LABELS.contains(&name) || self.labels.iter().any(|label| label == name),
                CountedThing::Calls(_) | CountedThing::FailedCalls => CALL_LABELS.contains(&name),
            }
    }

    pub fn span_labels(&self, key: &SpanCountKey) -> Labels {
        let kind = format!("SPAN_KIND_{}", key.kind.name().to_ascii_uppercase());
        let status = format!("STATUS_CODE_{}", key.status.name().to_ascii_uppercase());
        let mut labels = LabelsBuilder::default();
        for (name, value) in SPAN_LABELS.into_iter().zip([key.service(), &key.name, &kind, &status]) {
            labels.set(name, value);
        }
        for (attribute, label) in self.attributes.iter().zip(&self.labels) {
            let mut text = String::new();
            if let Some(dimension) = key.dimensions.iter().find(|dimension| *dimension.name == **attribute)
                && AttributeType::Encoded.decode(&dimension.value).write_text(&mut text).is_ok()
            {
                labels.set(label, text);
            }
        }
        labels.build()
    }
}

pub fn call_labels(key: &CallCountKey) -> Labels {
    let CallCountKey { client, server, connection, .. } = key;
    let connection = ["", "messaging_system", "database", "virtual_node"][*connection as usize];
    let [client_namespace, server_namespace] = [client, server].map(|node| node.namespace.as_deref().unwrap_or(""));
    let values: [&str; 5] = [&client.name, &server.name, connection, client_namespace, server_namespace];
    Labels::from_pairs(CALL_LABELS.into_iter().zip(values))
}

/// `http.method` becomes `http_method`. A name that is taken, or starts with a digit, gets an underscore in front.
fn label_name(attribute: &str) -> String {
    let name = attribute.replace(|c: char| !c.is_ascii_alphanumeric(), "_");
    let is_taken = SPAN_LABELS.contains(&&*name) || [METRIC_NAME, BUCKET_LABEL, ""].contains(&&*name);
    if is_taken || name.starts_with(|c: char| c.is_ascii_digit()) { format!("_{name}") } else { name }
}
