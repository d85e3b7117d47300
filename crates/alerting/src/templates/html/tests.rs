//! Values in pages.

use crate::templates::{NotificationTemplate, TemplateLibrary, TemplateValue};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

fn try_render(page: &str, value: &str) -> Result<String, String> {
    let template = NotificationTemplate::parse(&page.replace('@', "{{ . }}")).map_err(|error| error.to_string())?;
    TemplateLibrary::default()
        .expand(&template, &TemplateValue::text(value), true, str::to_owned)
        .map_err(|error| error.to_string())
}

/// `@` in a page stands for the value.
fn render(page: &str, value: &str) -> String {
    try_render(page, value).expect(page)
}

fn check(cases: &[(&str, &str, &str)]) {
    for (page, value, want) in cases {
        assert_eq!(render(page, value), *want, "{page}");
    }
}

#[test]
fn results_are_those_of_go() {
    check(&[
        ("<p>@</p>", "<b>'a+b' & \"c\"", "<p>&lt;b&gt;&#39;a&#43;b&#39; &amp; &#34;c&#34;</p>"),
        ("<!DOCTYPE html>a < b <@><!-- @ -->c", "i", "<!DOCTYPE html>a &lt; b &lt;i>c"),
        ("<title><b>{{ safeHtml . }}</title><b>", "<i>&amp;", "<title>&lt;b>&lt;i&gt;&amp;</title><b>"),
        ("{{ $v := safeHtml . }}{{ $v }}<a title='{{ $v }}'>", "<i>&lt;</i>", "<i>&lt;</i><a title='&lt;'>"),
        ("<a title=@ id={{ `` }}>", "a b=`", "<a title=a&#32;b&#61;&#96; id=ZgotmplZ>"),
        ("<a @=1 {{ `Title` }}=2><h{{ 1 }}>", "onclick", "<a ZgotmplZ=1 title=2><h1>"),
        (r#"<a href="@">"#, "https://h/a b?c=%20&d='", r#"<a href="https://h/a%20b?c=%20&amp;d=%27">"#),
        (r#"<a HREF = '@' data-url="@">"#, " javascript:x", r##"<a HREF = '#ZgotmplZ' data-url="#ZgotmplZ">"##),
        (r#"<a href="{{ safeUrl . }}">"#, "tel:+1 2", r#"<a href="tel:&#43;1%202">"#),
        (r#"<a href="/@?q=@#@">"#, "a:/&", r#"<a href="/a:/&amp;?q=a%3a%2f%26#a%3a%2f%26">"#),
        (
            r#"<a href="?{{ urlquery . }}&{{ html . }}">{{ html . }}"#,
            "+ &",
            r#"<a href="?%2B&#43;%26&%2b%20%26">+ &amp;"#,
        ),
        (r#"<img srcset="@">"#, "a.png 1x, javascript:x 2x", r#"<img srcset="a.png 1x,#ZgotmplZ">"#),
        (r#"<p style="color: @; top: {{ `0;` }}">"#, "#f00", r#"<p style="color: #f00; top: ZgotmplZ">"#),
        (r#"<p style="font: '@'; b: url( @)">"#, "a'b)", r#"<p style="font: 'a\27 b\29 '; b: url( a%27b%29)">"#),
        ("<style>a{b:@}/* @ */</style>@", "expression", "<style>a{b:ZgotmplZ}  </style>expression"),
        ("<script>f(@, {{ 1 }}) // @\n</script>", "</a", "<script>f(\"\\u003c/a\",  1 ) \n</script>"),
        ("<script>a = b / '@' + /@/</script>", "'./", r"<script>a = b / '\u0027.\/' + /\u0027\.\//</script>"),
        ("<script>`@${ @ }@`</script>", "${", r#"<script>`\u0024\u007b${ "${" }\u0024\u007b`</script>"#),
        (r#"<a onclick="f(@, &quot;@&quot;)">"#, "\"", r#"<a onclick="f(&#34;\&#34;&#34;, &quot;\u0022&quot;)">"#),
        (r#"<script type="text/html"><b>@</b></script>"#, "<", r#"<script type="text/html"><b>&lt;</b></script>"#),
        (r#"<meta content="0; url=@">"#, "data:x", r##"<meta content="0; url=#ZgotmplZ">"##),
        (
            r#"{{ define "v" }}@{{ end }}<a href="?{{ template "v" . }}">{{ template "v" . }}"#,
            "<",
            r#"<a href="?%3c">&lt;"#,
        ),
    ]);
}

/// Go refuses some of these pages, and lets the value out of its place in the others.
#[test]
fn values_do_not_combine_with_the_text_around_them() {
    check(&[
        ("<s@>", "cript", "<sZgotmplZ>"),
        ("<a on@=1>", "click", "<a onZgotmplZ=1>"),
        ("<a href='@://x'>", "JavaScript", "<a href='JavaScript%3a//x'>"),
        ("<a href='java@'>", "script:x", "<a href='javascript%3ax'>"),
        ("<iframe srcdoc='@'>", "<", "<iframe srcdoc='&amp;lt;'>"),
        ("<script>'</@>'</script>", "script", "<script>'</ZgotmplZ>'</script>"),
        (r"<script>'\@'</script>", "'", r"<script>'\ZgotmplZ'</script>"),
        (r#"<a onclick="'&@'">"#, "#39;", r#"<a onclick="'&&#35;39;'">"#),
        ("{{ if . }}<a href='{{ end }}@'>", "data:x", "<a href='#ZgotmplZ'>"),
    ]);
}

#[test]
fn comments_count_toward_the_limit() {
    let page = format!("{{{{ range 999 }}}}<!--{}-->{{{{ end }}}}", "x".repeat(100_000));
    assert!(try_render(&page, "").expect_err("too costly").contains("does not end"));
}

const PLACES: [&str; 20] = [
    "@",
    "<@>",
    "<b>@</b>",
    "<!-- @ -->",
    "<title>@</title>",
    "<textarea></@></textarea>",
    "<p title='@' id=\"@\" class=@ lang=a@>",
    "<p @=1 data-@='2' @>",
    "<a href=@ src='@' cite=\"@@\">",
    "<a href='@:@'>",
    "<a href='/@?@#@'>",
    "<img srcset='@'>",
    "<p style='a: @; b: \"@\"; c: url(@)'>",
    "<p style=@ onclick=@>",
    "<p onclick='f(@, \"@\", /@/)'>",
    "<style>a { b: @; c: '@'; d: url(<@) } /* @ */</style>",
    "<script>f(@, '@', \"</@>\", `@`, /@/) // @\n</script>",
    "<script type='application/ld+json'>{\"a\": \"@\"}</script>",
    "{{ template `v` . }}<a href='{{ template `v` . }}'>",
    "{{ range 2 }}<i title={{ $ }}>{{ end }}",
];
#[rustfmt::skip]
const ATTACKS: [&str; 30] = [
    "<", ">", "\"", "'", "`", " ", "\t", "\n", "\0", "=", "/", "\\", "&", ";", ":", "(", ")", "-->", "<!--", "*/", "${",
    "</script>", "/style ", "script", "textarea", "javascript", "onload", "&#39;", "a", "\u{2028}",
];

/// Reduces a page to its tags, and to the places of their attributes. It shares no code with the escaping.
fn skeleton(page: &str) -> String {
    let mut out = String::new();
    let mut rest = page;
    while let Some((_, tag)) = rest.split_once('<') {
        let name = &tag[..tag.find([' ', '>']).expect("a whole tag")];
        rest = read_attributes(&tag[name.len()..], &mut out);
        out += &format!("<{name}>");
        if matches!(name, "script" | "style" | "title" | "textarea") {
            rest = &rest[rest.to_ascii_lowercase().find(&format!("</{name}")).expect("an end tag")..];
        }
    }
    out
}

/// Returns what follows the tag.
fn read_attributes<'p>(mut rest: &'p str, out: &mut String) -> &'p str {
    let is_end = |c: char| c.is_ascii_whitespace() || c == '>';
    loop {
        rest = rest.trim_ascii_start();
        if let Some(after) = rest.strip_prefix('>') {
            return after;
        }
        let (name, after) = rest.split_at(rest.find(|c| is_end(c) || c == '=').expect("a name"));
        let (value, after) = match after.strip_prefix('=').map(str::trim_ascii_start) {
            Some(quoted) if quoted.starts_with(['"', '\'']) => quoted[1..].split_once(&quoted[..1]).expect("a quote"),
            Some(bare) => bare.split_at(bare.find(is_end).expect("an end")),
            None => ("", after),
        };
        let is_script_url = ["href", "src", "srcset"].contains(&name) && value.trim_start().starts_with("javascript:");
        out.push(if name.starts_with("on") || is_script_url { '!' } else { '=' });
        rest = after;
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 2000, ..ProptestConfig::default() })]

    #[test]
    fn no_value_changes_the_structure(
        places in proptest::collection::vec(select(&PLACES[..]), 1..4),
        attacks in proptest::collection::vec(select(&ATTACKS[..]), 0..4),
    ) {
        let page = format!("{{{{ define `v` }}}}@{{{{ end }}}}{}", places.concat());
        prop_assert_eq!(skeleton(&render(&page, &attacks.concat())), skeleton(&render(&page, "x")));
    }

    #[test]
    fn values_add_no_brackets_to_broken_pages(
        pieces in proptest::collection::vec(prop_oneof![select(&PLACES[..]), select(&ATTACKS[..])], 0..8),
        cut in 0..40_usize,
        attacks in proptest::collection::vec(select(&ATTACKS[..]), 0..4),
    ) {
        let literals = pieces.iter().filter(|piece| !piece.contains('{'));
        let page: String = literals.flat_map(|piece| piece.chars().take(cut)).collect();
        let brackets = |value: &str| render(&page, value).replace(|c| c != '<' && c != '>', "");
        prop_assert_eq!(brackets(&attacks.concat()), brackets("x"));
    }
}
