//! The rules that one data source of Grafana sees.
//!
//! The data sources for Loki and Prometheus read the state of rules from the same path, so only a header can tell them
//! apart. Grafana shows a rule as "Deleting" if it has a state and the configuration API lacks it. With the header,
//! that API therefore also lists the read-only groups: those of files, and shipped ones.

use super::request::RulerRequest;
use crate::error::RulerError;
use crate::group::{GroupSource, RuleGroup, RuleSpec};
use http::HeaderName;
use model::RuleLanguage;

pub const RULES_HEADER: HeaderName = HeaderName::from_static("x-ouro-rules");

#[derive(Clone, Copy, PartialEq)]
pub enum RuleSelection {
    All,
    DataSource(RuleLanguage),
}

impl RuleSelection {
    pub fn of_request(request: &RulerRequest) -> Result<RuleSelection, RulerError> {
        let Some(value) = request.parts.headers.get(RULES_HEADER) else { return Ok(RuleSelection::All) };
        match value.as_bytes() {
            b"logs" => Ok(RuleSelection::DataSource(RuleLanguage::LogQl)),
            b"metrics" => Ok(RuleSelection::DataSource(RuleLanguage::PromQl)),
            _ => Err(RulerError::invalid("the header X-Ouro-Rules must be `logs` or `metrics`")),
        }
    }

    pub fn has_group(self, group: &RuleGroup) -> bool {
        let RuleSelection::DataSource(language) = self else { return true };
        group.source == GroupSource::Api(language) || group.rules.iter().any(|rule| self.has_rule(group, rule))
    }

    /// A saved group stays whole, because Grafana writes whole groups back. Others are divided by language.
    pub fn has_rule(self, group: &RuleGroup, rule: &RuleSpec) -> bool {
        let RuleSelection::DataSource(language) = self else { return true };
        match group.source {
            GroupSource::Api(api) => api == language,
            GroupSource::File | GroupSource::Shipped => rule.language == language,
        }
    }
}
