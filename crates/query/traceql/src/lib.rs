//! The parser and the evaluator of TraceQL.
