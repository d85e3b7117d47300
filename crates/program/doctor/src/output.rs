//! Formats a diagnosis for a terminal, or as JSON.

use crate::findings::{AreaDiagnosis, DoctorFinding, FindingPlace, FindingSeverity, count_of, worst_severity};
use serde_json::json;

/// The most lines of places in a finding, and the most names in such a line.
const MAX_PLACE_LINES: usize = 8;
const MAX_NAMES_PER_LINE: usize = 12;

/// A finding with all areas that have it.
struct OutputEntry<'a> {
    areas: Vec<&'static str>,
    finding: &'a DoctorFinding,
}

pub fn format_json(areas: &[AreaDiagnosis]) -> String {
    let describe = |area: &AreaDiagnosis| {
        let AreaDiagnosis { area: name, summary, findings } = area;
        json!({"area": name, "status": area.severity(), "summary": summary, "findings": findings})
    };
    format!("{}\n", json!({"status": worst_severity(areas), "areas": Vec::from_iter(areas.iter().map(describe))}))
}

/// Returns a line for each area that is fine, then the findings with the worst first, then their numbers.
pub fn format_text(areas: &[AreaDiagnosis]) -> String {
    let fine = areas.iter().filter_map(|area| Some(format!("ok  {:<13} {}\n", area.area, area.summary.as_ref()?)));
    let mut paragraphs = vec![fine.collect::<String>()];
    let entries = sort_entries(areas);
    paragraphs.extend(entries.iter().map(format_entry));
    paragraphs.push(format_totals(areas, &entries));
    paragraphs.retain(|paragraph| !paragraph.is_empty());
    paragraphs.join("\n")
}

fn sort_entries(areas: &[AreaDiagnosis]) -> Vec<OutputEntry<'_>> {
    let mut entries = Vec::<OutputEntry<'_>>::new();
    for area in areas {
        for finding in &area.findings.0 {
            match entries.iter_mut().find(|entry| entry.finding == finding) {
                Some(entry) => entry.areas.push(area.area),
                None => entries.push(OutputEntry { areas: vec![area.area], finding }),
            }
        }
    }
    // What was not checked is usually a consequence of another finding.
    let order =
        [FindingSeverity::Problem, FindingSeverity::Warning, FindingSeverity::Unchecked, FindingSeverity::Ignored];
    entries.sort_by_key(|entry| order.iter().position(|severity| *severity == entry.finding.kind.severity));
    entries
}

fn format_entry(entry: &OutputEntry<'_>) -> String {
    let kind = entry.finding.kind;
    let areas = entry.areas.join(", ");
    let label = match kind.severity {
        FindingSeverity::Problem => "PROBLEM",
        FindingSeverity::Warning => "WARNING",
        FindingSeverity::Unchecked => "NOT CHECKED",
        FindingSeverity::Ok | FindingSeverity::Ignored => return format!("ignored  {areas}: {}\n", kind.name),
    };
    let places = format_places(&entry.finding.places).join("\n         ");
    let heading = format!("{label}  {areas}: {} [{}]", kind.message, kind.name);
    format!("{heading}\n  where  {places}\n  do     {}\n  see    {}\n", kind.advice, kind.docs)
}

/// Places with the same detail share a line.
fn format_places(places: &[FindingPlace]) -> Vec<String> {
    let mut groups = Vec::<(&str, Vec<&str>)>::new();
    let mut omitted = 0;
    for place in places {
        match groups.iter().position(|(detail, _)| *detail == place.detail) {
            Some(at) => groups[at].1.push(&place.name),
            None if groups.len() < MAX_PLACE_LINES => groups.push((&place.detail, vec![&place.name])),
            None => omitted += 1,
        }
    }
    let mut lines: Vec<String> = groups.iter().map(|(detail, names)| format_place_line(names, detail)).collect();
    if omitted > 0 {
        lines.push(format!("and {omitted} more, which --json lists"));
    }
    lines
}

fn format_place_line(names: &[&str], detail: &str) -> String {
    let (shown, omitted) = names.split_at(names.len().min(MAX_NAMES_PER_LINE));
    let more = if omitted.is_empty() { String::new() } else { format!(" and {} more", omitted.len()) };
    let separator = if detail.is_empty() { "" } else { ": " };
    format!("{}{more}{separator}{detail}", shown.join(", "))
}

fn format_totals(areas: &[AreaDiagnosis], entries: &[OutputEntry<'_>]) -> String {
    let count = |severity| entries.iter().filter(|entry| entry.finding.kind.severity == severity).count();
    let is_unchecked = |finding: &DoctorFinding| finding.kind.severity == FindingSeverity::Unchecked;
    let unchecked = areas.iter().filter(|area| area.findings.0.iter().any(is_unchecked)).count();
    let problems = count_of(count(FindingSeverity::Problem), "problem");
    let warnings = count_of(count(FindingSeverity::Warning), "warning");
    match unchecked {
        0 => format!("{problems}, {warnings}\n"),
        _ => format!("{problems}, {warnings}, {} not fully checked\n", count_of(unchecked, "area")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::findings::{FindingKind, FindingList};

    fn area(name: &'static str, severity: FindingSeverity, places: &[(&str, &str)]) -> AreaDiagnosis {
        let kind = FindingKind { name: "name", severity, message: "message", advice: "Act.", docs: "page" };
        let mut findings = FindingList::default();
        places.iter().for_each(|(place, detail)| findings.add(kind, place, detail));
        AreaDiagnosis::new(name, "fine", findings)
    }

    #[test]
    fn equal_findings_are_one_entry_and_the_worst_is_first() {
        let areas = [
            area("clocks", FindingSeverity::Unchecked, &[("c", "")]),
            area("disks", FindingSeverity::Unchecked, &[("c", "")]),
            area("bucket", FindingSeverity::Problem, &[("a", "gone"), ("c", "slow"), ("b", "gone"), ("a", "gone")]),
            area("access", FindingSeverity::Warning, &[]),
        ];
        let expected = "ok  access        fine

PROBLEM  bucket: message [name]
  where  a, b: gone
         c: slow
  do     Act.
  see    page

NOT CHECKED  clocks, disks: message [name]
  where  c
  do     Act.
  see    page

1 problem, 0 warnings, 2 areas not fully checked
";
        assert_eq!(format_text(&areas), expected);
        let json: serde_json::Value = serde_json::from_str(&format_json(&areas)).unwrap();
        assert_eq!([&json["status"], &json["areas"][0]["status"]], ["problem", "unchecked"]);
        assert!(json["areas"][0]["summary"].is_null());
    }

    #[test]
    fn hostile_text_is_escaped_and_bounded() {
        let hostile = format!("\u{1b}[2J\nok  shards\r\u{9b}\u{202e}\u{2028}{}", "x".repeat(100_000));
        let details: Vec<String> = (0..500).map(|n| format!("{n}{hostile}")).collect();
        let places: Vec<_> = details.iter().map(|detail| (hostile.as_str(), detail.as_str())).collect();
        let areas = [area("agents", FindingSeverity::Warning, &places)];
        let text = format_text(&areas);
        assert_eq!(text.lines().count(), MAX_PLACE_LINES + 6);
        assert!(text.len() < 10_000 && text.contains("and 492 more"), "{text}");
        for output in [text, format_json(&areas)] {
            assert!(output.chars().all(|c| c == '\n' || (' '..='~').contains(&c)));
        }
    }
}
