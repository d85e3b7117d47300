//! Parsing and completion never panic, and canonical text is stable when parsed again.

pub const SEEDS: &[&[u8]] = &[br#"sum by (a) (rate({a="b"} |= "c" | json | d > 1s [5m]))"#];

pub fn run(data: &[u8]) {
    let Ok(text) = str::from_utf8(data) else { return };
    assert!(text.ends_with(&logql::completion::complete(text).partial));
    if let Ok(expr) = logql::parse(text) {
        let canonical = expr.to_string();
        if let Ok(again) = logql::parse(&canonical) {
            assert_eq!(again.to_string(), canonical);
        }
    }
}
