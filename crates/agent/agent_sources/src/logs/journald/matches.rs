//! The key `matches`, which selects entries by their fields.

use super::fields::JournaldEntry;
use std::collections::BTreeMap;
use std::str::FromStr;

/// As in `journalctl`, an entry must match for each name, and one of the values of a name is enough.
#[derive(Debug, Clone, Default)]
pub struct FieldMatches(BTreeMap<String, Vec<String>>);

impl FieldMatches {
    pub fn accepts(&self, entry: &JournaldEntry) -> bool {
        self.0.values().all(|wanted| wanted.iter().any(|wanted| entry.fields.iter().any(|field| **field == **wanted)))
    }
}

impl FromStr for FieldMatches {
    type Err = String;

    fn from_str(text: &str) -> Result<FieldMatches, String> {
        let is_name_byte = |byte: u8| byte.is_ascii_uppercase() || byte.is_ascii_digit() || byte == b'_';
        let mut matches = FieldMatches::default();
        for field in text.split_whitespace() {
            let name = field.split_once('=').map(|(name, _)| name);
            let name = name.filter(|name| !name.is_empty() && name.bytes().all(is_name_byte));
            let name =
                name.ok_or_else(|| format!("expected FIELD=value with a name in upper case, found {field:?}"))?;
            matches.0.entry(name.to_owned()).or_default().push(field.to_owned());
        }
        Ok(matches)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_all_required_and_values_are_alternatives() {
        let entry = JournaldEntry { time: 0, fields: vec!["A=1".into(), "B=2".into()] };
        for (text, is_accepted) in [("", true), ("A=1 B=2", true), ("A=0 A=1", true), ("A=1 B=1", false), ("C=", false)]
        {
            assert_eq!(text.parse::<FieldMatches>().unwrap().accepts(&entry), is_accepted, "{text}");
        }
        for text in ["A=1 + B=2", "a=1", "=1", "A"] {
            assert!(text.parse::<FieldMatches>().is_err(), "{text}");
        }
    }
}
