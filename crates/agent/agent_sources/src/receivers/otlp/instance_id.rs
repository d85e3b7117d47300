//! Gives the resources of metrics a `service.instance.id`. Without one, the replicas of a service write to the same
//! series, and each step from the counter of one to that of another looks like an increase or a reset.

use super::body_check::{check_size, find_field};
use crate::receivers::senders::{KnownSender, SenderAddress};
use encoding::error::DecodeError;
use encoding::protobuf::{ProtobufFields, for_each_field, put_bytes, put_message};
use http::HeaderMap;
use wire::otlp::AttributeValue;

const INSTANCE_ID: &str = "service.instance.id";
/// Docker shows as many.
const CONTAINER_ID_CHARS: usize = 12;
const PROXY_HEADERS: [&str; 3] = ["forwarded", "x-forwarded-for", "via"];
/// For each kind of data, its field in a metric, and the field of its points that has their attributes.
const POINT_FIELDS: [(u32, u32); 5] = [(5, 7), (7, 7), (9, 9), (10, 1), (11, 7)];

/// Returns a name that no other pod or host has. `host` is that of the agent.
pub fn name_sender(address: SenderAddress, sender: &KnownSender, host: &str) -> String {
    match (&sender.pod, address) {
        (Some(pod), _) => format!("{}/{}", pod.metadata.namespace, pod.metadata.name),
        // Containers on different hosts have the same addresses.
        (None, SenderAddress::Ip(ip)) if !ip.is_loopback() => format!("{host}/{ip}"),
        (None, _) => host.to_owned(),
    }
}

/// Like [`name_sender`] for a pipeline, which can run in several agents behind one address. The name must not depend on
/// the way of a request, or one counter would be in several series. It is empty if the address is that of a proxy.
pub fn name_pipeline_sender(address: SenderAddress, headers: &HeaderMap, host: &str) -> String {
    match address {
        _ if PROXY_HEADERS.iter().any(|name| headers.contains_key(*name)) => String::new(),
        SenderAddress::Ip(ip) if !ip.is_loopback() => ip.to_string(),
        _ => host.to_owned(),
    }
}

/// Whether [`add_instance_ids`] would change a request of metrics. Invalid attributes are left to the server.
pub fn lacks_instance_ids(request: &[u8]) -> bool {
    let mut resources = ProtobufFields::new(request).with_number(1).map_while(Result::ok);
    resources.any(|field| field.bytes().and_then(needs_id).unwrap_or(false))
}

/// Fails if the request is malformed, or grows beyond `max_bytes`.
pub fn add_instance_ids(request: &[u8], sender_name: &str, max_bytes: usize) -> Result<Vec<u8>, DecodeError> {
    let mut edited = Vec::with_capacity(request.len());
    for field in ProtobufFields::new(request).with_number(1) {
        let resource_metrics = field?.bytes()?;
        if needs_id(resource_metrics).unwrap_or(false) {
            put_bytes(&mut edited, 1, &add_id(resource_metrics, sender_name)?);
        } else {
            put_bytes(&mut edited, 1, resource_metrics);
        }
        check_size(edited.len(), max_bytes)?;
    }
    Ok(edited)
}

fn needs_id(resource_metrics: &[u8]) -> Result<bool, DecodeError> {
    let resource = read_resource(resource_metrics)?;
    // The id would replace the label `instance` of such points, and so merge their series.
    Ok(read_text(&resource, INSTANCE_ID)?.is_empty() && !has_point_with_instance(resource_metrics)?)
}

/// Protobuf merges a message that occurs several times.
fn read_resource(resource_metrics: &[u8]) -> Result<Vec<u8>, DecodeError> {
    let mut resource = Vec::new();
    for field in ProtobufFields::new(resource_metrics).with_number(1) {
        resource.extend_from_slice(field?.bytes()?);
    }
    Ok(resource)
}

fn has_point_with_instance(resource_metrics: &[u8]) -> Result<bool, DecodeError> {
    for scope in ProtobufFields::new(resource_metrics).with_number(2) {
        for metric in scope?.message()?.with_number(2) {
            for data in metric?.message()? {
                let data = data?;
                let Some((_, attributes)) = POINT_FIELDS.iter().find(|(kind, _)| *kind == data.number) else {
                    continue;
                };
                for point in data.message()?.with_number(1) {
                    if find_key_value(point?.bytes()?, *attributes, "instance")?.is_some() {
                        return Ok(true);
                    }
                }
            }
        }
    }
    Ok(false)
}

fn add_id(resource_metrics: &[u8], sender_name: &str) -> Result<Vec<u8>, DecodeError> {
    let resource = read_resource(resource_metrics)?;
    let id = choose_id(&resource, sender_name);

    let mut edited = Vec::with_capacity(resource_metrics.len());
    put_message(&mut edited, 1, |out| {
        // The server takes the last attribute of a key, so an empty id can stay.
        out.extend_from_slice(&resource);
        put_message(out, 1, |attribute| {
            put_bytes(attribute, 1, INSTANCE_ID.as_bytes());
            put_message(attribute, 2, |value| put_bytes(value, 1, id.as_bytes()));
        });
    });
    for_each_field(resource_metrics, |field, raw| {
        if field.number != 1 {
            edited.extend_from_slice(raw);
        }
    });
    Ok(edited)
}

fn choose_id(resource: &[u8], sender_name: &str) -> String {
    let read = |key| read_text(resource, key).unwrap_or_default();
    // The sender can be a collector that forwards the metrics of many pods or hosts.
    let mut parts = match read("k8s.pod.name") {
        pod if pod.is_empty() => Vec::from_iter(sender_name.split('/').map(str::to_owned).chain([read("host.name")])),
        pod => vec![read("k8s.namespace.name"), pod],
    };
    // The containers of a pod have the same address, and each can have a process with the id 1.
    let container_id = read("container.id").chars().take(CONTAINER_ID_CHARS).collect();
    parts.extend(
        [read("k8s.container.name"), read("container.name"), container_id].into_iter().find(|name| !name.is_empty()),
    );
    parts.push(read("process.pid"));

    // A host name is often that of the pod or the id of the container.
    parts.retain(|part| !part.is_empty());
    parts.dedup();
    parts.join("/")
}

/// Returns the value of a resource's attribute, or an empty text.
fn read_text(resource: &[u8], key: &str) -> Result<String, DecodeError> {
    let mut text = String::new();
    let key_value = find_key_value(resource, 1, key)?.unwrap_or_default();
    if let Some(value) = ProtobufFields::new(key_value).with_number(2).next() {
        AttributeValue::read(&value?)?.write_text(&mut text)?;
    }
    Ok(text)
}

/// Compares bytes, because the other attributes need not be valid UTF-8.
fn find_key_value<'m>(message: &'m [u8], number: u32, key: &str) -> Result<Option<&'m [u8]>, DecodeError> {
    for field in ProtobufFields::new(message).with_number(number) {
        let key_value = field?.bytes()?;
        if find_field(key_value, 1)? == Some(key.as_bytes()) {
            return Ok(Some(key_value));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_host_is_named_by_its_address() {
        let address = SenderAddress::Ip([192, 0, 2, 7].into());
        assert_eq!(name_sender(address, &KnownSender::default(), "node-1"), "node-1/192.0.2.7");
        assert_eq!(name_pipeline_sender(address, &HeaderMap::new(), "node-1"), "192.0.2.7");
    }
}
