//! `ouro compare`: asks the old system and Ouro the same queries.
//!
//! `queries` collects them from files, and `dashboard` fills in their variables. `systems` asks for an `answer` of
//! each side, and `lines` reads those of log queries. `verdict` judges the two, and tries the `version_probes` or the
//! `split_probes` on a difference. It then compares the `counts` of the rows that the query reads.

mod answer;
mod args;
mod counts;
mod dashboard;
mod lines;
mod queries;
mod split_probes;
mod systems;
mod verdict;
mod version_probes;

pub use args::CompareArgs;

use std::process::ExitCode;
use systems::ComparedSystems;
use verdict::QueryVerdict;

/// The exit code if nothing differs, but the comparison is incomplete.
pub const EXIT_UNPROVEN: u8 = 2;

pub async fn compare_answers(args: CompareArgs) -> anyhow::Result<ExitCode> {
    let systems = ComparedSystems::new(&args)?;
    println!("Comparing {}", systems.range);
    let queries = queries::collect_queries(&args, &systems).await?;

    let mut counter = counts::RowCounter::new(&systems);
    let mut verdicts = Vec::new();
    for query in &queries {
        let (verdict, detail) = verdict::judge_query(query, &systems, &mut counter).await;
        println!("{:<9} {}: {}", verdict.word(), one_line(&query.origin), one_line(&query.text));
        detail.iter().for_each(|line| println!("          {}", one_line(line)));
        verdicts.push(verdict);
    }

    let (code, conclusion) = conclude(&verdicts);
    let count = |word| {
        format!("{} {word}", verdicts.iter().filter(|verdict| verdict.word().eq_ignore_ascii_case(word)).count())
    };
    println!("\n{}. {conclusion}", ["same", "version", "different", "empty", "failed"].map(count).join(", "));
    Ok(code.into())
}

fn conclude(verdicts: &[QueryVerdict]) -> (u8, &'static str) {
    let has = |verdict| verdicts.contains(&verdict);
    if has(QueryVerdict::Different) {
        (1, "The systems differ.")
    } else if has(QueryVerdict::Failed) || has(QueryVerdict::Truncated) {
        (EXIT_UNPROVEN, "Some queries could not be compared.")
    } else if !has(QueryVerdict::Same) && !has(QueryVerdict::Version { has_data: true }) {
        (EXIT_UNPROVEN, "No query had data in both systems; check the range, the tenants and the variables.")
    } else if has(QueryVerdict::Empty) {
        (0, "The answers with data agree. The empty ones prove nothing.")
    } else {
        (0, "The answers agree.")
    }
}

/// Tenants write labels and lines, which must not control the terminal.
fn one_line(text: &str) -> String {
    Vec::from_iter(text.split(char::is_control).map(str::trim).filter(|part| !part.is_empty())).join(" ")
}
