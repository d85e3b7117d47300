//! Any template is rejected, sets an error on the line, or returns text of bounded size.

use super::logql_stages::SinglePage;
use eval::source::LogDirection;
use logql::ast::{FormatValue, LabelFormat, LogExpr, LogqlExpr, PipelineStage};
use logql::{LogqlOptions, parse, select_entries};
use model::{Labels, LogPage};

pub const SEEDS: &[&[u8]] = &[b"{{ .a | upper }}\0{\"a\":\"b\"}"];

/// A NUL separates the template from the line.
pub fn run(data: &[u8]) {
    let Ok(text) = str::from_utf8(data) else { return };
    let (template, line) = text.split_once('\0').unwrap_or((text, text));
    let Ok(LogqlExpr::Log(LogExpr { matchers, mut stages })) = parse("{app=\"x\"} | json") else { return };
    let format = LabelFormat { name: "made".into(), value: FormatValue::Template(template.into()) };
    stages.extend([PipelineStage::LabelFormat(vec![format]), PipelineStage::LineFormat(template.into())]);
    let mut page = LogPage::new(Labels::from_pairs([("app", "x")]));
    page.push(1, line, Labels::empty());
    let expr = LogqlExpr::Log(LogExpr { matchers, stages });
    if let Ok(streams) =
        select_entries(&SinglePage(page), &expr, 0, 10, 10, LogDirection::Forward, &LogqlOptions::default())
    {
        assert!(streams[0].entries[0].line.len() <= 64 << 20);
    }
}
