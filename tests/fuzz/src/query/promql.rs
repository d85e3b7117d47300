//! Parsing never panics, and a query that is printed parses to the same query.

use promql::print::pretty;

pub const SEEDS: &[&[u8]] = &[br#"sum by (a) (rate(b{c=~"d"}[5m] offset 1h)) / on (a) e"#];

pub fn run(data: &[u8]) {
    let Ok(text) = str::from_utf8(data) else { return };
    let _ = promql::parse_selector(text);
    if let Ok(expr) = promql::parse(text) {
        let written = pretty(&expr);
        let again = promql::parse(&written).map(|expr| pretty(&expr));
        assert_eq!(again, Ok(written));
    }
}
