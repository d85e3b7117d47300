//! Assigns each query to the nearest operation above it, and adds up the runs of each operation.

use crate::traces::report::{
    OperationKey, OperationOrder, OperationReport, OperationRun, OperationTotals, StatementUse,
};
use crate::traces::span_roles::{SpanRole, SpanRoles, shorten_name};
use crate::traces::statement::normalize_statement;
use hashbrown::HashMap;
use model::TimeRange;
use spans::{ColumnResult, NumberField, SpanId, SpanStatus, SpanTable, SpanWeights, TraceFragment};
use std::sync::Arc;

/// There are more if names have ids in them.
const MAX_OPERATIONS: usize = 2000;

pub struct OperationAnalysis {
    /// Operations count if they start in it. Unix nanoseconds.
    range: TimeRange,
    service: Option<String>,
    totals: HashMap<OperationKey, OperationTotals>,
    has_too_many_operations: bool,
    memory_bytes: usize,
}

/// A span that encloses the current one.
struct OpenOperation {
    row: u32,
    last_descendant: u32,
    statements: HashMap<Arc<str>, StatementUse>,
}

/// The columns of a table, and its statements without their values.
struct TableReading<'t> {
    roles: SpanRoles<'t>,
    weights: SpanWeights<'t>,
    descendants: &'t [u32],
    span_ids: &'t [i64],
    starts: &'t [i64],
    durations: &'t [i64],
    statuses: &'t [i64],
    normalized: HashMap<&'t str, Arc<str>>,
}

impl OperationAnalysis {
    pub fn new(range: TimeRange, service: Option<String>) -> OperationAnalysis {
        OperationAnalysis { range, service, totals: HashMap::new(), has_too_many_operations: false, memory_bytes: 0 }
    }

    /// Each fragment must be a whole trace. `is_selected` takes the row of an operation's own span.
    pub fn add_traces<'f>(
        &mut self,
        table: &dyn SpanTable,
        traces: impl IntoIterator<Item = &'f TraceFragment>,
        is_selected: &dyn Fn(u32) -> bool,
    ) -> ColumnResult<()> {
        let mut reading = TableReading::new(table)?;
        traces.into_iter().for_each(|trace| self.add_trace(&mut reading, trace, is_selected));
        Ok(())
    }

    fn add_trace(&mut self, reading: &mut TableReading<'_>, trace: &TraceFragment, is_selected: &dyn Fn(u32) -> bool) {
        let mut open: Vec<OpenOperation> = Vec::new();
        let mut row = trace.rows.start;
        while row < trace.rows.end {
            let last_descendant = row + reading.descendants[row as usize];
            match reading.roles.role(row) {
                SpanRole::Operation => open.push(OpenOperation { row, last_descendant, statements: HashMap::new() }),
                SpanRole::Query(statement) => {
                    if let Some(operation) = open.last_mut() {
                        reading.add_query(operation, statement, row);
                    }
                    // A library and the driver below it may both have a span for one query.
                    row = last_descendant;
                }
                SpanRole::Other => {}
            }
            row += 1;
            while let Some(ended) = open.pop_if(|operation| operation.last_descendant < row) {
                if is_selected(ended.row) {
                    self.add_run(reading, trace, ended);
                }
            }
        }
    }

    fn add_run(&mut self, reading: &TableReading<'_>, trace: &TraceFragment, operation: OpenOperation) {
        let OpenOperation { row, statements, .. } = operation;
        let service = reading.roles.service(row);
        let is_wanted = self.service.as_deref().is_none_or(|wanted| shorten_name(wanted) == service);
        if !is_wanted || !self.range.contains(reading.starts[row as usize]) {
            return;
        }
        let name = reading.roles.name(row);
        let key = OperationKey { service: service.into(), name: name.into(), kind: reading.roles.kind(row) };
        if !self.totals.contains_key(&key) {
            if self.totals.len() == MAX_OPERATIONS {
                self.has_too_many_operations = true;
                return;
            }
            self.memory_bytes += service.len() + name.len() + size_of::<(OperationKey, OperationTotals)>();
        }
        let has_failed = reading.statuses[row as usize] == SpanStatus::Error as i64;
        let run = OperationRun {
            trace_id: trace.id,
            weight: reading.weights.of(row),
            seconds: reading.seconds(row),
            has_failed,
            statements,
        };
        self.memory_bytes += self.totals.entry(key).or_default().add_run(run);
    }

    /// It only grows.
    pub fn memory_bytes(&self) -> usize {
        self.memory_bytes
    }

    /// False if operations were left out because there are too many.
    pub fn is_complete(&self) -> bool {
        !self.has_too_many_operations
    }

    pub fn finish(self, order: OperationOrder) -> Vec<OperationReport> {
        let mut reports: Vec<_> = self.totals.into_iter().map(|(key, totals)| totals.into_report(key)).collect();
        reports.sort_by(|a, b| {
            let by_name = || (&a.service, &a.name, a.kind).cmp(&(&b.service, &b.name, b.kind));
            let by_time = b.seconds_total.total_cmp(&a.seconds_total);
            order.figure_of(b).total_cmp(&order.figure_of(a)).then(by_time).then_with(by_name)
        });
        reports
    }
}

impl<'t> TableReading<'t> {
    fn new(table: &'t dyn SpanTable) -> ColumnResult<TableReading<'t>> {
        Ok(TableReading {
            roles: SpanRoles::read(table)?,
            weights: SpanWeights::read(table, true)?,
            descendants: &table.tree()?.descendants,
            span_ids: table.numbers(NumberField::SpanId)?,
            starts: table.numbers(NumberField::Start)?,
            durations: table.numbers(NumberField::Duration)?,
            statuses: table.numbers(NumberField::Status)?,
            normalized: HashMap::new(),
        })
    }

    fn seconds(&self, row: u32) -> f64 {
        self.durations[row as usize].max(0) as f64 / 1e9
    }

    fn add_query(&mut self, operation: &mut OpenOperation, statement: &'t str, row: u32) {
        let first_span = SpanId(self.span_ids[row as usize] as u64);
        let normalized = self.normalized.entry(statement).or_insert_with(|| normalize_statement(statement).into());
        let unused = StatementUse { count: 0, seconds: 0.0, first_span };
        let used = operation.statements.entry(normalized.clone()).or_insert(unused);
        used.count += 1;
        used.seconds += self.seconds(row);
    }
}
