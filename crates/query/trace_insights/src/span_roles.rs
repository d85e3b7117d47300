//! Finds the operations and the database queries among the spans of a table, by OpenTelemetry's conventions.

use spans::{
    AttributeColumn, AttributeType, AttributeValue, ColumnResult, DictionaryColumn, NumberField, RowLevel,
    SERVICE_NAME, SpanKind, SpanTable, TextField,
};

/// The current name and the older one.
const STATEMENT_KEYS: [&str; 2] = ["db.query.text", "db.statement"];
const SYSTEM_KEYS: [&str; 2] = ["db.system.name", "db.system"];
/// A service's name is stored once, but copied and hashed for each of its operations.
const MAX_NAME_BYTES: usize = 1024;

pub enum SpanRole<'t> {
    /// One request of a view, or one run of a task.
    Operation,
    /// It has the statement, or the name of the span if the statement was not recorded.
    Query(&'t str),
    Other,
}

pub struct SpanRoles<'t> {
    kinds: &'t [i64],
    parent_ids: &'t [i64],
    resources: &'t [i64],
    names: &'t DictionaryColumn,
    statements: Vec<&'t AttributeColumn>,
    systems: Vec<&'t AttributeColumn>,
    /// For each resource.
    services: Vec<&'t str>,
}

impl<'t> SpanRoles<'t> {
    pub fn read(table: &'t dyn SpanTable) -> ColumnResult<SpanRoles<'t>> {
        let services = text_columns(table, RowLevel::Resource, &[SERVICE_NAME])?;
        let service_of = |resource: u32| shorten_name(first_text(&services, resource).unwrap_or_default());
        Ok(SpanRoles {
            kinds: table.numbers(NumberField::Kind)?,
            parent_ids: table.numbers(NumberField::ParentId)?,
            resources: table.numbers(NumberField::Resource)?,
            names: table.texts(TextField::Name)?,
            statements: text_columns(table, RowLevel::Span, &STATEMENT_KEYS)?,
            systems: text_columns(table, RowLevel::Span, &SYSTEM_KEYS)?,
            services: (0..table.row_count(RowLevel::Resource)? as u32).map(service_of).collect(),
        })
    }

    pub fn role(&self, row: u32) -> SpanRole<'t> {
        if matches!(self.kind(row), SpanKind::Server | SpanKind::Consumer) {
            return SpanRole::Operation;
        }
        let statement = first_text(&self.statements, row);
        match statement.or_else(|| first_text(&self.systems, row).map(|_| self.name(row))) {
            Some(statement) => SpanRole::Query(statement),
            None if self.parent_ids[row as usize] == 0 => SpanRole::Operation,
            None => SpanRole::Other,
        }
    }

    pub fn kind(&self, row: u32) -> SpanKind {
        SpanKind::from_code(self.kinds[row as usize])
    }

    pub fn name(&self, row: u32) -> &'t str {
        shorten_name(self.names.text_at(row as usize))
    }

    pub fn service(&self, row: u32) -> &'t str {
        self.services[self.resources[row as usize] as usize]
    }
}

pub fn shorten_name(name: &str) -> &str {
    &name[..name.floor_char_boundary(MAX_NAME_BYTES)]
}

fn text_columns<'t>(
    table: &'t dyn SpanTable,
    level: RowLevel,
    names: &[&str],
) -> ColumnResult<Vec<&'t AttributeColumn>> {
    let keys = table.attribute_keys();
    let find = |name: &&str| {
        keys.iter().position(|key| key.level == level && key.value_type == AttributeType::Text && &*key.name == *name)
    };
    names.iter().filter_map(find).map(|key| table.attribute(key)).collect()
}

fn first_text<'t>(columns: &[&'t AttributeColumn], row: u32) -> Option<&'t str> {
    columns.iter().find_map(|column| match column.value_of(row)? {
        AttributeValue::Text(text) => Some(text),
        _ => None,
    })
}
