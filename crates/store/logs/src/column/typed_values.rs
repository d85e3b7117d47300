//! Finds the form of a column, and collects its values as numbers.

use super::form::ValueForm;
use super::id_pool::IdPool;
use super::text_arena::{TextArena, TextSpan};
use crate::short_text::are_equal;

/// Number of values that are examined to detect the form of a column.
const SAMPLED_VALUES: usize = 64;

/// Values of one form as numbers, and exceptions as texts.
#[derive(Default)]
pub struct TypedValues {
    /// Text before and after the formatted part, equal in all values.
    pub prefix: Vec<u8>,
    pub suffix: Vec<u8>,
    pub numbers: [Vec<i64>; 2],
    /// Positions of values without the form. There, `numbers` repeats the previous number.
    pub exceptions: Vec<u32>,
    pub exception_texts: TextArena,
    /// Ids to look up.
    ids: Vec<Option<u128>>,
}

impl TypedValues {
    pub fn clear(&mut self) {
        self.prefix.clear();
        self.suffix.clear();
        self.numbers.iter_mut().for_each(Vec::clear);
        self.exceptions.clear();
        self.exception_texts.clear();
    }

    #[inline(always)]
    pub fn extend(&mut self, raw: &[u8], spans: &[TextSpan], mut parse: impl FnMut(&[u8]) -> Option<[i64; 2]>) {
        self.numbers[0].reserve(spans.len());
        for span in spans {
            let whole = &raw[span.0 as usize..span.1 as usize];
            match self.strip_affixes(whole).and_then(&mut parse) {
                Some([number, _]) => self.numbers[0].push(number),
                None => self.push_exception(whole),
            }
        }
    }

    #[inline(always)]
    pub fn extend_pairs(&mut self, raw: &[u8], spans: &[TextSpan], mut parse: impl FnMut(&[u8]) -> Option<[i64; 2]>) {
        for span in spans {
            let whole = &raw[span.0 as usize..span.1 as usize];
            match self.strip_affixes(whole).and_then(&mut parse) {
                Some([number, second]) => {
                    self.numbers[0].push(number);
                    self.numbers[1].push(second);
                }
                None => {
                    let second = self.numbers[1].last().copied().unwrap_or(0);
                    self.numbers[1].push(second);
                    self.push_exception(whole);
                }
            }
        }
    }

    /// Parses all ids first, so that the memory of their table slots is fetched in parallel.
    #[inline(always)]
    pub fn extend_ids(
        &mut self,
        raw: &[u8],
        spans: &[TextSpan],
        pool: &mut IdPool,
        parse: impl Fn(&[u8]) -> Option<u128>,
    ) {
        let whole = |span: &TextSpan| &raw[span.0 as usize..span.1 as usize];
        let mut ids = std::mem::take(&mut self.ids);
        ids.clear();
        ids.extend(spans.iter().map(|span| self.strip_affixes(whole(span)).and_then(&parse)));
        pool.prefetch(ids.iter().flatten());
        for (id, span) in ids.iter().zip(spans) {
            match id {
                Some(id) => self.numbers[0].push(i64::from(pool.intern(*id))),
                None => self.push_exception(whole(span)),
            }
        }
        self.ids = ids;
    }

    #[inline(always)]
    fn strip_affixes<'a>(&self, text: &'a [u8]) -> Option<&'a [u8]> {
        if self.prefix.is_empty() && self.suffix.is_empty() {
            return Some(text);
        }
        let (prefix, rest) = text.split_at_checked(self.prefix.len())?;
        let (middle, suffix) = rest.split_at(rest.len().checked_sub(self.suffix.len())?);
        (are_equal(prefix, &self.prefix) && are_equal(suffix, &self.suffix)).then_some(middle)
    }

    #[cold]
    fn push_exception(&mut self, text: &[u8]) {
        let number = self.numbers[0].last().copied().unwrap_or(0);
        self.exceptions.push(self.numbers[0].len() as u32);
        self.exception_texts.push(text);
        self.numbers[0].push(number);
    }

    /// Adds the same text `times` times.
    pub fn push_repeated(&mut self, form: ValueForm, text: &[u8], times: u32, pool: &mut IdPool) {
        let stripped = self.strip_affixes(text);
        let numbers = match form.is_pooled() {
            true => stripped.and_then(|t| form.parse_id(t)).map(|id| [i64::from(pool.intern(id)), 0]),
            false => stripped.and_then(|t| form.parse(t)),
        };
        for _ in 0..times {
            match numbers {
                Some(numbers) => self.numbers[0].push(numbers[0]),
                None => self.push_exception(text),
            }
            if form.arity() == 2 {
                self.numbers[1].push(numbers.map_or(0, |n| n[1]));
            }
        }
    }

    pub fn write(&self, form: ValueForm, at: usize, pool: &IdPool, out: &mut Vec<u8>) {
        if let Ok(exception) = self.exceptions.binary_search(&(at as u32)) {
            out.extend_from_slice(self.exception_texts.get(exception));
            return;
        }
        out.extend_from_slice(&self.prefix);
        let number = self.numbers[0][at];
        match form.is_pooled() {
            true => form.write_id(pool.get(number).unwrap_or(0), out),
            false => form.write([number, self.numbers[1].get(at).copied().unwrap_or(0)], out),
        }
        out.extend_from_slice(&self.suffix);
    }
}

/// Finds a form that nearly all sampled values have, possibly between a prefix and a suffix that all share.
pub fn detect_form(raw: &[u8], spans: &[TextSpan], before: Option<&[u8]>) -> Option<(ValueForm, Vec<u8>, Vec<u8>)> {
    let step = (spans.len() / SAMPLED_VALUES).max(1);
    let mut sample: Vec<&[u8]> =
        spans.iter().step_by(step).map(|span| &raw[span.0 as usize..span.1 as usize]).collect();
    sample.extend(before);
    if let Some(form) = find_form(&sample) {
        return Some((form, Vec::new(), Vec::new()));
    }
    // Try the part from the first digit to the last one, between the prefix and suffix that all values share.
    let first = sample[0];
    let start = first.iter().position(u8::is_ascii_digit)?;
    let end = first.iter().rposition(u8::is_ascii_digit)? + 1;
    let mut prefix = &first[..start];
    let mut suffix = &first[end..];
    for value in &sample {
        let same = prefix.iter().zip(*value).take_while(|(a, b)| a == b).count();
        prefix = &prefix[..same];
        let same = suffix.iter().rev().zip(value.iter().rev()).take_while(|(a, b)| a == b).count();
        suffix = &suffix[suffix.len() - same..];
    }
    if prefix.is_empty() && suffix.is_empty() {
        return None;
    }
    let middles: Option<Vec<&[u8]>> =
        sample.iter().map(|value| value.strip_prefix(prefix)?.strip_suffix(suffix)).collect();
    let form = find_form(&middles?)?;
    // The search index has ids as a whole, so no word may continue into one.
    let letters = matches!(form, ValueForm::Hex(_) | ValueForm::Uuid | ValueForm::Hex32);
    let joins = |byte: Option<&u8>| byte.is_some_and(|b| b.is_ascii_alphanumeric() || !b.is_ascii());
    if letters && (joins(prefix.last()) || joins(suffix.first())) {
        return None;
    }
    Some((form, prefix.to_vec(), suffix.to_vec()))
}

fn find_form(sample: &[&[u8]]) -> Option<ValueForm> {
    let mut tried: Vec<ValueForm> = Vec::new();
    for at in [0, sample.len() / 2, sample.len() - 1] {
        for form in ValueForm::candidates(sample[at]) {
            if tried.contains(&form) {
                continue;
            }
            tried.push(form);
            let fits = |text: &&&[u8]| match form.is_pooled() {
                true => form.parse_id(text).is_some(),
                false => form.parse(text).is_some(),
            };
            let misfits = sample.len() - sample.iter().filter(fits).count();
            if misfits * 64 <= sample.len() {
                return Some(form);
            }
        }
    }
    None
}
