//! Takes the known fields and the level of a JSON line from the slots of its template, without parsing it again.
//!
//! Parsers differ in what they make of invalid JSON, so only lines that are surely valid are read in this way.

use crate::field_role::FieldRole;
use crate::line_fields::{LineFields, depth_change, role_of_name, strip_runtime_prefix};
use serde::de::IgnoredAny;
use wire::discover::is_format_key;

/// How many objects may be around a field that gives `detected_level`.
const MAX_LEVEL_DEPTH: i32 = 2;
/// Far longer numbers are out of range for the level detector.
const MAX_NUMBER_BYTES: usize = 40;

/// The values of the JSON object with which a line ends.
#[derive(Clone, Copy)]
pub struct JsonSlots<'r> {
    /// A small number. Lines with the same template differ only within their slots.
    pub template: u32,
    /// Where the last slot before the object ends, or 0.
    pub prefix_end: u32,
    /// The start and end of each value in the line. Those of strings exclude the quotes.
    pub values: &'r [(u32, u32)],
}

impl JsonSlots<'_> {
    /// Tests up to eight digits at once. The end of a loop over them could not be predicted.
    #[inline]
    fn is_short_integer(&self, line: &str, slot: usize) -> bool {
        let Some(&(start, end)) = self.values.get(slot) else { return false };
        let Some(word) = line.as_bytes().get(start as usize..).and_then(<[u8]>::first_chunk) else { return false };
        let values = u64::from_le_bytes(*word) ^ u64::from_le_bytes([b'0'; 8]);
        let digits =
            ((values | values.wrapping_add(0x7676_7676_7676_7676)) & 0x8080_8080_8080_8080).trailing_zeros() / 8;
        (digits == end - start) & ((digits == 1) | (digits > 1) & (word[0] != b'0'))
    }

    fn value<'l>(&self, line: &'l str, slot: usize) -> Option<&'l str> {
        let (start, end) = *self.values.get(slot)?;
        line.get(start as usize..end as usize)
    }
}

/// What the slots of one template mean.
#[derive(Default)]
pub struct SlotPlan {
    /// From the start of the object to its first value.
    lead_bytes: usize,
    unquoted: Vec<usize>,
    known: Vec<KnownSlot>,
    /// The depth and slot of each level field, the best first.
    levels: Vec<(i32, usize)>,
    /// Whether a format may state the level in another way, so that the detector must read the line.
    pub has_format_key: bool,
}

struct KnownSlot {
    slot: usize,
    is_quoted: bool,
    role: FieldRole,
}

impl SlotPlan {
    /// Plans the template of a line. Returns `None` if its lines must be parsed.
    pub fn new(line: &str, slots: &JsonSlots<'_>, level_fields: &[String]) -> Option<SlotPlan> {
        let (skeleton, offsets) = build_skeleton(line, slots)?;
        let mut plan = SlotPlan { lead_bytes: *offsets.first()?, ..SlotPlan::default() };
        let mut offsets = offsets.into_iter().enumerate();
        let mut depth = 0;
        let mut rest = skeleton.as_str();
        while let Some((before, member)) = rest.split_once('"') {
            depth += depth_change(before);
            let (name, after) = member.split_once('"')?;
            plan.has_format_key |= is_format_key(name);
            let is_level = depth <= MAX_LEVEL_DEPTH && level_fields.iter().any(|field| field == name);
            rest = after.trim_ascii_start().strip_prefix(':')?.trim_ascii_start();
            if rest.starts_with('{') && !is_level {
                continue;
            }

            // Any other value must be exactly the next slot.
            let (slot, offset) = offsets.next()?;
            let is_quoted = rest.starts_with('"');
            let value_offset = skeleton.len() - rest.len() + usize::from(is_quoted);
            rest = rest.strip_prefix(if is_quoted { "\"0\"" } else { "0" })?;
            if offset != value_offset || !rest.starts_with([',', '}', ' ']) {
                return None;
            }

            plan.known.extend(role_of_name(name, depth).map(|role| KnownSlot { slot, is_quoted, role }));
            if !is_quoted {
                plan.unquoted.push(slot);
            }
            if is_level {
                plan.levels.push((depth, slot));
            }
        }
        plan.levels.sort();
        offsets.next().is_none().then_some(plan)
    }

    /// Returns what [`LineFields::parse`] would, or `None` if the line must be parsed.
    #[inline]
    pub fn read_fields<'l>(&self, line: &'l str, slots: &JsonSlots<'_>) -> Option<LineFields<'l>> {
        let text = strip_runtime_prefix(line);
        let is_valid = line.len() - text.len() + self.lead_bytes == slots.values.first()?.0 as usize
            && has_valid_strings(line.trim_ascii_end().as_bytes())
            && self.unquoted.iter().all(|slot| {
                slots.is_short_integer(line, *slot) || slots.value(line, *slot).is_some_and(is_plain_value)
            });
        if !is_valid {
            return None;
        }

        let mut fields = LineFields::empty(text);
        for known in &self.known {
            let value = slots.value(line, known.slot)?;
            if known.is_quoted || !value.starts_with('[') {
                fields.add_value(known.role, value);
            } else {
                fields.add_list(known.role, value);
            }
        }
        Some(fields)
    }

    /// The values of the level fields, the best first, of a line that [`SlotPlan::read_fields`] accepts.
    pub fn level_values<'l>(&self, line: &'l str, slots: &JsonSlots<'_>) -> impl Iterator<Item = &'l str> {
        self.levels.iter().filter_map(move |(_, slot)| slots.value(line, *slot))
    }
}

/// Returns the object with `0` in each slot, and the offsets of these. `None` unless that is JSON without escapes.
fn build_skeleton(line: &str, slots: &JsonSlots<'_>) -> Option<(String, Vec<usize>)> {
    let text = strip_runtime_prefix(line);
    let mut literal_start = line.len() - text.len();
    if !text.starts_with('{') || literal_start < slots.prefix_end as usize {
        return None;
    }

    let mut skeleton = String::with_capacity(text.len());
    let mut offsets = Vec::with_capacity(slots.values.len());
    for &(start, end) in slots.values {
        skeleton.push_str(line.get(literal_start..start as usize)?);
        offsets.push(skeleton.len());
        skeleton.push('0');
        literal_start = end as usize;
    }
    skeleton.push_str(line.get(literal_start..)?);
    let is_valid = !skeleton.contains('\\') && serde_json::from_str::<IgnoredAny>(&skeleton).is_ok();
    is_valid.then_some((skeleton, offsets))
}

/// Whether a text has no control characters, no invalid escapes and no escaped surrogates.
fn has_valid_strings(mut text: &[u8]) -> bool {
    if text.iter().copied().fold(u8::MAX, u8::min) < b' ' {
        return false;
    }
    let Some(first) = memchr::memchr(b'\\', text) else { return true };
    text = &text[first..];

    // Without an early exit, the compiler uses vector instructions. Most escapes are those of quotes.
    let is_unusual = |(byte, next): (&u8, &u8)| u8::from(*byte == b'\\') & u8::from(*next != b'"');
    if text.ends_with(b"}") && text.iter().zip(&text[1..]).fold(0, |any, pair| any | is_unusual(pair)) == 0 {
        return true;
    }
    while let Some(backslash) = memchr::memchr(b'\\', text) {
        text = match &text[backslash + 1..] {
            [b'"' | b'\\' | b'/' | b'b' | b'f' | b'n' | b'r' | b't', rest @ ..] => rest,
            [b'u', b'd' | b'D', ..] => return false,
            [b'u', rest @ ..] if rest.get(..4).is_some_and(|code| code.iter().all(u8::is_ascii_hexdigit)) => rest,
            _ => return false,
        };
    }
    true
}

/// Whether a value without quotes is a valid scalar, or an array of scalars and strings.
fn is_plain_value(value: &str) -> bool {
    match value.as_bytes() {
        [b'[', elements @ .., b']'] => elements.is_empty() || are_plain_elements(elements),
        scalar => is_plain_scalar(scalar),
    }
}

fn are_plain_elements(mut rest: &[u8]) -> bool {
    loop {
        let len = if rest.starts_with(b"\"") {
            encoding::json_scanner::find_closing_quote(rest, 1).map(|quote| quote + 1)
        } else {
            let len = rest.iter().take_while(|byte| **byte != b',').count();
            is_plain_scalar(&rest[..len]).then_some(len)
        };
        match len.and_then(|len| rest.get(len..)) {
            Some([]) => return true,
            Some([b',', next @ ..]) => rest = next.trim_ascii_start(),
            _ => return false,
        }
    }
}

/// Matches `true`, `false`, `null` and numbers without an exponent.
fn is_plain_scalar(value: &[u8]) -> bool {
    let number = value.strip_prefix(b"-").unwrap_or(value);
    match number.split_at(number.iter().take_while(|byte| byte.is_ascii_digit()).count()) {
        ([], _) => matches!(value, b"true" | b"false" | b"null"),
        ([b'0', _, ..], _) => false,
        _ if number.len() > MAX_NUMBER_BYTES => false,
        (_, [b'.', fraction @ ..]) => !fraction.is_empty() && fraction.iter().all(u8::is_ascii_digit),
        (_, rest) => rest.is_empty(),
    }
}
