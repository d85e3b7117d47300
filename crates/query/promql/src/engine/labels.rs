//! `label_replace`, `label_join`, and the order of label values for sorting.

use crate::{
    ast::{ExprKind, PromqlExpr},
    engine::{PromqlEngine, SeriesSink},
};
use eval::{
    EvalError,
    column::{SeriesColumn, StepGrid},
    merged_columns::{MAX_LABEL_VALUE_BYTES, MergedColumns, with_label},
};
use model::go_regex::TextTooLong;
use model::{GoRegex, Labels, SearchCancellation, labels::METRIC_NAME};
use std::cmp::Ordering;

/// Returns the value of a string argument.
pub(super) fn string_argument(expr: &PromqlExpr) -> String {
    match &expr.without_parens().kind {
        ExprKind::String(text) => String::from_utf8_lossy(text).into_owned(),
        _ => String::new(),
    }
}

fn label_name(expr: &PromqlExpr, what: &str, function: &str) -> Result<String, EvalError> {
    let ExprKind::String(bytes) = &expr.without_parens().kind else {
        return Err(EvalError::unsupported(format!("a computed string in {function}()")));
    };
    match std::str::from_utf8(bytes) {
        Ok(name) if !name.is_empty() => Ok(name.to_owned()),
        _ => Err(EvalError::execution(format!(
            "invalid {what} label name in {function}(): {}",
            String::from_utf8_lossy(bytes)
        ))),
    }
}

impl PromqlEngine<'_> {
    pub(super) fn label_replace(
        &self,
        args: &[PromqlExpr],
        grid: StepGrid,
        sink: SeriesSink<'_>,
    ) -> Result<(), EvalError> {
        let [vector, to, template, from, pattern] = args else {
            return Err(EvalError::execution("label_replace needs five arguments"));
        };
        let from = string_argument(from);
        let template = string_argument(template);
        let pattern = string_argument(pattern);
        let to = label_name(to, "destination", "label_replace")?;
        let regex = GoRegex::anchored(&pattern)
            .map_err(|_| EvalError::execution(format!("invalid regular expression in label_replace(): {pattern}")))?
            .with_cancellation(Some(SearchCancellation(self.options.is_cancelled.clone())));
        self.set_label(vector, &to, grid, sink, |labels| {
            let captures = regex.captures(labels.value(&from));
            captures.map(|captures| captures.expand(&template, MAX_LABEL_VALUE_BYTES)).transpose()
        })
    }

    pub(super) fn label_join(
        &self,
        args: &[PromqlExpr],
        grid: StepGrid,
        sink: SeriesSink<'_>,
    ) -> Result<(), EvalError> {
        let [vector, to, separator, from @ ..] = args else {
            return Err(EvalError::execution("label_join needs at least three arguments"));
        };
        let to = label_name(to, "destination", "label_join")?;
        let separator = string_argument(separator);
        let from = from.iter().map(|f| label_name(f, "source", "label_join")).collect::<Result<Vec<String>, _>>()?;
        self.set_label(vector, &to, grid, sink, |labels| {
            let values: Vec<&str> = from.iter().map(|name| labels.value(name)).collect();
            let bytes: usize = values.iter().map(|value| value.len() + separator.len()).sum();
            match bytes <= MAX_LABEL_VALUE_BYTES {
                true => Ok(Some(values.join(&separator))),
                false => Err(TextTooLong { max_bytes: MAX_LABEL_VALUE_BYTES }),
            }
        })
    }

    /// Sets the label `to` of each series to the result of `value`, if there is one. It is an error if series become
    /// equal.
    fn set_label(
        &self,
        vector: &PromqlExpr,
        to: &str,
        grid: StepGrid,
        sink: SeriesSink<'_>,
        value: impl Fn(&Labels) -> Result<Option<String>, TextTooLong>,
    ) -> Result<(), EvalError> {
        let mut merged = MergedColumns::new(self.budget);
        self.stream(vector, grid, &mut |mut column: SeriesColumn| {
            let too_long = |error| EvalError::execution(format!("cannot set the label {to}: {error}"));
            if let Some(value) = value(&column.labels).map_err(too_long)? {
                column.labels = with_label(&column.labels, to, &value);
                if to == METRIC_NAME {
                    column.drop_name = false;
                }
            }
            merged.push(column)
        })?;
        merged.into_columns().into_iter().try_for_each(sink)
    }
}

/// Compares texts in natural order: `a2` comes before `a10`.
pub(super) fn compare_natural(mut a: &str, mut b: &str) -> Ordering {
    loop {
        match (a.chars().next(), b.chars().next()) {
            (None, None) => return Ordering::Equal,
            (None, _) => return Ordering::Less,
            (_, None) => return Ordering::Greater,
            (Some(x), Some(y)) if x.is_ascii_digit() && y.is_ascii_digit() => {
                let digits = |text: &str| text.bytes().take_while(u8::is_ascii_digit).count();
                let left = &a[..digits(a)];
                let right = &b[..digits(b)];
                let x = left.trim_start_matches('0');
                let y = right.trim_start_matches('0');
                let order = x.len().cmp(&y.len()).then_with(|| x.cmp(y));
                if order != Ordering::Equal {
                    return order;
                }
                (a, b) = (&a[left.len()..], &b[right.len()..]);
            }
            (Some(x), Some(y)) => {
                if x != y {
                    return x.cmp(&y);
                }
                (a, b) = (&a[x.len_utf8()..], &b[y.len_utf8()..]);
            }
        }
    }
}
