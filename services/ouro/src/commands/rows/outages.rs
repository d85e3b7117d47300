//! `ouro outages`: the open and past outages of a tenant's services.

use super::log_insights::print_table;
use crate::args::OutagesArgs;
use crate::output::json_output::fetch_or_print;
use insights::outages::{ListedOutage, OutageCause, OutageListing};
use model::clock::unix_millis;
use model::percent::encode_query;
use printing::{describe_seconds, format_local_seconds};

const OUTAGES_PATH: &str = "/api/v1/ouro/outages";

pub async fn show_outages(OutagesArgs { service, limit, show }: OutagesArgs) -> anyhow::Result<()> {
    let path = match &service {
        Some(service) => format!("{OUTAGES_PATH}?service={}", encode_query(service)),
        None => OUTAGES_PATH.to_owned(),
    };
    let Some(listing) = fetch_or_print::<OutageListing>(&show, &path).await? else { return Ok(()) };
    if listing.outages.is_empty() {
        let subject = match &service {
            Some(service) => format!("the service {service:?}"),
            None => show.server.describe_tenant(),
        };
        println!("{subject} has no recorded outage in the last 90 days");
        return Ok(());
    }

    let now = unix_millis() / 1000;
    let omitted = listing.outages.len().saturating_sub(limit);
    let rows = listing.outages.iter().take(limit).flat_map(|outage| format_rows(outage, now)).collect();
    print_table(&["start", "duration", "service", "health", "cause"], rows, omitted);
    Ok(())
}

/// Returns a row for the outage with its first cause, and one for each further cause.
fn format_rows(outage: &ListedOutage, now: i64) -> Vec<Vec<String>> {
    let seconds = outage.end.unwrap_or(now).saturating_sub(outage.start).max(0);
    let state = match outage.end {
        None => outage.health.name(),
        Some(_) if outage.is_gone => "dismissed or gone",
        Some(_) => "recovered",
    };
    let mut rows = vec![vec![
        format_local_seconds(outage.start),
        describe_seconds(seconds.unsigned_abs()),
        outage.service.clone(),
        state.to_owned(),
        outage.causes.first().map(format_cause).unwrap_or_default(),
    ]];

    for cause in outage.causes.iter().skip(1) {
        let text = format!("since {}: {}", format_local_seconds(cause.since), format_cause(cause));
        rows.push(vec![String::new(), String::new(), String::new(), String::new(), text]);
    }
    rows
}

fn format_cause(cause: &OutageCause) -> String {
    match (&cause.reason, &cause.error) {
        (Some(reason), Some(error)) => format!("{reason}: {error}"),
        (Some(text), None) | (None, Some(text)) => text.clone(),
        (None, None) => "its lines have expired or were deleted".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_outage_has_its_state_and_a_row_for_each_cause() {
        let causes = json!([
            {"since": 1000, "reason": "its requests fail", "error": "KeyError"},
            {"since": 1100, "reason": null, "error": null},
        ]);
        for (end, is_gone, duration, state) in [
            (None, false, "90 s", "failing"),
            (Some(1110), false, "110 s", "recovered"),
            (Some(1110), true, "110 s", "dismissed or gone"),
        ] {
            let outage = json!({
                "service": "shop", "health": "failing", "start": 1000, "end": end, "is_gone": is_gone, "causes": causes,
            });
            let outage: ListedOutage = serde_json::from_value(outage).expect("valid");
            let rows = format_rows(&outage, 1090);
            assert_eq!(rows[0][1..], [duration, "shop", state, "its requests fail: KeyError"]);
            assert!(rows[1][4].ends_with(": its lines have expired or were deleted"), "{rows:?}");
        }
    }
}
