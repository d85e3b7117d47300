//! What strictness changes, and what the engine asks of a dialect. The users of the engine test the language with their
//! functions.

use crate::error::ValueError;
use crate::{GoTemplate, PlainPart, Strictness, TemplateDialect, TemplateSyntax, TemplateValue};
use std::collections::BTreeMap;

/// Its data is the label `a="x"`, and its function `len` replaces Go's.
struct TestDialect {
    steps_left: usize,
}

impl<'a> TemplateDialect<'a> for TestDialect {
    const BYTES_PER_STEP: usize = 4;
    const STEPS_PER_OPERAND: usize = 1;
    const MAX_NESTING: usize = 10;
    const MAX_CALL_DEPTH: usize = 3;

    fn count_steps(&mut self, steps: usize) -> Result<(), ValueError> {
        self.steps_left = self.steps_left.checked_sub(steps).ok_or("no steps left")?;
        Ok(())
    }

    fn data(&self) -> TemplateValue<'a> {
        TemplateValue::labels(&BTreeMap::from([("a".to_owned(), "x".to_owned())]))
    }

    fn call_function(&mut self, _: &str, args: &[TemplateValue<'a>]) -> Result<TemplateValue<'a>, ValueError> {
        Ok(TemplateValue::Int(args.len() as i64))
    }
}

fn parse(text: &str, strictness: Strictness) -> Result<GoTemplate, String> {
    let syntax = TemplateSyntax { functions: &[&[("len", 0, 3)]], variables: &["given"], strictness };
    GoTemplate::parse(text, syntax).map_err(|error| error.to_string())
}

/// Returns the result or the error.
fn run(text: &str, strictness: Strictness) -> String {
    let execute = |template: GoTemplate| {
        let result = template.execute(&mut TestDialect { steps_left: 100 }, vec![TemplateValue::Int(7)]);
        result.unwrap_or_else(|error| error.to_string())
    };
    parse(text, strictness).map_or_else(|error| error, execute)
}

#[test]
fn lenient_templates_tolerate_mistakes() {
    for (text, strict, lenient) in [
        ("{{ .a.b }}", "1:4: can't evaluate field b in type string", ""),
        ("{{ print nil }}", "<no value>", ""),
        (r#"{{ printf "%s %q" 1 true }}"#, "%!s(int=1) %!q(bool=true)", r#"1 "true""#),
        ("{{ $x }}", r#"1:4: undefined variable "$x""#, ""),
        ("{{ $x := 1 }}{{ if true }}{{ $x := 2 }}{{ end }}{{ $x }}", "1", "2"),
        ("a{{ break }}b", "1:5: {{break}} outside {{range}}", "a"),
    ] {
        assert_eq!(run(text, Strictness::Strict), strict, "{text}");
        assert_eq!(run(text, Strictness::Lenient), lenient, "{text}");
    }
}

#[test]
fn variables_and_arguments_of_nested_calls_stay_apart() {
    for (text, want) in [
        ("{{ $given }}{{ $.a }}{{ len 1 (len 1 1 1) | print 5 (len) }}", "7x5 0 2"),
        (
            "{{ define `t` }}{{ $y := 2 }}{{ $y }}{{ $ }}{{ end }}{{ $x := 1 }}{{ template `t` 3 }}{{ $x }}{{ $.a }}",
            "231x",
        ),
        ("{{ $x := 1 }}{{ range $i := 3 }}{{ $x = print $x $i }}{{ end }}{{ $x }}", "1 012"),
    ] {
        assert_eq!(run(text, Strictness::Strict), want, "{text}");
        assert_eq!(run(text, Strictness::Lenient), want, "{text}");
    }
}

#[test]
fn the_dialect_limits_the_cost() {
    for (text, want) in [
        ("{{ range 100 }}{{ end }}".to_owned(), "no steps left"),
        (format!("{{{{ $x := `{}` }}}}", "x".repeat(400)), "no steps left"),
        (format!("{{{{ and {} }}}}", "1 ".repeat(100)), "no steps left"),
        (format!("{{{{ print {} }}}}", "1 ".repeat(100)), "no steps left"),
        (format!("{{{{ {}1{} }}}}", "(".repeat(10), ")".repeat(10)), "nest deeper than 10"),
        ("{{ block `t` 1 }}{{ template `t` }}{{ end }}".to_owned(), "nested more than 3 levels deep"),
    ] {
        let error = run(&text, Strictness::Strict);
        assert!(error.contains(want), "{text}: {error}");
    }
}

#[test]
fn fields_are_known_before_a_run() {
    let template = |text| parse(text, Strictness::Strict).expect(text);
    let fields = template("{{ if .a }}{{ print (.b.c) }}{{ else }}{{ template `t` .d }}{{ end }}").required_fields();
    assert_eq!(fields.expect("known"), ["a", "b", "d"]);
    for text in ["{{ . }}", "{{ $.a }}", "{{ with .a }}{{ .b }}{{ end }}"] {
        assert_eq!(template(text).required_fields(), None, "{text}");
        assert_eq!(template(text).plain_parts(), None, "{text}");
    }
    assert_eq!(
        template("a{{ .b }}").plain_parts(),
        Some(vec![PlainPart::Text("a".into()), PlainPart::Field("b".into())])
    );
}
