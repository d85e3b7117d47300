//! The parameters of `/prometheus/api/v1/rules`: filters and pagination.

use super::TenantLabel;
use crate::group::{RuleGroup, RuleSpec};
use alerting::notifications::{MAX_FILTER_MATCHERS, filter_budget};
use eval::tenant_label::TENANT_LABEL;
use model::Matcher;
use std::fmt::Display;
use xxhash_rust::xxh3::xxh3_128;

#[derive(Debug, Clone, Copy, PartialEq)]
pub enum RuleKind {
    Alerting,
    Recording,
}

#[derive(Debug, PartialEq)]
pub struct RulesParams {
    kind: Option<RuleKind>,
    rules: Vec<String>,
    groups: Vec<String>,
    files: Vec<String>,
    /// Matchers for the labels that the rule file sets. The matchers of at least one entry must match.
    labels: Vec<Vec<Matcher>>,
    /// Include the alerts of rules.
    pub with_alerts: bool,
    /// The number of groups per page, or zero for all.
    limit: usize,
    page_token: Option<String>,
}

/// Returns the token of a group. A page that ends with this group has it as `groupNextToken`.
pub fn group_token(group: &RuleGroup, tenant: TenantLabel<'_>) -> String {
    let name = [tenant.unwrap_or_default(), &group.key().1].concat();
    format!("{:032x}", xxh3_128(name.as_bytes()))
}

impl RulesParams {
    /// Parses a query string with the parameters of Prometheus.
    pub(crate) fn parse(query: &str) -> Result<RulesParams, String> {
        let (rules, groups, files, labels) = Default::default();
        let mut params =
            RulesParams { kind: None, rules, groups, files, labels, with_alerts: true, limit: 0, page_token: None };
        let mut budget = filter_budget();
        let mut matchers = 0;
        for (name, value) in url::form_urlencoded::parse(query.as_bytes()).filter(|(_, value)| !value.is_empty()) {
            match name.as_ref() {
                "type" => {
                    params.kind = Some(match value.as_ref() {
                        "alert" => RuleKind::Alerting,
                        "record" => RuleKind::Recording,
                        other => return Err(format!("not supported value {other:?}")),
                    });
                }
                "rule_name[]" => params.rules.push(value.into()),
                "rule_group[]" => params.groups.push(value.into()),
                "file[]" => params.files.push(value.into()),
                "exclude_alerts" => {
                    params.with_alerts = match value.as_ref() {
                        "true" | "1" => false,
                        "false" | "0" => true,
                        other => return Err(format!("invalid parameter \"exclude_alerts\": {other:?}")),
                    };
                }
                "group_limit" => {
                    let limit = value.parse().ok().filter(|limit| *limit > 0);
                    params.limit = limit.ok_or_else(|| format!("invalid group limit value {value:?}"))?;
                }
                "group_next_token" => params.page_token = Some(value.into()),
                "match[]" => {
                    let invalid = |why: &dyn Display| format!("invalid parameter \"match[]\": {why}");
                    let selector =
                        promql::parse_selector_with_budget(&value, &mut budget).map_err(|error| invalid(&error))?;
                    matchers += selector.len();
                    if matchers > MAX_FILTER_MATCHERS {
                        return Err(invalid(&format_args!("the limit is {MAX_FILTER_MATCHERS} matchers")));
                    }
                    params.labels.push(selector);
                }
                _ => {}
            }
        }
        if params.page_token.is_some() && params.limit == 0 {
            return Err("group_limit needs to be present in order to paginate over the groups".into());
        }
        Ok(params)
    }

    pub fn has_rule_filter(&self) -> bool {
        self.kind.is_some() || !self.rules.is_empty() || !self.labels.is_empty()
    }

    pub fn matches_group(&self, group: &RuleGroup) -> bool {
        let any = |wanted: &[String], name: &str| wanted.is_empty() || wanted.iter().any(|one| one == name);
        any(&self.groups, &group.name) && any(&self.files, &group.file)
    }

    pub fn matches_rule(&self, rule: &RuleSpec, tenant: TenantLabel<'_>) -> bool {
        let kind = if rule.alerting.is_some() { RuleKind::Alerting } else { RuleKind::Recording };
        let label = |name: &str| match tenant {
            Some(tenant) if name == TENANT_LABEL => tenant,
            _ => rule.labels.get(name).map_or("", String::as_str),
        };
        let meets = |matchers: &Vec<Matcher>| matchers.iter().all(|m| m.matches(label(&m.name)));
        self.kind.is_none_or(|wanted| wanted == kind)
            && (self.rules.is_empty() || self.rules.contains(&rule.name))
            && (self.labels.is_empty() || self.labels.iter().any(meets))
    }

    /// Returns the requested page and the token of the next one. `groups` must be sorted by file and name.
    pub(crate) fn page<T>(&self, groups: Vec<(String, T)>) -> Result<(Vec<T>, Option<String>), String> {
        let first = match &self.page_token {
            None => 0,
            Some(after) => {
                let at = groups.iter().position(|(token, _)| token == after);
                1 + at.ok_or_else(|| format!("invalid group_next_token '{after}': were rule groups changed?"))?
            }
        };
        let limit = if self.limit == 0 { usize::MAX } else { self.limit };
        let more = groups.len() - first > limit;
        let page: Vec<(String, T)> = groups.into_iter().skip(first).take(limit).collect();
        let next = page.last().filter(|_| more).map(|(token, _)| token.clone());
        Ok((page.into_iter().map(|(_, group)| group).collect(), next))
    }
}
