//! What the saved rules of a tenant cost in total, and its limits.

use crate::api::request::RulerRequest;
use crate::error::RulerError;
use crate::files::GroupText;
use crate::sources::saved::{SavedAlerting, SavedGroup};
use control::alerting_store::DocumentKey;
use model::{ByteSize, TenantId};
use std::sync::Arc;
use tenancy::{RuleLimits, TenantLimits};

#[derive(Clone, Copy, Default)]
pub struct RuleTotals {
    pub rules: usize,
    pub exact_rules: usize,
    pub size_bytes: usize,
    pub regex_bytes: usize,
}

/// A tenant above a limit that was lowered or is new can still shrink, so what it has now is always allowed.
pub struct RuleQuota<'r> {
    tenant: &'r TenantId,
    limits: Arc<TenantLimits>,
    current: RuleTotals,
}

/// An empty group has a task too, and counts as one rule.
pub fn count_rules(group: &GroupText) -> usize {
    group.rules.iter().flatten().flatten().count().max(1)
}

impl RuleTotals {
    pub fn of_saved(saved: &SavedAlerting, is_counted: impl Fn(&DocumentKey) -> bool) -> RuleTotals {
        let counted = saved.groups.iter().filter(|(key, _)| is_counted(key));
        counted.fold(RuleTotals::default(), |sum, (_, group)| sum.with(group))
    }

    pub fn with(self, group: &SavedGroup) -> RuleTotals {
        RuleTotals {
            rules: self.rules + count_rules(&group.written),
            exact_rules: self.exact_rules + group.group.exact_rules().len(),
            size_bytes: self.size_bytes + group.size_bytes,
            regex_bytes: self.regex_bytes + group.group.regex_bytes,
        }
    }
}

impl<'r> RuleQuota<'r> {
    pub fn new(request: &'r RulerRequest, saved: &SavedAlerting) -> RuleQuota<'r> {
        RuleQuota { tenant: &request.tenant, limits: request.limits(), current: RuleTotals::of_saved(saved, |_| true) }
    }

    pub fn max_size_bytes(&self) -> usize {
        self.limits.rules.max_size.as_usize().max(self.current.size_bytes)
    }

    pub fn check(&self, totals: RuleTotals) -> Result<(), RulerError> {
        let tenant = self.tenant;
        let RuleLimits { max_rules, max_exact_rules, max_size, max_regex_size, .. } = &self.limits.rules;
        let rules = totals.rules;
        let size = ByteSize(totals.size_bytes as u64);
        if rules > self.current.rules.max(*max_rules) {
            return Err(RulerError::Invalid(format!(
                "{tenant} would have {rules} rules; the limit is {max_rules} (limits.rules.max_rules)"
            )));
        }
        if totals.exact_rules > self.current.exact_rules.max(*max_exact_rules) {
            return Err(RulerError::Invalid(format!(
                "{tenant} would have {} exact rules; the limit is {max_exact_rules} (limits.rules.max_exact_rules)",
                totals.exact_rules
            )));
        }
        if totals.size_bytes > self.max_size_bytes() {
            return Err(RulerError::Invalid(format!(
                "{tenant} would have at least {size} of rules; the limit is {max_size} (limits.rules.max_size)"
            )));
        }
        if totals.regex_bytes > self.current.regex_bytes.max(max_regex_size.as_usize()) {
            return Err(RulerError::Invalid(format!(
                "the regular expressions of {tenant} would have at least {} when compiled; the limit is {max_regex_size} \
                 (limits.rules.max_regex_size)",
                ByteSize(totals.regex_bytes as u64)
            )));
        }
        Ok(())
    }
}
