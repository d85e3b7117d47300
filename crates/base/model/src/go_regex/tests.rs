//! Expected results are those of Go's `regexp`.

use super::*;
use proptest::prelude::*;

#[test]
fn expressions_mean_what_they_mean_in_go() {
    for (pattern, matching, other) in [
        (r"\w", "a", "é"),
        (r"\d+", "12", "١"),
        (r"\s", " ", "\u{a0}"),
        (r"\S\W\D", "\u{a0}é١", " é١"),
        (r"é\bfoo\b", "éfoo", "éfoo_"),
        (r"a\Bb", "ab", "a b"),
        (r"[\d.]+", "1.2", "a"),
        (r"[\w-.]+", "a-b.c", "a/b"),
        (r"[.\w-]+", "a-b.c", "a/b"),
        (r"[a-c-e]+", "b-e", "d"),
        (r"[+--]", ",", "."),
        (r"[^\w]+", "é-", "a"),
        (r"[[]", "[", "]"),
        (r"[]a]+", "]a", "["),
        (r"[^]a]", "b", "]"),
        (r"[a&&b~~]+", "&~", "c"),
        (r"[[:alpha:]-]+", "a-b", "é"),
        (r"[[:a]+", "[:a", "b"),
        (r"\Qa.b\E+", "a.bb", "axb"),
        (r"\Q(", "(", ""),
        (r#"{"a":1}"#, r#"{"a":1}"#, ""),
        (r"a{,2}b{x}c{02}d{", "a{,2}b{x}c{02}d{", ""),
        (r"a{2}b{1,}c{0,2}", "aabc", "abc"),
        (r"\<b\>\_\/\ ", "<b>_/ ", "b"),
        (r"\033\0\101[\60-\71]", "\u{1b}\0A5", ""),
        (r"\x41\x{e9}[\x41-\x{43}]", "AéB", "AéD"),
        (r"\pL\p{Greek}\p{^Greek}\P{^Greek}", "éαaα", "éααα"),
        (r"(?i)É[\W]", "é-", "éa"),
        (r"(?P<x>a).", "a\n", "a"),
    ] {
        let regex = GoRegex::anchored(pattern).expect(pattern);
        assert!(regex.is_match(matching) && !regex.is_match(other), "{pattern}");
    }
}

#[test]
fn errors_are_those_of_go() {
    for (pattern, want) in [
        ("(", "missing closing ): `(`"),
        ("^(?:()$", "missing closing ): `^(?:()$`"),
        ("^(?:^^^^x43\\q)$", "invalid escape sequence: `\\q`"),
        (r"(a)\1", "invalid escape sequence: `\\1`"),
        ("*a", "missing argument to repetition operator: `*`"),
        ("[a", "missing closing ]: `[`"),
        ("[z-a]", "invalid character class range: `z-a`"),
    ] {
        assert_eq!(GoRegex::new(pattern).err(), Some(GoRegexError::Syntax(want.into())), "{pattern}");
    }
}

#[test]
fn replacements_are_bounded() {
    use RegexReplacement::{Literal, Template};
    let too_long = Err(TextTooLong { max_bytes: 12 });
    for (pattern, text, replacement, want) in [
        (r"(?P<x>a)(b)?", "ab-a", Template("${x}$2$$"), Ok("ab$-a$")),
        ("a", "ab-a", Literal("$0"), Ok("$0b-$0")),
        ("x*", "aé", Template("-"), Ok("-a-é-")),
        ("", "abcd", Literal("---"), too_long),
        (".*", "abcd", Template("$0$0$0$0"), too_long),
    ] {
        let replaced = GoRegex::new(pattern).expect(pattern).replace_all(text, replacement, 12);
        assert_eq!(replaced, want.map(String::from), "{pattern}");
    }
}

/// Counts how many expressions like `pattern` fit in the budget of a request.
fn count_fitting(pattern: &str) -> usize {
    let mut budget = RegexBudget::default();
    let errors = (0..).filter_map(|at| Some((at, budget.compile(&format!("{pattern}{at}")).err()?)));
    let (count, error) = errors.take(1).last().expect("an error");
    assert!(error.to_string().contains("of one request is 8 MiB"), "{error}");
    count
}

#[test]
fn the_budget_holds_ordinary_expressions_and_refuses_costly_ones() {
    let names: Vec<String> = (0..1000).map(|at| format!("node-{at}\\.eu-central-1\\.example\\.org")).collect();
    for (pattern, fitting) in [
        (r"\w{60}", 250..500),
        (&format!("({}):.*", names.join("|")), 2..10),
        (r"\pL{60}", 1..4),
        (r"(?i)[a\W]", 4..10),
        (r"((a{1000}){1000}){1000}", 0..1),
        (&"()".repeat(8000), 0..1),
        (&r"\pL".repeat(10_000), 0..1),
        (&"a".repeat(1 << 20), 0..1),
    ] {
        let count = count_fitting(pattern);
        assert!(fitting.contains(&count), "{count} of {pattern:.60}");
    }
}

#[test]
fn an_expression_is_charged_once_in_each_budget() {
    let mut budget = RegexBudget::default();
    let mut used = || budget.compile("a.*b").map(|_| budget.used());
    let first = used();
    assert_eq!(used(), first);
    let mut other = RegexBudget::default();
    assert_eq!(other.compile("a.*b").map(|_| other.used()), first, "the cache changes no cost");
}

#[test]
fn estimates_are_near_the_real_size() {
    for pattern in ["5..", r"\w{60}", ".{500}", r"\pL{20}", r"(?i)timeout|refused", r"(?P<a>\S+) (?P<b>[^ ]+) (\d+)"] {
        let mut budget = RegexBudget::default();
        budget.compile("a|b|c").and(budget.compile("d+")).and(budget.compile("e+")).and(budget.compile("f+")).ok();
        let before = budget.used().0;
        let real = budget.compile(pattern).expect(pattern).automaton_bytes() as u64;
        let estimate = budget.used().0 - before;
        assert!(real < estimate * 3 / 2, "{pattern} takes {real} bytes, not {estimate}");
    }
}

proptest! {
    #[test]
    fn no_expression_causes_a_panic(pattern in r"[\\\[\]{}()^:,pPxQEd0-3é?i*-]{0,12}") {
        if let Ok(regex) = GoRegex::new(&pattern) {
            prop_assert!(regex.replace_all("é[1]", RegexReplacement::Template("$1"), 100).is_ok());
        }
    }
}
