//! Go's `printf`: verbs with flags, width, precision and the index of their argument.

use crate::bounded_text::{BoundedText, bounded_text};
use crate::error::ValueError;
use crate::quote::quote;
use crate::value::{Strictness, TemplateValue};
use model::go_float;

/// The largest width and precision.
const MAX_WIDTH: usize = 10_000;
/// The precision of floats in lenient templates. They run for each line, and further digits are slow.
const MAX_LENIENT_DIGITS: usize = 100;

struct FormatArgs<'s, 'a> {
    all: &'s [TemplateValue<'a>],
    next: usize,
    /// Once a verb has named its argument, unused ones are no mistake.
    is_reordered: bool,
    /// The index in the current verb names no argument.
    has_bad_index: bool,
}

impl<'s, 'a> FormatArgs<'s, 'a> {
    fn take(&mut self) -> Option<&'s TemplateValue<'a>> {
        let arg = self.all.get(self.next)?;
        self.next += 1;
        Some(arg)
    }

    /// Reads `[2]`, after which the second argument is the next one.
    fn read_index(&mut self, rest: &mut &str) {
        let Some(inside) = rest.strip_prefix('[') else { return };
        let (digits, after) = inside.split_at(inside.bytes().take_while(u8::is_ascii_digit).count());
        self.is_reordered = true;
        *rest = after.strip_prefix(']').unwrap_or(after);
        match digits.parse::<usize>() {
            Ok(number) if after.starts_with(']') && (1..=self.all.len()).contains(&number) => self.next = number - 1,
            _ => self.has_bad_index = true,
        }
    }

    fn unused(&self) -> &'s [TemplateValue<'a>] {
        if self.is_reordered { &[] } else { &self.all[self.next..] }
    }
}

#[derive(Debug, Default)]
struct FormatDirective {
    minus: bool,
    plus: bool,
    sharp: bool,
    zero: bool,
    blank: bool,
    width: usize,
    precision: Option<usize>,
}

pub(crate) fn format(format: &str, args: &[TemplateValue<'_>], strictness: Strictness) -> Result<String, ValueError> {
    let mut out = BoundedText::default();
    let mut args = FormatArgs { all: args, next: 0, is_reordered: false, has_bad_index: false };
    let mut rest = format;
    while let Some(at) = rest.find('%') {
        out.add_str(&rest[..at])?;
        rest = &rest[at + 1..];
        let directive = FormatDirective::read(&mut rest, &mut args)?;
        let Some(verb) = rest.chars().next() else {
            out.add("%!(NOVERB)")?;
            break;
        };
        rest = &rest[verb.len_utf8()..];
        let has_bad_index = std::mem::take(&mut args.has_bad_index);
        if verb == '%' {
            out.add('%')?;
        } else if has_bad_index {
            out.add(format_args!("%!{verb}(BADINDEX)"))?;
        } else if let Some(arg) = args.take() {
            out.add_str(&directive.write(verb, arg, strictness)?)?;
        } else {
            out.add(format_args!("%!{verb}(MISSING)"))?;
        }
    }
    out.add_str(rest)?;
    for (n, arg) in args.unused().iter().enumerate() {
        out.add(format_args!("{}{}=", if n == 0 { "%!(EXTRA " } else { ", " }, arg.type_name()))?;
        out.add_value(arg, strictness)?;
    }
    if !args.unused().is_empty() {
        out.add(')')?;
    }
    Ok(out.into_string())
}

impl FormatDirective {
    fn read(rest: &mut &str, args: &mut FormatArgs<'_, '_>) -> Result<FormatDirective, ValueError> {
        let mut directive = FormatDirective::default();
        while let Some(flag) = rest.chars().next().filter(|c| "-+# 0".contains(*c)) {
            match flag {
                '-' => directive.minus = true,
                '+' => directive.plus = true,
                '#' => directive.sharp = true,
                '0' => directive.zero = true,
                _ => directive.blank = true,
            }
            *rest = &rest[1..];
        }
        directive.width = parse_count(rest, args)?.unwrap_or(0);
        if let Some(after) = rest.strip_prefix('.') {
            *rest = after;
            directive.precision = Some(parse_count(rest, args)?.unwrap_or(0));
        }
        args.read_index(rest);
        Ok(directive)
    }

    fn write(&self, verb: char, arg: &TemplateValue<'_>, strictness: Strictness) -> Result<String, ValueError> {
        let is_lenient = strictness == Strictness::Lenient;
        let text = || bounded_text(arg.display(strictness));
        let made = match (verb, arg) {
            ('s' | 'v', TemplateValue::Text(value)) => self.cut(value).to_owned(),
            ('s', _) if is_lenient => self.cut(&text()?).to_owned(),
            ('q', _) if is_lenient => quote(&text()?),
            ('T', value) => value.type_name().into(),
            ('d' | 'b' | 'o', TemplateValue::Named(named)) => {
                return self.write(verb, &TemplateValue::Int(named.number), strictness);
            }
            (_, TemplateValue::Trusted(..)) => return self.write(verb, &TemplateValue::text(text()?), strictness),
            ('s' | 'q', _) if has_string_method(arg) => {
                return self.write(verb, &TemplateValue::text(text()?), strictness);
            }
            ('q', TemplateValue::List(list)) => return self.write_elements(verb, list),
            ('v' | 'd', TemplateValue::Int(value)) => self.signed(*value < 0, value.unsigned_abs().to_string()),
            ('b', TemplateValue::Int(value)) => self.signed(*value < 0, format!("{:b}", value.unsigned_abs())),
            ('o', TemplateValue::Int(value)) => self.signed(*value < 0, format!("{:o}", value.unsigned_abs())),
            ('x', TemplateValue::Int(value)) => {
                self.signed(*value < 0, self.hex("0x", format!("{:x}", value.unsigned_abs())))
            }
            ('X', TemplateValue::Int(value)) => {
                self.signed(*value < 0, self.hex("0X", format!("{:X}", value.unsigned_abs())))
            }
            ('c', TemplateValue::Int(value)) => char::from_u32(*value as u32).unwrap_or('\u{fffd}').to_string(),
            ('q', TemplateValue::Int(value)) => format!("{:?}", char::from_u32(*value as u32).unwrap_or('\u{fffd}')),
            ('U', TemplateValue::Int(value)) => format!("U+{value:04X}"),
            ('v' | 'e' | 'E' | 'f' | 'F' | 'g' | 'G', TemplateValue::Float(value)) => {
                self.float(verb, *value, if is_lenient { MAX_LENIENT_DIGITS } else { MAX_WIDTH })
            }
            ('t', TemplateValue::Bool(value)) => value.to_string(),
            ('d', TemplateValue::Duration(ns)) => self.signed(*ns < 0, ns.unsigned_abs().to_string()),
            ('q', TemplateValue::Text(value)) => quote(self.cut(value)),
            ('x', TemplateValue::Text(value)) => value.bytes().map(|byte| format!("{byte:02x}")).collect(),
            ('X', TemplateValue::Text(value)) => value.bytes().map(|byte| format!("{byte:02X}")).collect(),
            ('s', TemplateValue::Int(_) | TemplateValue::Float(_) | TemplateValue::Bool(_) | TemplateValue::Nil) => {
                bad_verb(verb, arg)?
            }
            ('s' | 'v', _) => text()?,
            _ => bad_verb(verb, arg)?,
        };
        Ok(self.pad(made, arg))
    }

    /// Applies a verb to each element of a list.
    fn write_elements(&self, verb: char, list: &[TemplateValue<'_>]) -> Result<String, ValueError> {
        let mut out = BoundedText::default();
        out.add('[')?;
        for (n, element) in list.iter().enumerate() {
            out.add_str(if n > 0 { " " } else { "" })?;
            out.add_str(&self.write(verb, element, Strictness::Strict)?)?;
        }
        out.add(']')?;
        Ok(out.into_string())
    }

    /// Truncates a text to the precision.
    fn cut<'t>(&self, text: &'t str) -> &'t str {
        self.precision.and_then(|count| text.char_indices().nth(count)).map_or(text, |(end, _)| &text[..end])
    }

    fn hex(&self, prefix: &str, digits: String) -> String {
        if self.sharp { format!("{prefix}{digits}") } else { digits }
    }

    fn signed(&self, is_negative: bool, digits: String) -> String {
        let digits = match self.precision {
            Some(width) => format!("{digits:0>width$}"),
            None => digits,
        };
        match (is_negative, self.plus, self.blank) {
            (true, ..) => format!("-{digits}"),
            (_, true, _) => format!("+{digits}"),
            (.., true) => format!(" {digits}"),
            _ => digits,
        }
    }

    fn float(&self, verb: char, value: f64, max_digits: usize) -> String {
        let precision = self.precision.map(|digits| digits.min(max_digits));
        let decimals = precision.unwrap_or(6);
        let made = match verb {
            'f' | 'F' => go_float::fixed(value, decimals),
            'e' | 'E' => go_float::scientific(value, Some(decimals)),
            _ => precision.map_or_else(|| go_float::shortest(value), |digits| go_float::rounded(value, digits)),
        };
        let made = if matches!(verb, 'E' | 'G') { made.to_uppercase() } else { made };
        match made.strip_prefix(['-', '+']) {
            Some(digits) if !self.plus && made.starts_with('+') && self.blank => format!(" {digits}"),
            Some(_) => made,
            None => self.signed_float(made),
        }
    }

    fn signed_float(&self, digits: String) -> String {
        match (self.plus, self.blank) {
            (true, _) => format!("+{digits}"),
            (_, true) => format!(" {digits}"),
            _ => digits,
        }
    }

    fn pad(&self, made: String, arg: &TemplateValue<'_>) -> String {
        let missing = self.width.saturating_sub(made.chars().count());
        let is_finite = !matches!(arg, TemplateValue::Float(value) if !value.is_finite());
        match (self.minus, self.zero && is_finite) {
            _ if missing == 0 => made,
            (true, _) => made + &" ".repeat(missing),
            (_, true) => {
                let digits = made.trim_start_matches(['-', '+', ' ']);
                let sign = &made[..made.len() - digits.len()];
                format!("{sign}{}{digits}", "0".repeat(missing))
            }
            _ => " ".repeat(missing) + &made,
        }
    }
}

fn has_string_method(value: &TemplateValue<'_>) -> bool {
    use TemplateValue::{Duration, Location, Named, Time, Zoned};
    matches!(value, Time(_) | Zoned(_) | Duration(_) | Named(_) | Location(_))
}

fn bad_verb(verb: char, arg: &TemplateValue<'_>) -> Result<String, ValueError> {
    match arg {
        TemplateValue::Nil => Ok(format!("%!{verb}(<nil>)")),
        arg => Ok(format!("%!{verb}({}={})", arg.type_name(), bounded_text(arg)?)),
    }
}

/// A width or precision: digits, or `*` for the next argument.
fn parse_count(rest: &mut &str, args: &mut FormatArgs<'_, '_>) -> Result<Option<usize>, ValueError> {
    args.read_index(rest);
    let found = if let Some(after) = rest.strip_prefix('*') {
        *rest = after;
        match args.take() {
            Some(TemplateValue::Int(count)) => usize::try_from(*count).ok(),
            _ => return Err("%!(BADWIDTH)".into()),
        }
    } else {
        let digits = rest.find(|c: char| !c.is_ascii_digit()).unwrap_or(rest.len());
        let found = rest[..digits].parse().unwrap_or(usize::MAX);
        let found = (digits > 0).then_some(found);
        *rest = &rest[digits..];
        found
    };
    match found {
        Some(count) if count > MAX_WIDTH => Err(format!("a width or precision is more than {MAX_WIDTH}").into()),
        found => Ok(found),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verbs_can_name_their_arguments() {
        let args = [TemplateValue::Int(4), TemplateValue::Int(7), TemplateValue::text("GET")];
        for (pattern, want) in [
            ("%[3]s", "GET"),
            ("%[2]d %[1]d %d", "7 4 7"),
            ("%-5[3]s|%[1]*[2]d", "GET  |   7"),
            ("%[3]s %d", "GET %!d(MISSING)"),
            ("%[4]d %[0]d %[]d %d", "%!d(BADINDEX) %!d(BADINDEX) %!d(BADINDEX) 4"),
            ("%[99999999999999999999]d %[", "%!d(BADINDEX) %!(NOVERB)"),
        ] {
            assert_eq!(format(pattern, &args, Strictness::Strict), Ok(want.to_owned()), "{pattern}");
        }
    }

    #[test]
    fn verbs_are_those_of_go() {
        let int = TemplateValue::Int(42);
        let float = TemplateValue::Float(4.14159);
        let word = TemplateValue::text("häuser");
        for (pattern, arg, want) in [
            ("%d|%%", &int, "42|%"),
            ("%5d|", &int, "   42|"),
            ("%-5d|", &int, "42   |"),
            ("%05d", &int, "00042"),
            ("%+d", &int, "+42"),
            ("%x %", &int, "2a %!(NOVERB)"),
            ("%#X", &int, "0X2A"),
            ("%.2f", &float, "4.14"),
            ("%8.3f", &float, "   4.142"),
            ("%08.3f", &float, "0004.142"),
            ("%+.1e", &float, "+4.1e+00"),
            ("%.3g", &float, "4.14"),
            ("%v", &float, "4.14159"),
            ("%.0f", &TemplateValue::Float(2.5), "2"),
            ("%6.1f", &TemplateValue::Float(f64::INFINITY), "  +Inf"),
            ("%-8s|", &word, "häuser  |"),
            ("%.3s", &word, "häu"),
            ("%q", &word, "\"häuser\""),
            ("%d", &float, "%!d(float64=4.14159)"),
            ("%s", &int, "%!s(int=42)"),
            ("%f", &word, "%!f(string=häuser)"),
            ("%t", &TemplateValue::Bool(true), "true"),
            ("%T", &word, "string"),
            ("%v %v", &int, "42 %!v(MISSING)"),
            ("none", &int, "none%!(EXTRA int=42)"),
            ("%s", &TemplateValue::Duration(1_500_000_000), "1.5s"),
            ("%q", &TemplateValue::Duration(1_500_000_000), "\"1.5s\""),
            ("%.10s", &TemplateValue::Time(0), "1970-01-01"),
            ("%q", &TemplateValue::List([word.clone(), word.clone()].into()), "[\"häuser\" \"häuser\"]"),
        ] {
            assert_eq!(
                format(pattern, std::slice::from_ref(arg), Strictness::Strict),
                Ok(want.to_owned()),
                "{pattern} of {arg:?}"
            );
        }
        assert_eq!(
            format(
                "%*d|%.*f",
                &[TemplateValue::Int(4), TemplateValue::Int(7), TemplateValue::Int(1), TemplateValue::Float(0.25)],
                Strictness::Strict
            ),
            Ok("   7|0.2".into())
        );
        assert!(format("%99999999999999999999d", &[TemplateValue::Int(1)], Strictness::Strict).is_err());
    }
}
