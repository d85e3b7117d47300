//! The result of the checks. All text from the server becomes safe to print when it enters a finding.

use serde::Serialize;

const MAX_NAME_CHARS: usize = 200;
const MAX_DETAIL_CHARS: usize = 600;

/// In ascending order. An unchecked area may hide a problem, so it counts more than a warning.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum FindingSeverity {
    Ok,
    Ignored,
    Warning,
    Unchecked,
    Problem,
}

/// What a finding says, wherever it occurs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct FindingKind {
    /// For `--ignore` and for scripts.
    pub name: &'static str,
    pub severity: FindingSeverity,
    pub message: &'static str,
    pub advice: &'static str,
    /// A page in the documentation.
    pub docs: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct DoctorFinding {
    #[serde(flatten)]
    pub kind: FindingKind,
    pub places: Vec<FindingPlace>,
}

/// A member, a shard or a tenant that has a finding.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct FindingPlace {
    pub name: String,
    /// May be empty.
    pub detail: String,
}

/// Has one finding of each kind.
#[derive(Debug, Default, Serialize)]
pub struct FindingList(pub Vec<DoctorFinding>);

#[derive(Debug, Serialize)]
pub struct AreaDiagnosis {
    pub area: &'static str,
    /// What was checked. Only an area without findings has it.
    pub summary: Option<String>,
    pub findings: FindingList,
}

impl FindingList {
    pub fn add(&mut self, kind: FindingKind, place: &str, detail: impl AsRef<str>) {
        let place = FindingPlace {
            name: escape(&shorten(place, MAX_NAME_CHARS)),
            detail: escape(&shorten(detail.as_ref(), MAX_DETAIL_CHARS)),
        };
        match self.0.iter_mut().find(|finding| finding.kind == kind) {
            Some(finding) if finding.places.contains(&place) => {}
            Some(finding) => finding.places.push(place),
            None => self.0.push(DoctorFinding { kind, places: vec![place] }),
        }
    }

    pub fn has(&self, kind: FindingKind) -> bool {
        self.0.iter().any(|finding| finding.kind == kind)
    }
}

impl AreaDiagnosis {
    pub fn new(area: &'static str, summary: &str, findings: FindingList) -> AreaDiagnosis {
        AreaDiagnosis { area, summary: findings.0.is_empty().then(|| escape(summary)), findings }
    }

    pub fn severity(&self) -> FindingSeverity {
        self.findings.0.iter().map(|finding| finding.kind.severity).max().unwrap_or(FindingSeverity::Ok)
    }

    /// Lowers the findings with these names to `Ignored`.
    pub fn ignore(&mut self, names: &[String]) {
        for finding in self.findings.0.iter_mut().filter(|finding| names.iter().any(|name| name == finding.kind.name)) {
            finding.kind.severity = FindingSeverity::Ignored;
        }
    }
}

pub fn worst_severity(areas: &[AreaDiagnosis]) -> FindingSeverity {
    areas.iter().map(AreaDiagnosis::severity).max().unwrap_or(FindingSeverity::Unchecked)
}

pub fn shorten(text: &str, max_chars: usize) -> String {
    match text.char_indices().nth(max_chars) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}

/// Escapes all that is not printable. That includes line breaks, with which a label could imitate a finding.
fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '"' | '\'' | '\\' => escaped.push(character),
            _ => escaped.extend(character.escape_debug()),
        }
    }
    escaped
}

/// Returns a number with its noun, such as `1 shard` or `3 shards`.
pub fn count_of(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
