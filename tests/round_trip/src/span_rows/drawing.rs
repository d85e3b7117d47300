//! Draws spans whose ids, times and attributes depend on each other.

use crate::choices::RandomChoices;
use crate::columns::CorrelatedColumns;
use spans::fixture::{PlainAttributes, PlainSpan, PlainValue};
use spans::{SERVICE_NAME, SpanKind, SpanStatus};
use xxhash_rust::xxh3::xxh3_128;

/// Span counts give a meaning to the last ones.
const KEYS: [&str; 8] = ["a", "b", "", "ü.k", SERVICE_NAME, "http.method", "db.system", "peer.service"];
const TRACE_STATES: [&str; 5] = ["", "ot=th:8", "ot=th:ffffffffffffff", "ot=th:", "a=b"];

/// `count` must be at least 1.
pub fn draw_spans(count: usize, choices: &mut RandomChoices) -> Vec<PlainSpan> {
    let mut drawer = SpanDrawer {
        columns: CorrelatedColumns::new(count, choices),
        spans: vec![PlainSpan::default(); count],
        choices,
    };
    drawer.draw_ids();
    drawer.draw_parents();
    drawer.draw_times();
    drawer.draw_fields();
    drawer.draw_origins();
    drawer.draw_details();
    drawer.spans
}

struct SpanDrawer<'c> {
    choices: &'c mut RandomChoices,
    columns: CorrelatedColumns,
    spans: Vec<PlainSpan>,
}

impl SpanDrawer<'_> {
    fn draw_ids(&mut self) {
        let numbers = self.columns.draw_numbers(self.choices);
        let spans_per_trace = self.choices.pick(&[1, 1, 3, 10, 100, usize::MAX]);
        let trace_kind = self.choices.below(6);
        let span_kind = self.choices.below(6);
        for (row, span) in self.spans.iter_mut().enumerate() {
            let first_row = row - row % spans_per_trace;
            let number = numbers[first_row] as u64;
            span.trace = match trace_kind {
                0 => number.into(),
                1 => u128::from(number) << 64 | u128::from(number),
                // AWS X-Ray begins its ids with the time.
                2 => (self.columns.times[first_row] as u128 / 1_000_000_000) << 96 | first_row as u128,
                _ => xxh3_128(&first_row.to_le_bytes()),
            };
            span.id = match span_kind {
                0 => numbers[row] as u64,
                1 => (span.trace as u64).wrapping_add((row - first_row) as u64),
                // Zipkin gives a client and its server one id.
                2 => row as u64 / 2,
                _ => xxh3_128(&row.to_le_bytes()) as u64,
            };
        }
    }

    /// A parent may be missing, later, in another trace, the span itself, or close a loop.
    fn draw_parents(&mut self) {
        let usual_kind = self.choices.below(7);
        let odd_share = self.choices.pick(&[2, 10, 1000]);
        let mut of_rows = self.choices.fork();
        let count = self.spans.len();
        let mut first_row = 0;
        for row in 0..count {
            if self.spans[row].trace != self.spans[first_row].trace {
                first_row = row;
            }
            let kind = if of_rows.one_in(odd_share) { of_rows.below(9) } else { usual_kind };
            self.spans[row].parent = match kind {
                0..4 if row == first_row => 0,
                0 => self.spans[row - 1].id,
                1 => self.spans[first_row].id,
                2 | 3 => self.spans[first_row + of_rows.below(row - first_row)].id,
                4 => self.spans[(row + 1) % count].id,
                5 => self.spans[row].trace as u64,
                6 => 0,
                7 => self.spans[row].id,
                _ => of_rows.bits(),
            };
        }
    }

    fn draw_times(&mut self) {
        let starts =
            if self.choices.one_in(5) { self.columns.draw_numbers(self.choices) } else { self.columns.times.clone() };
        let durations = self.columns.draw_numbers(self.choices);
        for (row, span) in self.spans.iter_mut().enumerate() {
            span.start = starts[row];
            span.duration = durations[row];
        }
    }

    fn draw_fields(&mut self) {
        let names = self.columns.draw_texts(self.choices);
        let codes = self.columns.draw_numbers(self.choices);
        let has_states = self.choices.one_in(3);
        for (row, span) in self.spans.iter_mut().enumerate() {
            let code = codes[row] as usize;
            span.name = names[row].clone();
            span.kind = SpanKind::ALL[code % SpanKind::ALL.len()];
            span.status = SpanStatus::ALL[code % SpanStatus::ALL.len()];
            if span.status == SpanStatus::Error {
                span.status_message = names[row / 2].clone();
            }
            if has_states {
                span.trace_state = TRACE_STATES[code % TRACE_STATES.len()].to_owned();
            }
        }
    }

    /// Draws resources and scopes.
    fn draw_origins(&mut self) {
        let distinct = self.choices.pick(&[1, 2, 5, usize::MAX]);
        let attributes = self.draw_attributes(2);
        let has_scopes = self.choices.one_in(3);
        for row in 0..self.spans.len() {
            let origin = row % distinct;
            self.spans[row].resource = attributes[origin].clone();
            if has_scopes {
                self.spans[row].scope_name = self.spans[origin].name.clone();
                self.spans[row].scope_version = (origin / 2).to_string();
                self.spans[row].scope_attributes = attributes[origin / 2].clone();
            }
        }
    }

    /// Draws attributes, events and links. The last two have the attributes of other spans.
    fn draw_details(&mut self) {
        let attributes = self.draw_attributes(4);
        let numbers = self.columns.draw_numbers(self.choices);
        let event_share = self.choices.pick(&[1, 10, 10, usize::MAX]);
        let link_share = self.choices.pick(&[1, 10, usize::MAX, usize::MAX]);
        let mut of_rows = self.choices.fork();
        for row in 0..self.spans.len() {
            let other = row / 2;
            let PlainSpan { trace, parent, ref name, .. } = self.spans[other];
            let name = name.clone();

            let span = &mut self.spans[row];
            span.attributes = attributes[row].clone();
            if of_rows.one_in(event_share) {
                let offsets = [numbers[row], span.duration, span.start.wrapping_neg()];
                for offset in offsets.into_iter().take(of_rows.pick(&[1, 1, 1, 3])) {
                    span.events.push((offset, name.clone(), attributes[other].clone()));
                }
            }
            if of_rows.one_in(link_share) {
                span.links.push((trace, parent, attributes[other].clone()));
            }
        }
    }

    /// Returns up to `max_keys` attributes with distinct keys for each span.
    fn draw_attributes(&mut self, max_keys: usize) -> Vec<PlainAttributes> {
        let mut keys = KEYS;
        self.choices.fork().shuffle(&mut keys);
        let mut all = vec![PlainAttributes::new(); self.spans.len()];
        for key in &keys[..self.choices.below(max_keys + 1)] {
            let values = self.draw_values();
            let of_other_type = if self.choices.one_in(5) { self.draw_values() } else { values.clone() };
            let absent_share = self.choices.pick(&[2, 20, usize::MAX, usize::MAX]);
            let is_reordered = self.choices.one_in(6);
            let mut of_rows = self.choices.fork();
            for (attributes, (value, other)) in all.iter_mut().zip(values.into_iter().zip(of_other_type)) {
                if !of_rows.one_in(absent_share) {
                    let position = if is_reordered { of_rows.below(attributes.len() + 1) } else { attributes.len() };
                    attributes.insert(position, (key.to_string(), if of_rows.one_in(3) { other } else { value }));
                }
            }
        }
        all
    }

    fn draw_values(&mut self) -> Vec<PlainValue> {
        let SpanDrawer { choices, columns, spans } = self;
        match choices.below(10) {
            0..3 => columns.draw_texts(choices).into_iter().map(PlainValue::Text).collect(),
            3 | 4 => columns.draw_numbers(choices).into_iter().map(PlainValue::Int).collect(),
            5 | 6 => columns.draw_floats(choices).into_iter().map(PlainValue::Double).collect(),
            7 => columns.draw_numbers(choices).into_iter().map(|number| PlainValue::Bool(number % 2 == 0)).collect(),
            _ => {
                let kind = choices.below(8);
                spans.iter().map(|span| copy_field(span, kind)).collect()
            }
        }
    }
}

fn copy_field(span: &PlainSpan, kind: usize) -> PlainValue {
    match kind {
        0 => PlainValue::Text(format!("{:032x}", span.trace)),
        1 => PlainValue::Text(format!("00-{:032x}-{:016x}-01", span.trace, span.parent)),
        2 => PlainValue::Text(format!("{:x}", span.id)),
        3 => PlainValue::Int(span.id as i64),
        4 => PlainValue::Int(span.start.wrapping_add(span.duration)),
        5 => PlainValue::Double(span.duration as f64 / 1e6),
        6 => PlainValue::Array(vec![PlainValue::Text(span.name.clone()); span.kind as usize % 3]),
        _ => PlainValue::Array(vec![copy_field(span, 3), PlainValue::Array(vec![copy_field(span, 0)])]),
    }
}
