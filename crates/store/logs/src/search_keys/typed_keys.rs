//! The keys of values that are stored as numbers. They are those of their texts, but most need no text to be found.

use super::collector::KeyCollector;
use super::keys::{HEX_DIGITS, MAX_PLAIN_NUMBER, MIN_NAME_BYTES, characters_of, word_key};
use super::stripes::Stripes;
use super::terms::{UUID_BYTES, UUID_TAIL_BYTES};
use crate::column::form::{FormNumbers, TimeForm, ValueForm};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Where the seconds begin in the text of a time.
const SECONDS_OFFSET: usize = 17;
/// A fraction of a second with fewer than three digits is a multiple of this.
const HUNDREDTH_NANOS: i64 = 10_000_000;
const SECOND_NANOS: i64 = 1_000_000_000;

/// Adds the values of one column, other than its exceptions.
pub struct TypedKeys<'c> {
    collector: &'c mut KeyCollector,
    form: ValueForm,
    prefix: &'c [u8],
    suffix: &'c [u8],
    /// Tells its values from those of other columns among the recent ones.
    seed: u64,
    highest_number: i64,
    text: Vec<u8>,
}

impl<'c> TypedKeys<'c> {
    pub fn new(collector: &'c mut KeyCollector, form: ValueForm, prefix: &'c [u8], suffix: &'c [u8]) -> TypedKeys<'c> {
        let seed = [&form.to_code(), prefix, suffix].iter().fold(0, |seed, part| xxh3_64_with_seed(part, seed));
        TypedKeys { collector, form, prefix, suffix, seed, highest_number: 0, text: Vec::new() }
    }

    fn is_bare(&self) -> bool {
        self.prefix.is_empty() && self.suffix.is_empty()
    }

    #[inline]
    fn is_new(&mut self, [first, second]: FormNumbers, stripes: Stripes) -> bool {
        let both = u128::from(first as u64) << 64 | u128::from(second as u64);
        self.collector.is_new(xxh3_64_with_seed(&both.to_le_bytes(), self.seed), stripes)
    }

    /// Adds a value whose form is not pooled.
    pub fn add_numbers(&mut self, numbers: FormNumbers, stripes: Stripes) {
        let [number, _] = numbers;
        if let ValueForm::Time(time) = self.form
            && self.is_bare()
        {
            return self.add_time(time, number, stripes);
        }
        if !self.is_new(numbers, stripes) {
            return;
        }

        if self.is_bare() && self.form == ValueForm::Int && (0..=MAX_PLAIN_NUMBER).contains(&number) {
            self.highest_number = self.highest_number.max(number);
            return self.collector.add_key(number as u64, stripes);
        }
        self.text.clear();
        self.text.extend_from_slice(self.prefix);
        self.form.write(numbers, &mut self.text);
        self.text.extend_from_slice(self.suffix);
        match self.form {
            // These have no name of five bytes.
            ValueForm::Address | ValueForm::AddressPort if self.is_bare() && numbers[1] < 10_000 => {
                self.collector.add_tokens(&self.text, stripes)
            }
            _ => self.collector.add_text(&self.text, stripes),
        }
    }

    /// Times of one second differ only in their fractions, and most of these have no key.
    fn add_time(&mut self, form: TimeForm, units: i64, stripes: Stripes) {
        let unit_nanos = form.unit_nanos();
        let second = units.div_euclid(SECOND_NANOS / unit_nanos);
        let is_new_second = self.is_new([second, 1], stripes);
        let has_key = form.point != b'.' || units.wrapping_mul(unit_nanos) % HUNDREDTH_NANOS == 0;
        let is_new_fraction = has_key && self.is_new([units, 0], stripes);
        if !is_new_second && !is_new_fraction {
            return;
        }

        self.text.clear();
        self.form.write([units, 0], &mut self.text);
        self.text.make_ascii_lowercase();
        if is_new_second {
            self.collector.add_text(&self.text, stripes);
        } else {
            self.collector.add_tokens(self.text.get(SECONDS_OFFSET..).unwrap_or_default(), stripes);
        }
    }

    /// Adds a value whose form is pooled.
    pub fn add_id(&mut self, id: u128, stripes: Stripes) {
        if !self.is_new([id as i64, (id >> 64) as i64], stripes) {
            return;
        }
        self.text.clear();
        self.text.extend_from_slice(self.prefix);
        self.form.write_id(id, &mut self.text);
        self.text.extend_from_slice(self.suffix);
        match self.form {
            _ if !self.is_bare() => self.collector.add_text(&self.text, stripes),
            ValueForm::Uuid => {
                self.collector.add_uuid(id, stripes);
                for group in [0..8, 9..13, 14..18, 19..23].map(|range| &self.text[range]) {
                    if group.iter().all(u8::is_ascii_digit) {
                        self.collector.add_key(word_key(group), stripes);
                    }
                }
            }
            _ => self.collector.add_key(word_key(&self.text), stripes),
        }
    }

    /// Marks the values that were not added as texts as bulk names. Call it after the last value.
    pub fn finish(self) {
        let digits = characters_of(&HEX_DIGITS[..10]);
        let (name_lengths, word_len, characters) = match self.form {
            _ if !self.is_bare() => return,
            ValueForm::Int => {
                let len = self.highest_number.max(1).ilog10() as usize + 1;
                (MIN_NAME_BYTES..=len, len, digits)
            }
            ValueForm::Time(time) => {
                // The fraction, which may be trimmed, with a `Z`. In a dotted token, its word counts as one byte longer.
                let len = (SECOND_NANOS / time.unit_nanos()).max(1).ilog10() as usize + 1;
                (MIN_NAME_BYTES..=len, len + 1, digits | characters_of(b"z"))
            }
            ValueForm::Uuid => {
                (UUID_BYTES..=UUID_BYTES, UUID_TAIL_BYTES, characters_of(HEX_DIGITS) | characters_of(b"-"))
            }
            ValueForm::Hex32 => (32..=32, 32, characters_of(HEX_DIGITS)),
            _ => return,
        };
        for name_len in name_lengths {
            self.collector.mark_name(name_len, characters);
            self.collector.mark_word(word_len, characters);
        }
    }
}
