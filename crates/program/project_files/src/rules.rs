//! Compares and saves namespaces of rules, for projects and for `ouro rules sync`.

use crate::difference::ItemDifference;
use client::http::ApiClient;
use http::Method;
use model::RuleLanguage;
use projects::{ItemChange, ItemKind};
use ruler::{GroupText, NamespaceTexts};
use std::collections::{BTreeMap, BTreeSet};

/// The rules of one tenant in one of the two APIs.
pub struct SavedRules<'a> {
    client: &'a ApiClient,
    path: &'static str,
    pub namespaces: NamespaceTexts,
}

pub(crate) fn rule_language(kind: ItemKind) -> RuleLanguage {
    if kind == ItemKind::LogRules { RuleLanguage::LogQl } else { RuleLanguage::PromQl }
}

impl<'a> SavedRules<'a> {
    pub async fn fetch(client: &'a ApiClient, api: RuleLanguage) -> anyhow::Result<SavedRules<'a>> {
        let path = if api == RuleLanguage::LogQl { "/loki/api/v1/rules" } else { "/prometheus/config/v1/rules" };
        Ok(SavedRules { client, path, namespaces: settings::yaml::from_str(&client.get(path, &[]).await?)? })
    }

    pub fn groups_of(&self, namespace: &str) -> &[GroupText] {
        self.namespaces.get(namespace).map_or(&[], Vec::as_slice)
    }

    /// Returns one for each group that differs.
    pub fn compare(&self, namespace: &str, wanted: &[GroupText]) -> Vec<ItemDifference> {
        let saved = texts_by_name(self.groups_of(namespace));
        let wanted = texts_by_name(wanted);
        let mut differences = Vec::new();
        for name in BTreeSet::from_iter(saved.keys().chain(wanted.keys())) {
            differences.extend(ItemDifference::of_texts(
                format!("{namespace}/{name}"),
                saved.get(name),
                wanted.get(name),
            ));
        }
        differences
    }

    /// Replaces these namespaces, all or none. A dry run only checks them.
    pub async fn replace(&self, changed: &NamespaceTexts, is_dry_run: bool) -> anyhow::Result<()> {
        let method = if is_dry_run { Method::POST } else { Method::PUT };
        self.client.change(method, self.path, settings::yaml::to_string(changed)).await.map(drop)
    }
}

fn texts_by_name(groups: &[GroupText]) -> BTreeMap<String, String> {
    groups.iter().map(|group| (group.name.clone().unwrap_or_default(), group.to_yaml())).collect()
}

/// `changes` are of one tenant and kind. Returns the differences of each.
pub(crate) async fn change_rules(
    client: &ApiClient,
    changes: &[&ItemChange],
    is_dry_run: bool,
) -> anyhow::Result<Vec<Vec<ItemDifference>>> {
    let saved = SavedRules::fetch(client, rule_language(changes[0].key.kind)).await?;
    let mut changed = NamespaceTexts::new();
    let mut differences = Vec::new();
    for ItemChange { key, content, .. } in changes {
        let texts: Option<Vec<String>> = content.clone().map(serde_json::from_value).transpose()?;
        let groups =
            texts.iter().flatten().map(|text| settings::yaml::from_str(text)).collect::<Result<Vec<_>, _>>()?;
        let own = saved.compare(&key.id, &groups);
        if !own.is_empty() {
            changed.insert(key.id.clone(), groups);
        }
        differences.push(own);
    }
    if !changed.is_empty() {
        saved.replace(&changed, is_dry_run).await?;
    }
    Ok(differences)
}
