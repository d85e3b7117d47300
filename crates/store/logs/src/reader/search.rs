//! Finds the rows whose lines may contain a text from their templates and columns, without building lines.

use super::column::{ColumnKind, ColumnReader, TypedColumn};
use super::lines::{INVALID_UTF8, PageChannel};
use super::row_group::StoredTemplate;
use crate::column::form::ValueForm;
use crate::column::text_list::TextList;
use crate::error::LogStoreError;
use memchr::memmem::Finder;
use model::{FragmentFilter, FragmentMatches};
use std::ops::Range;

/// A value that contains the search text.
#[derive(Clone, Copy)]
pub struct ValueHit {
    /// Its position in a page or dictionary.
    position: usize,
    /// Whether it passes the filter.
    passes: bool,
}

/// What the literals of a template tell about its lines.
#[derive(Clone, Copy)]
pub enum TemplateHit {
    /// All pass the filter.
    All,
    /// A line passes the filter if one of its values does.
    IfValuePasses,
    /// A line must be tested if one of its values contains the search text.
    TestIfValueContains,
    /// All must be tested.
    TestAll,
}

/// A text to search, and the filter that requires it, if lines should be decided without building them.
#[derive(Clone, Copy)]
struct TextSearch<'s> {
    finder: &'s Finder<'s>,
    filter: Option<&'s FragmentFilter<'s>>,
    /// The text is an id of 32 hexadecimal digits that the pool does not have.
    is_outside_pool: bool,
}

impl TextSearch<'_> {
    /// Returns whether a value that is not an exception can contain the search text.
    fn can_be_in(self, column: &TypedColumn) -> bool {
        let (prefix, suffix) = column.affixes();
        let adds_digits = |affix: &[u8], neighbour: Option<&u8>| {
            neighbour.is_some_and(u8::is_ascii_hexdigit) || self.finder.find(affix).is_some()
        };
        let is_excluded = self.is_outside_pool
            && matches!(column.form, ValueForm::Hex(_) | ValueForm::Uuid | ValueForm::Hex32)
            && !adds_digits(prefix, prefix.last())
            && !adds_digits(suffix, suffix.first());
        !is_excluded && column.can_contain(self.finder.needle())
    }

    /// Tests a value that contains the search text.
    fn test(self, position: usize, text: &[u8]) -> Result<ValueHit, LogStoreError> {
        let passes = match self.filter {
            Some(filter) => (filter.matches)(std::str::from_utf8(text).map_err(|_| INVALID_UTF8)?),
            None => false,
        };
        Ok(ValueHit { position, passes })
    }

    fn hits_in(self, texts: &TextList) -> Result<Vec<ValueHit>, LogStoreError> {
        texts.find_containing(self.finder).into_iter().map(|(position, text)| self.test(position, text)).collect()
    }

    fn classify(self, template: &StoredTemplate) -> Result<TemplateHit, LogStoreError> {
        Ok(match self.filter.filter(|filter| template.isolates_matches(filter)) {
            Some(filter) if template.literals_pass(filter, self.finder)? => TemplateHit::All,
            Some(_) => TemplateHit::IfValuePasses,
            None if template.may_contain(self.finder) => TemplateHit::TestAll,
            None => TemplateHit::TestIfValueContains,
        })
    }
}

impl PageChannel<'_> {
    /// Finds the rows within `searched` whose lines pass a filter, and those that may contain its text but must be
    /// tested as lines. Without a filter, all found rows are of the second kind. May also return rows outside of
    /// `searched`.
    pub fn search(
        &mut self,
        searched: &[Range<usize>],
        finder: &Finder<'_>,
        filter: Option<&FragmentFilter<'_>>,
    ) -> Result<FragmentMatches, LogStoreError> {
        self.run_search(searched, TextSearch { finder, filter, is_outside_pool: false })
    }

    /// Returns the rows that may contain an id.
    pub fn search_id(
        &mut self,
        searched: &[Range<usize>],
        finder: &Finder<'_>,
        is_outside_pool: bool,
    ) -> Result<Vec<usize>, LogStoreError> {
        Ok(self.run_search(searched, TextSearch { finder, filter: None, is_outside_pool })?.undecided)
    }

    fn run_search(
        &mut self,
        searched: &[Range<usize>],
        search: TextSearch<'_>,
    ) -> Result<FragmentMatches, LogStoreError> {
        let mut found = FragmentMatches::default();
        let mut is_searched = vec![false; self.columns().len()];
        let mut has_whole_templates = false;
        for template in self.templates_of(searched) {
            match self.template_hit(template, search)? {
                TemplateHit::All | TemplateHit::TestAll => has_whole_templates = true,
                _ => {
                    self.templates()[template].slots.iter().for_each(|(_, column)| is_searched[*column as usize] = true)
                }
            }
        }
        if has_whole_templates {
            for (row, template) in self.row_templates().iter().enumerate() {
                match self.channel.template_hits[*template as usize] {
                    Some(TemplateHit::All) => found.matched.push(row),
                    Some(TemplateHit::TestAll) => found.undecided.push(row),
                    _ => {}
                }
            }
        }
        for column in (0..).zip(is_searched).filter_map(|(column, is_searched)| is_searched.then_some(column)) {
            let hits = self.value_hits(column, search)?;
            let rows = self.rows_of_values(column, hits.iter().map(|hit| hit.position).collect());
            for (row, hit) in rows.into_iter().zip(hits) {
                match self.channel.template_hits[self.row_templates()[row] as usize] {
                    Some(TemplateHit::IfValuePasses) if hit.passes => found.matched.push(row),
                    Some(TemplateHit::TestIfValueContains) => found.undecided.push(row),
                    _ => {}
                }
            }
        }
        for rows in [&mut found.matched, &mut found.undecided] {
            rows.sort_unstable();
            rows.dedup();
        }
        Ok(found)
    }

    /// Returns the templates that some rows have, each once.
    fn templates_of(&self, rows: &[Range<usize>]) -> Vec<usize> {
        let mut is_used = vec![false; self.templates().len()];
        for templates in rows.iter().filter_map(|rows| self.row_templates().get(rows.clone())) {
            templates.iter().for_each(|template| is_used[*template as usize] = true);
        }
        (0..is_used.len()).filter(|template| is_used[*template]).collect()
    }

    fn template_hit(&mut self, template: usize, search: TextSearch<'_>) -> Result<TemplateHit, LogStoreError> {
        let templates = self.templates();
        self.channel.template_hits.resize(templates.len(), None);
        match &mut self.channel.template_hits[template] {
            Some(hit) => Ok(*hit),
            none => Ok(*none.insert(search.classify(&templates[template])?)),
        }
    }

    /// Returns the values of a column that contain the search text, ascending. Decodes the page only if there may be
    /// any.
    fn value_hits(&mut self, column: u32, search: TextSearch<'_>) -> Result<Vec<ValueHit>, LogStoreError> {
        let may_contain = match &*self.columns()[column as usize] {
            ColumnKind::Constant(value) => search.finder.find(value).is_some(),
            ColumnKind::Typed(typed) => typed.has_exceptions || search.can_be_in(typed),
            ColumnKind::Dictionary(dictionary) => match &mut self.column_mut(column)?.dictionary_hits {
                Some(hits) => !hits.is_empty(),
                none => !none.insert(search.hits_in(dictionary.entries()?)?).is_empty(),
            },
            ColumnKind::Texts => true,
        };
        if may_contain { self.column(column)?.page_hits(search) } else { Ok(Vec::new()) }
    }
}

impl StoredTemplate {
    /// The texts before, between and after slots.
    fn literals(&self) -> impl Iterator<Item = &[u8]> {
        let ranges = self.slots.iter().map(|(range, _)| range).chain([&self.last_literal]);
        ranges.map(|range| &self.text[range.start as usize..range.end as usize])
    }

    /// Returns whether no match can be partly in a value and partly in a literal.
    fn isolates_matches(&self, filter: &FragmentFilter<'_>) -> bool {
        let ends = |byte: Option<&u8>| byte.map(|byte| !filter.match_bytes[usize::from(*byte)]);
        let last = self.slots.len();
        self.literals().enumerate().all(|(at, text)| {
            // The text before the first value and after the last one may be empty.
            let first = ends(text.first()).unwrap_or(at == last);
            let after = ends(text.last()).unwrap_or(at == 0);
            (at == 0 || first) && (at == last || after)
        })
    }

    /// Returns whether lines of this template pass whatever their values are.
    fn literals_pass(&self, filter: &FragmentFilter<'_>, finder: &Finder<'_>) -> Result<bool, LogStoreError> {
        for text in self.literals().filter(|text| finder.find(text).is_some()) {
            if (filter.matches)(std::str::from_utf8(text).map_err(|_| INVALID_UTF8)?) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns whether lines of this template contain a text whatever their values are, or may contain it across the
    /// end of a value.
    fn may_contain(&self, finder: &Finder<'_>) -> bool {
        let needle = finder.needle();
        let literal = |range: &Range<u32>| &self.text[range.start as usize..range.end as usize];
        let literals = self.slots.iter().map(|(range, _)| literal(range)).chain([literal(&self.last_literal)]);
        for (at, text) in literals.enumerate() {
            let after_slot = at > 0;
            let before_slot = at < self.slots.len();
            let begins = |k: &usize| text.ends_with(&needle[..*k]);
            let continues = |k: &usize| text.starts_with(&needle[*k..]) || needle[*k..].starts_with(text);
            if finder.find(text).is_some()
                || before_slot && (1..needle.len()).any(|k| begins(&k))
                || after_slot && (before_slot || !text.is_empty()) && (1..needle.len()).any(|k| continues(&k))
            {
                return true;
            }
        }
        false
    }
}

impl ColumnReader {
    /// Returns the values of the decoded page that contain the search text.
    fn page_hits(&self, search: TextSearch<'_>) -> Result<Vec<ValueHit>, LogStoreError> {
        match &*self.kind {
            ColumnKind::Texts if self.page.numbers[0].is_empty() => search.hits_in(&self.page.texts),
            ColumnKind::Texts => Ok(self.hits_by_code(&search.hits_in(&self.page.texts)?)),
            ColumnKind::Dictionary(_) => Ok(self.hits_by_code(self.dictionary_hits.as_deref().unwrap_or_default())),
            ColumnKind::Typed(typed) if !search.can_be_in(typed) => {
                self.test_values(self.page.exceptions.iter().map(|(position, _)| *position as usize), search)
            }
            ColumnKind::Constant(_) | ColumnKind::Typed(_) => self.test_values(0..self.page.count, search),
        }
    }

    /// Returns the values whose code is the position of one of the `entries`, which are ascending.
    fn hits_by_code(&self, entries: &[ValueHit]) -> Vec<ValueHit> {
        let Some(last) = entries.last() else { return Vec::new() };
        let mut by_code = vec![None; last.position + 1];
        entries.iter().for_each(|entry| by_code[entry.position] = Some(entry.passes));
        let hit = |(position, code): (usize, &i64)| {
            let passes = (*by_code.get(usize::try_from(*code).ok()?)?)?;
            Some(ValueHit { position, passes })
        };
        self.page.numbers[0].iter().take(self.page.count).enumerate().filter_map(hit).collect()
    }

    fn test_values(
        &self,
        positions: impl Iterator<Item = usize>,
        search: TextSearch<'_>,
    ) -> Result<Vec<ValueHit>, LogStoreError> {
        let mut hits = Vec::new();
        let mut text = Vec::new();
        for position in positions {
            text.clear();
            self.append(position, &mut text)?;
            if search.finder.find(&text).is_some() {
                hits.push(search.test(position, &text)?);
            }
        }
        Ok(hits)
    }
}

impl TypedColumn {
    /// Returns whether a value that is not an exception can contain a text.
    fn can_contain(&self, needle: &[u8]) -> bool {
        let form: &[u8] = match self.form {
            ValueForm::Int | ValueForm::Padded(_) | ValueForm::Decimal(_) | ValueForm::Float => b"-.",
            ValueForm::Time(_) => b"-: T.,Z+",
            ValueForm::Address | ValueForm::AddressPort => b".:",
            ValueForm::Hex(_) | ValueForm::Uuid | ValueForm::Hex32 => b"-abcdef",
        };
        let (prefix, suffix) = self.affixes();
        let is_possible =
            |byte: &u8| byte.is_ascii_digit() || form.contains(byte) || prefix.contains(byte) || suffix.contains(byte);
        needle.iter().all(is_possible)
    }
}
