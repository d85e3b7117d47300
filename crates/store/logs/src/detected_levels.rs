//! Adds the structured metadata `detected_level` to rows when they are read.

use log_columns::TextColumn;
use model::{Labels, LogPage};
use wire::discover::{DETECTED_LEVEL, LevelDetector};

/// Adds a level to each row that has none.
pub fn add_detected_levels(page: &mut LogPage, level_fields: &[String]) {
    let mut of_stream = LevelDetector::new(level_fields);
    page.labels.iter().for_each(|(name, value)| of_stream.add_field(name, value));
    let mut alone = Vec::new();
    let mut all = std::mem::take(&mut page.metadata);
    all.resize(page.len(), Labels::empty());
    for (row, metadata) in all.iter_mut().enumerate() {
        let mut level = of_stream;
        metadata.iter().for_each(|(name, value)| level.add_field(name, value));
        if let Some(level) = level.detect(page.line(row)) {
            set_level(metadata, level, &mut alone);
        }
    }
    page.metadata = all;
}

/// Like [`add_detected_levels`], with a level for each row.
pub(crate) fn add_known_levels(page: &mut LogPage, levels: &TextColumn) {
    let mut alone = Vec::new();
    page.metadata.resize(page.len(), Labels::empty());
    for (metadata, code) in page.metadata.iter_mut().zip(&levels.codes) {
        if metadata.get(DETECTED_LEVEL).is_none() {
            set_level(metadata, levels.get(*code), &mut alone);
        }
    }
}

/// Most rows have no other metadata and one of a few levels, so they share the label sets in `alone`.
fn set_level(metadata: &mut Labels, level: &str, alone: &mut Vec<Labels>) {
    if !metadata.is_empty() {
        *metadata = metadata.with(DETECTED_LEVEL, level);
    } else if let Some(known) = alone.iter().find(|known| known.value(DETECTED_LEVEL) == level) {
        *metadata = known.clone();
    } else {
        *metadata = metadata.with(DETECTED_LEVEL, level);
        alone.push(metadata.clone());
    }
}
