//! The `where` stage: compares a field wherever a row has it, so that a query needs no parser.

mod combination;
mod condition;

pub(crate) use condition::group_alternatives;

use crate::ast::{FieldFilterExpr, SearchTerm};
use crate::term_search::TermSearch;
use condition::FieldCondition;
use encoding::colors::strip_colors;
use model::{Labels, RegexBudget};

/// Each condition parses the line.
const MAX_CONDITIONS: usize = 16;

#[derive(Debug)]
pub(crate) struct FieldFilter {
    alternatives: Vec<FieldCondition>,
    is_excluded: bool,
    /// Unless its stream decides, a row can only pass if this search finds it.
    pub prefilter: Option<TermSearch>,
}

impl FieldFilter {
    /// Compiles the stage. The error is a message for the user.
    pub(crate) fn new(expr: &FieldFilterExpr, regexes: &mut RegexBudget) -> Result<FieldFilter, String> {
        let conditions: usize = expr.alternatives.iter().map(|text| condition::count_conditions(text)).sum();
        if conditions > MAX_CONDITIONS {
            return Err(format!("where has {conditions} conditions; the limit is {MAX_CONDITIONS}"));
        }
        let alternatives = expr.alternatives.iter().map(|text| FieldCondition::new(text, regexes));
        let alternatives = alternatives.collect::<Result<_, _>>()?;

        // JSON may escape what stands between words.
        let required = required_value(expr).unwrap_or_default();
        let words = required.split(|c: char| !c.is_ascii_alphanumeric());
        let longest = words.max_by_key(|word| word.len()).filter(|word| !word.is_empty());
        let prefilter = longest.map(|word| TermSearch::new(&[SearchTerm::required(word)]));
        Ok(FieldFilter { alternatives, is_excluded: expr.is_excluded, prefilter: prefilter.transpose()? })
    }

    /// Returns whether the rows of a stream pass, if its labels alone decide that.
    pub(crate) fn keeps_stream(&self, stream: &Labels) -> Option<bool> {
        self.alternatives.iter().any(|condition| condition.holds_for_stream(stream)).then_some(!self.is_excluded)
    }

    pub(crate) fn keeps(&self, line: &str, metadata: Option<&Labels>, stream: &Labels) -> bool {
        if let Some(keeps) = self.keeps_stream(stream) {
            return keeps;
        }
        if self.prefilter.as_ref().is_some_and(|search| !search.keeps(line, metadata)) {
            return false;
        }
        let line = strip_colors(line);
        self.alternatives.iter().any(|condition| condition.holds(&line, metadata, stream)) != self.is_excluded
    }
}

/// Returns a text with wildcards that each passing row has in its line, its metadata or a stream label.
pub(crate) fn required_value(expr: &FieldFilterExpr) -> Option<String> {
    match &expr.alternatives[..] {
        [only] if !expr.is_excluded => condition::stored_value(only),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn compile(alternatives: Vec<String>, is_excluded: bool) -> Result<FieldFilter, String> {
        FieldFilter::new(&FieldFilterExpr { alternatives, is_excluded }, &mut RegexBudget::default())
    }

    proptest! {
        #[test]
        fn the_place_of_a_field_does_not_matter(
            fields in prop::collection::btree_map("[ab]{1,2}", 0..13, 0..4),
            name in "[ab]{1,2}",
            symbol in "=|!=|<|<=|>|>=",
            bound in 0..13,
            is_excluded in any::<bool>(),
        ) {
            let holds = |value: &i32| match value.cmp(&bound) {
                std::cmp::Ordering::Less => symbol.contains(['<', '!']),
                std::cmp::Ordering::Equal => symbol.contains('=') && symbol != "!=",
                std::cmp::Ordering::Greater => symbol.contains(['>', '!']),
            };
            let want = fields.get(&name).is_some_and(holds) != is_excluded;

            let filter = compile(vec![format!("{name}{symbol}{bound}")], is_excluded).expect("one condition");
            let labels = Labels::from_pairs(fields.iter().map(|(name, value)| (name.clone(), value.to_string())));
            let json: Vec<_> = fields.iter().map(|(name, value)| format!("{name:?}:{value}")).collect();
            let logfmt: Vec<_> = fields.iter().map(|(name, value)| format!("{name}={value}")).collect();
            let none = Labels::empty();
            prop_assert_eq!(filter.keeps("x", None, &labels), want);
            prop_assert_eq!(filter.keeps("x", Some(&labels), &none), want);
            prop_assert_eq!(filter.keeps(&format!("{{{}}}", json.join(",")), None, &none), want);
            prop_assert_eq!(filter.keeps(&logfmt.join(" "), None, &none), want);
        }

        #[test]
        fn any_condition_finds_its_own_text(text in r#"(a|status|level)(=|!=|>=)([aB5xä"\\(=/]|<_>){0,4}"#) {
            let filter = compile(vec![text.clone()], false).expect("one condition");
            let line = format!("tried {text} twice");
            prop_assert!(filter.keeps(&line, None, &Labels::from_pairs([("a", "other")])));
        }
    }

    #[test]
    fn the_number_of_conditions_is_limited() {
        let error = compile(vec!["a=b".into(); MAX_CONDITIONS + 1], false).expect_err("too many");
        assert_eq!(error, "where has 17 conditions; the limit is 16");
        assert_eq!(compile(vec![["a=b"; MAX_CONDITIONS + 1].join(" OR ")], false).expect_err("too many"), error);
    }
}
