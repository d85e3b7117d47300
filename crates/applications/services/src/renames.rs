//! A service keeps the names that it has had, so that what refers to one of them still finds it.

use crate::changes::ServiceChanges;
use crate::declaration::{MAX_NAMES, ServiceDeclarations};
use std::collections::BTreeMap;

/// By the present name of the service. The oldest comes first.
#[derive(Debug, Clone, Default)]
pub struct FormerNames(pub(crate) BTreeMap<String, Vec<String>>);

impl FormerNames {
    /// Returns the name that the service of `name` has now. That is `name` itself unless it was renamed.
    pub fn find_present<'n>(&'n self, name: &'n str) -> &'n str {
        let renamed = self.0.iter().find(|(_, former)| former.iter().any(|one| one == name));
        renamed.map_or(name, |(present, _)| present)
    }

    /// Lists each former name with the present one.
    pub fn iter(&self) -> impl Iterator<Item = (&String, &String)> {
        self.0.iter().flat_map(|(present, former)| former.iter().map(move |one| (one, present)))
    }

    pub fn of_service(&self, name: &str) -> Vec<String> {
        self.0.get(name).cloned().unwrap_or_default()
    }

    /// A name belongs to one service, so a saved service takes it from the one that had it before.
    pub(crate) fn apply(&mut self, changes: &ServiceChanges, renames: &[(&String, &String)]) {
        for (old, new) in renames {
            let mut former = self.0.remove(*old).unwrap_or_default();
            former.push((*old).clone());
            self.0.insert((*new).clone(), former);
        }
        for former in self.0.values_mut() {
            former.retain(|name| changes.services.get(name).is_none_or(Option::is_none));
            former.drain(..former.len().saturating_sub(MAX_NAMES));
        }
    }
}

/// Returns old and new names. A change renames a service if it deletes it, and adds one with the same declaration.
pub(crate) fn find_renames<'n>(
    saved: &'n ServiceDeclarations,
    changes: &'n ServiceChanges,
) -> Vec<(&'n String, &'n String)> {
    // Nothing refers to a service that has only resources. Its name stands for the application of that name.
    let mut deleted =
        Vec::from_iter(saved.iter().filter(|(name, own)| changes.deletes(name) && !own.has_only_resources()));

    let mut renames = Vec::new();
    for (new, declaration) in changes.services.iter().filter(|(name, _)| !saved.contains_key(*name)) {
        if let Some(at) = deleted.iter().position(|(_, own)| Some(*own) == declaration.as_ref()) {
            renames.push((deleted.remove(at).0, new));
        }
    }
    renames
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{from_value, json};

    /// A step has changes such as `www=a` and `www=`, where `a` is a site. `!` deletes all other services.
    #[track_caller]
    fn check(steps: &[&str], expected: &str) {
        let mut saved = ServiceDeclarations::new();
        let mut names = FormerNames::default();
        for step in steps {
            let mut services = json!({});
            for (name, site) in step.split(' ').filter_map(|change| change.split_once('=')) {
                let requests = json!({"requests": {"source": "lines", "tenant": "edge", "sites": [site]}});
                services[name] = if site.is_empty() { json!(null) } else { requests };
            }
            let body = json!({"tenant": "team", "services": services, "deletes_others": step.contains('!')});
            let changes: ServiceChanges = from_value(body).expect("changes");

            names.apply(&changes, &find_renames(&saved, &changes));
            saved.retain(|name, _| !changes.deletes(name));
            saved.extend(changes.services.into_iter().filter_map(|(name, own)| Some((name, own?))));
        }
        assert_eq!(["one", "two", "three"].map(|name| names.find_present(name)).join(" "), expected);
    }

    #[test]
    fn a_former_name_finds_its_service() {
        check(&["one=a", "one= two=a"], "two two three");
        check(&["one=a", "two=a !"], "two two three");
        check(&["one=a", "one= two=a", "two=b", "two= three=b"], "three three three");
        check(&["one=a", "one= two=a", "two= one=a"], "one one three");
    }

    #[test]
    fn another_service_is_not_taken_for_it() {
        check(&["one=a", "one= two=b"], "one two three");
        check(&["one=a", "two=a"], "one two three");
        check(&["one=a two=a", "one= two=a"], "one two three");
        check(&["one=a", "one= two=a", "one=b"], "one two three");
        check(&["one=a", "one= two=a", "one=b", "one= three=b"], "three two three");
    }
}
