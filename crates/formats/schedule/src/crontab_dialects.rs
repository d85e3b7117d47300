//! Rewrites the crontab expressions of Celery, and those with seconds or a year, in the syntax of cron.
//!
//! Sentry's SDK prints the arguments of Celery's `crontab` as Python does. So a field can be `[0, 30]` or
//! `range(9, 17)`. Celery also accepts ranges that wrap around, and reads only three letters of a name.
//!
//! What is not understood here stays as it is, for the parser to accept or refuse.

const BRACKETS: [char; 6] = ['(', '[', '{', '}', ']', ')'];
const MONTHS: &[&str] = &["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
const WEEKDAYS: &[&str] = &["sun", "mon", "tue", "wed", "thu", "fri", "sat"];

struct CrontabField {
    min: u8,
    max: u8,
    /// Of the values from `min` on.
    names: &'static [&'static str],
}

const FIELDS: [CrontabField; 5] = [
    CrontabField { min: 0, max: 59, names: &[] },
    CrontabField { min: 0, max: 23, names: &[] },
    CrontabField { min: 1, max: 31, names: &[] },
    CrontabField { min: 1, max: 12, names: MONTHS },
    CrontabField { min: 0, max: 6, names: WEEKDAYS },
];

/// Returns the fields of an expression, in lower case. `None` if its schedulers number the weekdays differently.
pub fn rewrite_fields(expression: &str) -> Option<Vec<String>> {
    let texts = reduce_to_five(split_fields(&expression.to_ascii_lowercase()))?;
    if texts.len() != FIELDS.len() {
        return Some(texts);
    }
    Some(FIELDS.iter().zip(&texts).map(|(field, text)| field.rewrite(text)).collect())
}

/// Removes the seconds, which come first, and the year, which comes last. A run is then due at the start of its minute.
fn reduce_to_five(mut texts: Vec<String>) -> Option<Vec<String>> {
    let is_seconds = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit() || b"*/,-".contains(&byte));
    let (has_seconds, has_year) = match Vec::from_iter(texts.iter().map(String::as_str))[..] {
        // AWS needs a `?` for one of the days. With seconds, the hour or the month would be in that place.
        [_, _, "?", _, _, "*"] | [_, _, _, _, "?", "*"] => (false, true),
        // Quartz and Spring both have this form. Their Sunday is 1 and 0.
        [_, _, _, "?", _, weekdays] if shift_weekdays(weekdays) != weekdays => return None,
        [seconds, _, _, _, _, _] if is_seconds(seconds) => (true, false),
        [seconds, _, _, _, _, _, "*"] if is_seconds(seconds) => (true, true),
        _ => return Some(texts),
    };

    if has_seconds {
        texts.remove(0);
    }
    if has_year {
        texts.pop();
        texts[4] = shift_weekdays(&texts[4]);
    }
    Some(texts)
}

/// Converts the numbers of Quartz and AWS, whose Sunday is 1. A step, or the week after `#`, stays.
fn shift_weekdays(field: &str) -> String {
    let mut shifted = String::new();
    let mut previous = ',';
    for character in field.chars() {
        let is_weekday = matches!(previous, ',' | '-') && matches!(character, '1'..='7');
        shifted.push(if is_weekday { char::from(character as u8 - 1) } else { character });
        previous = character;
    }
    shifted
}

/// A space within brackets or beside a comma ends no field.
fn split_fields(expression: &str) -> Vec<String> {
    let mut fields: Vec<String> = Vec::new();
    for word in expression.split_whitespace() {
        match fields.last_mut() {
            Some(field) if field.ends_with(',') || word.starts_with(',') || has_open_bracket(field) => {
                field.push(' ');
                field.push_str(word);
            }
            _ => fields.push(word.to_owned()),
        }
    }
    fields
}

fn has_open_bracket(text: &str) -> bool {
    text.matches(&BRACKETS[..3]).count() > text.matches(&BRACKETS[3..]).count()
}

impl CrontabField {
    fn rewrite(&self, text: &str) -> String {
        if text.ends_with(BRACKETS) {
            return list_collection(text).map_or_else(|| text.to_owned(), |values| join_values(values.into_iter(), ""));
        }
        let terms = text.split(',').map(str::trim);
        Vec::from_iter(terms.map(|term| self.rewrite_term(term).unwrap_or_else(|| term.to_owned()))).join(",")
    }

    /// A term is a value or a range. It can end with a step, or with the week of a weekday: `#2`, or `l` for the last.
    fn rewrite_term(&self, term: &str) -> Option<String> {
        let is_last_weekday = self.names == WEEKDAYS && term.ends_with('l');
        let (values, suffix) =
            term.split_at(term.find(['/', '#']).unwrap_or(term.len() - usize::from(is_last_weekday)));
        let Some((first, last)) = values.split_once('-') else {
            return Some(format!("{}{suffix}", self.parse_value(values)?));
        };

        let first = self.parse_value(first)?;
        let last = self.parse_value(last)?;
        if first <= last {
            return Some(format!("{first}-{last}{suffix}"));
        }
        let wrapped = (first..=self.max).chain(self.min..=last);
        match suffix.strip_prefix('/') {
            Some(step) => Some(join_values(wrapped.step_by(step.parse().ok().filter(|step| *step > 0)?), "")),
            None => Some(join_values(wrapped, suffix)),
        }
    }

    fn parse_value(&self, text: &str) -> Option<u8> {
        if text.bytes().all(|byte| byte.is_ascii_alphabetic()) {
            let position = self.names.iter().position(|name| text.starts_with(name))?;
            return Some(self.min + position as u8);
        }
        // Sunday is also 7.
        let max = self.max + u8::from(self.names == WEEKDAYS);
        text.parse().ok().filter(|value| (self.min..=max).contains(value))
    }
}

/// Reads a `range`, or a collection such as `(5,)` and `frozenset({1, 4})`.
fn list_collection(text: &str) -> Option<Vec<u8>> {
    let (kind, bracketed) = text.split_at(text.find(BRACKETS)?);
    let words = bracketed.trim_matches(BRACKETS).split([',', ' ']).filter(|word| !word.is_empty());
    let mut numbers = words.map(|word| word.parse::<i16>().ok()).collect::<Option<Vec<i16>>>()?;
    if kind == "range" {
        numbers = match numbers[..] {
            [start, stop] => (start..stop).collect(),
            [start, stop, step] if step > 0 => (start..stop).step_by(step as usize).collect(),
            [start, stop, step] if step < 0 => {
                (stop..=start).rev().step_by(step.unsigned_abs().into()).filter(|n| *n != stop).collect()
            }
            _ => return None,
        };
    }
    if numbers.is_empty() {
        return None;
    }
    numbers.into_iter().map(|number| u8::try_from(number).ok()).collect()
}

fn join_values(values: impl Iterator<Item = u8>, suffix: &str) -> String {
    Vec::from_iter(values.map(|value| format!("{value}{suffix}"))).join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_schedules_of_celery_become_those_of_cron() {
        for (expression, want) in [
            ("[0, 30] (5,) {1, 15} frozenset({1, 7}) [ 1  4]", "0,30 5 1,15 1,7 1,4"),
            ("range(0, 60, 20) range(9, 12) range(9, 3, -3) * *", "0,20,40 9,10,11 9,6 * *"),
            ("0, 30 22-2 30-2 nov-feb fri-mon", "0,30 22,23,0,1,2 30,31,1,2 11,12,1,2 5,6,0,1"),
            ("50-10/7 * * January,Sept-October tues,Thursday", "50,57,4 * * 1,9-10 2,4"),
            ("0 0 L april,jul sat-sun#1,friL,7-1,5#L", "0 0 l 4,7 6#1,0#1,5l,0,1,5#l"),
            ("*/5 5/2 lw ? 1-7", "*/5 5/2 lw ? 1-7"),
            ("[] 25-3 range(1, 5, 0) 1jan é-l", "[] 25-3 range(1, 5, 0) 1jan é-l"),
            ("9-1/0 [-1] * * ,", "9-1/0 [-1] * * ,"),
        ] {
            assert_eq!(rewrite_fields(expression).expect(expression).join(" "), want, "{expression}");
        }
    }
}
