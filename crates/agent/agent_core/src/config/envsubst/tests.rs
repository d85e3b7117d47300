//! Each kind of substitution, and mistakes in them.

use super::substitute;

fn lookup(name: &str) -> Option<String> {
    let variables = [("HOST", "web-1.eu.Example"), ("DIR", "/var/log"), ("EMPTY", ""), ("RAW", r"\\${DIR}$$")];
    variables.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned())
}

#[test]
fn substitutions_mean_what_they_do_in_promtail() {
    for (text, expected) in [
        (r"\\S \S \\\\ \/ $$ $HOST $1 $${1} <${1}> $", r"\S \S \\ / $ $HOST $1 ${1} <> $"),
        ("${RAW}", r"\\${DIR}$$"),
        ("${NO:=a} ${NO:-b} ${NO=c} ${EMPTY=d} ${NO:?e} ${NO:+f} ${DIR:+g} <${NO:h}>", "a b c d e f /var/log <>"),
        (r"${NO:-${EMPTY:-${DIR}}/a\\b$$}", r"/var/log/a\\b$$"),
        ("${#DIR} ${HOST^} ${DIR^^} ${HOST,,} <${EMPTY,}>", "8 Web-1.eu.Example /VAR/LOG web-1.eu.example <>"),
        ("${DIR:5} ${DIR:1:3} <${DIR:99}> ${DIR:${NO:--2}} ${DIR: -2}", "log var <> og /var/log"),
        ("${HOST#*.} ${HOST##*.} ${HOST%.*} ${HOST%%.*}", "eu.Example Example web-1.eu web-1"),
        ("${DIR##*/} ${DIR#/[u-w]?} ${DIR#[}", "log r/log /var/log"),
        (
            r"${DIR/\//_} ${DIR//\//} ${DIR/#\/var/x} ${DIR/%log/x} ${DIR/%log/}",
            "_var/log varlog x/log /var/x /var/log",
        ),
    ] {
        assert_eq!(substitute(text, &lookup).unwrap().0, expected, "{text}");
    }
}

#[test]
fn invalid_syntax_is_an_error_at_its_line() {
    for text in ["${}", "${HOST", "${HOST-a}", "${NO:-a\nb", "${HOST/a}", "${ HOST }", &"${NO:-".repeat(100_000)] {
        assert_eq!(substitute(&format!("${{HOST}}\n{text}\n"), &lookup).unwrap_err().line, 2);
    }
}

#[test]
fn a_variable_without_a_value_or_a_default_is_a_warning() {
    let (_, warnings) = substitute("# ${NO}\n${NO:-} ${EMPTY} ${DIR:-${NO}}\n${1}\n${NO:dev}", &lookup).unwrap();
    assert_eq!(warnings.iter().map(|warning| warning.line).collect::<Vec<_>>(), [3, 4]);
}
