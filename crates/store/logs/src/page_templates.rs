//! How many rows of a page have each template. A reader can then decode a column without the template of each row.

use crate::error::LogStoreError;
use crate::group_rows::GroupRun;
use encoding::cursor::ByteCursor;
use encoding::varint;

/// A page with more seldom has a field in the same column for all of them.
const MAX_LISTED_TEMPLATES: usize = 64;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TemplateRows {
    pub template: u32,
    pub rows: u32,
}

/// The lists of one channel.
#[derive(Default)]
pub struct PageTemplates {
    lists: Vec<TemplateRows>,
    /// For each page. Empty if a release has stored no lists.
    ends: Vec<u32>,
}

/// Returns how often each of `templates` numbers occurs.
pub fn count_templates(numbers: &[u32], templates: usize) -> Vec<u32> {
    let mut counts = vec![0; templates];
    // Most rows have the template of their neighbours.
    let (chunks, rest) = numbers.as_chunks::<16>();
    for chunk in chunks {
        if chunk.iter().fold(0, |differences, number| differences | (number ^ chunk[0])) == 0 {
            counts[chunk[0] as usize] += chunk.len() as u32;
            continue;
        }
        for number in chunk {
            counts[*number as usize] += 1;
        }
    }
    for number in rest {
        counts[*number as usize] += 1;
    }
    counts
}

/// Returns the templates that occur, in ascending order. All numbers are below `templates`.
pub fn list_templates(numbers: &[u32], templates: usize) -> Vec<TemplateRows> {
    let counts = (0..).zip(count_templates(numbers, templates));
    counts.filter(|(_, rows)| *rows > 0).map(|(template, rows)| TemplateRows { template, rows }).collect()
}

/// `pages` has the template numbers of each page. Pages with several streams get an empty list, because queries read
/// them stream by stream.
pub fn write_page_templates<'p>(
    pages: impl Iterator<Item = &'p [u32]>,
    templates: usize,
    runs: &[GroupRun],
    out: &mut Vec<u8>,
) {
    let mut runs = runs.iter();
    let mut run_end = 0;
    let mut start = 0;
    for page in pages {
        while run_end <= start
            && let Some(run) = runs.next()
        {
            run_end += run.rows as usize;
        }
        start += page.len();

        let mut list = if start <= run_end { list_templates(page, templates) } else { Vec::new() };
        if list.len() > MAX_LISTED_TEMPLATES {
            list.clear();
        }
        varint::put_varint(out, list.len() as u64);
        for TemplateRows { template, rows } in list {
            varint::put_varint(out, template.into());
            varint::put_varint(out, rows.into());
        }
    }
}

impl PageTemplates {
    pub fn read(cursor: &mut ByteCursor<'_>, pages: usize, templates: usize) -> Result<PageTemplates, LogStoreError> {
        let mut all = PageTemplates::default();
        for _ in 0..pages {
            let mut lowest = 0;
            for _ in 0..cursor.read_at_most(MAX_LISTED_TEMPLATES)? {
                let template = cursor.read_at_most(templates)?;
                let rows = cursor.read_at_most(u32::MAX as usize)? as u32;
                if !(lowest..templates).contains(&template) || rows == 0 {
                    return Err(LogStoreError::corrupt("a page has an invalid list of templates"));
                }
                all.lists.push(TemplateRows { template: template as u32, rows });
                lowest = template + 1;
            }
            all.ends.push(all.lists.len() as u32);
        }
        Ok(all)
    }

    /// Returns `None` if the page has no list.
    pub fn of_page(&self, page: usize) -> Option<&[TemplateRows]> {
        let end = *self.ends.get(page)?;
        let start = self.ends[..page].last().copied().unwrap_or(0);
        if start == end { None } else { Some(&self.lists[start as usize..end as usize]) }
    }

    pub fn memory_bytes(&self) -> usize {
        size_of_val(&self.lists[..]) + size_of_val(&self.ends[..])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::TimeRange;

    #[test]
    fn pages_of_one_stream_and_few_templates_have_a_list() {
        let many = Vec::from_iter(0..=MAX_LISTED_TEMPLATES as u32);
        let pages: [&[u32]; 4] = [&[7, 2, 7], &[2, 2, 2], &[1], &many];
        let runs = [4, 2, 1 + many.len() as u32].map(|rows| GroupRun { stream: 0, rows, times: TimeRange::EMPTY });
        let mut written = Vec::new();
        write_page_templates(pages.into_iter(), many.len(), &runs, &mut written);

        let read = PageTemplates::read(&mut ByteCursor::new(&written), pages.len(), many.len()).expect("reads");
        let list = |page| Some(Vec::from_iter(read.of_page(page)?.iter().map(|own| (own.template, own.rows))));
        assert_eq!([0, 1, 2, 3, 4].map(list), [Some(vec![(2, 1), (7, 2)]), None, Some(vec![(1, 1)]), None, None]);
    }

    #[test]
    fn invalid_lists_are_refused() {
        for bytes in [&[1, 3, 1][..], &[1, 0, 0], &[2, 1, 1, 1, 1], &[1, 0]] {
            assert!(PageTemplates::read(&mut ByteCursor::new(bytes), 1, 3).is_err(), "{bytes:?}");
        }
    }
}
