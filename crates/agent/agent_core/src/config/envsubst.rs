//! The substitutions of Promtail's `-config.expand-env`, which are those of drone/envsubst 1.0.3.
//!
//! They look like Bash's, and differ in details: `$NAME` stays, `${1}` is a variable, and `\\` becomes `\`.

mod operations;

use operations::{change_case, remove_prefix, remove_suffix, replace, substring};

const MAX_DEPTH: usize = 32;
/// Each stands for its second character.
const ESCAPES: [&str; 3] = ["$$", r"\\", r"\/"];
/// An operator comes before those that it begins with.
const OPERATORS: [&str; 18] =
    [":-", ":=", ":?", ":+", "=", ":", "^^", "^", ",,", ",", "##", "#", "%%", "%", "//", "/#", "/%", "/"];

#[derive(Debug, PartialEq, Eq)]
pub struct SubstitutionProblem {
    /// From 1.
    pub line: usize,
    pub text: String,
}

/// Returns the text, and warnings about substitutions that are probably not meant.
pub fn substitute(
    text: &str,
    lookup: &dyn Fn(&str) -> Option<String>,
) -> Result<(String, Vec<SubstitutionProblem>), SubstitutionProblem> {
    let mut reader = SubstitutionReader { text, rest: text, lookup, starts: Vec::new(), warnings: Vec::new() };
    match reader.read_until(&[], &ESCAPES) {
        Some(expanded) => Ok((expanded, reader.warnings)),
        None => {
            Err(reader
                .problem("invalid substitution; write ${NAME} or ${NAME:-default}, or $$ for a dollar sign".into()))
        }
    }
}

/// Its methods return `None` for invalid syntax.
struct SubstitutionReader<'t> {
    text: &'t str,
    rest: &'t str,
    lookup: &'t dyn Fn(&str) -> Option<String>,
    /// The offsets of the substitutions that are open.
    starts: Vec<usize>,
    warnings: Vec<SubstitutionProblem>,
}

impl<'t> SubstitutionReader<'t> {
    /// Expands the text before the first of `ends`, or all of it.
    fn read_until(&mut self, ends: &[char], escapes: &[&'static str]) -> Option<String> {
        let mut out = String::new();
        while let Some(next) = self.rest.chars().next().filter(|next| !ends.contains(next)) {
            if let Some(escape) = self.take(escapes) {
                out.push_str(&escape[1..]);
            } else if self.take(&["${"]).is_some() {
                out.push_str(&self.read_substitution()?);
            } else {
                out.push(next);
                self.rest = &self.rest[next.len_utf8()..];
            }
        }
        Some(out)
    }

    /// Reads what follows `${`.
    fn read_substitution(&mut self) -> Option<String> {
        self.starts.push(self.text.len() - self.rest.len());
        let is_length = self.take(&["#"]).is_some();
        let name = self.take_name();
        if name.is_empty() || self.starts.len() > MAX_DEPTH {
            return None;
        }

        let value = (self.lookup)(name);
        let operator = if is_length { None } else { self.take(&OPERATORS) };
        if value.is_none() && !operator.is_some_and(gives_default) {
            self.warn_of_unset(name);
        }
        let value = value.unwrap_or_default();
        let result = match operator {
            Some(operator) => self.apply(operator, value)?,
            None if is_length => value.len().to_string(),
            None => value,
        };

        self.take(&["}"])?;
        self.starts.pop();
        Some(result)
    }

    /// Reads the arguments of an operator, and applies it.
    fn apply(&mut self, operator: &str, value: String) -> Option<String> {
        Some(match operator {
            _ if gives_default(operator) => {
                let default = self.read_until(&['}'], &[])?;
                if value.is_empty() { default } else { value }
            }
            ":" => {
                let start = self.read_until(&[':', '}'], &[])?;
                self.rest = self.rest.trim_start_matches(':');
                substring(&value, &start, &self.read_until(&['}'], &[])?).unwrap_or(value)
            }
            "#" | "##" => remove_prefix(&value, &self.read_until(&['}'], &[])?, operator == "##"),
            "%" | "%%" => remove_suffix(&value, &self.read_until(&['}'], &[])?, operator == "%%"),
            "/" | "//" | "/#" | "/%" => {
                let old = self.read_until(&['/'], &ESCAPES)?;
                self.rest = self.rest.trim_start_matches('/');
                // Unlike Bash, `${NAME/#old/}` and `${NAME/%old/}` change nothing.
                let is_ignored = self.rest.starts_with('}') && !operator.ends_with('/');
                if is_ignored { value } else { replace(&value, operator, &old, &self.read_until(&['}'], &ESCAPES)?) }
            }
            _ => change_case(&value, operator),
        })
    }

    fn take(&mut self, choices: &[&'static str]) -> Option<&'static str> {
        let found = choices.iter().copied().find(|choice| self.rest.starts_with(choice))?;
        self.rest = &self.rest[found.len()..];
        Some(found)
    }

    fn take_name(&mut self) -> &'t str {
        let end = self.rest.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(self.rest.len());
        let (name, rest) = self.rest.split_at(end);
        self.rest = rest;
        name
    }

    /// Not in comments, nor in arguments, which may be unused.
    fn warn_of_unset(&mut self, name: &str) {
        let line = self.text_before().rsplit('\n').next().unwrap_or_default();
        if self.starts.len() == 1 && !line.trim_start().starts_with('#') {
            let advice = format!("write ${{{name}:-text}} for a default, or $${{{name}}} for a group of a regex");
            self.warnings.push(self.problem(format!("the variable {name} is not set, so it is empty; {advice}")));
        }
    }

    fn problem(&self, text: String) -> SubstitutionProblem {
        SubstitutionProblem { line: self.text_before().split('\n').count(), text }
    }

    /// The text before the outermost open substitution.
    fn text_before(&self) -> &'t str {
        &self.text[..self.starts.first().copied().unwrap_or_default()]
    }
}

/// Unlike in Bash, `:?` and `:+` do too.
fn gives_default(operator: &str) -> bool {
    matches!(operator, ":-" | ":=" | ":?" | ":+" | "=")
}

#[cfg(test)]
mod tests;
