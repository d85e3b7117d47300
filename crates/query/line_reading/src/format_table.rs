//! Compiles `formats.txt`, which has what Ouro knows of particular programs. Its head explains the rules.

use crate::field_role::{FieldRole, TimeUnit};
use crate::layout::{AnchoredLayouts, LineLayout};
use crate::severity::LineSeverity;
use crate::word_map::{PrefixList, WordMap};
use regex::bytes::{Regex, RegexBuilder};
use std::sync::LazyLock;
use wire::levels::{LevelUse, LogLevel};

const TABLE: &str = include_str!("../formats.txt");

pub static FORMATS: LazyLock<FormatTable> = LazyLock::new(|| FormatTable::compile().expect("a valid constant"));

/// What the words of a title can mean, beyond its level.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TitleMeaning {
    /// A part of a stack trace or of a crash report.
    Frame,
    /// An exception, a panic or the death of a process.
    Crash,
    /// A level that is not written as a word.
    Info,
    Warning,
    /// An error, unless a level is stated.
    Error,
    /// The program lacks something that no client can take from it, such as its database or its disk.
    SystemFault,
    /// Anyone on the internet can cause this message, at any time.
    ClientFault,
    /// The message is about a connection that the program itself has opened.
    Outgoing,
    /// The host of a request is not among the allowed ones.
    HostRefusal,
    /// Logged once for each start of a server.
    Start,
    FailedStart,
    /// Words that only suggest a start or a failure.
    LikelyStart,
    Complaint,
    /// The program does not accept something, such as its configuration.
    Objection,
    /// The message is about a client or its request.
    Visitor,
    /// A [`TitleMeaning::ClientFault`], but only in a database's own record. Its clients log the same words.
    Refusal,
}

/// The keys of the rules, by [`TitleMeaning`].
const MEANING_KEYS: [&str; 16] = [
    "frame",
    "crash",
    "info",
    "warning",
    "error",
    "system_fault",
    "client_fault",
    "outgoing",
    "host_refusal",
    "start",
    "failed_start",
    "likely_start",
    "complaint",
    "objection",
    "visitor",
    "refusal",
];

impl TitleMeaning {
    pub fn is_in(self, title: &str) -> bool {
        FORMATS.meanings[self as usize].is_match(title.as_bytes())
    }
}

/// Whether anyone on the internet can cause this message, at any time.
pub fn is_client_fault(title: &str) -> bool {
    FORMATS.provoked.is_match(title.as_bytes()) && (is_host_refusal(title) || !TitleMeaning::Outgoing.is_in(title))
}

pub fn is_host_refusal(title: &str) -> bool {
    TitleMeaning::HostRefusal.is_in(title)
}

pub struct FormatTable {
    pub fields: WordMap<FieldRole>,
    pub levels: WordMap<LineSeverity>,
    /// The levels that the numbers from 0 on stand for in the lines of a layout.
    pub scales: Vec<(Vec<LineSeverity>, LineLayout)>,
    /// Access lines that are read by position alone.
    pub access_lines: AnchoredLayouts,
    /// Access lines that end with their fields in JSON.
    pub json_access_lines: Vec<LineLayout>,
    /// Records that have nothing but data.
    pub records: AnchoredLayouts,
    /// For lines with a method and a path.
    pub requests: Vec<LineLayout>,
    /// For lines without them.
    pub responses: Vec<LineLayout>,
    /// Lines that explain a request which another line reports.
    pub causes: Vec<LineLayout>,
    pub units: Vec<(TimeUnit, LineLayout)>,
    /// Lines whose durations are milliseconds, however large they are.
    pub millis: AnchoredLayouts,
    /// Messages that only say that a line wraps another record.
    pub placeholders: Vec<&'static str>,
    /// The sources of the requests that a CDN makes itself.
    pub own_sources: Vec<&'static str>,
    /// How the user agents of health checks begin.
    pub checkers: PrefixList,
    pub check_paths: PrefixList,
    /// How the titles of messages end that report failed work.
    pub failure_ends: Vec<&'static str>,
    /// The paths and Java packages of code that is not an application's own.
    pub libraries: Regex,
    /// The names of files that many folders of one application have.
    pub common_files: Regex,
    /// The names of folders that hold a whole application or release.
    pub root_folders: Regex,
    /// Matches if any meaning does that decides a kind or a severity. Most titles need only this one search.
    pub notable: Regex,
    /// Matches a client's fault or a refused host, in one search.
    provoked: Regex,
    meanings: Vec<Regex>,
}

impl FormatTable {
    fn compile() -> Option<FormatTable> {
        let layouts = |key| rules(key).map(LineLayout::parse).collect::<Option<Vec<_>>>();
        let parse_unit = |rule: &'static str| {
            let (unit, layout) = rule.split_once(' ')?;
            TimeUnit::parse(unit).zip(LineLayout::parse(layout))
        };
        Some(FormatTable {
            fields: compile_fields()?,
            levels: compile_levels()?,
            scales: rules("scale").map(parse_scale).collect::<Option<_>>()?,
            access_lines: AnchoredLayouts::new(layouts("access")?)?,
            json_access_lines: layouts("json_access")?,
            records: AnchoredLayouts::new(layouts("record")?)?,
            requests: layouts("request")?,
            responses: layouts("response")?,
            causes: layouts("cause")?,
            units: rules("unit").map(parse_unit).collect::<Option<_>>()?,
            millis: AnchoredLayouts::new(layouts("millis")?)?,
            placeholders: rules("placeholder").collect(),
            own_sources: rules("own_source").flat_map(|rule| rule.split(' ')).collect(),
            checkers: PrefixList::new(rules("checker").flat_map(|rule| rule.split('|')).collect()),
            check_paths: PrefixList::new(rules("check_path").flat_map(|rule| rule.split(' ')).collect()),
            failure_ends: rules("failure_end").collect(),
            libraries: compile_phrases(&["library"])?,
            common_files: compile_phrases(&["common_file"])?,
            root_folders: compile_phrases(&["root_folder"])?,
            notable: compile_phrases(&MEANING_KEYS[..=TitleMeaning::SystemFault as usize])?,
            provoked: compile_phrases(&["client_fault", "host_refusal"])?,
            meanings: MEANING_KEYS.chunks(1).map(compile_phrases).collect::<Option<_>>()?,
        })
    }
}

fn rules(key: &str) -> impl Iterator<Item = &'static str> {
    TABLE.lines().filter_map(move |line| line.strip_prefix(key)?.strip_prefix(' '))
}

fn compile_phrases(keys: &[&str]) -> Option<Regex> {
    let phrases: Vec<_> = keys.iter().flat_map(|key| rules(key)).map(|phrase| format!("(?:{phrase})")).collect();
    RegexBuilder::new(&phrases.join("|")).unicode(false).build().ok()
}

fn compile_fields() -> Option<WordMap<FieldRole>> {
    let mut fields = WordMap::default();
    for rule in rules("field") {
        let (role, names) = rule.split_once(' ')?;
        for name in names.split(' ') {
            let role = FieldRole { is_general: name.ends_with('?'), ..FieldRole::parse(role)? };
            spellings(name.trim_end_matches('?')).into_iter().for_each(|name| fields.insert(name, role));
        }
    }
    Some(fields)
}

fn parse_severity(name: &str) -> Option<LineSeverity> {
    LineSeverity::ALL.into_iter().find(|severity| severity.name() == name)
}

fn parse_scale(rule: &'static str) -> Option<(Vec<LineSeverity>, LineLayout)> {
    let (names, layout) = rule.split_once(' ')?;
    Some((names.split(',').map(parse_severity).collect::<Option<_>>()?, LineLayout::parse(layout)?))
}

fn compile_levels() -> Option<WordMap<LineSeverity>> {
    let mut levels = WordMap::default();
    for (name, level) in LogLevel::names_in(LevelUse::Class) {
        for word in spellings(name) {
            levels.insert(word, LineSeverity::from(level));
        }
    }
    for rule in rules("level") {
        let (name, words) = rule.split_once(' ')?;
        let severity = parse_severity(name)?;
        words.split(' ').flat_map(spellings).for_each(|word| levels.insert(word, severity));
    }
    Some(levels)
}

/// Returns `a_b`, `A_B`, `a.b`, `a-b`, `aB` and `AB`. A name with a capital letter has no other spelling.
fn spellings(name: &str) -> Vec<String> {
    let mut all = vec![name.to_owned()];
    if !name.contains(char::is_uppercase) {
        let pascal: String = name.split('_').map(|part| part[..1].to_uppercase() + &part[1..]).collect();
        let camel = name[..1].to_owned() + &pascal[1..];
        all.extend([name.replace('_', "."), name.replace('_', "-"), camel, pascal, name.to_uppercase()]);
    }
    all.dedup();
    all
}

#[cfg(test)]
mod tests;
