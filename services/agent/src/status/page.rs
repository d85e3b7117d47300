//! The status page.

use super::snapshot::StatusSnapshot;
use agent_core::outbox::{BodyFormat, QueueReport};
use agent_core::status::{LossCount, SourceReport};
use model::{ByteSize, TenantId};

const PAGE_HEAD: &str = include_str!("page.html");
/// Longer cells may be wrapped.
const MAX_SHORT_CELL_CHARS: usize = 32;

struct StatusRow {
    is_failing: bool,
    cells: Vec<String>,
}

pub fn render(snapshot: &StatusSnapshot) -> String {
    let StatusSnapshot { addresses, sent_lines, sent_samples, sent_spans, .. } = snapshot;
    let summary = format!(
        "Has sent {sent_lines} lines, {sent_samples} samples and {sent_spans} spans to {}.",
        addresses.join(", ")
    );
    let links = r#"<a href="metrics">Metrics</a> · <a href="status.json">JSON</a>"#;
    let mut page = format!("{PAGE_HEAD}<p>{} {links}</p>\n", escape(&summary));
    if let Some(error) = &snapshot.disk.error {
        let at_risk = describe_bytes(snapshot.disk.memory_bytes);
        let paused = if snapshot.disk.lacks_positions { " Files, the journal and buckets wait." } else { "" };
        page += &format!("<p><strong>The agent is {}.</strong> {at_risk} wait there.{paused}</p>\n", escape(error));
    }

    let queues = snapshot.queues.iter().map(|queue| queue_row(snapshot, queue)).collect();
    page += &render_table("Waiting", &["Tenant", "Destination", "Kind", "Rows", "Size", "Oldest", "State"], queues);
    let losses = snapshot.losses.iter().map(loss_row).collect();
    page += &render_table("Lost since the start", &["Tenant", "Reason", "Times", "Rows", "Unread bytes"], losses);
    let sources = snapshot.sources.iter().map(|source| source_row(snapshot, source)).collect();
    let columns = ["Kind", "Job", "Source", "Tenant", "Rows", "Lag", "Last success", "Last error"];
    page + &render_table("Sources", &columns, sources)
}

fn queue_row(snapshot: &StatusSnapshot, queue: &QueueReport) -> StatusRow {
    let kind = match queue.format {
        BodyFormat::LokiPush => "lines",
        BodyFormat::RemoteWrite => "samples",
        BodyFormat::OtlpLogs => "OTLP logs",
        BodyFormat::OtlpMetrics => "OTLP metrics",
        BodyFormat::OtlpTraces => "spans",
    };
    let overflow = match (queue.is_full, queue.can_drop) {
        (false, _) => "",
        (true, false) => "full, so its sources wait; ",
        (true, true) => "full, so its oldest rows are dropped; ",
    };
    let cells = vec![
        describe_tenant(&queue.tenant),
        queue.destination.to_string(),
        kind.to_owned(),
        queue.rows.to_string(),
        describe_bytes(queue.bytes),
        describe_seconds(snapshot.queue_age_seconds(queue)),
        format!("{overflow}{}", queue.error.as_deref().unwrap_or("sending")),
    ];
    StatusRow { is_failing: queue.is_full || queue.error.is_some(), cells }
}

fn loss_row(loss: &LossCount) -> StatusRow {
    let counts = [loss.events.to_string(), loss.rows.to_string(), describe_bytes(loss.bytes)];
    StatusRow {
        is_failing: true,
        cells: [describe_tenant(&loss.tenant), loss.reason.into()].into_iter().chain(counts).collect(),
    }
}

fn source_row(snapshot: &StatusSnapshot, source: &SourceReport) -> StatusRow {
    let age = |time| describe_seconds(snapshot.seconds_since(time));
    let error = source.last_error.as_ref().map(|error| match error.is_resolved {
        true => format!("{} ago, resolved: {}", age(error.since), error.text),
        false => format!("for {}: {}", age(error.since), error.text),
    });
    let cells = vec![
        source.kind.to_owned(),
        source.job.clone(),
        source.name.clone(),
        describe_tenant(&source.tenant),
        source.rows.to_string(),
        describe_bytes(source.lag_bytes),
        source.last_success.map_or("none yet".into(), |time| format!("{} ago", age(time))),
        error.unwrap_or_default(),
    ];
    StatusRow { is_failing: source.current_error().is_some(), cells }
}

/// Failing rows come first.
fn render_table(title: &str, columns: &[&str], mut rows: Vec<StatusRow>) -> String {
    if rows.is_empty() {
        return format!("<h2>{title}</h2>\n<p>Nothing.</p>\n");
    }
    rows.sort_by_key(|row| !row.is_failing);
    let mut table = format!("<h2>{title}</h2>\n<table>\n<tr><th>{}</tr>\n", columns.join("<th>"));
    for row in rows {
        table += if row.is_failing { r#"<tr class="failing">"# } else { "<tr>" };
        for cell in row.cells {
            table += if cell.len() > MAX_SHORT_CELL_CHARS { r#"<td class="long">"# } else { "<td>" };
            table += &escape(&cell);
        }
        table += "</tr>\n";
    }
    table + "</table>\n"
}

fn describe_tenant(tenant: &Option<TenantId>) -> String {
    tenant.as_ref().map_or("(default)", TenantId::as_str).to_owned()
}

fn describe_bytes(bytes: u64) -> String {
    ByteSize(bytes).to_string()
}

fn describe_seconds(seconds: u64) -> String {
    settings::duration::format(std::time::Duration::from_secs(seconds))
}

/// For the text of an element. Tenants choose names and error texts.
fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

#[cfg(test)]
mod tests {
    use super::*;
    use agent_core::status::StatusBoard;

    #[test]
    fn failing_sources_come_first_and_their_texts_stay_texts() {
        let board = StatusBoard::default();
        let _file = board.register("file", "app", "/var/log/app.log", None);
        let target = board.register("target", "pods", "http://10.0.0.1/metrics", None);
        target.record_error("<script>alert(1)</script>");
        let page = render(&StatusSnapshot { sources: board.sources(), ..StatusSnapshot::default() });
        assert!(page.find("&lt;script&gt;").unwrap() < page.find("/var/log/app.log").unwrap());
        assert!(!page.contains("<script"));
    }
}
