//! A copy of a table that does not keep the row groups of its spans in memory.

use spans::{
    AttributeColumn, AttributeKey, AttributeShapes, AttributeValues, ColumnResult, DictionaryColumn, NumberField,
    RowLevel, SpanColumns, SpanTable, SpanTree, TextField, TraceFragment,
};

pub(super) struct OwnedSpans {
    fragments: Vec<TraceFragment>,
    tree: SpanTree,
    numbers: Vec<Vec<i64>>,
    texts: Vec<DictionaryColumn>,
    keys: Vec<AttributeKey>,
    attributes: Vec<AttributeColumn>,
    shapes: Vec<AttributeShapes>,
}

impl OwnedSpans {
    /// Leaves out the keys that no row has.
    pub fn copy(table: &dyn SpanTable) -> ColumnResult<OwnedSpans> {
        let mut keys = Vec::new();
        let mut attributes = Vec::new();
        let mut own_keys = Vec::new();
        for (position, key) in table.attribute_keys().iter().enumerate() {
            own_keys.push(keys.len() as u32);
            let column = table.attribute(position)?;
            if !column.rows.is_empty() {
                keys.push(key.clone());
                attributes.push(column.clone());
            }
        }
        let copy_shapes = |level| {
            let mut copy = table.shapes(level)?.clone();
            copy.shapes.iter_mut().flatten().for_each(|key| *key = own_keys[*key as usize]);
            Ok(copy)
        };
        let copy_numbers = |field| table.numbers(field).map(<[i64]>::to_vec);
        Ok(OwnedSpans {
            fragments: table.fragments()?.to_vec(),
            tree: table.tree()?.clone(),
            numbers: NumberField::ALL.into_iter().map(copy_numbers).collect::<ColumnResult<_>>()?,
            texts: TextField::ALL.into_iter().map(|field| table.texts(field).cloned()).collect::<ColumnResult<_>>()?,
            shapes: RowLevel::ALL.into_iter().map(copy_shapes).collect::<ColumnResult<_>>()?,
            keys,
            attributes,
        })
    }

    pub fn span_count(&self) -> usize {
        self.tree.parents.len()
    }

    pub fn memory_bytes(&self) -> u64 {
        let order = size_of_val(&self.fragments[..]) + 2 * size_of_val(&self.tree.parents[..]);
        let numbers: usize = self.numbers.iter().map(|column| vector_bytes(column)).sum();
        let texts: usize = self.texts.iter().map(dictionary_bytes).sum();
        let keys: usize = self.keys.iter().map(|key| size_of_val(key) + key.name.len()).sum();
        let attributes: usize = self.attributes.iter().map(attribute_bytes).sum();
        let shapes = self.shapes.iter().flat_map(|level| level.shapes.iter().chain([&level.codes]));
        let shapes: usize = shapes.map(|codes| vector_bytes(codes)).sum();
        (order + numbers + texts + keys + attributes + shapes) as u64
    }
}

fn vector_bytes<T>(items: &[T]) -> usize {
    size_of::<Vec<T>>() + size_of_val(items)
}

fn dictionary_bytes(column: &DictionaryColumn) -> usize {
    vector_bytes(&column.values.bytes) + vector_bytes(&column.values.ends) + vector_bytes(&column.codes)
}

fn attribute_bytes(column: &AttributeColumn) -> usize {
    let values = match &column.values {
        AttributeValues::Numbers(numbers) => vector_bytes(numbers),
        AttributeValues::Dictionary(dictionary) => dictionary_bytes(dictionary),
    };
    vector_bytes(&column.rows) + values
}

impl SpanColumns for OwnedSpans {
    fn row_count(&self, level: RowLevel) -> ColumnResult<usize> {
        Ok(self.shapes[level as usize].codes.len())
    }

    fn numbers(&self, field: NumberField) -> ColumnResult<&[i64]> {
        Ok(&self.numbers[field as usize])
    }

    fn texts(&self, field: TextField) -> ColumnResult<&DictionaryColumn> {
        Ok(&self.texts[field as usize])
    }

    fn attribute_keys(&self) -> &[AttributeKey] {
        &self.keys
    }

    fn attribute(&self, key: usize) -> ColumnResult<&AttributeColumn> {
        Ok(&self.attributes[key])
    }

    fn shapes(&self, level: RowLevel) -> ColumnResult<&AttributeShapes> {
        Ok(&self.shapes[level as usize])
    }
}

impl SpanTable for OwnedSpans {
    fn fragments(&self) -> ColumnResult<&[TraceFragment]> {
        Ok(&self.fragments)
    }

    fn tree(&self) -> ColumnResult<&SpanTree> {
        Ok(&self.tree)
    }
}
