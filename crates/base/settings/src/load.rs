//! Merges the settings sources. Errors name the source and the key.

use crate::env_variables::{self, EnvVariable, variable_name};
use crate::error::SettingsError;
use crate::excerpt::SettingsExcerpt;
use crate::file;
use crate::memory_limit;
use crate::nearest_key::{find_nearest, list_keys};
use crate::secrets::may_quote;
use crate::value_deserializer::ValueDeserializer;
use figment::error::{Actual, Kind};
use figment::providers::Serialized;
use figment::value::{Dict, Map, Value};
use figment::{Figment, Metadata, Profile, Provider};
use model::lock;
use serde::{Serialize, de::DeserializeOwned};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

/// The sources of settings besides the defaults, weakest first: file, environment, flags.
#[derive(Debug, Clone, Default)]
pub struct SettingsSources {
    settings_file: Option<PathBuf>,
    /// The keys of the file that `replacement` stands in for.
    replaced_keys: &'static [&'static str],
    replacement: SettingsExcerpt,
    /// What the process has started from, if `settings_file` was refused.
    fallback: Option<Arc<FallbackSources>>,
    /// The top-level keys that the file may have. If empty, each load decides.
    known_sections: Vec<String>,
    env_variables: Vec<EnvVariable>,
    flags: Vec<(String, String)>,
    /// Whether the process runs a single service. Its memory is then divided between fewer parts.
    single_service: bool,
    /// Warnings of all loads, without duplicates.
    warnings: Arc<Mutex<BTreeSet<String>>>,
}

#[derive(Debug)]
struct FallbackSources {
    description: String,
    sources: SettingsSources,
}

/// The settings of one source.
struct SourceLayer {
    /// The variable or flag with its value, or the path of the file.
    name: String,
    settings: Dict,
}

impl Provider for SourceLayer {
    fn metadata(&self) -> Metadata {
        Metadata::named(self.name.clone())
    }

    fn data(&self) -> Result<Map<Profile, Dict>, figment::Error> {
        Ok(Profile::Default.collect(self.settings.clone()))
    }
}

impl SettingsSources {
    /// Reads a settings file: TOML or YAML, by its extension.
    pub fn with_file(mut self, path: Option<&Path>) -> SettingsSources {
        self.settings_file = path.map(Path::to_owned);
        self
    }

    /// The path of the settings file, if there is one.
    pub fn file_path(&self) -> Option<&Path> {
        self.settings_file.as_deref()
    }

    /// Takes these dotted keys from `excerpt` instead of the settings file.
    pub fn with_replaced_keys(mut self, keys: &'static [&'static str], excerpt: SettingsExcerpt) -> SettingsSources {
        self.replaced_keys = keys;
        self.replacement = excerpt;
        self
    }

    /// Reads these dotted keys of the settings file, with its replacements. Empty without a file.
    ///
    /// # Errors
    /// The file cannot be read or parsed.
    pub fn read_excerpt(&self, keys: &[&str]) -> Result<SettingsExcerpt, SettingsError> {
        let settings = self.file_path().map(|path| self.read_file(path)).transpose()?;
        Ok(SettingsExcerpt::select(settings.unwrap_or_default(), keys))
    }

    fn read_file(&self, path: &Path) -> Result<Dict, SettingsError> {
        let mut settings = file::read_file(path)?;
        self.replacement.replace_keys(self.replaced_keys, &mut settings);
        Ok(settings)
    }

    /// Records that the process starts from other sources. Loads still read the settings file, which may be corrected.
    pub fn with_fallback_in_use(mut self, description: String, sources: SettingsSources) -> SettingsSources {
        self.fallback = Some(Arc::new(FallbackSources { description, sources }));
        self
    }

    /// Makes all loads refuse a file with top-level keys that `all_settings` lacks. A load of some sections would take a
    /// misspelled one for absent, and apply its defaults.
    pub fn with_sections_of(mut self, all_settings: &dyn erased_serde::Serialize) -> SettingsSources {
        self.known_sections = to_sections(all_settings).unwrap_or_default().into_keys().collect();
        self
    }

    /// The description of the fallback from which the process has started.
    pub fn fallback_in_use(&self) -> Option<&str> {
        self.fallback.as_ref().map(|fallback| fallback.description.as_str())
    }

    /// The sources from which the process has started.
    pub fn at_start(&self) -> SettingsSources {
        self.fallback.as_ref().map_or(self, |fallback| &fallback.sources).clone()
    }

    /// Reads environment variables named `OURO_KEY`, with `__` between the parts of a key.
    pub fn with_environment(self) -> SettingsSources {
        // Ignores variables that are not UTF-8.
        self.with_variables(
            std::env::vars_os().filter_map(|(k, v)| Some((k.into_string().ok()?, v.into_string().ok()?))),
        )
    }

    /// Uses these variables instead of the environment.
    pub fn with_variables(mut self, all: impl IntoIterator<Item = (String, String)>) -> SettingsSources {
        self.env_variables = env_variables::select_settings(all);
        self
    }

    /// Adds a command-line value for a dotted key.
    pub fn with_flag(mut self, key: &str, value: Option<String>) -> SettingsSources {
        self.flags.extend(value.map(|value| (key.to_owned(), value)));
        self
    }

    /// Says whether the process runs a single service: defaults that depend on the memory are then twice as large.
    pub fn for_single_service(mut self, single_service: bool) -> SettingsSources {
        self.single_service = single_service;
        self
    }

    /// Warnings of all loads so far: variables that match no setting.
    pub fn warnings(&self) -> Vec<String> {
        lock(&self.warnings).iter().cloned().collect()
    }

    /// Loads settings over their defaults.
    ///
    /// # Errors
    /// A source cannot be read or has an unknown key or an invalid value. The text names all of them.
    pub fn load<T: Default + Serialize + DeserializeOwned>(&self) -> Result<T, SettingsError> {
        self.load_over(&T::default())
    }

    /// Loads settings over the given defaults. Errors are those of [`SettingsSources::load`].
    pub fn load_over<T: Serialize + DeserializeOwned>(&self, defaults: &T) -> Result<T, SettingsError> {
        let (settings, defaults) =
            self.merge_with_defaults(defaults, &|settings| deserialize_settings::<T>(settings).err())?;
        deserialize_settings(&settings)
            .map_err(|error| SettingsError::Invalid { why: describe_errors(*error, &defaults) })
    }

    /// Merges all sources over the defaults; returns the result and the defaults. `fault` validates settings.
    fn merge_with_defaults(
        &self,
        defaults: &dyn erased_serde::Serialize,
        fault: &FindFault<'_>,
    ) -> Result<(Figment, Dict), SettingsError> {
        let defaults = to_sections(defaults)?;
        let begin = Figment::from(Serialized::defaults(&defaults));
        let given = self.merge_sources(&begin, &defaults, fault)?;
        // An invalid limit is reported later, together with the other errors.
        let memory = given.extract_inner("memory.limit").unwrap_or_default();
        Ok((memory_limit::scale_defaults(begin, memory, self.single_service).merge(given), defaults))
    }

    /// Merges the file, the environment and the flags.
    fn merge_sources(&self, begin: &Figment, defaults: &Dict, fault: &FindFault<'_>) -> Result<Figment, SettingsError> {
        let mut figment = Figment::new();
        if let Some(path) = &self.settings_file {
            let mut settings = self.read_file(path)?;
            file::remove_empty_sections(&mut settings, defaults);
            self.check_sections(&settings, path)?;
            figment = figment.merge(SourceLayer { name: format!("in {}", path.display()), settings });
        }
        for variable in &self.env_variables {
            if let Some(layer) = self.variable_layer(variable, begin, defaults, fault) {
                figment = figment.merge(layer);
            }
        }
        for (key, value) in &self.flags {
            let settings = EnvVariable { name: variable_name(key), value: value.clone() }.parse_value()[1].clone();
            figment = figment.merge(SourceLayer { name: format!("from the command line: {value:?}"), settings });
        }
        Ok(figment)
    }

    fn check_sections(&self, settings: &Dict, path: &Path) -> Result<(), SettingsError> {
        let known = &self.known_sections;
        let Some(name) = settings.keys().find(|name| !known.is_empty() && !known.contains(name)) else { return Ok(()) };
        let hint = find_nearest(name, known).map(|key| format!("; did you mean `{key}`?")).unwrap_or_default();
        Err(SettingsError::Invalid {
            why: format!("unknown field `{}` (in {}){hint}", crate::redact_key(name), path.display()),
        })
    }

    /// Converts a variable to a layer. If there is no such setting, adds a warning and returns `None`.
    fn variable_layer(
        &self,
        variable: &EnvVariable,
        begin: &Figment,
        defaults: &Dict,
        fault: &FindFault<'_>,
    ) -> Option<SourceLayer> {
        let name = match may_quote(&variable.key(), &variable.value) {
            true => format!("{}={:?}", variable.name, variable.value),
            false => variable.name.clone(),
        };
        let [read, text] = variable.parse_value().map(|settings| SourceLayer { name: name.clone(), settings });
        let fault_of = |layer: &SourceLayer| {
            let settings = layer.settings.clone();
            fault(&begin.clone().merge(SourceLayer { name: String::new(), settings }))
        };
        match fault_of(&read) {
            // The limits of a tenant get their types later. They are those of `limits`.
            None if variable.limit_key().is_some_and(|key| is_text_setting(&key, &variable.value, begin, fault)) => {
                Some(text)
            }
            None => Some(read),
            Some(error) if (*error).clone().into_iter().any(|e| matches!(e.kind, Kind::UnknownField(..))) => {
                self.warn_of_unknown(variable, defaults);
                None
            }
            // A text value can look like a number.
            Some(error) if expects_text(&error, &variable.key()) || fault_of(&text).is_none() => Some(text),
            Some(_) => Some(read),
        }
    }

    fn warn_of_unknown(&self, variable: &EnvVariable, known: &Dict) {
        let mut text = format!("{} is not used: there is no setting {}", variable.name, variable.key());
        if let Some(key) = find_nearest(&variable.key(), &list_keys(known)) {
            text.push_str(&format!("; did you mean {}?", variable_name(key)));
        }
        lock(&self.warnings).insert(text);
    }
}

fn to_sections(settings: &dyn erased_serde::Serialize) -> Result<Dict, SettingsError> {
    let value = Value::serialize(settings).map_err(|why| SettingsError::Invalid { why: why.to_string() })?;
    Ok(value.into_dict().unwrap_or_default())
}

/// Validates settings. A trait object, because generic code would be compiled again for each settings type.
type FindFault<'f> = dyn Fn(&Figment) -> Option<Box<figment::Error>> + 'f;

/// Whether `value` looks like another type, but the setting needs a string.
fn is_text_setting(key: &str, value: &str, begin: &Figment, fault: &FindFault<'_>) -> bool {
    let [settings, _] = EnvVariable { name: variable_name(key), value: value.to_owned() }.parse_value();
    fault(&begin.clone().merge(SourceLayer { name: String::new(), settings }))
        .is_some_and(|error| expects_text(&error, key))
}

fn expects_text(error: &figment::Error, key: &str) -> bool {
    matches!(&error.kind, Kind::InvalidType(_, expected) if expected.contains("string")) && error.path.join(".") == key
}

fn deserialize_settings<T: DeserializeOwned>(settings: &Figment) -> Result<T, Box<figment::Error>> {
    let value = settings.find_value("").map_err(Box::new)?;
    T::deserialize(ValueDeserializer(&value)).map_err(|error| Box::new(with_source(*error.0, settings)))
}

/// Adds the source of the wrong value. For an unknown or missing key this is the source of its section.
fn with_source(mut error: figment::Error, settings: &Figment) -> figment::Error {
    let path = |length: usize| error.path[..length].join(".");
    error.metadata = (1..=error.path.len()).rev().find_map(|length| settings.find_metadata(&path(length))).cloned();
    error
}

/// One line per error: `limits.shards: invalid type: … (in ouro.yaml); the default is 1`.
fn describe_errors(error: figment::Error, defaults: &Dict) -> String {
    let lines = error.into_iter().map(|e| {
        let key = if e.path.is_empty() { String::new() } else { format!("{}: ", crate::redact_key(&e.path.join("."))) };
        let place = e.metadata.as_ref().map_or(String::new(), |m| format!(" ({})", m.name));
        let hint = match &e.kind {
            Kind::UnknownField(name, known) => {
                let known: Vec<String> = known.iter().map(|key| (*key).to_owned()).collect();
                find_nearest(name, &known).map(|key| format!("; did you mean `{key}`?"))
            }
            _ => describe_default(defaults, &e.path).map(|default| format!("; the default is {default}")),
        };
        let what = match &e.kind {
            Kind::InvalidType(found, expected) | Kind::InvalidValue(found, expected)
                if !may_quote(&e.path.join("."), &found.to_string()) =>
            {
                let needs_quotes = expected.contains("string") && !matches!(found, Actual::Map | Actual::Seq);
                format!("expected {expected}{}", if needs_quotes { "; put the value in quotes" } else { "" })
            }
            Kind::InvalidType(found, expected) if expected.starts_with("struct ") => {
                format!("invalid type: found {found}, expected a section")
            }
            kind => kind.to_string(),
        };
        format!("{key}{what}{place}{}", hint.unwrap_or_default())
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// Formats the default value as an example. For a section, lists its keys.
fn describe_default(defaults: &Dict, path: &[String]) -> Option<String> {
    let (last, sections) = path.split_last()?;
    let mut section = defaults;
    for name in sections {
        section = section.get(name)?.as_dict()?;
    }
    match section.get(last)? {
        Value::String(_, text) => Some(format!("{text:?}")),
        Value::Num(_, number) => number.to_u128().map(|n| n.to_string()).or(number.to_f64().map(|n| n.to_string())),
        Value::Bool(_, truth) => Some(truth.to_string()),
        Value::Dict(_, inner) => {
            let keys = inner.keys().map(String::as_str).collect::<Vec<_>>();
            (!keys.is_empty()).then(|| format!("a section with the keys {}", keys.join(", ")))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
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
            ("grace: 5 parsecs\n", &["grace", "5 parsecs", "s.yaml"][..]),
            ("inner:\n  shard: 3\n", &["shard", "shards", "s.yaml"]),
            ("inner:\n  shards: many\n", &["inner.shards", "many", "s.yaml"]),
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
    fn unknown_variables_cause_warnings() {
        let all =
            [("OURO_INNER__SHARD", "3"), ("OURO_INNER_SHARDS", "3"), ("OURO_WEATHER", "fine"), ("OURO_GRACE", "2s")];
        let sources = variables(all);
        assert_eq!(sources.load::<SampleSettings>().expect("loads").grace, Duration::from_secs(2));
        assert_eq!(
            sources.warnings(),
            [
                "OURO_INNER_SHARDS is not used: there is no setting inner_shards; did you mean OURO_INNER__SHARDS?",
                "OURO_INNER__SHARD is not used: there is no setting inner.shard; did you mean OURO_INNER__SHARDS?",
                "OURO_WEATHER is not used: there is no setting weather",
            ]
        );
    }

    #[test]
    fn errors_for_bad_variables_show_the_default() {
        for (variable, words) in [
            (
                ("OURO_INNER__SHARDS", "many"),
                &["inner.shards", "OURO_INNER__SHARDS=\"many\"", "u32", "default is 0"][..],
            ),
            (("OURO_GRACE", "5 parsecs"), &["grace", "OURO_GRACE=\"5 parsecs\"", "not a duration", "\"1s\""]),
            (("OURO_INNER", "3"), &["OURO_INNER=\"3\"", "a section with the keys shards"]),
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
        assert_eq!(
            (loaded.inner, loaded.window, loaded.grace),
            (SampleSection::default(), None, Duration::from_secs(5))
        );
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
        }
        let (_dir, path) = write_file("s.yaml", "limits:\ntenants:\n  a:\n  b:\n    inner:\n    grace: 1s\n");
        let loaded: Tenants = SettingsSources::default().with_file(Some(&path)).load().expect("loads");
        assert_eq!((loaded.tenants["a"].len(), loaded.tenants["b"].len()), (0, 1));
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
}
