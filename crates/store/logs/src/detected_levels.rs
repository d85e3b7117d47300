//! Adds the structured metadata `detected_level` to rows when they are read.

use model::{Labels, LogPage};
use wire::discover::{DETECTED_LEVEL, LevelDetector};

/// Adds a level to each row that has none.
pub fn add_detected_levels(page: &mut LogPage, level_fields: &[String]) {
    let mut of_stream = LevelDetector::new(level_fields);
    page.labels.iter().for_each(|(name, value)| of_stream.add_field(name, value));
    // Most rows have no other metadata and one of a few levels, so their label sets are shared.
    let mut alone: Vec<Labels> = Vec::new();
    let mut all = std::mem::take(&mut page.metadata);
    all.resize(page.len(), Labels::empty());
    for (row, metadata) in all.iter_mut().enumerate() {
        let mut level = of_stream;
        metadata.iter().for_each(|(name, value)| level.add_field(name, value));
        let Some(level) = level.detect(page.line(row)) else { continue };
        if !metadata.is_empty() {
            *metadata = metadata.with(DETECTED_LEVEL, level);
        } else if let Some(known) = alone.iter().find(|known| known.value(DETECTED_LEVEL) == level) {
            *metadata = known.clone();
        } else {
            *metadata = metadata.with(DETECTED_LEVEL, level);
            alone.push(metadata.clone());
        }
    }
    page.metadata = all;
}
