//! Tells the changes between Prometheus 2 and 3 from other differences, by queries that avoid them.
//!
//! A change is named only if the systems then agree. Each probe also avoids the changes of those before it.

use model::Matcher;
use promql::lexer::{PromqlToken, PromqlTokenKind, tokenize};

const OPEN_WINDOWS: &str = "Prometheus 3 leaves out a sample at the very start of a window or of the lookback";
const COUNTER_STARTS: &str = "Prometheus 3 extrapolates less at the start of a counter that is near zero";
const ATAN2_NAME: &str = "Prometheus 3 drops the metric name after atan2";
const BOUND_SPELLING: &str = r#"Prometheus 3 scrapes le="1" as le="1.0", and quantile too; see normalize_bounds"#;

pub struct VersionProbe {
    pub change: &'static str,
    /// The query itself comes first.
    pub queries: Vec<String>,
    pub normalizes_bounds: bool,
}

pub fn probes_for(query: &str) -> Vec<VersionProbe> {
    let Ok(tokens) = tokenize(query) else { return Vec::new() };
    let probe =
        |change, queries: &[String]| VersionProbe { change, queries: queries.to_vec(), normalizes_bounds: false };
    let mut probes = vec![probe(OPEN_WINDOWS, &[query.to_owned()])];

    let mut queries = mask_counter_starts(query, &tokens);
    if queries.len() > 1 {
        probes.push(probe(COUNTER_STARTS, &queries));
    }
    if tokens.iter().any(|token| token.is_word("atan2")) {
        queries[0] = format!("({}\n) * 1", queries[0]);
        probes.push(probe(ATAN2_NAME, &queries));
    }
    probes.push(VersionProbe { normalizes_bounds: true, ..probe(BOUND_SPELLING, &queries) });
    probes
}

/// Asks for the series that the query reads.
pub fn probe_of_selectors(query: &str) -> VersionProbe {
    let expr = promql::parse(query);
    let format =
        |matchers: &[Matcher]| format!("{{{}}}", Vec::from_iter(matchers.iter().map(Matcher::to_string)).join(","));
    let queries = expr.iter().flat_map(|expr| expr.selectors()).map(format).collect();
    VersionProbe { change: OPEN_WINDOWS, queries, normalizes_bounds: false }
}

/// Returns the query without the windows in which a counter is near zero, and then queries for the samples of these.
fn mask_counter_starts(query: &str, tokens: &[PromqlToken]) -> Vec<String> {
    let mut queries = vec![String::new()];
    let mut copied = 0;
    for (index, token) in tokens.iter().enumerate() {
        if token.offset >= copied
            && (token.is_word("rate") || token.is_word("increase"))
            && let Some(end) = find_end_of_call(&tokens[index + 1..])
        {
            let window = &query[tokens[index + 1].offset..end];
            let near_zero = format!("min_over_time{window} < 2 * increase{window}");
            queries[0] +=
                &format!("{}({} unless {near_zero})", &query[copied..token.offset], &query[token.offset..end]);
            queries.extend(["sum", "count"].map(|name| format!("{name}_over_time{window} and {near_zero}")));
            copied = end;
        }
    }
    queries[0] += &query[copied..];
    queries
}

fn find_end_of_call(arguments: &[PromqlToken]) -> Option<usize> {
    let mut depth = 0;
    for token in arguments {
        match (token.kind, depth) {
            (PromqlTokenKind::LeftParen, _) => depth += 1,
            (_, 0) => break,
            (PromqlTokenKind::RightParen, 1) => return Some(token.offset + 1),
            (PromqlTokenKind::RightParen, _) => depth -= 1,
            _ => {}
        }
    }
    None
}
