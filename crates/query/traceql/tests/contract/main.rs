//! What the parser and the evaluator promise.

mod agreement;
mod conformance;
mod cost;
mod generator;
mod parser;
mod plain;
mod results;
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
