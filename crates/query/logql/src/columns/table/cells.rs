//! Cells, columns of them, and the texts to which they refer.

use hashbrown::HashMap;
use log_columns::TextColumn;
use std::ops::Range;
use std::sync::Arc;

/// The value of the line or of a label in one row: absent, the number of a text, or the number of a form.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RowCell(u32);

/// Decides what a parser does with a field of the same name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u32)]
pub(crate) enum LabelOrigin {
    Metadata = 1 << 31,
    /// Set by a stage, and [settled](crate::row::PipelineRow::is_settled).
    Extracted = 1 << 30,
}

const RECENT_PARTS: usize = 61;
const FORM_BIT: u32 = 1 << 29;
const VALUE_BITS: u32 = (1 << 30) - 1;

impl RowCell {
    pub const ABSENT: RowCell = RowCell(0);

    pub fn of_form(number: u32) -> RowCell {
        RowCell(number | FORM_BIT)
    }

    pub fn is_absent(self) -> bool {
        self.0 & VALUE_BITS == 0
    }

    pub fn form(self) -> Option<u32> {
        (self.0 & FORM_BIT != 0).then_some(self.0 & (FORM_BIT - 1))
    }

    pub fn is_from(self, origin: LabelOrigin) -> bool {
        self.0 & origin as u32 != 0
    }

    pub fn with_origin(self, origin: Option<LabelOrigin>) -> RowCell {
        RowCell(self.0 & VALUE_BITS | origin.map_or(0, |origin| origin as u32))
    }

    /// Keeps the origin.
    pub fn with_value(self, value: RowCell) -> RowCell {
        RowCell(self.0 & !VALUE_BITS | value.0 & VALUE_BITS)
    }

    fn text_number(self) -> usize {
        debug_assert!(self.form().is_none());
        (self.0 & VALUE_BITS) as usize
    }
}

/// Only the cells of selected rows mean anything.
#[derive(Debug, Clone)]
pub(crate) enum CellColumn {
    Uniform(RowCell),
    /// For each row, a position among few cells. Most operators then work on these alone.
    Coded(Arc<[u32]>, Vec<RowCell>),
    PerRow(Vec<RowCell>),
}

impl Default for CellColumn {
    fn default() -> CellColumn {
        CellColumn::Uniform(RowCell::ABSENT)
    }
}

impl CellColumn {
    #[inline]
    pub fn get(&self, row: u32) -> RowCell {
        match self {
            CellColumn::Uniform(cell) => *cell,
            CellColumn::Coded(codes, cells) => cells[codes[row as usize] as usize],
            CellColumn::PerRow(cells) => cells[row as usize],
        }
    }

    pub fn is_absent(&self) -> bool {
        matches!(self, CellColumn::Uniform(cell) if cell.is_absent())
    }

    /// Returns one cell for each of the `len` rows of the batch.
    #[inline]
    pub fn per_row(&mut self, len: usize) -> &mut [RowCell] {
        match &*self {
            CellColumn::Uniform(cell) => *self = CellColumn::PerRow(vec![*cell; len]),
            CellColumn::Coded(codes, cells) => {
                *self = CellColumn::PerRow(codes.iter().map(|code| cells[*code as usize]).collect());
            }
            CellColumn::PerRow(_) => {}
        }
        let CellColumn::PerRow(cells) = self else { unreachable!("it was just replaced") };
        cells
    }

    /// Changes each cell. Cells of rows that are not selected are passed too.
    #[inline]
    pub fn map(&self, mut change: impl FnMut(RowCell) -> RowCell) -> CellColumn {
        match self {
            CellColumn::Uniform(cell) => CellColumn::Uniform(change(*cell)),
            CellColumn::Coded(codes, cells) => {
                CellColumn::Coded(codes.clone(), cells.iter().copied().map(change).collect())
            }
            CellColumn::PerRow(cells) => CellColumn::PerRow(cells.iter().map(|cell| change(*cell)).collect()),
        }
    }

    /// Like `map`, for the cells of two columns.
    #[inline]
    pub fn zip(&self, other: &CellColumn, combine: impl Fn(RowCell, RowCell) -> RowCell) -> CellColumn {
        match (self, other) {
            (_, CellColumn::Uniform(other)) => self.map(|own| combine(own, *other)),
            (CellColumn::Uniform(own), _) => other.map(|other| combine(*own, other)),
            (CellColumn::PerRow(own), CellColumn::PerRow(other)) => {
                CellColumn::PerRow(own.iter().zip(other).map(|(own, other)| combine(*own, *other)).collect())
            }
            (CellColumn::Coded(codes, _), _) | (_, CellColumn::Coded(codes, _)) => {
                CellColumn::PerRow((0..codes.len() as u32).map(|row| combine(self.get(row), other.get(row))).collect())
            }
        }
    }

    /// Returns the cell of some rows, if they have the same one.
    pub fn shared_cell(&self, rows: &[u32]) -> Option<RowCell> {
        let first = self.get(*rows.first()?);
        let is_shared = match self {
            CellColumn::Uniform(_) => true,
            CellColumn::Coded(codes, cells) => rows.iter().all(|row| cells[codes[*row as usize] as usize] == first),
            CellColumn::PerRow(cells) => rows.iter().all(|row| cells[*row as usize] == first),
        };
        if is_shared { Some(first) } else { None }
    }
}

/// For a few bytes, a call of `memcmp` costs more than a loop.
#[inline(always)]
pub(crate) fn is_same_text(a: &[u8], b: &[u8]) -> bool {
    a.len() == b.len() && if a.len() <= 8 { a.iter().zip(b).all(|(a, b)| a == b) } else { a == b }
}

/// The texts of a batch. Columns are kept as they were read, and a parser's values are parts of them.
pub(crate) struct BatchTexts {
    /// The first has the texts that stages have made.
    chunks: Vec<String>,
    /// A chunk and a range in it. The first stands for an absent value.
    texts: Vec<(u32, Range<u32>)>,
    /// By a hash. Equal parts that find each other here share a cell, so later stages run once for them.
    recent_parts: [RowCell; RECENT_PARTS],
    pub longest_len: usize,
    pub bytes: usize,
}

impl Default for BatchTexts {
    fn default() -> BatchTexts {
        BatchTexts {
            chunks: vec![String::new()],
            texts: vec![(0, 0..0)],
            recent_parts: [RowCell::ABSENT; RECENT_PARTS],
            longest_len: 0,
            bytes: 0,
        }
    }
}

impl BatchTexts {
    /// The text of an absent cell is empty. The cell must not be a form.
    #[inline(always)]
    pub fn get(&self, cell: RowCell) -> &str {
        let (chunk, range) = &self.texts[cell.text_number()];
        &self.chunks[*chunk as usize][range.start as usize..range.end as usize]
    }

    #[inline(always)]
    fn get_bytes(&self, cell: RowCell) -> &[u8] {
        let (chunk, range) = &self.texts[cell.text_number()];
        &self.chunks[*chunk as usize].as_bytes()[range.start as usize..range.end as usize]
    }

    #[inline]
    fn push(&mut self, chunk: u32, range: Range<u32>) -> RowCell {
        self.longest_len = self.longest_len.max(range.len());
        self.texts.push((chunk, range));
        RowCell(self.texts.len() as u32 - 1)
    }

    pub fn add(&mut self, text: &str) -> RowCell {
        let start = self.chunks[0].len() as u32;
        self.chunks[0].push_str(text);
        self.bytes += text.len();
        self.push(0, start..start + text.len() as u32)
    }

    pub fn add_part(&mut self, whole: RowCell, part: Range<usize>) -> RowCell {
        let (chunk, Range { start, .. }) = self.texts[whole.text_number()];
        let text = &self.get_bytes(whole)[part.clone()];
        let hash =
            text.iter().rev().take(3).fold(text.len(), |hash, byte| hash * 31 + usize::from(*byte)) % RECENT_PARTS;
        let recent = self.recent_parts[hash];
        if recent.is_absent() || !is_same_text(self.get_bytes(recent), text) {
            self.recent_parts[hash] = self.push(chunk, start + part.start as u32..start + part.end as u32);
        }
        self.recent_parts[hash]
    }

    /// Returns the cell of each code, and the codes of the rows.
    pub fn add_column(&mut self, column: TextColumn) -> (Vec<RowCell>, Vec<u32>) {
        let chunk = self.chunks.len() as u32;
        self.bytes += column.text.len();
        self.chunks.push(column.text);
        self.texts.reserve(column.ends.len());
        let mut start = 0;
        let cells = column.ends.iter().map(|end| self.push(chunk, std::mem::replace(&mut start, *end)..*end));
        (cells.collect(), column.codes)
    }

    /// Groups rows by their cells in some columns, which must not be forms. Equal texts may be in different groups.
    pub fn group_rows<'c>(&self, columns: impl IntoIterator<Item = &'c CellColumn>, rows: &[u32]) -> RowGroups {
        RowGroups::by_cells(columns, rows, self.texts.len(), RowCell::text_number)
    }

    /// Like `group_rows`, for cells that may be any of so many forms.
    pub fn group_with_forms(&self, columns: &[CellColumn], rows: &[u32], forms: usize) -> RowGroups {
        let key = |cell: RowCell| cell.form().map_or_else(|| forms + cell.text_number(), |form| form as usize);
        RowGroups::by_cells(columns, rows, forms + self.texts.len(), key)
    }
}

/// Rows that have the same values.
pub(crate) struct RowGroups {
    /// The group of each row, in the order in which the rows were given.
    pub of_rows: Vec<u32>,
    pub first_rows: Vec<u32>,
}

impl RowGroups {
    /// `key` returns a number below `keys`.
    fn by_cells<'c>(
        columns: impl IntoIterator<Item = &'c CellColumn>,
        rows: &[u32],
        keys: usize,
        key: impl Fn(RowCell) -> usize,
    ) -> RowGroups {
        let mut groups: Option<RowGroups> = None;
        for column in columns {
            let own = match column {
                CellColumn::Uniform(_) => continue,
                CellColumn::Coded(codes, cells) => {
                    RowGroups::by_key(rows, keys, |at| key(cells[codes[rows[at] as usize] as usize]))
                }
                CellColumn::PerRow(cells) => RowGroups::by_key(rows, keys, |at| key(cells[rows[at] as usize])),
            };
            let width = own.first_rows.len();
            if width == rows.len() {
                return own;
            }
            groups = Some(match groups {
                None => own,
                Some(before) if width == 1 => before,
                // Finding the few rows that agree in both would cost more than it saves.
                Some(before) if before.first_rows.len() > 1 && before.first_rows.len().max(width) * 3 > rows.len() => {
                    return RowGroups { of_rows: (0..rows.len() as u32).collect(), first_rows: rows.to_vec() };
                }
                Some(RowGroups { of_rows, first_rows }) => {
                    let key = |at: usize| of_rows[at] as usize * width + own.of_rows[at] as usize;
                    RowGroups::by_key(rows, first_rows.len() * width, key)
                }
            });
        }
        groups.unwrap_or_else(|| RowGroups {
            of_rows: vec![0; rows.len()],
            first_rows: Vec::from_iter(rows.first().copied()),
        })
    }

    /// `key` returns a number below `keys` for a position in `rows`.
    #[inline]
    pub fn by_key(rows: &[u32], keys: usize, key: impl Fn(usize) -> usize) -> RowGroups {
        const MAX_KEYS_PER_ROW: usize = 16;
        let mut first_rows = Vec::new();
        let mut assign = |group: &mut u32, at: usize| {
            if *group == u32::MAX {
                *group = first_rows.len() as u32;
                first_rows.push(rows[at]);
            }
            *group
        };

        let of_rows = if keys <= MAX_KEYS_PER_ROW * rows.len() {
            let groups = &mut vec![u32::MAX; keys][..];
            (0..rows.len()).map(|at| assign(&mut groups[key(at)], at)).collect()
        } else {
            let mut groups = HashMap::new();
            (0..rows.len()).map(|at| assign(groups.entry(key(at)).or_insert(u32::MAX), at)).collect()
        };
        RowGroups { of_rows, first_rows }
    }
}
