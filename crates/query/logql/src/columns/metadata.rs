//! Loads the labels that rows have before any stage: those of the stream, structured metadata and detected levels.

use super::forms::{DenseCache, FormDecoder, TextForm};
use super::table::{BatchStop, CellColumn, GroupFields, LabelOrigin, NamedColumns, RowCell, RowGroups, RowTable};
use crate::row::{extracted_name, is_error};
use crate::term_search::DETECTED_LEVEL;
use line_reading::CLASS_VERSION;
use log_columns::ColumnId;
use std::sync::Arc;

pub(super) struct MetadataField {
    pub name: String,
    pub column: ColumnId,
    /// Set if the label is tracked.
    cell: Option<RowCell>,
}

/// `None` if the metadata can only be read whole.
pub(super) type MetadataFields = Option<Arc<[MetadataField]>>;
pub(super) type MetadataTemplates = DenseCache<MetadataFields>;

impl RowTable<'_> {
    pub(super) fn load_labels(&mut self, templates: &mut MetadataTemplates) -> Result<(), BatchStop> {
        let tracked = self.tracked;
        let stream = self.batch.labels().clone();
        let mut metadata = NamedColumns::default();
        if tracked.0.as_ref().is_none_or(|names| !names.is_empty())
            && self.batch.may_have_metadata(&|name| tracked.contains(name))
        {
            self.read_metadata(templates, &mut metadata)?;
        }
        if self.batch.detects_levels() && tracked.contains(DETECTED_LEVEL) && stream.get(DETECTED_LEVEL).is_none() {
            self.add_detected_levels(metadata.column(DETECTED_LEVEL)?)?;
        }

        for (name, value) in stream.iter().filter(|(name, _)| tracked.contains(name)) {
            let cell = self.texts.add(value);
            self.add_stored_label(name, CellColumn::Uniform(cell))?;
        }
        for (name, column) in metadata.0 {
            let name = if stream.get(&name).is_some() { extracted_name(&name) } else { name.into() };
            self.add_stored_label(
                &name,
                column.map(|cell| cell.with_origin((!cell.is_absent()).then_some(LabelOrigin::Metadata))),
            )?;
        }
        self.check_limits()
    }

    /// A row can have two labels of one name, or one that is named like an error. Columns cannot.
    fn add_stored_label(&mut self, name: &str, column: CellColumn) -> Result<(), BatchStop> {
        if is_error(name) || !self.label(name).is_absent() {
            return Err(BatchStop::DeferAll);
        }
        self.put_label(name, column);
        Ok(())
    }

    /// Groups the selected rows by the template of their metadata. Returns the group of each row, and its fields.
    pub(super) fn group_by_metadata(
        &mut self,
        templates: &mut MetadataTemplates,
    ) -> Result<(Vec<u32>, Vec<MetadataFields>), BatchStop> {
        let of_rows = self.batch.metadata_templates()?;
        let count = of_rows.iter().copied().fold(0, u32::max) as usize + 1;
        let groups = RowGroups::by_key(&self.rows, count, |at| of_rows[self.rows[at] as usize] as usize);
        let numbers: Vec<u32> = groups.first_rows.iter().map(|row| of_rows[*row as usize]).collect();
        let fields =
            numbers.into_iter().map(|number| templates.get_or_insert_with(number, || self.read_fields(number)).clone());
        Ok((groups.of_rows, fields.collect()))
    }

    fn read_fields(&mut self, template: u32) -> MetadataFields {
        let fields = self.batch.metadata_template(template)?.into_iter().map(|(name, column)| {
            let cell = self.tracked.contains(&name).then(|| {
                let shape = self.forms.shape(column, self.batch);
                let decoder = if shape.bytes.contains(b'\\') { FormDecoder::JsonString } else { FormDecoder::Plain };
                RowCell::of_form(self.forms.add(TextForm::of_column(column, shape, decoder)))
            });
            MetadataField { name, column, cell }
        });
        Some(fields.collect())
    }

    fn read_metadata(
        &mut self,
        templates: &mut MetadataTemplates,
        columns: &mut NamedColumns,
    ) -> Result<(), BatchStop> {
        let (groups, fields) = self.group_by_metadata(templates)?;
        let mut found = GroupFields::new(fields.len());
        for (group, fields) in fields.iter().enumerate() {
            for field in fields.as_deref().unwrap_or_default() {
                field.cell.into_iter().try_for_each(|cell| found.add(group, &field.name, cell))?;
            }
        }
        found.spread(self, &self.rows, &groups, columns)?;
        if fields.iter().all(Option::is_some) {
            return Ok(());
        }

        let whole = self.rows.iter().zip(groups).filter(|(_, group)| fields[*group as usize].is_none());
        let rows: Vec<u32> = whole.map(|(row, _)| *row).collect();
        for (row, metadata) in rows.iter().zip(self.batch.read_metadata(&rows)?) {
            for (name, value) in metadata.iter().filter(|(name, _)| self.tracked.contains(name)) {
                columns.column(name)?.per_row(self.len)[*row as usize] = self.texts.add(value);
            }
        }
        Ok(())
    }

    fn add_detected_levels(&mut self, levels: &mut CellColumn) -> Result<(), BatchStop> {
        let mut rows = self.rows.clone();
        if !levels.is_absent() {
            rows.retain(|row| levels.get(*row).is_absent());
        }
        if !rows.is_empty() {
            let (cells, codes) = self.texts.add_column(self.batch.detect_levels(CLASS_VERSION, &rows)?);
            *levels = levels
                .zip(&self.spread(&rows, &codes, &cells), |own, detected| if own.is_absent() { detected } else { own });
        }
        Ok(())
    }
}
