//! The `classify` stage: adds the labels by which the home page counts levels, errors and requests.

use crate::line_parsers::response_size::{SIZE_LABEL, SIZE_RULES, is_size};
use crate::row::PipelineRow;
use line_reading::{CLASSIFIED_LABELS, LineClassifier, STORED_LABELS};
use model::Labels;
use std::borrow::Cow;
use std::mem::take;

pub(crate) const KIND_LABEL: &str = "line_kind";
pub(crate) const REQUEST_KIND: &str = "request";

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
    classify_line(&mut classifier, &line, row.stored_metadata, &stream, is_wanted, |name, value| {
        row.set_classified(name, value.to_owned());
    });
    row.classifier = classifier;
    row.line = line;
}

/// Calls `add` with each wanted label of a line.
pub(crate) fn classify_line(
    classifier: &mut LineClassifier,
    line: &str,
    metadata: Option<&Labels>,
    stream: &Labels,
    is_wanted: impl Fn(&str) -> bool,
    mut add: impl FnMut(&'static str, &str),
) {
    let mut is_request = false;
    classifier.classify(line, metadata, stream, |name, value| {
        is_request |= name == KIND_LABEL && value == REQUEST_KIND;
        if is_wanted(name) {
            add(name, value);
        }
    });

    if is_request
        && is_wanted(SIZE_LABEL)
        && let Some(size) = SIZE_RULES.find(line)
        && is_size(&size)
    {
        add(SIZE_LABEL, &size);
    }
}
