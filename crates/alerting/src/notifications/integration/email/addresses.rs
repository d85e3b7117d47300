//! Lists of mail addresses (RFC 5322, section 3.4), with the obsolete forms that Go's `net/mail` reads.
//!
//! lettre's parser lacks comments, groups and empty items.

use base64::prelude::{BASE64_STANDARD, Engine};
use lettre::Address;
use std::fmt::{self, Display, Formatter};

/// A word of RFC 2047 has at most 75 characters, and a character up to 4 bytes.
const CHARS_PER_ENCODED_WORD: usize = 11;
const MAX_NAME_CHARS: usize = 200;
const SEPARATORS: [char; 5] = [',', ';', ':', '<', '>'];

pub struct NamedAddress {
    name: String,
    pub address: Address,
}

#[derive(Clone, Copy, PartialEq)]
enum AddressToken<'a> {
    /// With its quotes and brackets.
    Word(&'a str),
    Separator(char),
}

/// Returns `None` unless all of the text is valid and has an address.
pub fn parse_address_list(text: &str) -> Option<Vec<NamedAddress>> {
    use AddressToken::{Separator, Word};
    let tokens = tokenize(text)?;
    let mut list = Vec::new();
    let mut is_in_group = false;
    for item in tokens.split_inclusive(|token| matches!(token, Separator(',' | ';' | ':'))) {
        let item = match item {
            [name @ .., Separator(':')] if !is_in_group && join_name(name).is_some_and(|name| !name.contains('@')) => {
                is_in_group = true;
                continue;
            }
            [item @ .., Separator(';')] if is_in_group => {
                is_in_group = false;
                item
            }
            [item @ .., Separator(',')] => item,
            last => last,
        };
        let (name, address) = match item {
            [] => continue,
            [Word(address)] => (String::new(), address),
            [name @ .., Separator('<'), Word(address), Separator('>')] => (join_name(name)?, address),
            _ => return None,
        };
        list.push(NamedAddress { name, address: parse_address(address)? });
    }
    Some(list).filter(|list| !list.is_empty() && !is_in_group)
}

/// Drops white space and comments.
fn tokenize(text: &str) -> Option<Vec<AddressToken<'_>>> {
    let mut tokens = Vec::new();
    let mut rest = text.trim_start();
    while let Some(first) = rest.chars().next() {
        let length = if first == '(' {
            enclosed_length(rest, ')')?
        } else if SEPARATORS.contains(&first) {
            tokens.push(AddressToken::Separator(first));
            1
        } else {
            let length = word_length(rest)?;
            tokens.push(AddressToken::Word(&rest[..length]));
            length
        };
        rest = rest[length..].trim_start();
    }
    Some(tokens)
}

fn word_length(text: &str) -> Option<usize> {
    let mut length = 0;
    while let Some(char) = text[length..].chars().next() {
        length += match char {
            '"' => enclosed_length(&text[length..], '"')?,
            '[' => enclosed_length(&text[length..], ']')?,
            _ if char == '(' || char.is_whitespace() || SEPARATORS.contains(&char) => break,
            _ => char.len_utf8(),
        };
    }
    Some(length)
}

/// The length of the quoted string, comment or literal that `text` begins with. Only comments nest.
fn enclosed_length(text: &str, closing: char) -> Option<usize> {
    let mut depth = 1;
    let mut chars = text.char_indices().skip(1);
    while let Some((index, char)) = chars.next() {
        match char {
            '\\' => _ = chars.next(),
            '(' if closing == ')' => depth += 1,
            _ if char == closing && depth == 1 => return Some(index + 1),
            _ if char == closing => depth -= 1,
            _ => {}
        }
    }
    None
}

fn join_name(tokens: &[AddressToken<'_>]) -> Option<String> {
    let words = tokens.iter().map(|token| match token {
        AddressToken::Word(word) => Some(unquote(word)),
        AddressToken::Separator(_) => None,
    });
    Some(words.collect::<Option<Vec<_>>>()?.join(" ").chars().take(MAX_NAME_CHARS).collect())
}

fn unquote(word: &str) -> String {
    let mut text = String::new();
    let mut chars = word.chars().map(|char| if char.is_control() { ' ' } else { char });
    while let Some(char) = chars.next() {
        match char {
            '"' => {}
            '\\' => text.extend(chars.next()),
            _ => text.push(char),
        }
    }
    text
}

/// International domains are converted to ASCII, which every server takes.
fn parse_address(text: &str) -> Option<Address> {
    let (user, domain) = text.rsplit_once('@').filter(|_| !text.contains(char::is_control))?;
    let domain = if domain.is_ascii() { domain.to_owned() } else { url::Host::parse(domain).ok()?.to_string() };
    Address::new(user, domain).ok()
}

/// The form for a header, which can have folded lines.
impl Display for NamedAddress {
    fn fmt(&self, formatter: &mut Formatter<'_>) -> fmt::Result {
        let NamedAddress { name, address } = self;
        if name.is_empty() {
            return write!(formatter, "{address}");
        }
        if name.starts_with("=?") && name.is_ascii() && !name.contains(SEPARATORS) {
            return write!(formatter, "{name} <{address}>");
        }
        if name.is_ascii() {
            return write!(formatter, "\"{}\" <{address}>", name.replace('\\', "\\\\").replace('"', "\\\""));
        }
        let chars: Vec<char> = name.chars().collect();
        let encode = |part: &[char]| format!("=?utf-8?b?{}?=", BASE64_STANDARD.encode(String::from_iter(part)));
        let words: Vec<String> = chars.chunks(CHARS_PER_ENCODED_WORD).map(encode).collect();
        write!(formatter, "{} <{address}>", words.join("\r\n "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(text: &str, want: Option<&str>) {
        let list = parse_address_list(text).map(|list| list.iter().map(ToString::to_string).collect::<Vec<_>>());
        assert_eq!(list.map(|list| list.join("|")).as_deref(), want, "{text:?}");
    }

    #[test]
    fn lists_are_read() {
        check(" , a@x.test,,\n root@localhost ,", Some("a@x.test|root@localhost"));
        check(
            r#""Doe, \"J\"" <j@x.test>, J. R. Doe<r@x.test>"#,
            Some(r#""Doe, \"J\"" <j@x.test>|"J. R. Doe" <r@x.test>"#),
        );
        check("a@x.test (Ann, (on) call), < b+c@x.test >", Some("a@x.test|b+c@x.test"));
        check("Team: a@x.test, b@x.test;, Nobody:;, c@x.test", Some("a@x.test|b@x.test|c@x.test"));
        check(r#""a b"@x.test, a@[192.0.2.1]"#, Some(r#""a b"@x.test|a@[192.0.2.1]"#));
        check("Jörg <j@bücher.test>", Some("=?utf-8?b?SsO2cmc=?= <j@xn--bcher-kva.test>"));
        check("=?utf-8?q?J=C3=B6rg?= <j@x.test>", Some("=?utf-8?q?J=C3=B6rg?= <j@x.test>"));
        check("\"a\r\nBcc: b\" <a@x.test>", Some(r#""a  Bcc: b" <a@x.test>"#));
    }

    #[test]
    fn mistakes_are_not_guessed_at() {
        for text in ["", ",", "ann", "a@", "@x.test", "a@x.test b@x.test", "a@x.test; b@x.test", "<a@x.test", "\"a@x"] {
            check(text, None);
        }
        for text in ["a@x.test\r\nBcc: b@x.test;", "a@x.test>\r\nDATA", "\"a\r\n\"@x.test", "Team: a@x.test", "a@x ("] {
            check(text, None);
        }
    }

    proptest::proptest! {
        #[test]
        fn no_text_breaks_a_command(text in r#"[a@.,;:<>()"\\\[\] \r\né]{0,6}a@x[a@.,;:<>()"\\\[\] \r\né]{0,6}"#) {
            for item in parse_address_list(&text).unwrap_or_default() {
                assert!(!item.address.to_string().contains(['\r', '\n']) && !item.name.contains(['\r', '\n']));
            }
        }
    }
}
