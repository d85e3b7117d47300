//! Zipkin's tracers give the client and the server of a call one id. Spans are stored like that, since the halves arrive
//! apart. Viewers need distinct ids, so answers give the server one of its own, and make it the parent of the children.

use crate::fields::{NumberField, SpanKind};
use crate::table::{ColumnResult, SpanColumns};
use hashbrown::{HashMap, HashSet};
use std::ops::Range;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The ids that clients and servers share in one trace.
#[derive(Default)]
pub struct SharedSpanIds {
    clients: HashSet<i64>,
    /// The start of the first server with each id. A proxy that retries a call causes several.
    servers: HashMap<i64, i64>,
}

impl SharedSpanIds {
    /// Adds a fragment. `repeated_ids` are those that several spans of the trace have, sorted.
    pub fn add_rows(&mut self, columns: &dyn SpanColumns, rows: Range<u32>, repeated_ids: &[i64]) -> ColumnResult<()> {
        let ids = columns.numbers(NumberField::SpanId)?;
        let kinds = columns.numbers(NumberField::Kind)?;
        let starts = columns.numbers(NumberField::Start)?;
        for row in rows.map(|row| row as usize).filter(|row| repeated_ids.binary_search(&ids[*row]).is_ok()) {
            match SpanKind::from_code(kinds[row]) {
                SpanKind::Client => _ = self.clients.insert(ids[row]),
                SpanKind::Server => {
                    let first = self.servers.entry(ids[row]).or_insert(i64::MAX);
                    *first = starts[row].min(*first);
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Returns the id that answers give a server which has that of its client. It is not zero.
    pub fn server_id(shared_id: i64, start: i64) -> i64 {
        xxh3_64_with_seed(&shared_id.to_le_bytes(), start as u64) as i64 | 1
    }

    /// Takes the stored id and parent id of a span, and returns those for answers.
    pub(crate) fn separate(&self, [id, parent_id]: [i64; 2], kind: i64, start: i64) -> [i64; 2] {
        if kind == SpanKind::Server as i64 && self.clients.contains(&id) {
            return [SharedSpanIds::server_id(id, start), id];
        }
        let server = self.servers.get(&parent_id).filter(|_| self.clients.contains(&parent_id));
        [id, server.map_or(parent_id, |start| SharedSpanIds::server_id(parent_id, *start))]
    }
}
