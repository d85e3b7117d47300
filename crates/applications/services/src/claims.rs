//! Gives the requests that several services of a report name to the first of them.

use crate::declaration::RequestChoice;
use counts::figures::SourceTotal;

/// What is left of a service's choice.
pub struct NarrowedChoice {
    /// `None` if earlier services have all its requests.
    pub choice: Option<RequestChoice>,
    /// The names whose requests earlier services have.
    pub claimed: Vec<String>,
    /// The names without requests.
    pub silent: Vec<String>,
}

/// `earlier` and `totals` are those of the tenant of `choice`.
pub fn narrow_choice(choice: &RequestChoice, earlier: &[&RequestChoice], totals: &[SourceTotal]) -> NarrowedChoice {
    let mut narrowed = NarrowedChoice { choice: None, claimed: Vec::new(), silent: Vec::new() };
    if let RequestChoice::Rule { metric, .. } = choice {
        if earlier.contains(&choice) {
            narrowed.claimed.push(metric.clone());
        } else {
            narrowed.choice = Some(choice.clone());
        }
        return narrowed;
    }

    let claims = Vec::from_iter(earlier.iter().filter_map(|other| other.to_selection()));
    let mut kept = Vec::new();
    for name in choice.names() {
        let selection = choice.with_names(vec![name.clone()]).to_selection().unwrap_or_default();
        let mut own = totals.iter().filter(|total| selection.matches(&total.key)).peekable();
        if own.peek().is_none() {
            narrowed.silent.push(name.clone());
        } else if own.all(|total| claims.iter().any(|claim| claim.matches(&total.key))) {
            narrowed.claimed.push(name.clone());
            continue;
        }
        kept.push(name.clone());
    }
    if !kept.is_empty() {
        narrowed.choice = Some(choice.with_names(kept));
    }
    narrowed
}

#[cfg(test)]
mod tests {
    use super::*;
    use requests::{LINE_SOURCE, SourceKey};
    use serde_json::{from_value, json};

    fn lines(applications: &[&str], sites: &[&str]) -> RequestChoice {
        from_value(json!({"source": "lines", "tenant": "edge", "applications": applications, "sites": sites}))
            .expect("a choice")
    }

    /// Compares the names that are kept, claimed and silent.
    fn check(choice: &RequestChoice, earlier: &RequestChoice, expected: [&str; 3]) {
        let totals = ["www", "wiki"].map(|site| SourceTotal {
            key: SourceKey { router: site.into(), ..SourceKey::new("traefik", LINE_SOURCE) },
            site: site.into(),
            figures: Default::default(),
        });
        let NarrowedChoice { choice: kept, claimed, silent } = narrow_choice(choice, &[earlier], &totals);
        let kept = kept.map(|kept| kept.names().to_vec()).unwrap_or_default();
        assert_eq!([kept, claimed, silent].map(|names| names.join(" ")), expected, "{choice:?}");
    }

    #[test]
    fn a_name_counts_for_the_first_service() {
        let www = lines(&[], &["www"]);
        let proxy = lines(&["traefik"], &[]);
        check(&www, &www, ["", "www", ""]);
        check(&www, &proxy, ["", "www", ""]);
        check(&lines(&[], &["www", "wiki", "wkii"]), &www, ["wiki wkii", "www", "wkii"]);
        // A part of one name cannot be left out.
        check(&proxy, &www, ["traefik", "", ""]);

        let rule = from_value(json!({"source": "rule", "tenant": "edge", "metric": "downloads"})).expect("a choice");
        check(&rule, &rule, ["", "downloads", ""]);
    }
}
