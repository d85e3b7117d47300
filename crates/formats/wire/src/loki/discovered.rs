//! Adds discovered services and levels to a push.

use super::{LokiPushBuilder, label_text, parse_labels, streams};
use crate::discover::{DETECTED_LEVEL, LevelDetector, SERVICE_NAME, service_name};
use encoding::error::DecodeError;
use model::Labels;
use tenancy::DiscoverySettings;

/// Levels add about this part to a stream with lines of 200 bytes.
const LEVEL_GROWTH_DIVISOR: usize = 8;

/// Adds the label `service_name`, unless the stream has it or the tenant disabled it. Does not change an empty label
/// set, which a later check refuses.
pub fn with_service_name(labels: Labels, settings: &DiscoverySettings) -> Labels {
    if labels.is_empty() || labels.get(SERVICE_NAME).is_some() {
        return labels;
    }
    match service_name(&settings.service_name, |name| labels.get(name)) {
        Some(service) => labels.with(SERVICE_NAME, service),
        None => labels,
    }
}

/// Adds `service_name` to each stream and `detected_level` to each line, as far as they are missing and the tenant
/// enables them. Returns an error if the result exceeds `limit` bytes. Streams with invalid labels do not change.
pub fn add_discovered_fields(body: &[u8], settings: &DiscoverySettings, limit: usize) -> Result<Vec<u8>, DecodeError> {
    let mut builder = LokiPushBuilder::new();
    for stream in streams(body) {
        let stream = stream?;
        let Ok(labels) = parse_labels(stream.labels) else {
            builder.copy_stream(&stream);
            continue;
        };
        let given = labels.len();
        let labels = with_service_name(labels, settings);
        match labels.len() == given {
            true => builder.begin_stream(stream.labels),
            false => builder.begin_stream(&label_text(labels.iter())),
        };
        builder.reserve_entries(stream.message().len() + stream.message().len() / LEVEL_GROWTH_DIVISOR);
        let mut of_stream = LevelDetector::new(&settings.level_fields);
        labels.iter().for_each(|(name, value)| of_stream.add_field(name, value));
        for entry in stream.entries() {
            let entry = entry?;
            let mut level = of_stream;
            for pair in entry.metadata() {
                let (name, value) = pair?;
                level.add_field(name, value);
            }
            match settings.levels.then(|| level.detect(entry.line)).flatten() {
                Some(level) => builder.copy_entry_with_metadata(&entry, DETECTED_LEVEL, level),
                None => builder.copy_entry(&entry),
            };
            if builder.len() > limit {
                return Err(DecodeError::TooLarge { len: builder.len(), limit });
            }
        }
    }
    Ok(builder.finish())
}
