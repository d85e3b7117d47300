//! Finds out from its attributes whom a span calls.

use crate::keys::bounded_name;
use crate::open_ends::CallerState;
use hashbrown::HashMap;
use spans::{AttributeColumn, AttributeType, AttributeValues, ColumnResult, DictionaryColumn, RowLevel, SpanTable};
use std::sync::Arc;

/// The first of these that a span has names its peer. The last four mark the call of a database.
const PEER_ATTRIBUTES: [&str; 7] = [
    "peer.service",
    "server.address",
    "network.peer.address",
    "db.namespace",
    "db.name",
    "db.system",
    "db.system.name",
];
const PEER_SERVICE: u8 = 0;
const PEER_ADDRESS: u8 = 2;
const FIRST_DATABASE_ATTRIBUTE: u8 = 3;
const PEER_PORT: &str = "network.peer.port";

#[derive(Clone, Copy, Default)]
struct PeerOfSpan {
    /// A position in [`PEER_ATTRIBUTES`], and a code of that column.
    name: Option<(u8, u32)>,
    is_database: bool,
}

pub struct PeerColumns<'t> {
    texts: [Option<&'t DictionaryColumn>; PEER_ATTRIBUTES.len()],
    ports: Option<&'t AttributeColumn>,
    spans: Vec<PeerOfSpan>,
    names: HashMap<(u8, u32, Option<i64>), Arc<str>>,
}

impl<'t> PeerColumns<'t> {
    pub fn read(table: &'t dyn SpanTable) -> ColumnResult<PeerColumns<'t>> {
        let mut texts = [None; PEER_ATTRIBUTES.len()];
        let mut spans = vec![PeerOfSpan::default(); table.row_count(RowLevel::Span)?];
        for (attribute, name) in (0..).zip(PEER_ATTRIBUTES) {
            let Some(column) = span_attribute(table, name, AttributeType::Text)? else { continue };
            let AttributeValues::Dictionary(values) = &column.values else { continue };
            texts[usize::from(attribute)] = Some(values);
            for (row, code) in column.rows.iter().zip(&values.codes) {
                if !values.values.get(*code).is_empty() {
                    let peer = &mut spans[*row as usize];
                    peer.name.get_or_insert((attribute, *code));
                    peer.is_database |= attribute >= FIRST_DATABASE_ATTRIBUTE;
                }
            }
        }
        let ports = span_attribute(table, PEER_PORT, AttributeType::Int)?;
        Ok(PeerColumns { texts, ports, spans, names: HashMap::new() })
    }

    /// Returns the state of a caller that has no partner yet.
    pub fn unpaired_state(&mut self, row: usize) -> CallerState {
        match self.spans[row] {
            PeerOfSpan { name: Some(name), is_database: true } => CallerState::Database(self.name(name, row)),
            PeerOfSpan { name: Some(name @ (PEER_SERVICE, _)), .. } => CallerState::VirtualNode(self.name(name, row)),
            _ => CallerState::UnknownPeer,
        }
    }

    fn name(&mut self, (attribute, code): (u8, u32), row: usize) -> Arc<str> {
        let port = self.ports.filter(|_| attribute == PEER_ADDRESS).and_then(|ports| match &ports.values {
            AttributeValues::Numbers(numbers) => ports.position_of(row as u32).map(|position| numbers[position]),
            AttributeValues::Dictionary(_) => None,
        });
        let texts = self.texts[usize::from(attribute)];
        let name = self.names.entry((attribute, code, port)).or_insert_with(|| {
            let text = texts.map_or("", |texts| texts.values.text(code));
            port.map_or_else(|| bounded_name(text), |port| bounded_name(&format!("{text}:{port}")))
        });
        name.clone()
    }
}

fn span_attribute<'t>(
    table: &'t dyn SpanTable,
    name: &str,
    value_type: AttributeType,
) -> ColumnResult<Option<&'t AttributeColumn>> {
    let mut keys = table.attribute_keys().iter();
    let position =
        keys.position(|key| key.level == RowLevel::Span && key.value_type == value_type && &*key.name == name);
    position.map(|position| table.attribute(position)).transpose()
}
