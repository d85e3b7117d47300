//! Cells of CSV files.

/// Quotes a text if it needs that. A leading apostrophe keeps spreadsheets from running it as a formula.
pub fn csv_text(text: &str) -> String {
    let mut cell = String::new();
    write_csv_text(&mut cell, text);
    cell
}

/// Appends [`csv_text`].
pub fn write_csv_text(out: &mut String, text: &str) {
    let is_formula = text.trim_start().starts_with(['=', '+', '-', '@']) && text.parse::<f64>().is_err();
    let guard = if is_formula { "'" } else { "" };
    let bytes = text.as_bytes();
    if memchr::memchr3(b',', b';', b'"', bytes).or_else(|| memchr::memchr3(b'\t', b'\r', b'\n', bytes)).is_none() {
        return out.extend([guard, text]);
    }

    out.extend(["\"", guard]);
    let mut start = 0;
    for quote in memchr::memchr_iter(b'"', bytes) {
        // The quote ends this part and begins the next.
        out.push_str(&text[start..=quote]);
        start = quote;
    }
    out.extend([&text[start..], "\""]);
}
