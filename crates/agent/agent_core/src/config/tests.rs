//! Reading files: findings with their lines, YAML's features and limits, and connections.

use super::*;
use model::Labels;
use outbound::{HttpAuthorization, SecretSource, TlsVersions};
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};

/// Reads a file with jobs, and returns the findings.
fn check(text: &str) -> Vec<String> {
    let file = ConfigFile::parse("a.yml", text);
    file.root().get("server").ignore("the agent has its own");
    for job in file.root().get("jobs").items() {
        job.get("name").required_text();
        job.get("interval").duration();
        job.get("relabel_configs").relabel_rules();
        job.connection();
    }
    file.finish().iter().map(ToString::to_string).collect()
}

#[test]
fn each_mistake_is_named_with_its_line() {
    let text = "server: {port: 1}\njobs:\n- name: a\n  intervall: 5s\n  ec2_sd_configs:\n  - region: x\n- interval: 5\n  \
                relabel_configs:\n  - regex: (\n    action: keep\n  - action: explode\n    target_label: a\n- name: [a]\n";
    let found = check(text);
    let starts = [
        "a.yml:1: notice: server: ignored: the agent has its own",
        "a.yml:4: error: jobs[0].intervall: this key is not supported; did you mean `interval`?",
        "a.yml:5: error: jobs[0].ec2_sd_configs: this key is not supported",
        "a.yml:7: error: jobs[1].name: a value is required",
        "a.yml:7: error: jobs[1].interval: \"5\" is not a duration",
        "a.yml:9: error: jobs[1].relabel_configs[0]: the regex \"(\" cannot be used",
        "a.yml:11: error: jobs[1].relabel_configs[1].action: unknown variant `explode`",
        "a.yml:13: error: jobs[2].name: expected a single value, found a list",
    ];
    assert_eq!(found.len(), starts.len(), "{found:#?}");
    for (found, start) in found.iter().zip(starts) {
        assert!(found.starts_with(start), "{found}");
    }
}

#[test]
fn invalid_yaml_is_one_error() {
    let doubled = (0..40).map(|n| format!("k{}: &a{} [*a{n}, *a{n}]\n", n + 1, n + 1)).collect::<String>();
    for (text, expected) in [
        ("jobs: [".to_owned(), "invalid YAML"),
        ("jobs: []\njobs: []".to_owned(), "a.yml:2: error: invalid YAML: `jobs` is in line 1 and again"),
        ("jobs: []\n---\njobs: []".to_owned(), "a.yml:3: error: invalid YAML: a second document"),
        ("jobs: {{ jobs }}".to_owned(), "is this a template"),
        ("- ".repeat(200), "nests deeper than 128"),
        (format!("k0: &a0 x\n{doubled}"), "with its aliases expanded"),
    ] {
        let found = check(&text);
        assert!(found.len() == 1 && found[0].contains(expected), "{text}: {found:?}");
    }
}

#[test]
fn files_are_read_as_people_save_them() {
    for text in ["", "---\n", "# nothing\n", "\u{feff}jobs:\r\n- name: a\r\n---\r\n", r#"{"jobs": [{"name": 1}]}"#] {
        assert_eq!(check(text), [""; 0], "{text:?}");
    }
}

#[test]
fn own_keys_win_over_merged_ones() {
    let file = ConfigFile::parse("a.yml", "a: &a {x: 1, y: 2}\nb: {<<: [*a, {x: 5, z: 6}], y: 3}");
    assert_eq!(file.root().get("b").labels(), Labels::from_pairs([("x", "1"), ("y", "3"), ("z", "6")]));
}

#[test]
fn unquoted_scalars_are_texts_in_rules() {
    let text = "- {source_labels: [scrape], regex: true, action: Keep}\n- {target_label: port, replacement: 9100}\n\
                - {target_label: scrape, replacement: }";
    let rules = ConfigFile::parse("a.yml", text).root().relabel_rules();
    let relabel = |value| rules.relabel(&Labels::from_pairs([("scrape", value)]));
    assert_eq!(relabel("true"), Some(Labels::from_pairs([("port", "9100")])));
    assert_eq!(relabel("false"), None);
}

#[test]
fn features_are_switches_or_sections() {
    let file = ConfigFile::parse("a.yml", "a: true\nb: off\nc:\nd: {x: 1}");
    let is_on = |name, default| file.root().get(name).feature(default).is_some();
    assert_eq!([is_on("a", false), is_on("b", true), is_on("c", false)], [true, false, true]);
    assert_eq!([is_on("absent", false), is_on("absent", true)], [false, true]);
    assert_eq!(file.root().get("a").feature(false).unwrap().get("x").text(), None);
    assert_eq!(file.root().get("d").feature(false).unwrap().get("x").text(), Some("1"));
    assert_eq!(file.finish(), []);
}

#[test]
fn variables_are_expanded_and_groups_are_not() {
    let lookup = |name: &str| (name == "HOST").then(|| "n1".to_owned());
    let expanded = expand_variables("${HOST} ${NO} ${NO:-a} ${NO:b} ${1} $1 $${HOST} x$ ${HOST", lookup);
    assert_eq!(expanded, "n1  a b ${1} $1 ${HOST} x$ ${HOST");
}

#[test]
fn a_connection_has_its_files_in_the_folder_of_the_file() {
    let file = ConfigFile::parse("etc/a.yml", "bearer_token_file: token\ntls_config: {max_version: TLS12, ca_ref: ''}");
    let config = file.root().connection();
    assert_eq!(config.authorization, Some(HttpAuthorization::bearer(SecretSource::File("etc/token".into()))));
    assert_eq!(config.tls.versions, TlsVersions::Only12);
    assert_eq!(file.finish(), []);
}

#[test]
fn findings_hide_tokens() {
    let file = ConfigFile::parse("a.yml", "");
    file.root().error(format!("ouro_a_{} is missing", "hush".repeat(8)));
    assert_eq!(file.finish()[0].text, "ouro_a_… is missing");
}

#[test]
fn mistakes_in_a_connection_are_named() {
    for (keys, want) in [
        ("oauth2: {client_id: 1}", "3: error: jobs[0].oauth2: token_url is missing"),
        ("basic_auth: {username: u, password:hush}", "basic_auth.password:<hidden>: this key is not supported"),
        ("tls_config: {ca_fiel: a}", "did you mean `ca_file`?"),
        ("tls_config: {ca_ref: a}", "3: error: jobs[0].tls_config.ca_ref: this key is not supported"),
        ("proxy_connect_header: {A: b}", "proxy_connect_header.A: expected a list"),
        ("proxy_url: 'http://a:hush@'", "3: error: jobs[0].proxy_url: the URL is not valid"),
        ("proxy_url: 'socks5://a:hush@h'", "warning: jobs[0]: proxy_url: SOCKS"),
    ] {
        let found = check(&format!("jobs:\n- name: a\n  {keys}"));
        assert!(found.len() == 1 && found[0].contains(want) && !found[0].contains("hush"), "{keys}: {found:?}");
    }
}

proptest! {
    #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() })]

    #[test]
    fn any_text_gives_findings_with_lines(text in "(jobs|name|<<|[-:&*a\\[\\]{},?|\"' \n]| - |: ){0,40}") {
        prop_assert!(check(&text).iter().all(|finding| finding.starts_with("a.yml:")));
    }
}

#[test]
fn brackets_and_quotes_may_have_any_indentation() {
    let file = ConfigFile::parse("f", "a:\n  list: [\n  'x',\ny\n  ]\n  text: 'one\n\n two\nthree'\n  other: 1\n");
    let section = file.root().get("a");
    assert_eq!(section.get("list").texts(), ["x", "y"]);
    assert_eq!(section.get("text").text(), Some("one\ntwo three"));
    assert_eq!(file.finish()[0].to_string(), "f:10: error: a.other: this key is not supported");
    assert!(ConfigFile::parse("f", "a:\n  list: [x\n  b: 1\nc: 2\n").finish()[0].text.starts_with("invalid YAML"));
}
