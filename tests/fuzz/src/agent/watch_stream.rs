//! Reads arbitrary bytes as a list and as a watch. Input in pieces must give the same objects as in one piece.

use discovery::parsers::{JsonSplitter, SplitObject, WatchEvent};
use discovery::{EndpointSlice, Node, Pod, PodIndex, Service};

pub const SEEDS: &[&[u8]] =
    &[br#"{"type":"ADDED","object":{"metadata":{"name":"a"}}}"#, br#"{"items":[{"metadata":{"name":"a"}}]}"#];

fn split(mut splitter: JsonSplitter, data: &[u8], chunk_bytes: usize) -> Vec<Vec<u8>> {
    let mut objects = Vec::new();
    for mut chunk in data.chunks(chunk_bytes) {
        while !chunk.is_empty() {
            match splitter.next_object(&mut chunk) {
                Ok(Some(SplitObject::Whole(json))) => objects.push(json),
                Ok(_) => {}
                Err(_) => return objects,
            }
        }
    }
    objects
}

fn decode(json: &[u8]) {
    let _ = serde_json::from_slice::<Service>(json);
    let _ = serde_json::from_slice::<EndpointSlice>(json);
    let _ = serde_json::from_slice::<Node>(json).map(|node| node.kubelet_address());
    if let Ok(pod) = serde_json::from_slice::<Pod>(json) {
        pod.container_labels("a");
        PodIndex::from_pods([pod]);
    }
}

pub fn run(data: &[u8]) {
    for create in [JsonSplitter::for_list, JsonSplitter::for_stream] {
        let objects = split(create(), data, usize::MAX);
        assert_eq!(split(create(), data, 3), objects);
        for json in &objects {
            match WatchEvent::parse(json) {
                Ok(WatchEvent::Changed(_, object) | WatchEvent::Deleted(_, object)) => decode(object),
                _ => decode(json),
            }
        }
    }
}
