//! Finds the operations and the database queries among the spans of a table, by OpenTelemetry's conventions.

use spans::{
    AttributeType, AttributeValues, ColumnResult, DictionaryColumn, NumberField, RowLevel, SERVICE_NAME, SpanKind,
    SpanTable, TextField,
};

/// The attributes of a database statement: OpenTelemetry's current name, its older one, and Zipkin's.
pub const STATEMENT_KEYS: [&str; 3] = ["db.query.text", "db.statement", "sql.query"];
const SYSTEM_KEYS: [&str; 2] = ["db.system.name", "db.system"];
/// How the names of spans end that only handle a connection or a result, such as `pg-pool.connect` and `redis.dial`.
const HOUSEKEEPING_WORDS: [&str; 12] = [
    "connect",
    "reconnect",
    "disconnect",
    "connection",
    "getConnection",
    "acquire",
    "dial",
    "close",
    "ping",
    "construct",
    "session",
    "rows",
];
/// A service's name is stored once, but copied and hashed for each of its operations.
const MAX_NAME_BYTES: usize = 1024;
/// OTLP's flag for a span whose parent is in another process, such as a job that was started with a `traceparent`.
const REMOTE_PARENT_FLAG: i64 = 0x200;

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
    flags: &'t [i64],
    resources: &'t [i64],
    names: &'t DictionaryColumn,
    /// For each span.
    statements: Vec<Option<&'t str>>,
    systems: Vec<Option<&'t str>>,
    /// For each resource.
    services: Vec<&'t str>,
}

impl<'t> SpanRoles<'t> {
    pub fn read(table: &'t dyn SpanTable) -> ColumnResult<SpanRoles<'t>> {
        let services = first_texts(table, RowLevel::Resource, &[SERVICE_NAME])?;
        Ok(SpanRoles {
            kinds: table.numbers(NumberField::Kind)?,
            parent_ids: table.numbers(NumberField::ParentId)?,
            flags: table.numbers(NumberField::Flags)?,
            resources: table.numbers(NumberField::Resource)?,
            names: table.texts(TextField::Name)?,
            statements: first_texts(table, RowLevel::Span, &STATEMENT_KEYS)?,
            systems: first_texts(table, RowLevel::Span, &SYSTEM_KEYS)?,
            services: services.into_iter().map(|name| shorten_name(name.unwrap_or_default())).collect(),
        })
    }

    pub fn role(&self, row: u32) -> SpanRole<'t> {
        if matches!(self.kind(row), SpanKind::Server | SpanKind::Consumer) {
            return SpanRole::Operation;
        }
        match self.statements[row as usize] {
            // ioredis reports this as a statement.
            Some("connect") => SpanRole::Other,
            Some(statement) => SpanRole::Query(statement),
            None if self.systems[row as usize].is_some() => match self.name(row) {
                name if is_housekeeping(name) => SpanRole::Other,
                name => SpanRole::Query(name),
            },
            None if self.parent_ids[row as usize] == 0 => SpanRole::Operation,
            None if self.flags[row as usize] & REMOTE_PARENT_FLAG != 0 => SpanRole::Operation,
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

/// What follows a space names a database or table.
fn is_housekeeping(name: &str) -> bool {
    let word = name.split(' ').next().and_then(|call| call.rsplit(['.', '-', '_', ':']).next()).unwrap_or_default();
    HOUSEKEEPING_WORDS.iter().any(|known| known.eq_ignore_ascii_case(word))
}

pub fn shorten_name(name: &str) -> &str {
    &name[..name.floor_char_boundary(MAX_NAME_BYTES)]
}

/// Returns for each row of a level the text of the first of these attributes that it has.
fn first_texts<'t>(table: &'t dyn SpanTable, level: RowLevel, names: &[&str]) -> ColumnResult<Vec<Option<&'t str>>> {
    let keys = table.attribute_keys();
    let find = |name: &&str| {
        keys.iter().position(|key| key.level == level && key.value_type == AttributeType::Text && &*key.name == *name)
    };
    let mut texts = vec![None; table.row_count(level)?];
    for key in names.iter().filter_map(find) {
        let column = table.attribute(key)?;
        let AttributeValues::Dictionary(DictionaryColumn { values, codes }) = &column.values else { continue };
        let distinct: Vec<&str> = (0..values.len() as u32).map(|code| values.text(code)).collect();
        for (row, code) in column.rows.iter().zip(codes) {
            texts[*row as usize].get_or_insert(distinct[*code as usize]);
        }
    }
    Ok(texts)
}
