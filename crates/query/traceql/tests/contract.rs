//! What the parser and the evaluator promise.

#[path = "contract/agreement.rs"]
mod agreement;
#[path = "contract/cost.rs"]
mod cost;
#[path = "contract/generator.rs"]
mod generator;
#[path = "contract/parser.rs"]
mod parser;
#[path = "contract/plain.rs"]
mod plain;
#[path = "contract/results.rs"]
mod results;
#[path = "contract/watched_table.rs"]
mod watched_table;

use eval::budget::EvalBudget;
use ouro_traceql::{SpansetPipeline, TraceqlBody, parse};

fn pipeline(query: &str) -> SpansetPipeline {
    match parse(query).unwrap_or_else(|error| panic!("{query}: {error}")).body {
        TraceqlBody::Search(pipeline) => pipeline,
        TraceqlBody::Metrics(_) => panic!("{query} is no search"),
    }
}

fn unlimited() -> EvalBudget<'static> {
    EvalBudget::new(usize::MAX, &|| false)
}
