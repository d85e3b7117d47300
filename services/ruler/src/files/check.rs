//! Validates rule files by the rules of Prometheus 3 (`model/rulefmt`) and converts them to groups.

use super::exact;
use super::expression::{RuleExpression, is_ambiguous, parse_expression};
use super::format::{DocumentText, GroupText, RuleText};
use super::yaml::{self, PathStep, RULE_FILE_LIMITS, TextMap};
use crate::error::RulerError;
use crate::group::{AlertingSpec, GroupSource, NAME_CONFLICT_ADVICE, RuleGroup, RuleSpec};
use alerting::templates::{AlertTemplate, parse_duration};
use model::{ByteSize, RegexBudget, RuleLanguage, TenantId};
use settings::yaml::YamlNode;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The maximum number of mistakes that are reported per file.
const MAX_MISTAKES: usize = 10;
pub const MAX_NAME_BYTES: usize = 255;
/// For a group that is saved through the API. Queriers accept as much in one query.
pub const MAX_GROUP_REGEX_SIZE: ByteSize = ByteSize::mib(8);
/// For a group in a file, or one that was accepted earlier. A rule that queriers refuse then fails alone.
pub const MAX_LOADED_REGEX_SIZE: ByteSize = ByteSize::mib(128);
const AMBIGUOUS: &str =
    "the expression is both PromQL and LogQL, and reads metrics; set `type: logs` or `type: metrics`";

/// The path to a mistake, relative to its rule or group, and its description.
type RuleMistake = (Vec<PathStep>, String);

/// Where groups come from.
pub struct GroupOrigin<'a> {
    pub tenant: &'a TenantId,
    pub source: GroupSource,
    /// The file or namespace.
    pub file: &'a str,
    /// The beginning of error messages.
    pub place: String,
    /// The interval of groups that set none.
    pub interval: Duration,
}

/// The groups of a file, each with its text.
#[derive(Default)]
pub struct CheckedFile {
    pub namespace: Option<String>,
    pub groups: Vec<(Arc<RuleGroup>, GroupText)>,
}

impl GroupOrigin<'_> {
    /// Returns all groups of a file, or its mistakes.
    pub fn parse_file(&self, text: &str) -> Result<CheckedFile, Vec<RulerError>> {
        let mut file = CheckedFile::default();
        self.add_valid_groups(text, &mut file).map(|()| file)
    }

    /// Like `parse_file`, but `file` gets the valid groups even if others have mistakes.
    pub fn add_valid_groups(&self, text: &str, file: &mut CheckedFile) -> Result<(), Vec<RulerError>> {
        let documents = settings::yaml::parse_all(text, RULE_FILE_LIMITS).map_err(|why| self.failure(why))?;
        let is_for_api = matches!(self.source, GroupSource::Api(_));
        let max_regex_size = if is_for_api { MAX_GROUP_REGEX_SIZE } else { MAX_LOADED_REGEX_SIZE };
        let mut checker = self.checker(max_regex_size);

        for mut root in documents {
            let document: DocumentText = yaml::read_groups(&mut root).map_err(|why| self.failure(why))?;
            checker.document = root;
            file.namespace = file.namespace.take().or(document.namespace.clone());
            for (path, written) in document.groups().map_err(|why| self.failure(why))? {
                let earlier_mistakes = checker.mistakes.len();
                let group = checker.group(&path, &written).filter(|_| checker.mistakes.len() == earlier_mistakes);
                file.groups.extend(group.map(|group| (Arc::new(group), written)));
                if checker.has_enough_mistakes() {
                    return Err(checker.mistakes);
                }
            }
        }
        if checker.mistakes.is_empty() { Ok(()) } else { Err(checker.mistakes) }
    }

    /// Checks the group that is at `path` in `document`.
    pub fn check_group(
        &self,
        document: YamlNode,
        path: &[PathStep],
        written: &GroupText,
        max_regex_size: ByteSize,
    ) -> Result<Arc<RuleGroup>, Vec<RulerError>> {
        let mut checker = self.checker(max_regex_size);
        checker.document = document;
        checker.group(path, written).filter(|_| checker.mistakes.is_empty()).map(Arc::new).ok_or(checker.mistakes)
    }

    pub fn failure(&self, why: impl ToString) -> Vec<RulerError> {
        vec![RulerError::File { place: self.place.clone(), why: why.to_string() }]
    }

    fn checker(&self, max_regex_size: ByteSize) -> FileChecker<'_> {
        FileChecker {
            origin: self,
            max_regex_size,
            document: YamlNode::default(),
            names: BTreeSet::new(),
            count_names: BTreeSet::new(),
            mistakes: Vec::new(),
        }
    }
}

struct FileChecker<'f> {
    origin: &'f GroupOrigin<'f>,
    /// For each group.
    max_regex_size: ByteSize,
    document: YamlNode,
    names: BTreeSet<String>,
    count_names: BTreeSet<String>,
    mistakes: Vec<RulerError>,
}

impl FileChecker<'_> {
    fn has_enough_mistakes(&self) -> bool {
        self.mistakes.len() >= MAX_MISTAKES
    }

    fn group(&mut self, path: &[PathStep], group: &GroupText) -> Option<RuleGroup> {
        let name = group.name.clone().unwrap_or_default();
        let empty = TextMap::default();
        let labels = group.labels.as_ref().unwrap_or(&empty);
        let source = self.origin.source;
        if let GroupSource::Api(_) = source
            && let Err((field, why)) = check_sizes(group)
        {
            self.mistake(&[path, &field[..]].concat(), format!("group {name:.80}: {why}"));
            return None;
        }
        let reads_logs = group.is_exact() || source == GroupSource::Api(RuleLanguage::LogQl);
        let language = group.r#type.or(reads_logs.then_some(RuleLanguage::LogQl));
        let exact_interval = match check_exact_group(group) {
            Ok(interval) => interval,
            Err((field, why)) => {
                self.mistake(&[path, &field[..]].concat(), format!("group {name}: {why}"));
                return None;
            }
        };

        let mut rules = Vec::new();
        let mut warnings = Vec::new();
        let mut regexes = RegexBudget::new(self.max_regex_size, "one rule group");
        let written = group.rules.iter().flatten().enumerate();
        for (n, rule) in written.filter_map(|(n, rule)| Some((n, rule.as_ref()?))) {
            let checked = match exact_interval {
                Some(interval) => self.check_exact_rule(rule, labels, language, interval, &mut regexes),
                None => check_rule(rule, labels, language, source, &mut regexes),
            };
            match checked {
                Ok(spec) => {
                    if rule.r#type.or(language).is_none() && is_ambiguous(&spec, &mut regexes) {
                        warnings.push(format!("{}: group {name}, rule {}: {AMBIGUOUS}", self.origin.place, spec.name));
                    }
                    rules.push(spec);
                }
                Err((field, why)) => {
                    let path = [path, &[key_step("rules"), PathStep::Index(n)], &field[..]].concat();
                    let rule = match rule.record.as_ref().or(rule.alert.as_ref()) {
                        Some(name) => format!("rule {name}"),
                        None => format!("rule {}, which has no name", n + 1),
                    };
                    self.mistake(&path, format!("group {name}, {rule}: {why}"));
                }
            }
            if self.has_enough_mistakes() {
                return None;
            }
        }
        for why in exact::find_ignored_fields(group) {
            warnings.push(format!("{}: group {name}: {why}", self.origin.place));
        }

        match self.settings(group, &name) {
            Ok((interval, query_offset)) => {
                let tenant = self.origin.tenant.clone();
                let file = self.origin.file.to_owned();
                let source_tenants = group.source_tenants.clone().unwrap_or_default();
                let limit = usize::try_from(group.limit.unwrap_or(0)).unwrap_or(0);
                Some(RuleGroup {
                    tenant,
                    source,
                    file,
                    name,
                    interval,
                    is_aligned: group.align_evaluation_time_on_interval.unwrap_or(false),
                    is_exact: group.is_exact(),
                    edits_apply_from_now: group.recount == Some(false),
                    limit,
                    query_offset,
                    source_tenants,
                    rules,
                    warnings,
                    regex_bytes: regexes.used().as_usize(),
                })
            }
            Err((field, why)) => {
                let group = if name.is_empty() { "a group".to_owned() } else { format!("group {name}") };
                self.mistake(&[path, &field[..]].concat(), format!("{group}: {why}"));
                None
            }
        }
    }

    fn check_exact_rule(
        &mut self,
        rule: &RuleText,
        shared: &TextMap,
        language: Option<RuleLanguage>,
        interval: Duration,
        regexes: &mut RegexBudget,
    ) -> Result<RuleSpec, RuleMistake> {
        exact::check_rule(rule, language, interval, regexes).map_err(|(field, why)| (vec![key_step(field)], why))?;
        let spec = check_rule(rule, shared, language, self.origin.source, regexes)?;
        if !self.count_names.insert(spec.count_name()) {
            let why = format!("another exact rule records {}; {NAME_CONFLICT_ADVICE}", spec.count_name());
            return Err((vec![key_step("record")], why));
        }
        Ok(spec)
    }

    /// Validates everything but the rules. Returns interval and query offset.
    fn settings(&mut self, group: &GroupText, name: &str) -> Result<(Duration, Duration), RuleMistake> {
        if name.is_empty() {
            return Err((vec![], "it has no name".into()));
        }
        if !self.names.insert(name.to_owned()) {
            return Err((vec![key_step("name")], "the name is used twice in this file".into()));
        }
        check_names("labels", group.labels.as_ref())?;
        let interval = parse_field("interval", &group.interval)?.filter(|interval| !interval.is_zero());
        if interval.is_some_and(|interval| interval < Duration::from_millis(1)) {
            return Err((vec![key_step("interval")], "interval: it must be at least 1ms".into()));
        }
        let offset = parse_field("query_offset", &group.query_offset)?
            .or(parse_field("evaluation_delay", &group.evaluation_delay)?);
        Ok((interval.unwrap_or(self.origin.interval), offset.unwrap_or_default()))
    }

    fn mistake(&mut self, path: &[PathStep], why: String) {
        let line = yaml::find_line(&self.document, path);
        self.mistakes.push(RulerError::Rule { place: self.origin.place.clone(), line, why });
    }
}

/// Returns the interval of an exact group, and `None` for another one.
fn check_exact_group(group: &GroupText) -> Result<Option<Duration>, RuleMistake> {
    if !group.is_exact() {
        return Ok(None);
    }
    let interval = parse_field("interval", &group.interval)?.unwrap_or_default();
    exact::check_group(group, interval).map_err(|(field, why)| (vec![key_step(field)], why))?;
    Ok(Some(interval))
}

/// Bounds the parts of a tenant's group that are repeated for each rule or series, or are costly to compile.
fn check_sizes(group: &GroupText) -> Result<(), RuleMistake> {
    let label_bytes = |labels: &Option<TextMap>| {
        labels.iter().flat_map(|labels| &labels.0).map(|(name, value)| name.len() + value.len() + 32).sum()
    };
    let bytes = |text: &Option<String>| text.as_ref().map_or(0, String::len);
    let check = |path: &[PathStep], what: &str, found: usize, limit: usize| match found > limit {
        true => Err((path.to_vec(), format!("{found} {what}; the limit is {limit}"))),
        false => Ok(()),
    };
    check(&[], "bytes in the name", bytes(&group.name), MAX_NAME_BYTES)?;
    check(&[], "bytes in labels", label_bytes(&group.labels), 1 << 10)?;
    for (n, rule) in group.rules.iter().flatten().enumerate().filter_map(|(n, rule)| Some((n, rule.as_ref()?))) {
        let path = &[key_step("rules"), PathStep::Index(n)];
        check(path, "bytes in the name of a rule", bytes(&rule.record) + bytes(&rule.alert), MAX_NAME_BYTES)?;
        check(path, "bytes in labels", label_bytes(&rule.labels), 4 << 10)?;
        check(path, "bytes in expr", bytes(&rule.expr), 16 << 10)?;
        check(path, "regular expressions in expr", rule.expr.iter().flat_map(|expr| expr.matches('~')).count(), 100)?;
    }
    Ok(())
}

fn key_step(name: &str) -> PathStep {
    PathStep::Key(name.to_owned())
}

fn parse_field(field: &str, text: &Option<String>) -> Result<Option<Duration>, RuleMistake> {
    let parse = |text: &String| parse_duration(text).map_err(|why| (vec![key_step(field)], format!("{field}: {why}")));
    text.as_ref().map(parse).transpose()
}

/// Names may have any characters, as in Prometheus 3.
fn check_names(field: &str, texts: Option<&TextMap>) -> Result<(), RuleMistake> {
    let is_bad = |name: &&String| name.is_empty() || field == "labels" && *name == model::labels::METRIC_NAME;
    match texts.and_then(|texts| texts.0.keys().find(is_bad)) {
        Some(name) => Err((vec![key_step(field), key_step(name)], format!("invalid name in {field}: {name:?}"))),
        None => Ok(()),
    }
}

/// `shared` and `language` are the labels and the type of the group.
fn check_rule(
    rule: &RuleText,
    shared: &TextMap,
    language: Option<RuleLanguage>,
    source: GroupSource,
    regexes: &mut RegexBudget,
) -> Result<RuleSpec, RuleMistake> {
    let filled = |name: &Option<String>| name.clone().filter(|name| !name.is_empty());
    let expr = rule.expr.as_deref().unwrap_or_default().trim();
    if expr.is_empty() {
        return Err((vec![], "field 'expr' must be set in rule".into()));
    }
    let RuleExpression { language, printed: printed_expr, reads } =
        parse_expression(expr, rule.r#type.or(language), source, regexes)
            .map_err(|why| (vec![key_step("expr")], why))?;
    check_names("labels", rule.labels.as_ref())?;
    check_names("annotations", rule.annotations.as_ref())?;
    let mut labels = shared.0.clone();
    labels.extend(rule.labels.clone().unwrap_or_default().0);
    let (name, alerting) = match (filled(&rule.record), filled(&rule.alert)) {
        (Some(_), Some(_)) => return Err((vec![], "only one of 'record' and 'alert' must be set".into())),
        (None, None) => return Err((vec![], "one of 'record' or 'alert' must be set".into())),
        (Some(name), None) => {
            check_recording(rule, &name)?;
            (name, None)
        }
        (None, Some(name)) => (name, Some(check_alerting(rule, &labels)?)),
    };
    Ok(RuleSpec { name, expr: expr.to_owned(), language, printed_expr, reads, labels, alerting })
}

fn check_recording(rule: &RuleText, name: &str) -> Result<(), RuleMistake> {
    if name.contains(['{', '}']) {
        let why = format!("braces present in the recording rule name; should it be in expr?: {name}");
        return Err((vec![key_step("record")], why));
    }
    let is_set = |duration: Option<Duration>| duration.is_some_and(|duration| !duration.is_zero());
    for (field, set) in [
        ("for", is_set(parse_field("for", &rule.hold)?)),
        ("keep_firing_for", is_set(parse_field("keep_firing_for", &rule.keep_firing_for)?)),
        ("annotations", rule.annotations.as_ref().is_some_and(|texts| !texts.0.is_empty())),
    ] {
        if set {
            return Err((vec![key_step(field)], format!("invalid field '{field}' in recording rule")));
        }
    }
    Ok(())
}

/// Templates are parsed, not executed: their result depends on the alert.
fn check_alerting(rule: &RuleText, labels: &BTreeMap<String, String>) -> Result<AlertingSpec, RuleMistake> {
    let annotations = rule.annotations.clone().unwrap_or_default().0;
    for (field, what, texts) in [("labels", "label", labels), ("annotations", "annotation", &annotations)] {
        for (name, text) in texts {
            let mistake = |why| (vec![key_step(field), key_step(name)], format!("{what} {name}, at {why}"));
            AlertTemplate::parse(text).map_err(mistake)?;
        }
    }
    let hold_duration = parse_field("for", &rule.hold)?.unwrap_or_default();
    let keep = parse_field("keep_firing_for", &rule.keep_firing_for)?.unwrap_or_default();
    Ok(AlertingSpec { hold_duration, keep_firing_for: keep, annotations })
}
