//! Values as Go's `json.Marshal` writes them. The result has no `<`, `>` or `&`, so it is safe in a script.

use go_template::time_layout::format_time;
use go_template::{BoundedText, TemplateValue, ValueError};

const RFC_3339_NANO: &str = "2006-01-02T15:04:05.999999999Z07:00";

/// Fails if the result is too long.
pub(crate) fn to_json(value: &TemplateValue<'_>) -> Result<String, ValueError> {
    let mut out = BoundedText::default();
    write_value(&mut out, value)?;
    Ok(out.into_string())
}

fn write_value(out: &mut BoundedText, value: &TemplateValue<'_>) -> Result<(), ValueError> {
    match value {
        TemplateValue::Nil => out.add_str("null"),
        TemplateValue::Bool(value) => out.add(value),
        TemplateValue::Int(_) | TemplateValue::Duration(_) | TemplateValue::Named(_) => out.add(value.to_int()),
        TemplateValue::Float(number) => write_float(out, *number),
        TemplateValue::Text(text) => write_string(out, text),
        TemplateValue::Trusted(_, text) => write_string(out, text),
        TemplateValue::Time(_) | TemplateValue::Zoned(_) => {
            write_string(out, &format_time(RFC_3339_NANO, &value.expect_time()?))
        }
        TemplateValue::Location(_) => out.add_str("{}"),
        TemplateValue::Labels(labels) => write_object(out, labels.iter(), |out, text| write_string(out, text)),
        TemplateValue::Map(map) => {
            write_object(out, map.entries().iter().map(|(key, value)| (key, value)), write_value)
        }
        TemplateValue::Record(fields) => {
            write_object(out, fields.iter().map(|(name, value)| (field_key(name), value)), write_value)
        }
        TemplateValue::List(list) => {
            out.add('[')?;
            for (n, item) in list.iter().enumerate() {
                out.add_str(if n > 0 { "," } else { "" })?;
                write_value(out, item)?;
            }
            out.add(']')
        }
    }
}

fn write_object<V>(
    out: &mut BoundedText,
    entries: impl Iterator<Item = (impl AsRef<str>, V)>,
    write: impl Fn(&mut BoundedText, V) -> Result<(), ValueError>,
) -> Result<(), ValueError> {
    out.add('{')?;
    for (n, (key, value)) in entries.enumerate() {
        out.add_str(if n > 0 { "," } else { "" })?;
        write_string(out, key.as_ref())?;
        out.add(':')?;
        write(out, value)?;
    }
    out.add('}')
}

/// Returns the key that Alertmanager gives a field.
fn field_key(name: &str) -> String {
    match name {
        "Name" | "Value" => name.to_owned(),
        "NotificationReason" => "notification_reason".to_owned(),
        _ => name[..1].to_ascii_lowercase() + &name[1..],
    }
}

fn write_float(out: &mut BoundedText, number: f64) -> Result<(), ValueError> {
    match number.abs() {
        size if !size.is_finite() => Err(format!("JSON has no number {number}").into()),
        size if size >= 1e21 => out.add(format!("{number:e}").replace('e', "e+")),
        size if size < 1e-6 && size > 0.0 => out.add(format_args!("{number:e}")),
        _ => out.add(number),
    }
}

fn write_string(out: &mut BoundedText, text: &str) -> Result<(), ValueError> {
    out.add('"')?;
    for c in text.chars() {
        match c {
            '"' | '\\' => out.add(format_args!("\\{c}")),
            '\x08' => out.add_str(r"\b"),
            '\t' => out.add_str(r"\t"),
            '\n' => out.add_str(r"\n"),
            '\x0c' => out.add_str(r"\f"),
            '\r' => out.add_str(r"\r"),
            '\0'..' ' | '<' | '>' | '&' | '\u{2028}' | '\u{2029}' => out.add(format_args!("\\u{:04x}", u32::from(c))),
            _ => out.add_str(c.encode_utf8(&mut [0; 4])),
        }?;
    }
    out.add('"')
}
