//! Finds the ids in a title that masking has missed, because they have no digit.

use line_reading::WILDCARD;
use std::ops::Range;

const MIN_ID_BYTES: usize = 8;
const MAX_IDS: usize = 4;

/// A title in which a word that may be an id is masked.
pub struct MaskedTitle {
    pub title: String,
    /// Otherwise the word is an id only if other lines have this title.
    pub is_certain: bool,
}

/// Returns a title for each word that may be an id. If there are several, the first has all of them masked.
pub fn mask_possible_ids(title: &str) -> Vec<MaskedTitle> {
    let mut ids = Vec::new();
    let mut titles = Vec::new();
    let mut start = 0;
    for word in title.as_bytes().split(|byte| !byte.is_ascii_alphabetic() && !matches!(byte, b'-' | b'_')) {
        let place = start..start + word.len();
        start = place.end + 1;
        if word.len() < MIN_ID_BYTES || ids.len() == MAX_IDS {
            continue;
        }

        let has_place = is_place_of_id(&title[..place.start], &title[place.end..]);
        let is_random = has_random_case(word);
        if has_place || is_random {
            let title = mask_places(title, std::slice::from_ref(&place));
            titles.push(MaskedTitle { title, is_certain: has_place && is_random });
            ids.push(place);
        }
    }

    if ids.len() > 1 {
        let is_certain = titles.iter().all(|masked| masked.is_certain);
        titles.insert(0, MaskedTitle { title: mask_places(title, &ids), is_certain });
    }
    titles
}

/// Matches `[…]` and `request_id=…`.
fn is_place_of_id(before: &str, after: &str) -> bool {
    let name = before.trim_end_matches([' ', '=', ':', '"']).as_bytes();
    (before.ends_with('[') && after.starts_with(']'))
        || matches!(name, [.., b' ' | b'_' | b'-' | b'.' | b'"', b'i', b'd'] | [.., b'I', b'd' | b'D'])
}

/// Names such as `HttpClientPool` have fewer capitals, and those such as `SSLSocket` change their case less often.
fn has_random_case(word: &[u8]) -> bool {
    let capitals = word.iter().filter(|byte| byte.is_ascii_uppercase()).count();
    let rises = word.windows(2).filter(|pair| pair[0].is_ascii_lowercase() && pair[1].is_ascii_uppercase());
    3 * capitals >= word.len() && rises.count() >= 2
}

fn mask_places(title: &str, places: &[Range<usize>]) -> String {
    let mut masked = title.to_owned();
    for place in places.iter().rev() {
        masked.replace_range(place.clone(), WILDCARD);
    }
    masked
}
