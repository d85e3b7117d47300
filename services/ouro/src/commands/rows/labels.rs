//! `ouro labels`: lists the labels of a tenant's lines, and their values.

use crate::args::LabelsArgs;
use crate::output::print_warnings;
use crate::output::table::format_table;
use client::query_response::{NamesResponse, fetch_names};

/// Maximum number of values shown for a label.
const MAX_EXAMPLES: usize = 5;

pub async fn show_labels(args: LabelsArgs) -> anyhow::Result<()> {
    let client = args.look.connect()?;
    let range = args.look.range.resolve()?.params();
    let values_path = |name: &str| format!("/loki/api/v1/label/{}/values", model::percent::encode(name));
    let path = args.name.as_deref().map_or("/loki/api/v1/labels".to_owned(), values_path);
    let NamesResponse { data: names, warnings } = client.get_json(&path, &range).await?;
    print_warnings(&warnings);
    if let Some(name) = &args.name {
        for value in &names {
            println!("{}", printing::single_line(value));
        }
        if names.is_empty() {
            eprintln!("ouro: {}", args.look.no_rows_message(&format!("lines with the label {name:?}")));
        }
        return Ok(());
    }
    let mut rows = Vec::new();
    for name in names {
        let values = fetch_names(&client, &values_path(&name), &range).await?;
        rows.push((name, values));
    }
    // Every line has the label `service_name`.
    let Some((name, values)) = rows.iter().find(|(name, _)| name == "service_name").or(rows.first()) else {
        eprintln!("ouro: {}", args.look.no_rows_message("lines"));
        return Ok(());
    };
    let query = format!("{{{name}={}}}", model::quoted(values.first().map_or("", String::as_str)));
    let example = args.look.server.client_command("query", &query);
    let cells: Vec<Vec<String>> = rows
        .iter()
        .map(|(name, values)| vec![name.clone(), values.len().to_string(), format_examples(values)])
        .collect();
    print!("{}", format_table(&["label", "values", "such as"], &cells));
    println!("\nto see lines:  {example}");
    Ok(())
}

fn format_examples(values: &[String]) -> String {
    let shown = values.iter().take(MAX_EXAMPLES).map(String::as_str).collect::<Vec<_>>().join(", ");
    if values.len() > MAX_EXAMPLES { shown + ", …" } else { shown }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lists_are_shortened() {
        let values: Vec<String> = (1..=6).map(|n| n.to_string()).collect();
        assert_eq!(format_examples(&values[..2]), "1, 2");
        assert_eq!(format_examples(&values), "1, 2, 3, 4, 5, …");
    }
}
