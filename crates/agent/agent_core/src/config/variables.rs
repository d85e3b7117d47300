//! Replaces variables in the agent's own file and in Prometheus's. For Promtail's, see `envsubst`.

/// Replaces `${NAME}`, `${NAME:-default}` and `${NAME:default}`, and `$$` by `$`. A variable that is not set is empty.
/// Groups of regular expressions, such as `$1` and `${1}`, stay.
pub fn expand_variables(text: &str, lookup: impl Fn(&str) -> Option<String>) -> String {
    let mut expanded = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('$') {
        expanded.push_str(before);
        if let Some((name, default, after)) = split_variable(after) {
            expanded.push_str(lookup(name).as_deref().filter(|value| !value.is_empty()).unwrap_or(default));
            rest = after;
        } else {
            expanded.push('$');
            rest = after.strip_prefix('$').unwrap_or(after);
        }
    }
    expanded + rest
}

/// Splits `{NAME:-default}rest` into its three parts.
fn split_variable(text: &str) -> Option<(&str, &str, &str)> {
    let (inside, rest) = text.strip_prefix('{')?.split_once('}')?;
    let (name, default) = inside.split_once(':').unwrap_or((inside, ""));
    let is_name =
        name.starts_with(|c: char| !c.is_ascii_digit()) && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    is_name.then(|| (name, default.strip_prefix('-').unwrap_or(default), rest))
}
