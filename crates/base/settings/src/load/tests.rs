//! Tests of the order of sources, and of their errors.

use super::*;
use crate::render_toml;
use serde::Deserialize;
use std::time::Duration;

#[derive(Debug, Serialize, Deserialize, PartialEq)]
#[serde(default, deny_unknown_fields)]
struct SampleSettings {
    listen: String,
    #[serde(with = "crate::duration")]
    grace: Duration,
    #[serde(with = "crate::duration::option")]
    window: Option<Duration>,
    size: model::ByteSize,
    inner: SampleSection,
}

#[derive(Debug, Default, Serialize, Deserialize, PartialEq)]
#[serde(default, deny_unknown_fields)]
struct SampleSection {
    shards: u32,
}

impl Default for SampleSettings {
    fn default() -> SampleSettings {
        SampleSettings {
            listen: "a".into(),
            grace: Duration::from_secs(1),
            window: Some(Duration::from_secs(3600)),
            size: model::ByteSize::mib(1),
            inner: SampleSection::default(),
        }
    }
}

fn write_file(name: &str, text: &str) -> (tempfile::TempDir, PathBuf) {
    let dir = tempfile::tempdir().expect("a folder");
    let path = dir.path().join(name);
    std::fs::write(&path, text).expect("written");
    (dir, path)
}

#[test]
fn later_sources_win() {
    for (name, text) in [
        ("s.yaml", "grace: 5s\nwindow: unlimited\ninner:\n  shards: 3\nsize: 2MiB\n"),
        ("s.yml", "\u{feff}<<: {grace: 5s, size: 1}\r\nwindow: unlimited\r\ninner: {shards: 0x3}\r\nsize: 2MiB"),
        ("s.toml", "grace = '5s'\nwindow = 'unlimited'\nsize = '2MiB'\n[inner]\nshards = 3\n"),
    ] {
        let (_dir, path) = write_file(name, text);
        let sources = SettingsSources::default()
            .with_file(Some(&path))
            .with_flag("listen", Some("b".into()))
            .with_flag("x", None);
        let loaded: SampleSettings = sources.load().expect("loads");
        let want = SampleSettings {
            listen: "b".into(),
            grace: Duration::from_secs(5),
            window: None,
            size: model::ByteSize::mib(2),
            inner: SampleSection { shards: 3 },
        };
        assert_eq!(loaded, want, "{name}");
    }
}

#[test]
fn errors_name_the_key_and_the_file() {
    for (text, words) in [
        ("grace: 5 parsecs\n", &["grace", "5 parsecs", "s.yaml, line 1"][..]),
        ("inner:\n  shard: 3\n", &["shard", "shards", "s.yaml, line 2"]),
        ("inner:\n  shards: many\n", &["inner.shards", "many", "s.yaml, line 2"]),
        ("inner: [3]\n", &["inner", "expected a section", "s.yaml, line 1"]),
        ("\ninner.shards: 2", &["s.yaml, line 2", "inside the section `inner`"]),
        ("a: [\n", &["s.yaml"]),
        ("listen: !secret x", &["needs quotes", "line 1"]),
    ] {
        let (_dir, path) = write_file("s.yaml", text);
        let error = SettingsSources::default()
            .with_file(Some(&path))
            .load::<SampleSettings>()
            .expect_err("refused")
            .to_string();
        for word in words {
            assert!(error.contains(word), "{word:?} is not in {error:?}");
        }
    }
    let missing = SettingsSources::default().with_file(Some(Path::new("/nowhere/x.yaml"))).load::<SampleSettings>();
    assert!(missing.expect_err("refused").to_string().contains("/nowhere/x.yaml"));
}

#[test]
fn an_error_names_all_sources_of_its_value() {
    let (_dir, path) = write_file("s.yaml", "grace: {a: 1}");
    let file = format!("in {}, line 1", path.display());
    for (variable, want) in [
        (("OURO_INNER__SHARDS", "2"), format!("({file})")),
        (("OURO_GRACE", "x"), r#"(OURO_GRACE="x")"#.to_owned()),
        (("OURO_GRACE__B", "x"), format!(r#"({file}, or OURO_GRACE__B="x")"#)),
    ] {
        let error = variables([variable]).with_file(Some(&path)).load::<SampleSettings>().expect_err("refused");
        assert!(error.to_string().contains(&want), "{error}");
    }
}

#[test]
fn the_line_of_a_key_is_found() {
    for (name, text, keys, want) in [
        ("s.yaml", "# note\na:\n\n  b: 1", "a", ", line 2"),
        ("s.yaml", "\u{feff}a:\r\n- b: 1\r\n- c: 1\r\n  b: 2", "a 1 b", ", line 4"),
        ("s.yml", "x: &x\n  b: 1\na:\n  <<: *x", "a b", ", line 2"),
        ("s.yaml", "a:\n  7: 1", "a 7", ", line 2"),
        ("s.yaml", "a: 1", "a b", ""),
        ("s.toml", "x = 'é'\n\n[a]\nb.c = 1", "a", ", line 3"),
        ("s.toml", "x = 'é'\n\n[a]\nb.c = 1", "a b", ", line 4"),
        ("s.toml", "x = 1\n[a.'b.c']\nd = 1", "a b.c d", ", line 3"),
        ("s.toml", "x = 1\n[a.b]", "a", ", line 2"),
        ("s.toml", "[[a]]\nb = 1\n[[a]]\nb = 2", "a 1 b", ", line 4"),
        ("s.toml", "a = 1", "b", ""),
    ] {
        let (_dir, path) = write_file(name, text);
        let keys: Vec<String> = keys.split(' ').map(String::from).collect();
        assert_eq!(file::describe_place(&path, &keys), format!("in {}{want}", path.display()), "{text}");
    }
}

fn variables<const N: usize>(all: [(&str, &str); N]) -> SettingsSources {
    SettingsSources::default().with_variables(all.map(|(name, value)| (name.to_owned(), value.to_owned())))
}

#[test]
fn variables_win_over_the_file_and_flags_over_both() {
    let (_dir, path) = write_file("s.yaml", "listen: file\ngrace: 5s\ninner: {shards: 3}\n");
    let sources = variables([("OURO_LISTEN", "8080"), ("OURO_INNER__SHARDS", "4"), ("OURO_GRACE", "6s")]);
    let loaded: SampleSettings =
        sources.with_file(Some(&path)).with_flag("grace", Some("7s".into())).load().expect("loads");
    assert_eq!((loaded.listen.as_str(), loaded.inner.shards), ("8080", 4));
    assert_eq!(loaded.grace, Duration::from_secs(7));
}

#[test]
fn a_misspelled_variable_is_an_error_and_any_other_a_warning() {
    for (name, want) in [
        ("OURO_INNER_SHARDS", "there is no setting inner_shards; did you mean OURO_INNER__SHARDS?"),
        ("OURO_INNER__SHARD", "there is no setting inner.shard; did you mean OURO_INNER__SHARDS?"),
        ("OURO_OUTER__THREADS", "there is no setting outer.threads"),
    ] {
        let error = variables([(name, "3")]).load::<SampleSettings>().expect_err("refused");
        assert_eq!(error.to_string(), format!("{name}: {want}"));
    }
    let sources = variables([("OURO_WEATHER", "fine"), ("OURO_GRACE", "2s")]);
    assert_eq!(sources.load::<SampleSettings>().expect("loads").grace, Duration::from_secs(2));
    assert_eq!(sources.warnings(), ["OURO_WEATHER is not used: there is no setting weather"]);
}

#[test]
fn a_small_size_needs_a_unit() {
    for (size, is_valid) in
        [("4", false), ("'999'", false), ("'1.5'", false), ("4B", true), ("1000", true), ("0", true)]
    {
        let (_dir, path) = write_file("s.yaml", &format!("{{size: {size}, listen: '4', inner: {{shards: 4}}}}"));
        match SettingsSources::default().with_file(Some(&path)).load::<SampleSettings>() {
            Ok(_) => assert!(is_valid, "{size}"),
            Err(error) => assert!(!is_valid && error.to_string().contains("without a unit"), "{error}"),
        }
    }
}

#[test]
fn errors_for_bad_variables_show_the_default() {
    for (variable, words) in [
        (("OURO_INNER__SHARDS", "many"), &["inner.shards", "OURO_INNER__SHARDS=\"many\"", "u32", "default is 0"][..]),
        (("OURO_GRACE", "5 parsecs"), &["grace", "OURO_GRACE=\"5 parsecs\"", "not a duration", "\"1s\""]),
        (("OURO_INNER", "3"), &["(OURO_INNER)", "a section with the keys shards"]),
    ] {
        let error = variables([variable]).load::<SampleSettings>().expect_err("refused").to_string();
        assert!(words.iter().all(|word| error.contains(word)), "{error}");
    }
    let error = SettingsSources::default()
        .with_flag("grace", Some("x".into()))
        .load::<SampleSettings>()
        .expect_err("refused")
        .to_string();
    assert!(error.contains("from the command line: \"x\""), "{error}");
}

#[test]
fn empty_sections_are_ignored() {
    let text = "inner:\nwindow:\ngrace: 5s\n";
    let (_dir, path) = write_file("s.yaml", text);
    let loaded: SampleSettings = SettingsSources::default().with_file(Some(&path)).load().expect("loads");
    assert_eq!((loaded.inner, loaded.window, loaded.grace), (SampleSection::default(), None, Duration::from_secs(5)));
    for text in ["", "# nothing\n", "---\n"] {
        let (_dir, path) = write_file("s.yaml", text);
        assert_eq!(
            SettingsSources::default().with_file(Some(&path)).load::<SampleSettings>().expect("loads"),
            SampleSettings::default(),
            "{text:?}"
        );
    }
    #[derive(Debug, Default, Serialize, serde::Deserialize)]
    #[serde(default)]
    struct Tenants {
        limits: SampleSettings,
        tenants: std::collections::BTreeMap<String, toml::Table>,
        limit_templates: std::collections::BTreeMap<String, toml::Table>,
    }
    let owners = "\n  a:\n  b:\n    inner:\n    grace: 1s\n";
    let (_dir, path) = write_file("s.yaml", &format!("limits:\ntenants:{owners}limit_templates:{owners}"));
    let loaded: Tenants = SettingsSources::default().with_file(Some(&path)).load().expect("loads");
    assert_eq!((loaded.tenants["a"].len(), loaded.tenants["b"].len()), (0, 1));
    assert_eq!(loaded.limit_templates, loaded.tenants);
}

#[test]
fn repeated_sections_are_rejected() {
    for (name, text, words) in [
        ("s.yaml", "inner:\n  shards: 3\ngrace: 5s\ninner:\n  shards: 4\n", &["`inner`", "line 1", "line 4"][..]),
        ("s.yaml", "inner: {shards: 3, shards: 4}\n", &["shards"]),
        ("s.toml", "[inner]\nshards = 3\n[inner]\nshards = 4\n", &["inner", "line 3"]),
    ] {
        let (_dir, path) = write_file(name, text);
        let error = SettingsSources::default()
            .with_file(Some(&path))
            .load::<SampleSettings>()
            .expect_err("refused")
            .to_string();
        assert!(words.iter().chain(&[name]).all(|word| error.contains(word)), "{error}");
    }
}

#[test]
fn rendered_settings_load_again() {
    let text = render_toml(&SampleSettings::default());
    let (_dir, path) = write_file("s.toml", &text);
    assert_eq!(
        SettingsSources::default().with_file(Some(&path)).load::<SampleSettings>().expect("loads"),
        SampleSettings::default()
    );
}
