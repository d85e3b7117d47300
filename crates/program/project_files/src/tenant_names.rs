//! Finds the tenants in files that are probably mistyped.

use crate::mistake::FileMistake;
use crate::project::ProjectFile;
use model::TenantId;
use projects::ProjectListing;
use std::collections::BTreeSet;

/// `removed` are the tenants that lose their project. With `allows_similar`, a new tenant can resemble another one.
pub fn check_tenant_names(
    projects: &[ProjectFile],
    listing: &ProjectListing,
    removed: &BTreeSet<TenantId>,
    allows_similar: bool,
) -> Vec<FileMistake> {
    let declared = BTreeSet::from_iter(projects.iter().flat_map(|project| &project.tenants).map(|(tenant, _)| tenant));
    let mut known = BTreeSet::from_iter(&listing.tenants);
    known.extend(listing.projects.values().flat_map(|record| &record.tenants));
    let undeclared = Vec::from_iter(known.difference(&declared).copied());

    let mut mistakes = Vec::new();
    for project in projects {
        for (tenant, place) in project.tenants.iter().filter(|(tenant, _)| !known.contains(tenant) && !allows_similar) {
            if let Some(meant) = undeclared.iter().find(|other| is_similar(tenant, other)) {
                let advice = "if it is a new one, add --allow-similar-tenants";
                mistakes.push(place.mistake(format!("there is no tenant {tenant}; did you mean {meant}? ({advice})")));
            }
        }
        for (tenant, place) in project.items.values().flat_map(|item| &item.named_tenants) {
            if removed.contains(tenant) {
                mistakes.push(place.mistake(format!("the tenant {tenant} leaves its project, so no file can name it")));
            } else if listing.is_administrator && !known.contains(tenant) && !declared.contains(tenant) {
                // A manager does not know all tenants, and the server refuses those of others.
                let meant = known.union(&declared).find(|other| is_similar(tenant, other));
                let hint = meant.map(|meant| format!("; did you mean {meant}?")).unwrap_or_default();
                mistakes
                    .push(place.mistake(format!("the tenant {tenant} has no project, rows, limits or access{hint}")));
            }
        }
    }
    mistakes
}

/// Whether the names differ only in case, or in one letter or swap. Numbered and very short names are alike on purpose.
fn is_similar(name: &TenantId, other: &TenantId) -> bool {
    let [name, other] = [name, other].map(|tenant| tenant.as_str().to_lowercase());
    let digits = |text: &str| text.matches(char::is_numeric).collect::<String>();
    let max_distance = usize::from(name.len().max(other.len()) > 3);
    digits(&name) == digits(&other) && strsim::osa_distance(&name, &other) <= max_distance
}
