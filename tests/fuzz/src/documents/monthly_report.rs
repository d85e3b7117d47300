//! Renders arbitrary definitions of monthly reports. Their texts become neither markup nor formulas.

use reports::render_empty_report;

pub const SEEDS: &[&[u8]] = &[
    br#"{"month":"2028-02","title":"</title><script>","message":"a\n<script>","projects":[{"name":"=A(\"b\",1)",
    "tenants":["a","b"]},{"name":" @<script>","tenants":["c"]}]}"#,
    br#"{"month":"2000-01","title":"t","projects":[{"name":"-1+A1","tenants":["a"]},{"name":"-1","tenants":["b"]}]}"#,
];

pub fn run(data: &[u8]) {
    let Some((html, csv)) = render_empty_report(data) else { return };
    assert!(!html.contains("<script"));
    for line in csv.lines() {
        let (_month, rest) = line.split_once(',').expect("two fields");
        let name = rest.strip_prefix('"').unwrap_or(rest);
        let is_number = rest.split(',').next().is_some_and(|field| field.parse::<f64>().is_ok());
        assert!(is_number || !name.trim_start().starts_with(['=', '+', '-', '@']), "{line}");
    }
}
