//! Sorts the members of a line's JSON object, and restores their order.
//!
//! Programs that write a hash table give each line another order, and no two lines would have one template. Such a line
//! is stored with sorted members, followed by [`ORDER_MARK`] and the number of its permutation. FORMAT.md defines both.

use crate::column::TextSpan;
use std::io::Write;
use std::ops::Range;
use xxhash_rust::xxh3::xxh3_64;

/// UTF-8 never has it.
pub const ORDER_MARK: u8 = 0xff;
/// The permutations of more cannot be numbered in 128 bits.
const MAX_MEMBERS: usize = 34;

/// Replaces `members` with those of the object that begins at the first brace. Returns false if it does not end, or has
/// too many. Each member has balanced quotes and brackets, so any permutation of them is divided in the same way.
fn find_members(line: &[u8], members: &mut Vec<Range<usize>>) -> bool {
    members.clear();
    let Some(brace) = memchr::memchr(b'{', line) else { return false };
    let mut start = brace + 1;
    let mut at = start;
    let mut depth = 0usize;
    while let Some(byte) = line.get(at) {
        match byte {
            b'"' => match encoding::json_scanner::find_closing_quote(line, at + 1) {
                Some(quote) => at = quote,
                None => return false,
            },
            b'{' | b'[' => depth += 1,
            b'}' | b']' if depth > 0 => depth -= 1,
            b',' | b'}' if depth == 0 => {
                let text = line[start..at].trim_ascii_start();
                if text.is_empty() || members.len() == MAX_MEMBERS {
                    return false;
                }
                let first = at - text.len();
                members.push(first..first + text.trim_ascii_end().len());
                if *byte == b'}' {
                    return true;
                }
                start = at + 1;
            }
            _ => {}
        }
        at += 1;
    }
    false
}

/// Appends a line with the member `source(n)` in place of the `n`th. What lies between members stays.
fn write_permuted(line: &[u8], members: &[Range<usize>], source: impl Fn(usize) -> usize, out: &mut Vec<u8>) {
    let mut end = 0;
    for (place, member) in members.iter().enumerate() {
        out.extend_from_slice(&line[end..member.start]);
        out.extend_from_slice(&line[members[source(place)].clone()]);
        end = member.end;
    }
    out.extend_from_slice(&line[end..]);
}

/// Sorts one line after the other, in reused buffers.
#[derive(Default)]
pub struct MemberSorter {
    members: Vec<Range<usize>>,
    /// The hash of each member's name with its place in the line, sorted.
    names: Vec<(u64, usize)>,
    /// What is stored for the line.
    pub text: Vec<u8>,
}

/// How the members of a line are ordered.
pub struct MemberOrder {
    /// Is the same for lines with the same names in any order.
    pub names_hash: u64,
    pub permutation: u128,
}

impl MemberSorter {
    /// Returns `None` if the line has no object, or if its order could matter to a parser: a name occurs twice, or has
    /// an escape, with which it might.
    pub fn read_order(&mut self, line: &[u8]) -> Option<MemberOrder> {
        if !find_members(line, &mut self.members) {
            return None;
        }
        self.names.clear();
        for (place, member) in self.members.iter().enumerate() {
            let text = line[member.clone()].strip_prefix(b"\"")?;
            let end = text.iter().position(|byte| matches!(byte, b'"' | b'\\'))?;
            if text[end] != b'"' {
                return None;
            }
            self.names.push((xxh3_64(&text[..end]), place));
        }
        self.names.sort_unstable();
        if self.names.windows(2).any(|pair| pair[0].0 == pair[1].0) {
            return None;
        }

        // A digit counts the earlier members that stand before this one in the line.
        let mut permutation = 0;
        let mut taken = 0u64;
        for (count, (_, place)) in (1..).zip(&self.names) {
            permutation = permutation * count + u128::from((taken & ((1 << place) - 1)).count_ones());
            taken |= 1 << place;
        }
        let names_hash = self.names.iter().fold(0, |all, (hash, _)| all ^ hash);
        Some(MemberOrder { names_hash, permutation })
    }

    /// Fills `text` for the line that was read last.
    pub fn write_sorted(&mut self, line: &[u8], order: &MemberOrder) {
        self.text.clear();
        write_permuted(line, &self.members, |place| self.names[place].1, &mut self.text);
        self.text.push(ORDER_MARK);
        write!(self.text, "{}", order.permutation).expect("a vector takes all bytes");
    }

    /// Changes ascending spans in `text` to where their bytes are in the line. Returns false if one is only partly in a
    /// member, or between two.
    pub fn locate_in_line(&self, spans: &mut [TextSpan]) -> bool {
        let object_start = self.members[0].start;
        let mut spans = spans.iter_mut().skip_while(|(_, end)| *end as usize <= object_start).peekable();
        let mut start = object_start;
        for (place, (_, source)) in self.names.iter().enumerate() {
            if place > 0 {
                start += self.members[place].start - self.members[place - 1].end;
            }
            let source = &self.members[*source];
            let end = start + source.len();
            while let Some(span) = spans.next_if(|span| span.0 as usize >= start && span.1 as usize <= end) {
                let moved = |offset: u32| (offset as usize - start + source.start) as u32;
                *span = (moved(span.0), moved(span.1));
            }
            start = end;
        }
        spans.peek().is_none()
    }
}

/// Appends the line for which `stored` stands. Returns `None` if that is damaged.
pub fn restore_order(stored: &[u8], members: &mut Vec<Range<usize>>, out: &mut Vec<u8>) -> Option<()> {
    let mark = memchr::memrchr(ORDER_MARK, stored)?;
    let sorted = &stored[..mark];
    let mut permutation: u128 = str::from_utf8(&stored[mark + 1..]).ok()?.parse().ok()?;
    if !find_members(sorted, members) {
        return None;
    }

    let mut digits = [0; MAX_MEMBERS];
    for (count, digit) in (1..members.len() + 1).zip(&mut digits).rev() {
        *digit = (permutation % count as u128) as usize;
        permutation /= count as u128;
    }
    let mut sources = [0; MAX_MEMBERS];
    for (source, place) in digits[..members.len()].iter().copied().enumerate() {
        sources.copy_within(place..source, place + 1);
        sources[place] = source;
    }
    write_permuted(sorted, members, |place| sources[place], out);
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn sort(line: &str) -> Option<Vec<u8>> {
        let mut sorter = MemberSorter::default();
        let order = sorter.read_order(line.as_bytes())?;
        sorter.write_sorted(line.as_bytes(), &order);
        Some(sorter.text)
    }

    fn restore(stored: &[u8]) -> Option<String> {
        let mut line = Vec::new();
        restore_order(stored, &mut Vec::new(), &mut line)?;
        String::from_utf8(line).ok()
    }

    #[test]
    fn stored_texts_keep_their_meaning() {
        let stored = |number: &str| {
            [br#"x { "a":1, "b":[2,"}"],"c":{"d":3} } y"#, &[ORDER_MARK][..], number.as_bytes()].concat()
        };
        assert_eq!(restore(&stored("5")).as_deref(), Some(r#"x { "a":1, "b":[2,"}"],"c":{"d":3} } y"#));
        assert_eq!(restore(&stored("0")).as_deref(), Some(r#"x { "c":{"d":3}, "b":[2,"}"],"a":1 } y"#));
        assert_eq!(restore(&stored("4")).as_deref(), Some(r#"x { "a":1, "c":{"d":3},"b":[2,"}"] } y"#));
        assert_eq!(restore(&stored("")), None);
    }

    #[test]
    fn objects_whose_order_could_matter_are_not_sorted() {
        for line in
            [r#"{"a":1,"a":2}"#, r#"{"a":1,"\u0061":2}"#, r#"{"a":1,}"#, r#"{"a":1,b:2}"#, r#"{"a":"}"#, "{}", "a"]
        {
            assert_eq!(sort(line), None, "{line}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn any_order_is_restored(names in Just(Vec::from_iter(0..MAX_MEMBERS)).prop_shuffle(), count in 1..=MAX_MEMBERS) {
            let line = format!("{{{}}}", Vec::from_iter(names[..count].iter().map(|name| format!(r#""{name}":{name}"#))).join(", "));
            prop_assert_eq!(restore(&sort(&line).expect("an object")), Some(line));
        }

        #[test]
        fn odd_members_are_restored(line in r#"x?\{( ?"[a-z]{1,2}"[:\]1 ]{1,3}("[,}\\"]{0,2}"|\[[,1}]{0,2}\]?)?,){1,4}"":[1 ]{0,2}\}[ }]?"#) {
            if let Some(stored) = sort(&line) {
                prop_assert_eq!(restore(&stored), Some(line));
            }
        }
    }
}
