//! The kinds of the tokens of a YAML text, one at a time.
//!
//! `serde_yaml_ng` loads a whole document before its caller sees any of it, and does not export its scanner. Another
//! scanner could disagree about where a string or a comment ends, so this calls the same one.
#![allow(unsafe_code)]

use std::marker::PhantomData;
use std::mem::MaybeUninit;
use std::ops::Range;
use unsafe_libyaml::{self as libyaml, yaml_parser_t, yaml_token_t, yaml_token_type_t};

/// Yields the kind of each token and its range in bytes. Ends at the first error, beyond which no parser reads.
pub struct TokenScanner<'t> {
    /// The parser points to itself, so it must not move.
    parser: *mut yaml_parser_t,
    text: PhantomData<&'t str>,
}

impl<'t> TokenScanner<'t> {
    pub fn new(text: &'t str) -> TokenScanner<'t> {
        let parser: *mut yaml_parser_t = Box::into_raw(Box::<yaml_parser_t>::new_uninit()).cast();
        // SAFETY: `parser` is valid for writes and is initialized first. `text` outlives it.
        unsafe {
            assert!(libyaml::yaml_parser_initialize(parser).ok, "it fails only if allocation does, which aborts");
            libyaml::yaml_parser_set_encoding(parser, libyaml::YAML_UTF8_ENCODING);
            libyaml::yaml_parser_set_input_string(parser, text.as_ptr(), text.len() as u64);
        }
        TokenScanner { parser, text: PhantomData }
    }
}

impl Iterator for TokenScanner<'_> {
    type Item = (yaml_token_type_t, Range<usize>);

    fn next(&mut self) -> Option<Self::Item> {
        let mut token = MaybeUninit::<yaml_token_t>::uninit();
        // SAFETY: The parser is initialized. A scan that succeeds initializes the token, which is deleted once.
        let (kind, range) = unsafe {
            if !libyaml::yaml_parser_scan(self.parser, token.as_mut_ptr()).ok {
                return None;
            }
            let token = token.assume_init_mut();
            let found = (token.type_, token.start_mark.index as usize..token.end_mark.index as usize);
            libyaml::yaml_token_delete(token);
            found
        };
        (kind != libyaml::YAML_NO_TOKEN).then_some((kind, range))
    }
}

impl Drop for TokenScanner<'_> {
    fn drop(&mut self) {
        // SAFETY: `new` has allocated and initialized the parser, and nothing uses it afterwards.
        unsafe {
            libyaml::yaml_parser_delete(self.parser);
            drop(Box::from_raw(self.parser.cast::<MaybeUninit<yaml_parser_t>>()));
        }
    }
}
