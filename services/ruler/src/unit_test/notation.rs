//! promtool's notation for series: `up{job="a"}` with the values `1+2x3 _ stale`.

use model::rows::STALE_NAN_BITS;
use model::{Labels, MatchOp};

pub const MAX_REPETITIONS: u32 = 1_000_000;

pub fn parse_labels(text: &str) -> Result<Labels, String> {
    if text.trim_matches(['{', '}', ' ']).is_empty() {
        return Ok(Labels::empty());
    }
    match promql::parse_selector(text) {
        Ok(matchers) if matchers.iter().all(|matcher| matcher.op == MatchOp::Equal) => {
            Ok(Labels::from_pairs(matchers.into_iter().map(|matcher| (matcher.name, matcher.value))))
        }
        _ => Err(format!("{text} is not a series; write name{{label=\"value\"}}")),
    }
}

/// `None` is a missing sample.
pub fn parse_values(text: &str) -> Result<Vec<Option<f64>>, String> {
    if text.contains("{{") {
        return Err("values: native histograms are not supported in tests".into());
    }
    let parse =
        |word| parse_word(word).ok_or_else(|| format!("values: cannot read {word:?}; write 1, 1x5, 1+2x5, _ or stale"));
    Ok(text.split_whitespace().map(parse).collect::<Result<Vec<_>, _>>()?.concat())
}

fn parse_word(word: &str) -> Option<Vec<Option<f64>>> {
    let Some((term, count)) = word.split_once('x') else {
        return Some(vec![match word {
            "_" => None,
            "stale" => Some(f64::from_bits(STALE_NAN_BITS)),
            _ => Some(word.parse().ok()?),
        }]);
    };
    let count = count.parse().ok().filter(|count: &u32| *count <= MAX_REPETITIONS)? as usize;
    if term == "_" {
        return Some(vec![None; count]);
    }
    let split = |(at, _)| Some((term[..at].parse::<f64>().ok()?, term[at..].parse::<f64>().ok()?));
    let (start, step) = term.match_indices(['+', '-']).find_map(split).or_else(|| Some((term.parse().ok()?, 0.0)))?;
    Some(std::iter::successors(Some(start), |value| Some(value + step)).take(count + 1).map(Some).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_expand_as_in_promtool() {
        for (text, want) in
            [("1 _ 2x1", "1 _ 2 2"), ("-2+4x2 _x2", "-2 2 6 _ _"), ("1e+1-5e-1x1 +Inf stale", "10 9.5 inf NaN")]
        {
            let values = parse_values(text)
                .expect(text)
                .into_iter()
                .map(|value| value.map_or("_".into(), |value| value.to_string()));
            assert_eq!(values.collect::<Vec<_>>().join(" "), want);
        }
        for text in ["x", "1+x2", "1x-1", "1x9999999", "é+1x1", "{{sum:1}}"] {
            assert!(parse_values(text).is_err(), "{text}");
        }
    }
}
