//! Decides which exact rules of a tenant the catalog should have.
//!
//! A rule that is reported absent loses its count, and expired lines cannot be counted again. So a rule is kept until
//! its removal is certain.

use crate::group::{GroupSource, RuleGroup};
use control::catalog::counts::CountDefinitions;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long a rule stays that this ruler has never seen. Files do not reach all rulers at the same time.
const UNSEEN_RULE_DELAY: Duration = Duration::from_secs(120);

/// The exact groups of a tenant, and whether some may be missing.
#[derive(Default)]
pub struct LoadedGroups {
    pub groups: Vec<Arc<RuleGroup>>,
    pub has_file_faults: bool,
    pub has_saved_faults: bool,
}

/// What a ruler remembers of a tenant's exact rules, by their names.
#[derive(Default)]
pub struct ReportPlanner {
    last_sources: BTreeMap<String, GroupSource>,
    absent_since: BTreeMap<String, Instant>,
}

impl ReportPlanner {
    /// `defined` is what the catalog has. `reload` is the interval at which files are read.
    pub fn plan(&mut self, loaded: &LoadedGroups, defined: &CountDefinitions, reload: Duration) -> CountDefinitions {
        let mut wanted = CountDefinitions::new();
        self.last_sources.retain(|name, _| defined.contains_key(name));
        for group in &loaded.groups {
            for rule in group.exact_rules() {
                let name = rule.count_name();
                let counted = defined.get(&name).filter(|counted| rule.is_counted_by(counted, group));
                let definition = counted.cloned().unwrap_or_else(|| rule.count_definition(group));
                // Of two rules with one name, that which is already counted stays.
                if !wanted.contains_key(&name) || counted.is_some() {
                    self.last_sources.insert(name.clone(), group.source);
                    wanted.insert(name, definition);
                }
            }
        }

        self.absent_since.retain(|name, _| defined.contains_key(name) && !wanted.contains_key(name));
        for (name, definition) in defined {
            if !wanted.contains_key(name) && !self.confirm_removal(name, loaded, reload) {
                wanted.insert(name.clone(), definition.clone());
            }
        }
        wanted
    }

    fn confirm_removal(&mut self, name: &str, loaded: &LoadedGroups, reload: Duration) -> bool {
        let source = self.last_sources.get(name);
        let was_saved = matches!(source, Some(GroupSource::Api(_)));
        if loaded.has_saved_faults || loaded.has_file_faults && !was_saved {
            self.absent_since.remove(name);
            return false;
        }

        let delay = match source {
            Some(GroupSource::Api(_)) => Duration::ZERO,
            // A file may have been read while it was being written or moved.
            Some(_) => 2 * reload,
            None => UNSEEN_RULE_DELAY + reload,
        };
        self.absent_since.entry(name.to_owned()).or_insert_with(Instant::now).elapsed() >= delay
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sources::saved::{ParsedDocument, namespace_origin, parse_group};
    use model::{RuleLanguage, TenantId};

    const RELOAD: Duration = Duration::from_secs(10);
    const SAVED: GroupSource = GroupSource::Api(RuleLanguage::LogQl);

    /// A group for each job, whose rules all have one name.
    fn load(source: GroupSource, jobs: &[&str]) -> LoadedGroups {
        let mut loaded = LoadedGroups::default();
        for job in jobs {
            let rule = format!("{{record: r, labels: {{a: b}}, expr: 'sum(count_over_time({{job=\"{job}\"}}[1h]))'}}");
            let text = format!("groups: [{{name: g, exact: true, interval: 1h, rules: [{rule}]}}]");
            let file = (TenantId::anonymous(), "f.yaml".to_owned());
            let (groups, _) = crate::files::parse_groups(&file, &Ok(text.into()), RELOAD);
            loaded.groups.push(Arc::new(RuleGroup { source, ..RuleGroup::clone(&groups[0]) }));
        }
        loaded
    }

    #[tokio::test(start_paused = true)]
    async fn a_rule_ends_only_when_its_removal_is_certain() {
        let defined = ReportPlanner::default().plan(&load(SAVED, &["a"]), &CountDefinitions::new(), RELOAD);
        assert_eq!(Vec::from_iter(defined.keys()), ["r{a=\"b\"}"]);
        for (seen_in, has_file_faults, has_saved_faults, expected_reloads) in [
            (Some(SAVED), false, false, Some(0)),
            (Some(SAVED), true, false, Some(0)),
            (Some(SAVED), false, true, None),
            (Some(GroupSource::File), false, false, Some(2)),
            (Some(GroupSource::File), true, false, None),
            (None, false, false, Some(13)),
            (None, true, false, None),
            (None, false, true, None),
        ] {
            let mut planner = ReportPlanner::default();
            if let Some(source) = seen_in {
                assert_eq!(planner.plan(&load(source, &["a"]), &defined, RELOAD), defined);
            }

            let loaded = LoadedGroups { groups: Vec::new(), has_file_faults, has_saved_faults };
            let mut plans = Vec::new();
            for _ in 0..100 {
                plans.push(planner.plan(&loaded, &defined, RELOAD));
                tokio::time::advance(RELOAD).await;
            }
            let reloads = plans.iter().position(CountDefinitions::is_empty);
            assert_eq!(reloads, expected_reloads, "{seen_in:?} {has_file_faults} {has_saved_faults}");
        }
    }

    #[test]
    fn a_stored_rule_that_is_ambiguous_keeps_its_count() {
        let expr = r#"sum(count_over_time({job="a"} | classify != "x" | where `a=1 AND b=1 OR c=1` [1h]))"#;
        let text = format!("{{name: g, exact: true, interval: 1h, rules: [{{record: r, expr: '{expr}'}}]}}");
        let tenant = TenantId::anonymous();
        let origin = namespace_origin(&tenant, RuleLanguage::LogQl, "n", RELOAD);
        let Ok(ParsedDocument::Group(saved)) = parse_group(&origin, &text) else { panic!("it must load") };
        let loaded = LoadedGroups { groups: vec![saved.group.clone()], ..LoadedGroups::default() };

        let mut defined = ReportPlanner::default().plan(&loaded, &CountDefinitions::new(), RELOAD);
        let stored = &mut defined.values_mut().next().expect("a rule").outputs[0].expr;
        *stored = stored.replace("(b=1 OR c=1)", "b=1 OR c=1").replace(r#"(classify!="x")"#, r#"classify!="x""#);
        assert!(logql::parse(stored).is_err());
        assert_eq!(ReportPlanner::default().plan(&loaded, &defined, RELOAD), defined);
    }

    #[test]
    fn a_second_rule_of_one_name_does_not_replace_the_first() {
        let mut planner = ReportPlanner::default();
        let defined = planner.plan(&load(SAVED, &["b"]), &CountDefinitions::new(), RELOAD);
        assert_eq!(planner.plan(&load(SAVED, &["a", "b", "c"]), &defined, RELOAD), defined);
        assert_ne!(planner.plan(&load(SAVED, &["a"]), &defined, RELOAD), defined);
    }
}
