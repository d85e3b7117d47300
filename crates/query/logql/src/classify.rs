//! The `classify` stage: adds the labels by which the home page counts levels, errors and requests.

use crate::row::PipelineRow;
use line_reading::{CLASSIFIED_LABELS, STORED_LABELS};
use model::Labels;
use std::borrow::Cow;
use std::mem::take;

/// Returns whether the stage can add a label with this name.
pub(crate) fn is_classified_label(name: &str) -> bool {
    CLASSIFIED_LABELS.contains(&name)
}

/// Adds the wanted labels to a row. It reads the current line, and the stream labels and metadata as stored, so that
/// `drop` and `keep` do not change the level of a line.
pub(crate) fn add_labels(row: &mut PipelineRow<'_>, is_wanted: impl Fn(&str) -> bool) {
    if let Some(class) = row.stored_class {
        for name in STORED_LABELS.into_iter().filter(|name| is_wanted(name)) {
            if let Some(value) = class.get(name) {
                row.set_classified(name, value.to_owned());
            }
        }
        return;
    }

    let line = take(&mut row.line);
    let mut classifier = take(&mut row.classifier);
    let stream = row.stored_stream.map_or_else(|| Cow::Owned(Labels::empty()), Cow::Borrowed);
    classifier.classify(&line, row.stored_metadata, &stream, |name, value| {
        if is_wanted(name) {
            row.set_classified(name, value.to_owned());
        }
    });
    row.classifier = classifier;
    row.line = line;
}
