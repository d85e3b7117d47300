//! Queries, and how they are printed, refused or mended.

use ouro_traceql::{Intrinsic, SpanField, parse, parse_attribute_name, parse_lenient};
use spans::RowLevel;

fn check(query: &str, want: &str) {
    let parsed = parse(query).unwrap_or_else(|error| panic!("{query}: {error}"));
    assert_eq!(parsed.to_string(), want);
    assert_eq!(parse(want), Ok(parsed), "{want}");
}

#[test]
fn queries_are_printed_with_their_structure() {
    for (query, want) in [
        ("{ true }", "{}"),
        ("{.x||.y&&.z}", "{ (.x || .y) && .z }"),
        ("{(.x&&.y)&&(.z&&.w)}", "{ .x && .y && (.z && .w) }"),
        ("{ (.x * 2) + 3 = (.y - (1 - .z)) }", "{ .x * 2 + 3 = .y - (1 - .z) }"),
        ("{ .x ^ (.y ^ 2) > (.x ^ .y) ^ 2 }", "{ .x ^ .y ^ 2 > (.x ^ .y) ^ 2 }"),
        ("{ -(2 ^ .x) < (-2) ^ .x }", "{ -2 ^ .x < (-2) ^ .x }"),
        ("{ !.x = .y }", "{ !.x = .y }"),
        ("{ .x+1 = .y-z }", "{ .x+1 = .y-z }"),
        ("{span:duration>=1.5m&&trace:duration<2d}", "{ duration >= 1m30s && traceDuration < 48h0m0s }"),
        ("{ duration > 250us || duration = 1h2m.5s }", "{ duration > 250µs || duration = 1h2m0.5s }"),
        (
            "{ .x = 2. || .x = .25 || .x = 1E3 || .x = minInt }",
            "{ .x = 2.0 || .x = 0.25 || .x = 1000.0 || .x = minInt }",
        ),
        (r#"{ .x =~ `\d+"` && .y = "\u00e9\n" }"#, r#"{ .x =~ "\\d+\"" && .y = "é\n" }"#),
        ("// slow\n{ kind=server /* or not */ } // end", "{ kind = server }"),
        ("{.a}&&({.b}>>{.c})||{.d}", "{ .a } && { .b } >> { .c } || { .d }"),
        ("({.a}||{.b})!~({.c}&<<{.d})", "({ .a } || { .b }) !~ ({ .c } &<< { .d })"),
        ("(count()>1)&&({.a}|by(name))", "(count() > 1) && ({ .a } | by(name))"),
        ("{}|(count() + 1)*2>avg(.x)|coalesce()", "{} | (count() + 1) * 2 > avg(.x) | coalesce()"),
        ("{}|select(span:name,link.x) with(a=-1,b=`c`)", r#"{} | select(name, link.x) with(a=-1, b="c")"#),
        ("{}|quantile_over_time(duration,.5,1)by(kind)", "{} | quantile_over_time(duration, 0.5, 1) by (kind)"),
        ("{}>{}|count()>1|rate()>250ms|topk(2)", "{} > {} | count() > 1 | rate() > 0.25 | topk(2)"),
        ("7/2*({}|rate())- -1/2.0", "3.0 * ({} | rate()) - -0.5"),
        ("1-(({}|rate()|bottomk(1))+2)<2*3", "1.0 - (({} | rate() | bottomk(1)) + 2.0) < 6.0"),
        ("{}|compare({.a},3,5,6)", "{} | compare({ .a }, 3, 5, 6)"),
        ("{}|compare({.a},10,0,0)", "{} | compare({ .a }, 10)"),
    ] {
        check(query, want);
    }
}

#[test]
fn errors_say_where_and_what() {
    for (query, want) in [
        ("", "col 1: expected `{`, by(), select(), or an aggregate such as count(), found the end of the query"),
        ("{ .é = 1\n  && .b = }", "line 2, col 11: expected an attribute, an intrinsic or a value, found `}`"),
        ("{ .é = 1 .b }", "col 10: expected an operator or `}`, found `.b`"),
        ("{ service = 1 }", "found `service`; an attribute starts with"),
        ("{ span:nme = 1 }", "col 3: `span:nme`: unknown intrinsic"),
        (r#"{ .a = "x }"#, "col 8: `\"x }`: the quotes are not closed"),
        (r#"{ .a =~ "\d" }"#, "unknown escape; double the backslash"),
        (r#"{ .a =~ "(" }"#, "col 6: error parsing regexp"),
        ("{ .a =~ .b }", "`=~` needs a regular expression in quotes"),
        ("{ duration > 5sec }", "`5sec`: expected a duration"),
        ("{ duration > 300y }", "expected a duration of up to 292 years"),
        ("{ .a = 9223372036854775808 }", "does not fit into 64 bits"),
        (r#"{ status = "error" }"#, "col 10: cannot compare a status with a string"),
        ("{ kind > server }", "`>` needs numbers or strings, not a kind"),
        ("{ .a + 1 }", "`{ }` needs a boolean, not a number"),
        ("{ .a && name }", "`&&` needs a boolean, not a string"),
        ("{ name = nil }", "name cannot be tested with `= nil`"),
        ("{} | avg(name) > 1", "`avg` needs a number, not a string"),
        ("{} | by(2 * 3)", "by() needs an attribute or an intrinsic"),
        ("{} | count()", "col 13: expected a comparison"),
        ("{} | 1 < 2", "the comparison needs an aggregate"),
        ("{} | topk(3)", "follow a metrics function"),
        ("{} | rate() * 60", "col 13: arithmetic needs each metrics query in parentheses"),
        ("({} | rate()) / (1 / 0)", "divided by zero"),
        ("({} | rate()) * 1m", "takes no durations"),
        ("({} | rate()) > ({} | rate())", "can only be compared with a number"),
        ("{} | quantile_over_time(duration, 99)", "expected a quantile from 0 to 1"),
        ("{} | compare({}, 5, 9, 8)", "expected an end in Unix nanoseconds"),
        ("2 * ({} | compare({}))", "cannot be processed further"),
    ] {
        let error = parse(query).expect_err(query).to_string();
        assert!(error.contains(want), "{query}: {error}");
    }
}

#[test]
fn names_are_read_and_printed() {
    let of_parent = |field| SpanField::Parent(Box::new(field));
    for (text, want) in [
        (".db.system", SpanField::attribute(None, "db.system")),
        (".duration", SpanField::attribute(None, "duration")),
        (r#"."5xx""#, SpanField::attribute(None, "5xx")),
        ("resource.span.x", SpanField::attribute(Some(RowLevel::Resource), "span.x")),
        (r#"instrumentation."a \"b\" \\""#, SpanField::attribute(Some(RowLevel::Scope), r#"a "b" \"#)),
        ("parent.name", of_parent(SpanField::Intrinsic(Intrinsic::Name))),
        (r#"parent."name""#, of_parent(SpanField::attribute(None, "name"))),
        ("parent.span.x", of_parent(SpanField::attribute(Some(RowLevel::Span), "x"))),
    ] {
        assert_eq!((parse_attribute_name(text), want.to_string()), (Ok(want), text.to_owned()));
    }
    for (name, intrinsic) in Intrinsic::NAMES {
        assert_eq!(parse_attribute_name(name), Ok(SpanField::Intrinsic(intrinsic)));
        assert_eq!(Intrinsic::from_name(intrinsic.name()), Some(intrinsic));
    }
    for text in ["", "route", "event.", ".a .b", r#"."a\n""#, "span:"] {
        assert!(parse_attribute_name(text).is_err(), "{text}");
    }
}

#[test]
fn unfinished_queries_keep_what_is_finished() {
    for (typed, want) in [
        ("", "{}"),
        ("{", "{}"),
        ("nonsense", "{}"),
        ("{ .x = 1 && .y >= }", "{ .x = 1 && true }"),
        ("{ .x = 1 && ", "{ .x = 1 && true }"),
        ("{ .x = 1 && span. }", "{ .x = 1 && true }"),
        ("{ dura && .x = 1 }", "{ true && .x = 1 }"),
        ("{ .x = 1 && duration }", "{ .x = 1 && true }"),
        (r#"{ .x = 1 && .y = "ab"#, "{ .x = 1 && true }"),
        (r#"{ .x = 1 && .y =~ "(" }"#, "{ .x = 1 && true }"),
        ("{ .x = 1 && (.y = 2 || .z = 3", "{ .x = 1 && (.y = 2 || .z = 3) }"),
        ("{ (.y + 1) * 2 > && .x = 1 }", "{ true && .x = 1 }"),
        ("{ .x = 1 } >> ", "{ .x = 1 }"),
        ("{ .x = 1 } | cou", "{ .x = 1 }"),
        ("{ .x = 1 } | select(", "{ .x = 1 }"),
        ("{ .x = 1 } | rate() by (", "{ .x = 1 }"),
        ("({ .x = 1 } | rate()) / (", "{ .x = 1 }"),
        ("100 * ({ .x = 1 } | rate())", "{}"),
    ] {
        assert_eq!(parse_lenient(typed).to_string(), want, "{typed}");
    }
}
