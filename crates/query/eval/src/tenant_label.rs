//! The label that tells the rows of several tenants apart.

use model::{Labels, LabelsBuilder, Matcher, TenantId};

/// The label with a row's tenant.
pub const TENANT_LABEL: &str = "__tenant_id__";
/// The new name of a row's own label of that name.
pub const ORIGINAL_TENANT_LABEL: &str = "original___tenant_id__";

/// A selector, split into matchers that the store evaluates and matchers on the labels added here.
pub struct SplitMatchers {
    pub stored: Vec<Matcher>,
    added: Vec<Matcher>,
}

impl SplitMatchers {
    pub fn new(matchers: &[Matcher]) -> SplitMatchers {
        let is_added = |m: &&Matcher| m.name == TENANT_LABEL || m.name == ORIGINAL_TENANT_LABEL;
        let (added, stored) = matchers.iter().partition::<Vec<&Matcher>, _>(is_added);
        let owned = |all: Vec<&Matcher>| all.into_iter().cloned().collect();
        SplitMatchers { stored: owned(stored), added: owned(added) }
    }

    pub fn may_match_tenant(&self, tenant: &TenantId) -> bool {
        self.added.iter().filter(|m| m.name == TENANT_LABEL).all(|m| m.matches(tenant.as_str()))
    }

    /// Returns the labels with the tenant's label, if they match the matchers on added labels.
    pub fn label_if_matching(&self, labels: &Labels, tenant: &TenantId) -> Option<Labels> {
        let labels = add_tenant_label(labels, tenant);
        Matcher::all_match(&self.added, &labels).then_some(labels)
    }

    /// Whether the added labels must be checked for each row, and not only for each tenant.
    pub fn filters_rows(&self) -> bool {
        self.added.iter().any(|m| m.name == ORIGINAL_TENANT_LABEL)
    }
}

fn add_tenant_label(labels: &Labels, tenant: &TenantId) -> Labels {
    let mut builder = LabelsBuilder::from(labels);
    if let Some(own) = labels.get(TENANT_LABEL) {
        builder.set(ORIGINAL_TENANT_LABEL, own);
    }
    builder.set(TENANT_LABEL, tenant.as_str());
    builder.build()
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::MatchOp;

    fn split_matchers(matchers: &[(&str, MatchOp, &str)]) -> SplitMatchers {
        let made = matchers.iter().map(|(name, op, value)| Matcher::new(*name, *op, *value).expect("a matcher"));
        SplitMatchers::new(&made.collect::<Vec<_>>())
    }

    #[test]
    fn the_tenant_becomes_a_label_and_an_existing_one_is_renamed() {
        let tenant = TenantId::new("a").expect("a name");
        let check = |pairs: &[(&str, &str)], want: &str| {
            assert_eq!(add_tenant_label(&Labels::from_pairs(pairs.iter().copied()), &tenant).to_string(), want);
        };
        check(&[("job", "x")], r#"{__tenant_id__="a", job="x"}"#);
        check(&[(TENANT_LABEL, "b")], r#"{__tenant_id__="a", original___tenant_id__="b"}"#);
        check(
            &[(TENANT_LABEL, "b"), (ORIGINAL_TENANT_LABEL, "c")],
            r#"{__tenant_id__="a", original___tenant_id__="b"}"#,
        );
        check(&[(ORIGINAL_TENANT_LABEL, "c")], r#"{__tenant_id__="a", original___tenant_id__="c"}"#);
    }

    #[test]
    fn matchers_select_tenants() {
        let check = |matchers: &[(&str, MatchOp, &str)], want: [bool; 2]| {
            let split = split_matchers(matchers);
            let may = ["a", "b"].map(|name| split.may_match_tenant(&TenantId::new(name).expect("a name")));
            assert_eq!(may, want, "{matchers:?}");
        };
        check(&[("job", MatchOp::Equal, "x")], [true, true]);
        check(&[(TENANT_LABEL, MatchOp::Equal, "a")], [true, false]);
        check(&[(TENANT_LABEL, MatchOp::NotEqual, "a")], [false, true]);
        check(&[(TENANT_LABEL, MatchOp::Regex, "a|b")], [true, true]);
        check(&[(TENANT_LABEL, MatchOp::Equal, "")], [false, false]);
        check(&[(TENANT_LABEL, MatchOp::Regex, "a.*"), (TENANT_LABEL, MatchOp::NotRegex, ".*a")], [false, false]);
    }

    #[test]
    fn matchers_on_added_labels_are_not_sent_to_the_store() {
        let split = split_matchers(&[
            ("job", MatchOp::Equal, "x"),
            (TENANT_LABEL, MatchOp::Equal, "a"),
            (ORIGINAL_TENANT_LABEL, MatchOp::Equal, "b"),
        ]);
        assert_eq!(split.stored, [Matcher::equal("job", "x")]);
        assert!(split.filters_rows());
        let tenant = TenantId::new("a").expect("a name");
        assert!(split.label_if_matching(&Labels::from_pairs([(TENANT_LABEL, "b")]), &tenant).is_some());
        assert!(split.label_if_matching(&Labels::from_pairs([(TENANT_LABEL, "c")]), &tenant).is_none());
    }
}
