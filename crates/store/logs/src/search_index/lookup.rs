//! Finds the pages in which a condition may hold.

use super::terms::{
    ANY_STRIPE, GRAM_BYTES, HEX_PIECE_DIGITS, IndexContents, IndexKey, KeyKind, MAX_HEX_DIGITS, RANDOM_WORD_STRIDE,
    TextTerm, fold_case, visit_terms,
};
use super::{STRIPES, short_ids, stripe_of};
use crate::column::form::parse_hex32;
use crate::error::LogStoreError;
use log_columns::{RequiredText, TextCondition};

/// The rest of a longer search text rules out nothing more.
const MAX_LOOKED_UP_BYTES: usize = 256;

/// The index of one row group.
pub trait IndexAccess {
    fn contents(&self) -> IndexContents;

    fn may_have_key(&mut self, key: u64) -> Result<bool, LogStoreError>;

    /// Clears the flags of the pages that lack an id of the pool.
    fn keep_pages_with_id(&mut self, id: u128, pages: &mut [bool]) -> Result<(), LogStoreError>;

    /// Whether a label of a selected stream contains a text.
    fn is_in_streams(&self, text: &str) -> bool;
}

/// A condition in terms of keys.
#[derive(Debug)]
pub enum KeyTest {
    Key(IndexKey),
    /// A key that is stored for any stripe.
    GroupKey(IndexKey),
    PooledId(u128),
    /// There is a run of more hexadecimal digits than this, whose key says nothing about its parts.
    LongerHexRun(usize),
    HasKind(KeyKind),
    LacksKind(KeyKind),
    InStreams(String),
    All(Vec<KeyTest>),
    Any(Vec<KeyTest>),
}

impl KeyTest {
    /// Returns `None` if the index cannot rule out any row.
    pub fn new(condition: &TextCondition) -> Option<KeyTest> {
        match condition {
            TextCondition::Has(required) => {
                let in_streams = required.may_be_in_stream.then(|| KeyTest::InStreams(required.text.clone()));
                Some(KeyTest::Any(in_streams.into_iter().chain([KeyTest::of_text(required)?]).collect()))
            }
            TextCondition::All(parts) => KeyTest::all(parts.iter().filter_map(KeyTest::new)),
            TextCondition::Any(parts) => parts.iter().map(KeyTest::new).collect::<Option<_>>().map(KeyTest::Any),
        }
    }

    fn all(parts: impl IntoIterator<Item = KeyTest>) -> Option<KeyTest> {
        Some(Vec::from_iter(parts)).filter(|parts| !parts.is_empty()).map(KeyTest::All)
    }

    fn of_text(required: &RequiredText) -> Option<KeyTest> {
        let mut text = Vec::new();
        fold_case(required.text.as_bytes(), &mut text);
        // An escape such as `\b` puts a hexadecimal digit next to a run, so only a text that is one run counts as whole.
        let whole = required.is_whole.then_some(0..text.len());
        let has_whole_words =
            required.is_whole && text.len() <= MAX_LOOKED_UP_BYTES && text.iter().all(u8::is_ascii_graphic);
        text.truncate(MAX_LOOKED_UP_BYTES);

        let mut tests = Vec::new();
        visit_terms(&text, |term| match term {
            TextTerm::Word(word) => {
                tests.extend(KeyTest::of_word(word).into_iter().chain(KeyTest::of_short_id(word, has_whole_words)))
            }
            TextTerm::HexRun(run) => tests.push(KeyTest::of_hex_run(&text[run.clone()], whole == Some(run))),
            TextTerm::Uuid(id) => tests.push(KeyTest::of_id(id)),
            TextTerm::Address(address) => tests.push(KeyTest::Key(IndexKey::new(KeyKind::Address, address))),
        });
        KeyTest::all(tests)
    }

    fn of_word(word: &[u8]) -> Option<KeyTest> {
        let grams = |kind| word.windows(GRAM_BYTES).map(move |gram| IndexKey::of_gram(kind, gram));
        let in_plain_word = KeyTest::all(grams(KeyKind::Gram).flatten().map(KeyTest::Key))?;
        let in_random_word = KeyTest::All(vec![
            KeyTest::Key(IndexKey::new(KeyKind::RandomWord, &[])),
            KeyTest::at_any_offset(grams(KeyKind::RandomGram), RANDOM_WORD_STRIDE),
        ]);
        Some(KeyTest::Any(vec![in_plain_word, in_random_word]))
    }

    fn of_short_id(word: &[u8], is_whole: bool) -> Option<KeyTest> {
        let (key, if_hidden) = short_ids::keys_to_look_up(word)?;
        let mut places = vec![KeyTest::LacksKind(KeyKind::ShortId), KeyTest::Key(key)];
        places.extend((!is_whole).then(|| KeyTest::All(if_hidden.map(KeyTest::GroupKey).collect())));
        Some(KeyTest::Any(places))
    }

    fn of_hex_run(run: &[u8], is_whole: bool) -> KeyTest {
        let mut places = Vec::new();
        if !is_whole {
            places.push(KeyTest::LongerHexRun(run.len()));
        }
        if run.len() <= MAX_HEX_DIGITS {
            places.push(parse_hex32(run).map_or(KeyTest::Key(IndexKey::new(KeyKind::HexRun, run)), KeyTest::of_id));
        }
        if !is_whole || run.len() > MAX_HEX_DIGITS {
            let pieces = run.windows(HEX_PIECE_DIGITS).map(|piece| Some(IndexKey::new(KeyKind::HexPiece, piece)));
            let in_long_run = KeyTest::at_any_offset(pieces, HEX_PIECE_DIGITS);
            places.push(KeyTest::All(vec![KeyTest::HasKind(KeyKind::HexPiece), in_long_run]));
        }
        KeyTest::Any(places)
    }

    fn of_id(id: u128) -> KeyTest {
        let [low, high] = IndexKey::of_id_halves(id);
        let in_text = KeyTest::All(vec![KeyTest::GroupKey(low), KeyTest::Key(high)]);
        let in_pool = KeyTest::All(vec![KeyTest::GroupKey(IndexKey::of_pooled_id(id)), KeyTest::PooledId(id)]);
        KeyTest::Any(vec![in_text, in_pool])
    }

    /// The index has every `stride`th of these keys, beginning with an unknown one.
    fn at_any_offset(keys: impl Iterator<Item = Option<IndexKey>> + Clone, stride: usize) -> KeyTest {
        let from =
            |offset| KeyTest::All(keys.clone().skip(offset).step_by(stride).flatten().map(KeyTest::Key).collect());
        KeyTest::Any((0..stride).map(from).collect())
    }

    /// Clears the flags of the pages in which no row passes.
    pub fn keep_pages(&self, index: &mut dyn IndexAccess, pages: &mut [bool]) -> Result<(), LogStoreError> {
        if !pages.contains(&true) {
            return Ok(());
        }
        let contents = index.contents();
        match self {
            KeyTest::Key(key) if contents.has(key.kind) => keep_stripes(*key, index, pages)?,
            KeyTest::GroupKey(key) if contents.has(key.kind) && index.may_have_key(key.hash | ANY_STRIPE as u64)? => {}
            KeyTest::PooledId(id) => index.keep_pages_with_id(*id, pages)?,
            KeyTest::LongerHexRun(len) if usize::from(contents.longest_hex_run) > *len => {}
            KeyTest::HasKind(kind) if contents.has(*kind) => {}
            KeyTest::LacksKind(kind) if !contents.has(*kind) => {}
            KeyTest::InStreams(text) if index.is_in_streams(text) => {}
            KeyTest::All(parts) => parts.iter().try_for_each(|part| part.keep_pages(index, pages))?,
            KeyTest::Any(parts) => {
                let mut ruled_out = pages.to_vec();
                for part in parts {
                    let mut kept = ruled_out.clone();
                    part.keep_pages(index, &mut kept)?;
                    clear_flags(&mut ruled_out, &kept);
                }
                clear_flags(pages, &ruled_out);
            }
            _ => pages.fill(false),
        }
        Ok(())
    }
}

fn clear_flags(flags: &mut [bool], cleared: &[bool]) {
    flags.iter_mut().zip(cleared).for_each(|(flag, is_cleared)| *flag &= !is_cleared);
}

fn keep_stripes(key: IndexKey, index: &mut dyn IndexAccess, pages: &mut [bool]) -> Result<(), LogStoreError> {
    if index.may_have_key(key.hash | ANY_STRIPE as u64)? {
        return Ok(());
    }
    let count = pages.len();
    let mut known = [None; STRIPES];
    for (page, is_kept) in pages.iter_mut().enumerate().filter(|(_, is_kept)| **is_kept) {
        let stripe = stripe_of(page, count);
        *is_kept = match known[stripe] {
            Some(has_key) => has_key,
            None => *known[stripe].insert(index.may_have_key(key.hash | stripe as u64)?),
        };
    }
    Ok(())
}
