//! The ways in which programs put values into a line.

use crate::choices::RandomChoices;
use std::fmt::Write;

/// The texts before and after a value in a line of prose.
const SURROUNDINGS: [(&str, &str); 10] = [
    (" ", ""),
    (" ", ""),
    (" \"", "\""),
    (" [", "]"),
    (" upstream ", ","),
    (" (", ")"),
    ("|", ""),
    ("\t", ""),
    (" \"POST /v1/", " HTTP/2.0\""),
    ("\n    at ", ""),
];

#[derive(Clone, Copy, PartialEq)]
enum LineSyntax {
    Json,
    /// As from a hash map.
    ShuffledJson,
    NestedJson,
    Logfmt,
    Prose,
}

pub struct DrawnLayout {
    syntax: LineSyntax,
    /// Makes lines long enough for columns.
    message: &'static str,
    has_spaces: bool,
    /// The numbers of its fields, and their surroundings in prose. A field can occur twice, or not at all.
    fields: Vec<(usize, (&'static str, &'static str))>,
}

impl DrawnLayout {
    pub fn draw(width: usize, choices: &mut RandomChoices) -> DrawnLayout {
        use LineSyntax::{Json, Logfmt, NestedJson, Prose, ShuffledJson};
        let mut fields = Vec::new();
        for field in 0..width {
            for _ in 0..choices.pick(&[1, 1, 1, 1, 1, 1, 1, 1, 0, 2]) {
                fields.push((field, choices.pick(&SURROUNDINGS)));
            }
        }
        DrawnLayout {
            syntax: choices.pick(&[Json, Json, ShuffledJson, NestedJson, Logfmt, Logfmt, Prose, Prose]),
            message: choices.pick(&[
                "",
                "request served to the client without a retry",
                "ERROR the upstream has failed",
            ]),
            has_spaces: choices.one_in(3),
            fields,
        }
    }

    pub fn write(&self, values: &[&str], choices: &mut RandomChoices) -> String {
        match self.syntax {
            LineSyntax::Json | LineSyntax::ShuffledJson => self.write_json(values, choices),
            LineSyntax::NestedJson => format!("INFO {{\"k8s\":{{\"extra\":{}}}}}", self.write_json(values, choices)),
            LineSyntax::Logfmt => self.write_logfmt(values),
            LineSyntax::Prose => {
                let mut line = self.message.to_owned();
                for (field, (before, after)) in &self.fields {
                    line.extend([*before, values[*field], *after]);
                }
                line
            }
        }
    }

    fn write_json(&self, values: &[&str], choices: &mut RandomChoices) -> String {
        let (colon, comma) = if self.has_spaces { (": ", ", ") } else { (":", ",") };
        let mut members = vec![format!("\"msg\"{colon}{:?}", self.message)];
        for (field, _) in &self.fields {
            let value = values[*field];
            members.push(match value.parse::<f64>() {
                Ok(_) => format!("\"key{field}\"{colon}{value}"),
                Err(_) => format!("\"key{field}\"{colon}{value:?}"),
            });
        }
        if self.syntax == LineSyntax::ShuffledJson {
            choices.shuffle(&mut members);
        }
        format!("{{{}}}", members.join(comma))
    }

    fn write_logfmt(&self, values: &[&str]) -> String {
        let mut line = format!("msg={:?}", self.message);
        for (field, _) in &self.fields {
            let value = values[*field];
            let written = match value.contains([' ', '"', '=']) {
                true => write!(line, " key{field}={value:?}"),
                false => write!(line, " key{field}={value}"),
            };
            written.expect("a string takes any text");
        }
        line
    }
}
