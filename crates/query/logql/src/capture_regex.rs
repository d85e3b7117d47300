//! The expression of the `regexp` stage.
//!
//! General engines find groups byte by byte, at 30 MB/s. Expressions for logs are mostly literals and runs of a class,
//! so a backtracking `matcher` takes each of these in one step. It also runs on lines whose values are not read yet.
//! It gives up after a number of steps that is linear in the line, and the general engine decides instead.

mod class_chain;
mod matcher;
mod program;

pub(crate) use matcher::{Decided, MatchSubject, Undecided};
pub(crate) use program::{ByteClass, ByteRun, MatchStart};

use crate::regex_analysis::{RequiredLiterals, matched_bytes};
use crate::search_profile::SearchProfile;
use model::GoRegex;
use program::RegexProgram;
use std::ops::Range;
use std::sync::OnceLock;

#[derive(Debug)]
pub(crate) struct CaptureRegex {
    pattern: String,
    regex: GoRegex,
    /// The number and the name of each group that has one.
    groups: Vec<(usize, String)>,
    /// `None` if only the general engine can run the expression.
    program: OnceLock<Option<Box<RegexProgram>>>,
    profile: OnceLock<SearchProfile>,
}

impl CaptureRegex {
    pub(crate) fn new(pattern: &str, regex: GoRegex) -> CaptureRegex {
        let groups = regex.named_groups().map(|(number, name)| (number, name.to_owned())).collect();
        CaptureRegex { pattern: pattern.to_owned(), regex, groups, program: OnceLock::new(), profile: OnceLock::new() }
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.groups.iter().map(|(_, name)| name.as_str())
    }

    pub(crate) fn profile(&self) -> &SearchProfile {
        self.profile.get_or_init(|| {
            SearchProfile::new(matched_bytes(&self.pattern), &RequiredLiterals::of_regex(&self.pattern), false)
        })
    }

    /// Returns the text of the first group with a name, if the line matches.
    pub(crate) fn capture<'l>(&self, line: &'l str, name: &str) -> Option<&'l str> {
        let mut found = None;
        self.captures(line, |own, text| {
            if own == name {
                found.get_or_insert(text);
            }
        });
        found
    }

    /// Calls `found` with the name and the text of each group, if the line matches.
    pub(crate) fn captures<'s, 'l>(&'s self, line: &'l str, mut found: impl FnMut(&'s str, &'l str)) {
        if self.find_groups(line, |name, range| found(name, &line[range])).is_err()
            && let Some(captures) = self.regex.captures(line)
        {
            self.groups.iter().for_each(|(number, name)| found(name, captures.group(*number)));
        }
    }

    /// Like `captures`, without the general engine. A group that is not part of the match is empty.
    pub(crate) fn find_groups<'s>(
        &'s self,
        subject: &(impl MatchSubject + ?Sized),
        mut found: impl FnMut(&'s str, Range<usize>),
    ) -> Decided<()> {
        let program = self.program.get_or_init(|| RegexProgram::compile(&self.pattern).map(Box::new));
        let mut bounds = [0; 2 * program::MAX_GROUPS];
        if matcher::find_match(program.as_ref().ok_or(Undecided::ANYWAY)?, subject, &mut bounds)? {
            for (number, name) in &self.groups {
                found(name, bounds[2 * number] as usize..bounds[2 * number + 1] as usize);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn compile(pattern: &str) -> CaptureRegex {
        CaptureRegex::new(pattern, GoRegex::new(pattern).expect(pattern))
    }

    fn expressions() -> impl Strategy<Value = String> {
        let atoms = [
            ".", r"\w", r"\d", r"\S", "[^a]", "[aé]", "(?s:.)", "(?i:k)", "a", "ab", "aab", " ", "é", "^", "$", r"\b",
            "(?m:$)",
        ];
        let counts =
            || prop::sample::select(vec!["", "", "", "*", "+", "?", "*?", "+?", "??", "{2}", "{1,2}", "{2,}?"]);
        let counted =
            (prop::sample::select(atoms.to_vec()), counts()).prop_map(|(atom, count)| format!("(?:{atom}){count}"));
        counted.prop_recursive(3, 12, 3, move |inner| {
            let joints = prop::sample::select(vec!["", "", "|"]);
            (prop::collection::vec(inner, 1..4), joints, counts())
                .prop_map(|(parts, joint, count)| format!("(?P<g#>{}){count}", parts.join(joint)))
        })
    }

    proptest! {
        #[test]
        fn groups_are_those_of_the_general_engine(
            parts in prop::collection::vec(expressions(), 1..4),
            lines in prop::collection::vec("(a|a|ab|1| |k|é|\n|\u{212a}){0,10}", 30),
        ) {
            let pattern = (0..200).fold(format!("(?P<g#>{})", parts.concat()), |text, n| text.replacen('#', &n.to_string(), 1));
            let own = compile(&pattern);
            for line in &lines {
                let mut found = Vec::new();
                own.captures(line, |_, text| found.push(text));
                let expected = own.regex.captures(line).map(|all| Vec::from_iter(own.groups.iter().map(|(n, _)| all.group(*n))));
                prop_assert_eq!(found, expected.unwrap_or_default(), "{} on {:?}", &pattern, line);
            }
        }
    }

    #[test]
    fn only_costly_searches_are_left_to_the_general_engine() {
        let request = r#"10.0.0.1 - - [01/Mar/2026:10:00:00 +0000] "GET /é HTTP/1.1" 200 17 IOException"#;
        for (pattern, line, is_decided) in [
            (
                r#"^(?P<ip>\S+) .*?\[(?P<time>[^\]]+)\] "(GET|POST) (?P<path>.*) \S+" (?P<status>\d{3})\b"#,
                request,
                true,
            ),
            (r"(?P<x>\d)\d\d\d\d\d\d\d ", &"1234567 ".repeat(1000), true),
            (r"(?P<class>\w+Exception)", request, true),
            (r"(?P<x>(a+)+)[bc]", &"a".repeat(10_000), false),
            (r"(?P<x>(ab|c)*)$", &"ab".repeat(10_000), false),
        ] {
            assert_eq!(compile(pattern).find_groups(line, |_, _| {}).is_ok(), is_decided, "{pattern}");
        }
    }
}
