//! What the words of a message's title say about its level and kind. Titles repeat, so the results are kept.

use crate::format_table::FORMATS;
use crate::severity::LineSeverity;
use hashbrown::HashMap;
use regex::Regex;
use std::borrow::Cow;
use std::sync::LazyLock;
use wire::discover::level_in_text;

/// Titles have up to about 300 bytes.
const MAX_KNOWN_TITLES: usize = 4096;

static DENIED_ERROR: LazyLock<Regex> = LazyLock::new(|| {
    let by_word = r"\b(no|without( an| any)?) (fatal )?error\b";
    let by_count = r"(^|[,:(] ?)0 error\b|\berror[ _]count[ :=]+0([\s,;)]|\.?$)";
    Regex::new(&format!("(?i-u){by_word}|{by_count}")).expect("a valid expression")
});

/// Returns the rest of a line that has phrases such as `without error` or `error count 0`.
pub fn remove_denied_errors(line: &str) -> Option<String> {
    match DENIED_ERROR.replace_all(line, " ") {
        Cow::Owned(rest) => Some(rest),
        Cow::Borrowed(_) => None,
    }
}

#[derive(Debug, Clone, Copy)]
pub struct TitleSigns {
    /// The level that the line or the header of its title states.
    pub level: Option<LineSeverity>,
    /// Whether a phrase in it may decide the kind or the severity.
    pub is_notable: bool,
    /// Without a stated level, that of a word in it.
    pub word_level: Option<LineSeverity>,
}

impl TitleSigns {
    pub fn is_empty(&self) -> bool {
        self.level.is_none() && !self.is_notable && self.word_level.is_none()
    }

    pub fn read(title: &str, stated: Option<LineSeverity>) -> TitleSigns {
        let level = stated.or_else(|| LineSeverity::of_header(title));
        TitleSigns {
            level,
            is_notable: matches!(level, None | Some(LineSeverity::Error)) && FORMATS.notable.is_match(title.as_bytes()),
            word_level: if level.is_none() { level_in_text(title).map(LineSeverity::from) } else { None },
        }
    }
}

/// The titles of recent lines without a stated level.
#[derive(Debug, Default)]
pub struct KnownTitles(HashMap<String, TitleSigns>);

impl KnownTitles {
    pub fn find_signs(&mut self, title: &str, stated: Option<LineSeverity>) -> TitleSigns {
        if stated.is_some() {
            return TitleSigns::read(title, stated);
        }
        if self.0.len() == MAX_KNOWN_TITLES {
            self.0.clear();
        }
        *self.0.entry_ref(title).or_insert_with(|| TitleSigns::read(title, None))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stated_level_wins_over_a_known_title_and_titles_are_bounded() {
        let mut titles = KnownTitles::default();
        for stated in [None, Some(LineSeverity::Debug), None] {
            assert_eq!(titles.find_signs("WARN slow", stated).level, stated.or(Some(LineSeverity::Warning)));
        }
        for number in 0..MAX_KNOWN_TITLES {
            titles.find_signs(&number.to_string(), None);
        }
        assert!(titles.0.len() < MAX_KNOWN_TITLES);
    }
}
