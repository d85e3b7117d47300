//! A log line in the pipeline, with its labels by origin.

mod label_list;

use label_list::{RowLabel, RowLabelList};
use line_reading::LineClassifier;
use model::{Labels, LogPage};
use std::borrow::Cow;

pub(crate) const ERROR: &str = "__error__";
pub(crate) const ERROR_DETAILS: &str = "__error_details__";
/// Marks a failed line that a metric query counts like other lines, because the query uses the error labels.
pub(crate) const PRESERVE_ERROR: &str = "__preserve_error__";

/// Added to the name of a field if a stored label has that name.
pub(crate) const EXTRACTED_SUFFIX: &str = "_extracted";

/// What the stages may add to one row. A short query can copy a line into thousands of labels.
pub(crate) const MAX_ADDED_BYTES: usize = 8 << 20;
pub(crate) const LABEL_SIZE_ERROR: &str = "LabelSizeErr";

/// Returns whether a label describes an error. Only stages set these labels.
pub(crate) fn is_error(name: &str) -> bool {
    name == ERROR || name == ERROR_DETAILS
}

pub(crate) fn too_large_text() -> String {
    format!("the stages add more than {MAX_ADDED_BYTES} bytes to one line, which is the limit")
}

type RowText<'p> = Cow<'p, str>;

/// A line and its labels. The buffers are reused for all rows of a page, so most rows allocate nothing.
pub(crate) struct PipelineRow<'p> {
    pub time: i64,
    pub line: RowText<'p>,
    pub classifier: LineClassifier,
    /// The labels of the page, and the structured metadata of its row. Stages do not change them.
    pub stored_stream: Option<&'p Labels>,
    pub stored_metadata: Option<&'p Labels>,
    /// Set for a row that stands for many and has no line: the labels that `classify` adds.
    pub stored_class: Option<&'p Labels>,
    /// Whether a comparison that cannot be made removes the row. In a query, the row passes with an error.
    pub needs_match: bool,
    page_labels: &'p [(&'p str, &'p str)],
    stream: Vec<(&'p str, &'p str)>,
    stream_changed: bool,
    metadata: RowLabelList<'p>,
    parsed: RowLabelList<'p>,
    /// Of all names and values that were put in `parsed`.
    added_bytes: usize,
    error: Option<RowText<'static>>,
    error_details: String,
}

impl<'p> PipelineRow<'p> {
    pub(crate) fn new(page_labels: &'p [(&'p str, &'p str)]) -> PipelineRow<'p> {
        PipelineRow {
            time: 0,
            line: Cow::Borrowed(""),
            classifier: LineClassifier::default(),
            stored_stream: None,
            stored_metadata: None,
            stored_class: None,
            needs_match: false,
            page_labels,
            stream: page_labels.to_vec(),
            stream_changed: false,
            metadata: RowLabelList::default(),
            parsed: RowLabelList::default(),
            added_bytes: 0,
            error: None,
            error_details: String::new(),
        }
    }

    /// Loads a row of the page and discards the state of the previous one.
    pub(crate) fn load(&mut self, page: &'p LogPage, at: usize) {
        self.load_line(page.times[at], page.line(at));
        self.stored_stream = Some(&page.labels);
        self.stored_metadata = page.metadata(at);
        for (name, value) in page.metadata(at).into_iter().flatten() {
            let name = if self.page_labels.iter().any(|(n, _)| *n == name) {
                extracted_name(name)
            } else {
                Cow::Borrowed(name)
            };
            self.metadata.push(RowLabel { name, value: Cow::Borrowed(value), is_settled: false });
        }
    }

    /// Loads a row without structured metadata and discards the state of the previous one.
    pub(crate) fn load_line(&mut self, time: i64, line: &'p str) {
        self.time = time;
        self.line = Cow::Borrowed(line);
        self.stored_stream = None;
        self.stored_metadata = None;
        self.stored_class = None;
        if self.stream_changed {
            self.stream.clear();
            self.stream.extend_from_slice(self.page_labels);
            self.stream_changed = false;
        }
        self.metadata.clear();
        self.parsed.clear();
        self.added_bytes = 0;
        self.error = None;
        self.error_details.clear();
    }

    /// Adds a label that the row does not have.
    pub(crate) fn load_label(&mut self, name: &'p str, value: &'p str) {
        if is_error(name) {
            return self.set_label(name, value.to_owned());
        }
        self.stream.push((name, value));
        self.stream_changed = true;
    }

    /// Returns the value of a label.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        match name {
            ERROR => return self.error.as_deref(),
            ERROR_DETAILS => return Some(self.error_details.as_str()).filter(|d| !d.is_empty()),
            _ => {}
        }
        let own = self.parsed.get(name).or_else(|| self.metadata.get(name));
        own.map(|label| &*label.value).or_else(|| self.stream.iter().find(|(n, _)| *n == name).map(|(_, v)| *v))
    }

    /// Adds a label that a parser extracted. The name gets the suffix `_extracted` if the stream or the metadata has
    /// the same name. Fields that are named like an error label are ignored, because the line has not failed.
    pub(crate) fn add_extracted(&mut self, name: RowText<'p>, value: RowText<'p>) {
        if is_error(&name) {
            return;
        }
        let exists = self.page_labels.iter().any(|(n, _)| *n == name) || self.metadata.get(&name).is_some();
        let name = if exists { extracted_name(&name) } else { name };
        if self.is_settled(&name) {
            return;
        }
        // A missing path gives an empty value, which must not hide what another path has found.
        let earlier = if value.is_empty() { self.get(&name) } else { None };
        let value = earlier.map_or(value, |earlier| Cow::Owned(earlier.to_owned()));
        self.put_label(name, value);
    }

    /// Returns whether a stage has set the label, so that parsers do not replace it.
    pub(crate) fn is_settled(&self, name: &str) -> bool {
        self.parsed.get(name).is_some_and(|label| label.is_settled)
    }

    /// Lets the next parser replace some labels.
    pub(crate) fn unsettle_labels(&mut self, is_replaced: impl Fn(&str) -> bool) {
        for label in self.parsed.iter_mut() {
            label.is_settled &= !is_replaced(&label.name);
        }
    }

    /// Sets a label, and replaces a label of the same name from any origin.
    pub(crate) fn set_label(&mut self, name: &str, value: String) {
        match name {
            ERROR => self.error = Some(Cow::Owned(value)),
            ERROR_DETAILS => self.error_details = value,
            _ => self.put_label(Cow::Owned(name.to_owned()), Cow::Owned(value)),
        }
    }

    /// Like `set_label`, without a copy of the name.
    pub(crate) fn set_classified(&mut self, name: &'static str, value: String) {
        self.put_label(Cow::Borrowed(name), Cow::Owned(value));
    }

    fn put_label(&mut self, name: RowText<'p>, value: RowText<'p>) {
        self.added_bytes += name.len() + value.len();
        if self.added_bytes > MAX_ADDED_BYTES {
            return self.set_error(LABEL_SIZE_ERROR, too_large_text());
        }
        if let Some(old) = self.parsed.get_mut(&name) {
            old.value = value;
            old.is_settled = true;
            return;
        }
        self.metadata.remove(&name);
        self.remove_stream_label(&name);
        self.parsed.push(RowLabel { name, value, is_settled: true });
    }

    fn remove_stream_label(&mut self, name: &str) {
        if let Some(at) = self.stream.iter().position(|(n, _)| *n == name) {
            self.stream.remove(at);
            self.stream_changed = true;
        }
    }

    pub(crate) fn remove(&mut self, name: &str) {
        match name {
            ERROR => self.error = None,
            ERROR_DETAILS => self.error_details.clear(),
            _ => {
                self.remove_stream_label(name);
                self.metadata.remove(name);
                self.parsed.remove(name);
            }
        }
    }

    /// Keeps only the labels for which `keep` returns true. Error labels are always kept.
    pub(crate) fn retain(&mut self, keep: impl Fn(&str, &str) -> bool) {
        let before = self.stream.len();
        self.stream.retain(|(n, v)| keep(n, v));
        self.stream_changed |= self.stream.len() != before;
        self.metadata.retain(&keep);
        self.parsed.retain(|name, value| name == PRESERVE_ERROR || keep(name, value));
    }

    pub(crate) fn has_error(&self) -> bool {
        self.error.as_ref().is_some_and(|e| !e.is_empty())
    }

    pub(crate) fn error(&self) -> &str {
        self.error.as_deref().unwrap_or("")
    }

    /// Sets the error of a line that a stage could not process.
    pub(crate) fn set_error(&mut self, error: &'static str, details: String) {
        self.error = Some(Cow::Borrowed(error));
        self.error_details = details;
    }

    /// Returns whether the labels are still those of the page.
    pub(crate) fn has_page_labels(&self) -> bool {
        !self.stream_changed
            && self.metadata.is_empty()
            && self.parsed.is_empty()
            && self.error.is_none()
            && self.error_details.is_empty()
    }

    /// Returns all labels with a value, in no particular order.
    pub(crate) fn labels(&self) -> impl Iterator<Item = (&str, &str)> {
        self.stream_labels().chain(self.metadata_labels()).chain(self.parsed_labels()).filter(|(_, v)| !v.is_empty())
    }

    pub(crate) fn stream_labels(&self) -> impl Iterator<Item = (&str, &str)> {
        self.stream.iter().map(|(n, v)| (*n, *v))
    }

    pub(crate) fn unchanged_stream(&self) -> Option<&Labels> {
        if self.stream_changed { None } else { self.stored_stream }
    }

    pub(crate) fn metadata_labels(&self) -> impl Iterator<Item = (&str, &str)> {
        self.metadata.pairs()
    }

    /// Returns the labels that stages added, including error labels.
    pub(crate) fn parsed_labels(&self) -> impl Iterator<Item = (&str, &str)> {
        let errors = [(ERROR, self.error()), (ERROR_DETAILS, self.error_details.as_str())];
        self.parsed.pairs().chain(errors).filter(|(_, v)| !v.is_empty())
    }

    /// Returns the names of parsed fields with an empty value.
    pub(crate) fn empty_fields(&self) -> impl Iterator<Item = &str> {
        self.parsed.pairs().filter(|(_, value)| value.is_empty()).map(|(name, _)| name)
    }

    /// Returns all labels as one label set.
    pub(crate) fn to_labels(&self) -> Labels {
        collect_labels(self.labels())
    }
}

/// Like [`Labels::from_pairs`], but copies each text only once.
pub(crate) fn collect_labels<'t>(pairs: impl Iterator<Item = (&'t str, &'t str)>) -> Labels {
    sort_into_labels(pairs.collect())
}

fn sort_into_labels(mut pairs: Vec<(&str, &str)>) -> Labels {
    pairs.sort_by_key(|(name, _)| *name);
    Labels::from_sorted(pairs.iter().copied()).unwrap_or_else(|| Labels::from_pairs(pairs))
}

pub(crate) fn extracted_name(name: &str) -> Cow<'static, str> {
    Cow::Owned([name, EXTRACTED_SUFFIX].concat())
}

/// Replaces characters that label names cannot have by `_`, and adds `_` before a leading digit.
#[inline]
pub(crate) fn sanitize_label_name(name: &str) -> Cow<'_, str> {
    if is_label_name(name) { Cow::Borrowed(name) } else { Cow::Owned(repair_label_name(name)) }
}

fn repair_label_name(name: &str) -> String {
    let name = name.trim();
    let mut out = String::with_capacity(name.len() + 1);
    if name.starts_with(|c: char| c.is_ascii_digit()) {
        out.push('_');
    }
    out.extend(name.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '_' }));
    out
}

/// Whether a text consists of ASCII letters, digits and underscores, and begins with no digit.
#[inline]
pub(crate) fn is_label_name(text: &str) -> bool {
    const NAME_BYTES: [bool; 256] = {
        let mut table = [false; 256];
        let mut byte = 0u8;
        while byte < 128 {
            table[byte as usize] = byte.is_ascii_alphanumeric() || byte == b'_';
            byte += 1;
        }
        table
    };
    let starts_well = !text.as_bytes().first().is_some_and(u8::is_ascii_digit);
    text.bytes().fold(starts_well, |is_name, byte| is_name & NAME_BYTES[usize::from(byte)])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names() {
        for (name, want) in [("a", "a"), ("foo.bar", "foo_bar"), ("1st", "_1st"), (" x ", "x"), ("é-", "__"), ("", "")]
        {
            assert_eq!(sanitize_label_name(name), want);
        }
    }

    #[test]
    fn a_label_has_one_origin() {
        let mut page = LogPage::new(Labels::from_pairs([("a", "s"), ("b", "s")]));
        page.push(1, "x", Labels::from_pairs([("a", "m"), ("c", "m")]));
        let labels: Vec<(&str, &str)> = page.labels.iter().collect();
        let mut row = PipelineRow::new(&labels);
        row.load(&page, 0);
        row.add_extracted("a".into(), "p".into());
        row.add_extracted("c".into(), "p".into());
        row.add_extracted("d".into(), "p".into());
        row.add_extracted("d".into(), "second".into());
        row.set_label("b", "f".into());
        assert_eq!(row.to_labels().to_string(), r#"{a="s", a_extracted="p", b="f", c="m", c_extracted="p", d="p"}"#);
        row.add_extracted("e".into(), "".into());
        row.add_extracted("__error__".into(), "a field".into());
        assert_eq!((row.empty_fields().collect::<Vec<_>>(), row.has_error()), (vec!["e"], false));
        assert!(row.is_settled("d") && row.is_settled("b") && !row.is_settled("c"));
        row.remove("a");
        row.load(&page, 0);
        assert_eq!(row.to_labels().to_string(), r#"{a="s", a_extracted="m", b="s", c="m"}"#);
    }
}
