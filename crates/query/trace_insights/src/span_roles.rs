//! Finds the operations and the database queries among the spans of a table, by OpenTelemetry's conventions.

use spans::{
    AttributeColumn, AttributeType, AttributeValue, ColumnResult, DictionaryColumn, NumberField, RowLevel,
    SERVICE_NAME, SpanKind, SpanTable, TextField,
};

/// The current name and the older one.
const STATEMENT_KEYS: [&str; 2] = ["db.query.text", "db.statement"];
const SYSTEM_KEYS: [&str; 2] = ["db.system.name", "db.system"];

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
    services: Vec<&'t AttributeColumn>,
}

impl<'t> SpanRoles<'t> {
    pub fn read(table: &'t dyn SpanTable) -> ColumnResult<SpanRoles<'t>> {
        Ok(SpanRoles {
            kinds: table.numbers(NumberField::Kind)?,
            parent_ids: table.numbers(NumberField::ParentId)?,
            resources: table.numbers(NumberField::Resource)?,
            names: table.texts(TextField::Name)?,
            statements: text_columns(table, RowLevel::Span, &STATEMENT_KEYS)?,
            systems: text_columns(table, RowLevel::Span, &SYSTEM_KEYS)?,
            services: text_columns(table, RowLevel::Resource, &[SERVICE_NAME])?,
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
        self.names.text_at(row as usize)
    }

    pub fn service(&self, row: u32) -> &'t str {
        first_text(&self.services, self.resources[row as usize] as u32).unwrap_or_default()
    }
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
