//! Suggests the settings key for a misspelled one.

use figment::value::{Dict, Value};

/// All keys below `section` that have a value, with dots between their parts.
pub fn list_keys(section: &Dict) -> Vec<String> {
    let mut keys = Vec::new();
    for (name, value) in section {
        match value {
            Value::Dict(_, inner) if !inner.is_empty() => {
                keys.extend(self::list_keys(inner).into_iter().map(|key| format!("{name}.{key}")));
            }
            _ => keys.push(name.clone()),
        }
    }
    keys
}

/// Returns the end of an error about an unknown key, such as "; did you mean `grace`?".
pub fn suggest_key(name: &str, known: &[String]) -> Option<String> {
    match name.split_once('.') {
        Some((section, _)) if known.iter().any(|key| key == section) => {
            Some(format!("; did you mean a key inside the section `{section}`?"))
        }
        _ => find_nearest(name, known).map(|key| format!("; did you mean `{key}`?")),
    }
}

/// The most similar key, if one is similar enough. Dots and underscores are equivalent, and a key may lack its
/// sections.
pub fn find_nearest<'k>(wanted: &str, keys: &'k [String]) -> Option<&'k str> {
    let plain = |key: &str| key.to_ascii_lowercase().replace('.', "_");
    let wanted = plain(wanted);
    let distances = keys.iter().map(|key| {
        let key = plain(key);
        if key.ends_with(&format!("_{wanted}")) { 1 } else { strsim::levenshtein(&wanted, &key) }
    });
    let (distance, key) = distances.zip(keys).min_by_key(|(distance, _)| *distance)?;
    (distance <= 2usize.max(wanted.len() / 5)).then_some(key.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn misspelled_keys_are_found() {
        let keys = ["data", "limits.max_series", "limits.shards", "log.level"].map(str::to_owned);
        for (wanted, want) in [
            ("limit.max_serie", Some("limits.max_series")),
            ("limits_max_series", Some("limits.max_series")),
            ("max_series", Some("limits.max_series")),
            ("log.lvel", Some("log.level")),
            ("datas", Some("data")),
            ("distributor.something", None),
            ("x", None),
        ] {
            assert_eq!(find_nearest(wanted, &keys), want, "{wanted}");
        }
    }
}
