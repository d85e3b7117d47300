//! Tells each tenant, in its own logs, which of its sources fail and what it has lost. The lines are errors of the
//! service `ouro-agent`, so they show on the tenant's home page.

use super::OWN_JOB;
use super::snapshot::StatusSnapshot;
use agent_core::context::LogStream;
use model::quote;
use model::{Labels, TenantId};
use std::collections::HashMap;

/// A pod often needs a moment until it answers, so a source must fail for this long.
const MIN_FAILURE_SECONDS: u64 = 20;
/// A tenant is told again after this long that a source still fails, or that it has lost more.
const REPEAT_SECONDS: u64 = 60;
const MAX_LINES_PER_TENANT: usize = 20;

pub struct TenantReports {
    labels: Labels,
    /// When each failing source was last reported, in Unix milliseconds, by its tenant, job and name.
    failures: HashMap<(Option<TenantId>, String, String), i64>,
    losses: HashMap<(Option<TenantId>, &'static str), ReportedLoss>,
}

#[derive(Default)]
struct ReportedLoss {
    time: i64,
    events: u64,
    rows: u64,
    bytes: u64,
}

impl TenantReports {
    pub fn new(identity: Labels) -> TenantReports {
        TenantReports {
            labels: identity.with("service_name", OWN_JOB),
            failures: HashMap::new(),
            losses: HashMap::new(),
        }
    }

    /// Returns the lines that are due.
    pub fn new_lines(&mut self, snapshot: &StatusSnapshot) -> Vec<(LogStream, String)> {
        let mut lines = self.report_losses(snapshot);
        self.report_failures(snapshot, &mut lines);
        let mut result = Vec::new();
        for (tenant, lines) in lines {
            let stream = LogStream { tenant, labels: self.labels.clone() };
            result.extend(lines.into_iter().map(|line| (stream.clone(), line)));
        }
        result
    }

    fn report_failures(&mut self, snapshot: &StatusSnapshot, lines: &mut HashMap<Option<TenantId>, Vec<String>>) {
        self.failures.retain(|_, time| snapshot.seconds_since(*time) < REPEAT_SECONDS);
        for source in &snapshot.sources {
            let Some(error) = source.current_error() else { continue };
            let tenant = &source.tenant;
            let key = (tenant.clone(), source.job.clone(), source.name.clone());
            let lines = lines.entry(tenant.clone()).or_default();
            let is_due =
                snapshot.seconds_since(error.since) >= MIN_FAILURE_SECONDS && !self.failures.contains_key(&key);
            if is_due && lines.len() < MAX_LINES_PER_TENANT {
                let job = if source.job.is_empty() { String::new() } else { format!(" of job {}", source.job) };
                let message = format!("{}{job} fails: {}", source.kind, error.text);
                lines.push(format_line(&message, &[("source", &source.name)]));
                self.failures.insert(key, snapshot.time);
            }
        }
    }

    fn report_losses(&mut self, snapshot: &StatusSnapshot) -> HashMap<Option<TenantId>, Vec<String>> {
        let mut lines: HashMap<Option<TenantId>, Vec<String>> = HashMap::new();
        for loss in &snapshot.losses {
            let tenant = &loss.tenant;
            let reported = self.losses.entry((tenant.clone(), loss.reason)).or_default();
            if loss.events > reported.events && snapshot.seconds_since(reported.time) >= REPEAT_SECONDS {
                let rows = (loss.rows - reported.rows).to_string();
                let bytes = (loss.bytes - reported.bytes).to_string();
                let line =
                    format_line(&format!("data was lost: {}", loss.reason), &[("rows", &rows), ("bytes", &bytes)]);
                lines.entry(tenant.clone()).or_default().push(line);
                *reported =
                    ReportedLoss { time: snapshot.time, events: loss.events, rows: loss.rows, bytes: loss.bytes };
            }
        }
        lines
    }
}

/// Formats as logfmt.
fn format_line(message: &str, fields: &[(&str, &str)]) -> String {
    let mut line = String::from("level=error");
    for (name, value) in [("msg", message)].iter().chain(fields) {
        line.extend([" ", name, "="]);
        quote(&mut line, value);
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;
    use agent_core::status::StatusBoard;

    #[test]
    fn a_tenant_is_told_of_its_own_lasting_problems() {
        let board = StatusBoard::default();
        let tenant = TenantId::new("pyladies").ok();
        let target = board.register("target", "pods", "http://10.0.0.1/metrics", tenant.clone());
        let of_operator = board.register("target", "node", "http://10.0.0.2/metrics", None);
        target.record_error("connection refused");
        of_operator.record_error("connection refused");
        let start = target.report().last_error.unwrap().since;
        let mut reports = TenantReports::new(Labels::empty());
        let mut lines_after = |seconds: i64| {
            let time = start + seconds * 1000;
            let snapshot =
                StatusSnapshot { time, sources: board.sources(), losses: board.losses(), ..Default::default() };
            let lines = reports.new_lines(&snapshot);
            assert!(lines.iter().all(|(stream, line)| stream.tenant.is_none() == line.contains("10.0.0.2")));
            lines.into_iter().filter(|(stream, _)| stream.tenant == tenant).map(|(_, line)| line).collect::<Vec<_>>()
        };
        let failure =
            r#"level=error msg="target of job pods fails: connection refused" source="http://10.0.0.1/metrics""#;
        assert_eq!([5, 30, 45, 90].map(&mut lines_after), [vec![], vec![failure], vec![], vec![failure]]);
        target.record_success(1);
        board.count_lost_rows(tenant.as_ref(), "queue_full", 7);
        let loss = r#"level=error msg="data was lost: queue_full" rows="7" bytes="0""#;
        assert_eq!([200, 300].map(&mut lines_after), [vec![loss], vec![]]);
    }
}
