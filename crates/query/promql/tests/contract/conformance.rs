//! Runs test cases of the Prometheus project in process.
//!
//! `OURO_CONFORMANCE=<folder with *.json>` names them. `OURO_CONFORMANCE_MIN` is the number of evaluations that
//! must pass, by default all, and `OURO_CONFORMANCE_ONLY=functions,operators` selects files.

mod compare;
mod memory;

use memory::JsonSource;
use ouro_promql::{self as promql, PromqlOptions, QueryAnswer};
use serde_json::Value as Json;
use std::{fs, path::PathBuf};

#[test]
#[ignore = "needs cases of other projects: .ci/run engine_cases"]
fn cases_of_prometheus() {
    let folder = std::env::var("OURO_CONFORMANCE").expect("OURO_CONFORMANCE names a folder");
    let only = std::env::var("OURO_CONFORMANCE_ONLY").unwrap_or_default();
    let mut files: Vec<PathBuf> =
        fs::read_dir(folder).expect("the folder of cases").map(|e| e.expect("an entry").path()).collect();
    files.retain(|path| path.extension().is_some_and(|e| e == "json"));
    files.sort();
    let mut passed = 0;
    let mut total = 0;
    let mut failures = Vec::new();
    for path in files {
        let name = path.file_stem().expect("a file name").to_string_lossy().into_owned();
        if name == "INDEX" || !only.is_empty() && !only.split(',').any(|o| o == name) {
            continue;
        }
        let cases: Json = serde_json::from_slice(&fs::read(&path).expect("a readable file")).expect("JSON");
        let (good, all) = run_file(&name, &cases, &mut failures);
        println!("{name:24} {good}/{all}");
        (passed, total) = (passed + good, total + all);
    }
    for failure in &failures {
        println!("FAIL {failure}");
    }
    println!("TOTAL {passed}/{total}");
    let least: usize = std::env::var("OURO_CONFORMANCE_MIN").ok().and_then(|n| n.parse().ok()).unwrap_or(total.max(1));
    assert!(passed >= least, "{passed} evaluations passed, {least} must");
}

fn run_file(name: &str, cases: &Json, failures: &mut Vec<String>) -> (usize, usize) {
    let mut good = 0;
    let mut all = 0;
    let mut variants = (0, 0);
    for group in cases["groups"].as_array().expect("groups") {
        let mut source = JsonSource::default();
        for step in group["steps"].as_array().expect("steps") {
            if step["op"] == "load" {
                source.load(&step["series"]);
                source.load(&step["nhcb_series"]);
                continue;
            }
            for (query, pick) in query_variants(step) {
                let outcome = compare::check(&step["expect"], query.run(&source), pick);
                let place = format!("{name}:{} {query:?}", step["line"]);
                match (pick, outcome) {
                    (None, Ok(())) if query.is_case => good += 1,
                    (_, Ok(())) => variants.0 += 1,
                    (_, Err(why)) => failures.push(format!("{place} => {why}")),
                }
                if query.is_case { all += 1 } else { variants.1 += 1 }
            }
        }
    }
    if variants.1 > 0 {
        println!("{name:24} variants {}/{}", variants.0, variants.1);
    }
    (good, all)
}

/// An instant query, or a range query if it has a step.
#[derive(Debug)]
struct ConformanceQuery {
    text: String,
    start: i64,
    end: i64,
    step: Option<i64>,
    /// A case of the file, and not a variant of one.
    is_case: bool,
}

/// `OURO_CONFORMANCE_NAMES=now` removes metric names immediately; some cases then fail.
fn delays_name_removal() -> bool {
    std::env::var("OURO_CONFORMANCE_NAMES").as_deref() != Ok("now")
}

impl ConformanceQuery {
    fn run(&self, source: &JsonSource) -> Result<QueryAnswer, String> {
        let options = PromqlOptions {
            experimental: true,
            delayed_name_removal: delays_name_removal(),
            ..PromqlOptions::default()
        };
        let expr = promql::parse(&self.text).map_err(|e| e.to_string())?;
        match self.step {
            None => promql::evaluate_instant(source, &expr, self.start, &options).map_err(|e| e.to_string()),
            Some(step) => promql::range(source, &expr, self.start, self.end, step, &options).map_err(|e| e.to_string()),
        }
    }
}

/// Returns the case itself, the same query with `@` modifiers at other times, and each of them as one step of a range
/// query.
fn query_variants(step: &Json) -> Vec<(ConformanceQuery, Option<i64>)> {
    let text = step["expr"].as_str().expect("a text").to_owned();
    let number = |name: &str| step[name].as_i64().expect("a number");
    if step["kind"] != "instant" {
        let query = ConformanceQuery {
            text,
            start: number("start_ms"),
            end: number("end_ms"),
            step: Some(number("step_ms")),
            is_case: true,
        };
        return vec![(query, None)];
    }
    let at = number("at_ms");
    let instant = |text: &str, at: i64, is_case| ConformanceQuery {
        text: text.to_owned(),
        start: at,
        end: at,
        step: None,
        is_case,
    };
    let mut queries = vec![(instant(&text, at, true), None)];
    for variant in step["at_variants"].as_array().into_iter().flatten() {
        for time in variant["times_ms"].as_array().expect("times") {
            let text = variant["expr"].as_str().expect("a text");
            queries.push((instant(text, time.as_i64().expect("a time"), false), None));
        }
    }
    let of_query = ["start()", "end()", "range()", "step()"];
    let ranges = step["expect"]["type"] != "string" && step["expect"]["type"] != "matrix";
    if ranges && step["range_variant"] != false && step["expect"]["ordered"] != true {
        for at in 0..queries.len() {
            let text = queries[at].0.text.clone();
            let time = queries[at].0.start;
            if !of_query.iter().any(|f| text.contains(f)) {
                let query = ConformanceQuery {
                    text,
                    start: time - 60_000,
                    end: time + 60_000,
                    step: Some(60_000),
                    is_case: false,
                };
                queries.push((query, Some(time)));
            }
        }
    }
    queries
}
