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

/// Returns the label text with `service_name`, and a detector that knows the labels. `None` if these are invalid.
pub(crate) fn discover_in_labels<'s>(
    text: &str,
    settings: &'s DiscoverySettings,
) -> Option<(String, LevelDetector<'s>)> {
    let labels = parse_labels(text).ok()?;
    let given = labels.len();
    let labels = with_service_name(labels, settings);
    let mut detector = LevelDetector::new(&settings.level_fields);
    for (name, value) in labels.iter() {
        detector.add_field(name, value);
    }
    let text = if labels.len() == given { text.to_owned() } else { label_text(labels.iter()) };
    Some((text, detector))
}

/// Adds `service_name` to each stream and `detected_level` to each line, as far as they are missing and the tenant
/// enables them. Returns an error if the result exceeds `limit` bytes. Streams with invalid labels do not change.
pub fn add_discovered_fields(body: &[u8], settings: &DiscoverySettings, limit: usize) -> Result<Vec<u8>, DecodeError> {
    let mut builder = LokiPushBuilder::new();
    for stream in streams(body) {
        let stream = stream?;
        let Some((labels, of_stream)) = discover_in_labels(stream.labels, settings) else {
            builder.copy_stream(&stream);
            continue;
        };
        builder.begin_stream(&labels);
        builder.reserve_entries(stream.message().len() + stream.message().len() / LEVEL_GROWTH_DIVISOR);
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
