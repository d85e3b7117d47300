//! The limits of all tenants, which can be replaced while the process runs.

use crate::inheritance::{
    check_empty_lists, merge_limits, merge_valid_limits, replace_limits, subtract_limits, to_json_map,
};
use crate::limits::TenantLimits;
use crate::retention::RetentionSettings;
use arc_swap::ArcSwap;
use model::{InvalidSetting, Signal, TenantId, lock};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex};

/// The limits of all tenants as written in settings: defaults, and for each tenant what differs.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(try_from = "OverridesFile", into = "OverridesFile")]
pub struct LimitOverrides {
    defaults: TenantLimits,
    /// For each tenant, its own settings and the limits that result from them.
    tenants: BTreeMap<TenantId, (Map<String, Value>, TenantLimits)>,
    /// The same for each template.
    templates: BTreeMap<String, (Map<String, Value>, TenantLimits)>,
    /// The templates that the settings give to tenants.
    assignments: BTreeMap<TenantId, String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, Default)]
#[serde(default, deny_unknown_fields)]
struct OverridesFile {
    defaults: TenantLimits,
    tenants: BTreeMap<TenantId, Map<String, Value>>,
    templates: BTreeMap<String, Map<String, Value>>,
    assignments: BTreeMap<TenantId, String>,
}

impl LimitOverrides {
    pub fn new(defaults: TenantLimits) -> LimitOverrides {
        LimitOverrides { defaults, ..LimitOverrides::default() }
    }

    /// Combines the defaults with the settings of each tenant.
    pub fn from_settings(
        defaults: TenantLimits,
        tenants: BTreeMap<TenantId, Map<String, Value>>,
    ) -> Result<LimitOverrides, InvalidSetting> {
        let mut overrides = LimitOverrides::new(defaults);
        tenants.into_iter().try_for_each(|(tenant, own)| overrides.set(tenant, own))?;
        Ok(overrides)
    }

    /// Adds named sets of limits, and gives them to tenants. [`LimitTable::assign_templates`] can give them to more.
    ///
    /// A template cannot extend the retention: a compactor that does not know an assignment yet, or no longer, applies
    /// the defaults, and must not delete rows too early.
    pub fn with_templates(
        mut self,
        templates: BTreeMap<String, Map<String, Value>>,
        assignments: BTreeMap<TenantId, String>,
    ) -> Result<LimitOverrides, InvalidSetting> {
        self.assignments = assignments;
        for (name, own) in templates {
            let limits = self.inherit(&own).map_err(|why| why.within(format!("limit_templates.{name}")))?;
            if keeps_longer(&limits.retention, &self.defaults.retention) {
                let why = "keeps rows longer than limits.retention; a template can only shorten it, so set a longer \
                           one under `tenants`";
                return Err(InvalidSetting::new(format!("limit_templates.{name}.retention"), why));
            }
            self.templates.insert(name, (own, limits));
        }
        Ok(self)
    }

    /// Lists the differences from `before`, one line per limit, as `tenants.a.shards: 8 instead of 1`.
    pub fn changes(&self, before: &LimitOverrides) -> Vec<String> {
        let mut lines = Vec::new();
        push_differences("limits", &to_json_map(&before.defaults), &to_json_map(&self.defaults), &mut lines);
        let names: BTreeSet<&TenantId> = before.tenants.keys().chain(self.tenants.keys()).collect();
        for name in names {
            let own = |all: &LimitOverrides| all.tenants.get(name).map(|(own, _)| own.clone()).unwrap_or_default();
            push_differences(&format!("tenants.{name}"), &own(before), &own(self), &mut lines);
        }
        for name in before.templates.keys().chain(self.templates.keys()).collect::<BTreeSet<_>>() {
            let own = |all: &LimitOverrides| all.templates.get(name).map(|(own, _)| own.clone()).unwrap_or_default();
            push_differences(&format!("limit_templates.{name}"), &own(before), &own(self), &mut lines);
        }
        lines
    }

    /// Runs `check` on the limits of all tenants. An error names the tenant.
    pub fn check(&self, check: fn(&TenantLimits) -> Result<(), InvalidSetting>) -> Result<(), InvalidSetting> {
        check(&self.defaults).map_err(|why| why.within("limits"))?;
        let templates = self.templates.iter().map(|(name, entry)| (format!("limit_templates.{name}"), entry));
        let tenants = self.tenants.iter().map(|(name, entry)| (format!("tenants.{name}"), entry));
        for (section, (own, limits)) in templates.chain(tenants) {
            // The own lists come first, so that an error has the index that the entry has in the file.
            let checked = replace_limits(&self.defaults, own).and_then(|written| check(&written));
            checked.and_then(|()| check(limits)).map_err(|why| why.within(section))?;
        }
        Ok(())
    }

    pub fn defaults(&self) -> &TenantLimits {
        &self.defaults
    }

    /// The tenants that are named under `tenants`.
    pub fn tenants(&self) -> impl Iterator<Item = &TenantId> {
        self.tenants.keys()
    }

    /// The section `tenants` of the settings.
    pub fn tenant_settings(&self) -> BTreeMap<TenantId, Map<String, Value>> {
        self.tenants.iter().map(|(tenant, (own, _))| (tenant.clone(), own.clone())).collect()
    }

    /// The section `limit_templates` of the settings.
    pub fn template_settings(&self) -> BTreeMap<String, Map<String, Value>> {
        self.templates.iter().map(|(name, (own, _))| (name.clone(), own.clone())).collect()
    }

    /// Sets a tenant's own limits by field name. Unknown names and invalid values are errors that name the limit.
    pub fn set(&mut self, tenant: TenantId, own: Map<String, Value>) -> Result<(), InvalidSetting> {
        let limits = self.inherit(&own).map_err(|why| why.within(format!("tenants.{tenant}")))?;
        self.tenants.insert(tenant, (own, limits));
        Ok(())
    }

    fn inherit(&self, own: &Map<String, Value>) -> Result<TenantLimits, InvalidSetting> {
        check_empty_lists(&self.defaults, own)?;
        merge_limits(&self.defaults, own)
    }
}

fn keeps_longer(retention: &RetentionSettings, than: &RetentionSettings) -> bool {
    let is_longer = |(own, other): (Option<_>, Option<_>)| other.is_some() && (own.is_none() || own > other);
    Signal::all().map(|signal| (retention.period(signal), than.period(signal))).any(is_longer)
        || than.shorter.iter().any(|rule| !retention.shorter.iter().any(|own| own.includes(rule)))
}

/// Whether a value that `written` has differs between two results. Sections are compared key by key.
fn overrides_written(written: &Value, wanted: &Value, in_effect: &Value) -> bool {
    match (written, wanted) {
        (Value::Object(section), Value::Object(_)) => {
            section.iter().any(|(name, value)| overrides_written(value, &wanted[name], &in_effect[name]))
        }
        _ => wanted != in_effect,
    }
}

fn push_differences(prefix: &str, before: &Map<String, Value>, now: &Map<String, Value>, lines: &mut Vec<String>) {
    let names: BTreeSet<&String> = before.keys().chain(now.keys()).collect();
    for name in names {
        let text = |map: &Map<String, Value>| map.get(name).map_or("nothing".to_owned(), Value::to_string);
        let old = text(before);
        let new = text(now);
        if old != new {
            lines.push(format!("{prefix}.{name}: {new} instead of {old}"));
        }
    }
}

impl TryFrom<OverridesFile> for LimitOverrides {
    type Error = InvalidSetting;
    fn try_from(written: OverridesFile) -> Result<LimitOverrides, InvalidSetting> {
        LimitOverrides::from_settings(written.defaults, written.tenants)?
            .with_templates(written.templates, written.assignments)
    }
}

impl From<LimitOverrides> for OverridesFile {
    fn from(overrides: LimitOverrides) -> OverridesFile {
        OverridesFile {
            tenants: overrides.tenant_settings(),
            templates: overrides.template_settings(),
            defaults: overrides.defaults,
            assignments: overrides.assignments,
        }
    }
}

/// The current limits of every tenant, for look-ups on each request.
#[derive(Debug)]
pub struct LimitTable {
    resolved: ArcSwap<ResolvedLimits>,
    sources: Mutex<LimitSources>,
}

#[derive(Debug)]
struct LimitSources {
    overrides: LimitOverrides,
    /// The templates that the API has given to tenants.
    assignments: BTreeMap<TenantId, String>,
    /// The limits that project files have given to tenants.
    stored: BTreeMap<TenantId, Map<String, Value>>,
}

#[derive(Debug)]
struct ResolvedLimits {
    defaults: Arc<TenantLimits>,
    tenants: HashMap<TenantId, Arc<TenantLimits>>,
}

impl LimitTable {
    pub fn new(overrides: &LimitOverrides) -> LimitTable {
        let sources =
            LimitSources { overrides: overrides.clone(), assignments: BTreeMap::new(), stored: BTreeMap::new() };
        LimitTable { resolved: ArcSwap::from_pointee(sources.resolve()), sources: Mutex::new(sources) }
    }

    /// The current limits of a tenant. Takes no lock and does not allocate.
    pub fn tenant_limits(&self, tenant: &TenantId) -> Arc<TenantLimits> {
        let resolved = self.resolved.load();
        Arc::clone(resolved.tenants.get(tenant).unwrap_or(&resolved.defaults))
    }

    /// The current limits of tenants without their own. Every change of the table replaces this `Arc`.
    pub fn default_limits(&self) -> Arc<TenantLimits> {
        Arc::clone(&self.resolved.load().defaults)
    }

    /// The tenants that have limits of their own or a template.
    pub fn named_tenants(&self) -> Vec<TenantId> {
        self.resolved.load().tenants.keys().cloned().collect()
    }

    /// Replaces all limits. Requests that are already admitted keep their old ones.
    pub fn replace(&self, overrides: &LimitOverrides) {
        self.change_sources(|sources| sources.overrides = overrides.clone());
    }

    /// Replaces the templates of tenants that have none in the settings. A tenant's own limits override those of its
    /// template. Unknown templates are ignored.
    pub fn assign_templates(&self, assignments: BTreeMap<TenantId, String>) {
        self.change_sources(|sources| sources.assignments = assignments);
    }

    /// The current limits as they are written, with the templates that the API has given to tenants.
    pub fn overrides(&self) -> LimitOverrides {
        let sources = lock(&self.sources);
        let mut overrides = sources.overrides.clone();
        overrides.assignments = sources.assignments.clone().into_iter().chain(overrides.assignments).collect();
        overrides
    }

    /// Replaces the limits from project files. They override a tenant's template, and the settings override them.
    pub fn replace_stored(&self, stored: BTreeMap<TenantId, Map<String, Value>>) {
        self.change_sources(|sources| sources.stored = stored);
    }

    /// Returns all that differs from the defaults for a tenant, from whichever source, as a file would have it.
    pub fn own_settings(&self, tenant: &TenantId) -> Map<String, Value> {
        let limits = self.tenant_limits(tenant);
        subtract_limits(&limits, &self.default_limits())
    }

    /// Returns the limits that `own` makes of the defaults. The key of an error is relative to `own`.
    ///
    /// # Errors
    /// A limit is unknown or invalid, or the settings give the tenant another value for it.
    pub fn check_stored(&self, tenant: &TenantId, own: &Map<String, Value>) -> Result<TenantLimits, InvalidSetting> {
        let sources = lock(&self.sources);
        let limits = sources.overrides.inherit(own)?;
        let Some((configured, _)) = sources.overrides.tenants.get(tenant) else { return Ok(limits) };

        let wanted = to_json_map(&limits);
        let in_effect = to_json_map(&merge_limits(&limits, configured)?);
        for (name, value) in own {
            if overrides_written(value, &wanted[name], &in_effect[name]) {
                let why = format!("is overridden by tenants.{tenant}.{name} in the settings; remove it there");
                return Err(InvalidSetting::new(name, why));
            }
        }
        Ok(limits)
    }

    pub fn has_template(&self, name: &str) -> bool {
        lock(&self.sources).overrides.templates.contains_key(name)
    }

    fn change_sources(&self, change: impl FnOnce(&mut LimitSources)) {
        let mut sources = lock(&self.sources);
        change(&mut sources);
        self.resolved.store(Arc::new(sources.resolve()));
    }
}

impl Default for LimitTable {
    fn default() -> LimitTable {
        LimitTable::new(&LimitOverrides::default())
    }
}

impl LimitSources {
    fn resolve(&self) -> ResolvedLimits {
        let LimitOverrides { defaults, tenants: own_limits, templates, assignments } = &self.overrides;
        let templates: HashMap<_, _> =
            templates.iter().map(|(name, (_, limits))| (name, Arc::new(limits.clone()))).collect();
        let assigned = self
            .assignments
            .iter()
            .chain(assignments)
            .filter_map(|(tenant, name)| Some((tenant.clone(), templates.get(name)?.clone())));
        let mut tenants: HashMap<_, _> = assigned.collect();
        for (tenant, own) in &self.stored {
            let inherited = tenants.get(tenant).map_or(defaults, |template| &**template);
            tenants.insert(tenant.clone(), Arc::new(merge_valid_limits(inherited, own)));
        }
        for (tenant, (own, over_defaults)) in own_limits {
            let over_template = tenants.get(tenant).and_then(|template| merge_limits(template, own).ok());
            tenants.insert(tenant.clone(), Arc::new(over_template.unwrap_or_else(|| over_defaults.clone())));
        }
        ResolvedLimits { defaults: Arc::new(defaults.clone()), tenants }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::ByteSize;
    use model::Signal;
    use std::time::Duration;

    fn read(json: &str) -> Result<LimitOverrides, String> {
        serde_json::from_str(json).map_err(|e| e.to_string())
    }

    #[test]
    fn a_tenant_overrides_only_what_it_names() {
        let overrides = read(
            r#"{"defaults": {"shards": 2, "ingestion_rate": "1.5MiB", "ingestion_burst": 1537},
                "tenants": {"big": {"shards": 8, "creation_grace": null, "ingestion_rate": "unlimited"},
                            "old": {"out_of_order_window": "unlimited", "reject_old": "3d"}}}"#,
        )
        .expect("reads");
        let table = LimitTable::new(&overrides);
        let of = |name: &str| table.tenant_limits(&TenantId::new(name).expect("a name"));
        assert_eq!((of("x").count_shards(Signal::Logs, 1), of("x").ingestion_rate), (2, Some(ByteSize(1536 << 10))));
        assert_eq!(
            (of("big").count_shards(Signal::Logs, 1), of("big").ingestion_rate, of("big").creation_grace),
            (8, None, None)
        );
        assert_eq!(of("big").out_of_order_window, Some(Duration::from_secs(3600)));
        assert_eq!(of("big").ingestion_burst, ByteSize(1537), "sizes are exact under an override");
        assert_eq!(
            (of("old").out_of_order_window, of("old").reject_old, of("old").count_shards(Signal::Logs, 1)),
            (None, Some(Duration::from_secs(259_200)), 2)
        );
        let text = serde_json::to_string(&overrides).expect("writes");
        assert_eq!(read(&text).as_ref(), Ok(&overrides));
        table.replace(&LimitOverrides::default());
        assert_eq!(of("big").count_shards(Signal::Logs, 1), 1);
    }

    #[test]
    fn a_tenant_overrides_one_part_of_a_limit() {
        let day = Duration::from_secs(86_400);
        let before = read(r#"{"defaults": {"retention": {"logs": "7d"}}, "tenants": {"a": {"shards": 2}}}"#);
        let before = before.expect("reads");
        let json = r#"{"defaults": {"retention": {"logs": "7d", "metrics": "30d"}},
                       "tenants": {"a": {"retention": {"logs": "1d"}}, "b": {"retention": {"metrics": null}}}}"#;
        let now = read(json).expect("reads");
        let table = LimitTable::new(&now);
        let of = |name: &str| {
            let retention = &table.tenant_limits(&TenantId::new(name).expect("a name")).retention;
            (retention.period(Signal::Logs), retention.period(Signal::Metrics))
        };
        assert_eq!(of("a"), (Some(day), Some(30 * day)));
        assert_eq!(of("b"), (Some(7 * day), None));
        let changes = [
            concat!(
                r#"limits.retention: {"logs":"7d","metrics":"30d","shorter":[],"traces":"logs"} "#,
                r#"instead of {"logs":"7d","metrics":"unlimited","shorter":[],"traces":"logs"}"#
            ),
            r#"tenants.a.retention: {"logs":"1d"} instead of nothing"#,
            "tenants.a.shards: nothing instead of 2",
            r#"tenants.b.retention: {"metrics":null} instead of nothing"#,
        ];
        assert_eq!(now.changes(&before), changes);
        assert!(now.changes(&now).is_empty());
    }

    #[test]
    fn errors_name_the_tenant_and_the_limit() {
        let check = |json: &str, words: &[&str]| {
            let error = read(json).expect_err("refused");
            for word in words {
                assert!(error.contains(word), "{word:?} is not in {error:?}");
            }
        };
        check(r#"{"tenants": {"a": {"shard": 8}}}"#, &["tenants.a.shard:", "did you mean `shards`?"]);
        check(r#"{"tenants": {"a": {"shards": "many"}}}"#, &["tenants.a.shards", "many"]);
        check(r#"{"tenants": {"a": {"max_line_size": "big"}}}"#, &["tenants.a.max_line_size"]);
        check(r#"{"tenants": {"a": {"retention": {"spans": "1d"}}}}"#, &["tenants.a.retention", "spans"]);
        check(r#"{"tenants": {"a": {"retention": {"logs": "long"}}}}"#, &["tenants.a.retention", "long"]);
        check(r#"{"tenants": {"a/b": {}}}"#, &["'/'"]);
        check(r#"{"defaults": {"shard": 8}}"#, &["shard"]);
    }

    #[test]
    fn a_template_lies_between_the_defaults_and_a_tenants_own_limits() {
        let overrides = serde_json::json!({
            "defaults": {"max_log_rows": 1, "shards": 1, "traces": {"dimensions": ["x"]}},
            "templates": {"small": {"max_log_rows": 2, "shards": 2, "traces": {"dimensions": ["y"]}}},
            "tenants": {"b": {"shards": 3, "traces": {"dimensions": ["z"]}}},
        });
        let overrides: LimitOverrides = serde_json::from_value(overrides).expect("limits");
        let table = LimitTable::new(&overrides);
        let [a, b, c] = ["a", "b", "c"].map(|name| TenantId::new(name).expect("a name"));
        table.assign_templates(
            [(&a, "small"), (&b, "small"), (&c, "gone")].map(|(t, name)| (t.clone(), name.into())).into(),
        );
        table.replace(&overrides);
        let got = [a, b, c].map(|tenant| table.tenant_limits(&tenant));
        assert_eq!(
            got.each_ref().map(|limits| (limits.max_log_rows, limits.count_shards(Signal::Logs, 1))),
            [(2, 2), (2, 3), (1, 1)]
        );
        assert_eq!(got.map(|limits| limits.traces.dimensions.concat()), ["xy", "xyz", "x"]);
    }

    #[test]
    fn a_template_cannot_extend_the_retention() {
        for (logs, is_valid) in [("2d", true), ("7d", true), ("8d", false), ("unlimited", false), ("0s", false)] {
            let overrides = serde_json::json!({
                "defaults": {"retention": {"logs": "7d"}},
                "templates": {"t": {"retention": {"logs": logs, "metrics": "1d"}}},
            });
            assert_eq!(serde_json::from_value::<LimitOverrides>(overrides).is_ok(), is_valid, "{logs}");
        }
    }

    fn section(value: Value) -> Map<String, Value> {
        serde_json::from_value(value).expect("a section")
    }

    #[test]
    fn stored_limits_lie_between_the_defaults_and_the_settings() {
        let shop = TenantId::new("shop").expect("a name");
        let configured = section(serde_json::json!({"max_tails": 7, "retention": {"metrics": "9d"}}));
        let overrides = LimitOverrides::from_settings(TenantLimits::default(), [(shop.clone(), configured)].into());
        let table = LimitTable::new(&overrides.expect("valid"));

        let stored = section(serde_json::json!({"retention": {"logs": "48h"}, "max_tails": 7}));
        table.check_stored(&shop, &stored).expect("the settings agree");
        let refused = table.check_stored(&shop, &section(serde_json::json!({"retention": {"metrics": "1d"}})));
        assert!(refused.expect_err("overridden").text.contains("tenants.shop.retention"));

        table.replace_stored([(shop.clone(), stored)].into());
        let limits = table.tenant_limits(&shop);
        assert_eq!(merge_limits(&TenantLimits::default(), &table.own_settings(&shop)).expect("valid"), *limits);
        assert!(limits.retention.period(Signal::Metrics).is_some());

        table.replace(&LimitOverrides::default());
        assert_eq!(
            table.tenant_limits(&shop).retention.period(Signal::Logs),
            Some(std::time::Duration::from_hours(48))
        );
    }
}
