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

/// The key that the name of a variable can hardly be anything but a mistake for. `name` has no prefix, and is in lower
/// case. This is stricter than [`find_nearest`], since scripts and clients have variables such as `OURO_URL`.
pub fn find_misspelled<'k>(name: &str, keys: &'k [String]) -> Option<&'k str> {
    let name = name.replace(['.', '-'], "_");
    // One edit turns a short word into another one.
    let max_edits = if name.len() < 8 { 1 } else { 2usize.max(name.len() / 8) };
    let rank = |key: &String| {
        let key = key.replace('.', "_");
        let edits = strsim::osa_distance(&name, &key);
        let lacks_section = name.contains('_') && key.ends_with(&format!("_{name}"));
        let has_suffix = name.starts_with(&format!("{key}_"));
        (edits <= max_edits || lacks_section || has_suffix).then_some(edits)
    };
    keys.iter().filter_map(|key| Some((rank(key)?, key.as_str()))).min().map(|(_, key)| key)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn near_misses_differ_from_the_variables_of_other_programs() {
        let keys = ["access.mode", "data", "limits.max_series", "objects.url", "tenants", "web.notice"];
        let keys = keys.map(str::to_owned);
        for name in ["access_mode", "acess_mode", "access-mdoe", "max_series", "data_dir", "tenants_a_shards"] {
            assert!(find_misspelled(name, &keys).is_some(), "{name}");
        }
        for name in ["url", "path", "version", "web_dist", "seeds"] {
            assert_eq!(find_misspelled(name, &keys), None, "{name}");
        }
    }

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
