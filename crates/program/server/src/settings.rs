//! The settings of a server. One file can configure all members of a cluster. Each section is defined in the crate
//! that uses it.

mod own_telemetry;
mod short_retentions;
mod zero_limits;

use ::settings::{SettingsError, SettingsSources};
use access::gate::{AccessGate, AccessMode};
use model::{InvalidSetting, Role, ShardCounts, TenantId};
use own_telemetry::{ObserveSettings, TraceSettings};
use serde::{Deserialize, Serialize, Serializer};
use serde_json::{Map, Value};
use signals::SignalRegistry;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use tenancy::{LimitOverrides, TenantLimits};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct OuroSettings {
    /// Data folder. Contains the journal and, unless `objects.url` is set, the object store. With a bucket, compactors
    /// also need space here for copies of the objects that they merge.
    pub data: PathBuf,
    /// Address and port of the HTTP API. The default accepts only local connections; use `0.0.0.0:3100` to accept
    /// others, or `[::]:3100` for IPv6 too. Then `access.mode` must be set.
    /// Members of a cluster have the default ports 3101 (distributor), 3102 (querier), 3103 (ingester), 3104
    /// (compactor) and 3105 (ruler).
    pub listen: SocketAddr,
    /// Limits and timeouts of the HTTP server.
    pub http: http_server::HttpSettings,
    /// Who may read and write which tenants. See [Access](../operating/access.md).
    pub access: access::gate::AccessSettings,
    /// Membership in a cluster. A single process ignores it.
    pub cluster: cluster::ClusterSettings,
    /// The certificate for connections between members.
    pub tls: identity::TlsSettings,
    /// Ouro's own log.
    pub log: telemetry::LogSettings,
    /// Memory limit of the process.
    pub memory: settings::MemorySettings,
    /// Number of shards for each signal. In a cluster this is the minimum, and the same in every ingester. It can be
    /// raised, but not lowered. With 0, traces get no shards.
    #[serde(serialize_with = "write_shard_counts")]
    pub shards: ShardCounts,
    /// Limits for all tenants. `limits` and `tenants` are reloaded when the settings file changes.
    pub limits: TenantLimits,
    /// Limits for single tenants, by tenant name. Their values replace those of `limits`, and their lists
    /// [add up](../operating/limits.md#what-a-tenant-inherits).
    pub tenants: BTreeMap<TenantId, Map<String, Value>>,
    /// Named sets of limits, which `access.groups` and `ouro groups` give to tenants. They override `limits`, and
    /// `tenants` overrides them. Reloaded when the settings file changes.
    pub limit_templates: BTreeMap<String, Map<String, Value>>,
    /// The object store for segments and blocks.
    pub objects: objects::ObjectStorageSettings,
    /// Receives pushes.
    pub distributor: distributor::DistributorSettings,
    /// Stores recent rows, and writes them to the object store.
    pub ingester: ingester::IngesterSettings,
    /// Evaluates queries.
    pub querier: querier::QuerierSettings,
    /// Merges objects, and applies retention and delete requests.
    pub compactor: compactor::CompactorSettings,
    /// Evaluates rules and sends alerts.
    pub ruler: ruler::RulerSettings,
    /// The [web interface](../guides/find-what-broke.md), which queriers serve.
    pub web: web::api::WebSettings,
    /// Ouro's own logs and metrics. See [Monitor](../operating/monitoring.md).
    pub observe: ObserveSettings,
    /// [Traces](../operating/monitoring.md#traces) of pushes and queries.
    pub traces: TraceSettings,
}

impl Default for OuroSettings {
    fn default() -> OuroSettings {
        OuroSettings {
            data: "data".into(),
            listen: SocketAddr::from(([127, 0, 0, 1], 3100)),
            http: Default::default(),
            access: Default::default(),
            cluster: Default::default(),
            tls: Default::default(),
            log: Default::default(),
            memory: Default::default(),
            // More would cost Raft groups in every installation that has no traces.
            shards: ShardCounts::default().with_count(model::Signal::Traces, 1),
            limits: TenantLimits::default(),
            tenants: BTreeMap::new(),
            limit_templates: BTreeMap::new(),
            objects: Default::default(),
            distributor: Default::default(),
            ingester: Default::default(),
            querier: Default::default(),
            compactor: Default::default(),
            ruler: Default::default(),
            web: Default::default(),
            observe: ObserveSettings::default(),
            traces: TraceSettings::default(),
        }
    }
}

impl OuroSettings {
    /// Returns each section with limits, and its key. They are read over the built-in defaults, so that a warning is
    /// not repeated where a value is inherited.
    fn limits_as_written(&self) -> impl Iterator<Item = (String, TenantLimits)> {
        let templates = self.limit_templates.iter().map(|(name, own)| (format!("limit_templates.{name}"), own));
        let tenants = self.tenants.iter().map(|(name, own)| (format!("tenants.{name}"), own));
        let overrides = templates
            .chain(tenants)
            .filter_map(|(section, own)| Some((section, tenancy::merge_limits(&TenantLimits::default(), own).ok()?)));
        std::iter::once(("limits".to_owned(), self.limits.clone())).chain(overrides)
    }

    /// Loads and checks the settings of a member with one role, or of a single process.
    pub fn load(sources: &SettingsSources, role: Option<Role>) -> Result<OuroSettings, SettingsError> {
        let mut defaults = OuroSettings::default();
        defaults.listen.set_port(role.map_or(3100, default_port));
        sources.load_checked(&defaults, |settings| {
            if settings.is_open_to_network() && settings.http.tls.client_ca.is_none() && !sources.has_key("access.mode") {
                let why = format!(
                    "must be set, because other machines can reach {}: use `--access tokens`, or `--access open` to let \
                     anyone read, write and delete the data of every tenant",
                    settings.listen
                );
                return Err(InvalidSetting::new("access.mode", why));
            }
            settings.check(role).map(|()| settings)
        })
    }

    /// Checks the values. Returns a message for the first invalid one.
    fn check(&self, role: Option<Role>) -> Result<(), InvalidSetting> {
        if role.is_some() {
            self.cluster.check()?;
        }
        if role == Some(Role::Ingester) {
            self.ingester.placement.check()?;
        }
        builtin_signals::default_registry().check_shards(self.shards)?;
        for (signal, count) in self.shards.by_signal.iter() {
            let min = u32::from(signal.is_initial());
            if !(min..=1024).contains(count) {
                return Err(
                    InvalidSetting::new(signal, format!("is {count}, it must be {min} to 1024")).within("shards")
                );
            }
        }
        self.http.check()?;
        self.objects.check()?;
        self.access.check(&|name| self.limit_templates.contains_key(name))?;
        self.log.check()?;
        self.ingester.consensus.check()?;
        self.distributor.check()?;
        self.compactor.check()?;
        self.ruler.check()?;
        self.web.check()?;
        self.observe.check()?;
        self.traces.check()?;
        self.overrides()?.check(check_limits)
    }

    pub fn cluster_identity(&self) -> ingester::ClusterIdentity {
        ingester::ClusterIdentity::new(&self.cluster, &self.ingester.placement)
    }

    pub(crate) fn overrides(&self) -> Result<LimitOverrides, InvalidSetting> {
        LimitOverrides::from_settings(self.limits.clone(), self.tenants.clone())?.with_templates(
            self.limit_templates.clone(),
            self.access.groups.values().flat_map(|group| group.assignments()).collect(),
        )
    }

    /// The signals with the encoding of segments.
    pub fn ingester_signals(&self) -> SignalRegistry {
        builtin_signals::registry(&self.ingester.logs, &self.ingester.metrics, &self.ingester.traces)
    }

    /// Whether other machines can act as any tenant.
    pub fn is_open_to_network(&self) -> bool {
        self.access.mode == AccessMode::Open && !self.listen.ip().to_canonical().is_loopback()
    }

    pub(crate) fn warn_if_open_to_network(&self) {
        if self.is_open_to_network() {
            tracing::warn!("{}", self.describe_access().trim_end());
        }
    }

    /// A line for the start and for `/ready?verbose`.
    pub fn describe_access(&self) -> &'static str {
        match self.access.mode {
            AccessMode::Tokens => "Access needs a token or a sign-in\n",
            AccessMode::Open if self.is_open_to_network() => {
                "Access is open to the network: whoever reaches this port can read and write every tenant; set access.mode to tokens\n"
            }
            AccessMode::Open => "Access is open to this machine; before you share it, start with --access tokens\n",
        }
    }

    /// Returns these settings with the sections that are reloaded, as `gate` and its limits apply them now.
    pub(crate) fn with_reloaded_sections(&self, gate: &AccessGate) -> OuroSettings {
        let mut current = self.clone();
        let overrides = gate.store.limits().overrides();
        current.limits = overrides.defaults().clone();
        current.tenants = overrides.tenant_settings();
        current.limit_templates = overrides.template_settings();

        let configured = &gate.store.table().configured;
        current.access.tokens = configured.token_settings.clone();
        current.access.groups = configured.groups.clone();
        current
    }

    /// Formats the settings as TOML, without secrets.
    pub fn render(&self) -> String {
        let defaults = serde_json::to_value(TenantLimits::default()).unwrap_or_default();
        let mut shown = self.clone();
        for own in shown.tenants.values_mut().chain(shown.limit_templates.values_mut()) {
            replace_nulls(own, &defaults);
        }
        ::settings::render_toml(&shown)
    }
}

/// TOML has no null. It means `unlimited` for a limit that has a default, and otherwise that the key is not set.
fn replace_nulls(section: &mut Map<String, Value>, defaults: &Value) {
    section.retain(|name, value| !value.is_null() || !defaults[name].is_null());
    for (name, value) in section {
        match value {
            Value::Null => *value = "unlimited".into(),
            Value::Object(inner) => replace_nulls(inner, &defaults[name]),
            Value::Array(entries) => {
                for entry in entries.iter_mut().filter_map(Value::as_object_mut) {
                    replace_nulls(entry, &Value::Null);
                }
            }
            _ => {}
        }
    }
}

/// Unlike the placement, settings also list a count of 0, since it differs from the default.
fn write_shard_counts<S: Serializer>(shards: &ShardCounts, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map(shards.by_signal.iter().map(|(signal, count)| (signal.name(), count)))
}

/// The default port of a member's HTTP API.
fn default_port(role: Role) -> u16 {
    match role {
        Role::Distributor => 3101,
        Role::Querier => 3102,
        Role::Ingester => 3103,
        Role::Compactor => 3104,
        Role::Ruler => 3105,
    }
}

/// Checks what the types of limits allow, but signals and roles cannot work with.
pub(crate) fn check_limits(limits: &TenantLimits) -> Result<(), InvalidSetting> {
    zero_limits::check_zeros(limits)?;
    builtin_signals::check_limits(limits)?;
    distributor::check_limits(limits)
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROLES: [Role; 5] = [Role::Distributor, Role::Querier, Role::Ingester, Role::Compactor, Role::Ruler];

    fn load(text: &str, role: Option<Role>) -> Result<OuroSettings, String> {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("s.toml");
        std::fs::write(&path, text).expect("written");
        OuroSettings::load(&SettingsSources::default().with_file(Some(&path)), role).map_err(|e| e.to_string())
    }

    #[test]
    fn one_file_configures_all_members() {
        let text = "data = '/srv'\n[objects]\nurl = 's3://bucket'\n[cluster]\nzone = 'b'\nadvertise = 'a:1'\n[ruler]\ninterval = '30s'\n\
            [ingester.placement]\ncontrol = ['a']\n";
        let mut ports = Vec::new();
        for role in ROLES.map(Some).into_iter().chain([None]) {
            let settings = load(text, role).expect("valid");
            assert_eq!((settings.cluster.zone.as_str(), settings.ruler.interval.as_secs()), ("b", 30));
            assert_eq!(load(&settings.render(), role).expect("can be loaded again"), settings);
            ports.push(settings.listen.port());
        }
        assert_eq!(ports, [3101, 3102, 3103, 3104, 3105, 3100]);
        assert_eq!(load("listen = '[::1]:9'", None).expect("valid").listen.port(), 9);
    }

    #[test]
    fn a_reachable_server_is_open_only_on_request() {
        let member = "cluster.advertise = 'a:1'\ningester.placement.control = ['a']\n";
        for role in ROLES.map(Some).into_iter().chain([None]) {
            for listen in ["0.0.0.0:1", "[::]:1", "192.0.2.1:1"] {
                let text = format!("{member}listen = '{listen}'\n");
                assert!(load(&text, role).expect_err("open").starts_with("access.mode"));
                for mode in ["open", "tokens"] {
                    load(&format!("{text}access.mode = '{mode}'"), role).expect("valid");
                }
            }
        }
        let sources = SettingsSources::default().with_flag("listen", Some("0.0.0.0:1".into()));
        OuroSettings::load(&sources.clone().with_flag("access.mode", Some("open".into())), None).expect("valid");
        OuroSettings::load(&sources.with_variables([("OURO_ACCESS__MODE".into(), "open".into())]), None)
            .expect("valid");
    }

    #[test]
    fn limits_with_a_null_are_shown() {
        let own = serde_json::json!({
            "max_series": null,
            "retention": {"traces": null, "shorter": [{"logs": null, "metrics": "up", "keep": "1d"}]},
            "redact": {"key_file": null},
        });
        let settings = serde_json::json!({"tenants": {"a": own}, "limit_templates": {"b": {"reject_old": null}}});
        let settings: OuroSettings = serde_json::from_value(settings).expect("settings");
        let limits = |settings: &OuroSettings| {
            let table = tenancy::LimitTable::new(&settings.overrides().expect("valid"));
            table.tenant_limits(&TenantId::new("a").expect("a name"))
        };
        assert_eq!(limits(&load(&settings.render(), None).expect("can be loaded again")), limits(&settings));
    }

    #[test]
    fn flushes_and_merges_are_sized_by_the_memory_limit() {
        for (limit, expected_mib) in [("128MiB", [16, 2, 8, 4, 2]), ("4GiB", [512, 8, 128, 32, 8])] {
            let OuroSettings { ingester, compactor, .. } =
                load(&format!("memory.limit = '{limit}'"), None).expect("valid");
            let sizes = [
                ingester.flush.bytes,
                ingester.traces.row_group,
                compactor.stored_block_bytes,
                compactor.logs.row_group,
                compactor.traces.row_group,
            ];
            assert_eq!(sizes, expected_mib.map(model::ByteSize::mib), "{limit}");
        }
    }

    #[test]
    fn only_traces_can_be_without_shards() {
        let settings = load("[shards]\ntraces = 0\n", None).expect("valid");
        assert_eq!(settings.shards, ShardCounts::default());
        assert_eq!(load(&settings.render(), None).expect("can be loaded again"), settings);
        assert!(load("[shards]\nlogs = 0\n", None).expect_err("invalid").contains("1 to 1024"));
    }

    #[test]
    fn a_reload_does_not_take_a_misspelled_section_for_absent() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("s.toml");
        let sources = SettingsSources::default().with_file(Some(&path)).with_sections_of(&OuroSettings::default());
        let reload = |text: &str| {
            std::fs::write(&path, text).expect("written");
            sources.load::<Map<String, Value>>().map(drop).map_err(|error| error.to_string())
        };
        assert_eq!(reload(&OuroSettings::default().render()), Ok(()));
        assert!(reload("[tenant.a]\n").expect_err("refused").ends_with("did you mean `tenants`?"));
    }

    #[test]
    fn checks_name_the_full_key_and_its_line() {
        for (section, line) in [
            ("cluster.gossip", "spread = '0s'"),
            ("shards", "logs = 0"),
            ("log", "level = 'loud'"),
            ("compactor", "fan_in = 1"),
            ("ingester.consensus", "election_ticks = 1"),
            ("ingester.consensus.journal", "max_size = '1KiB'"),
            ("limits.traces.sampling", "share = 2"),
            ("limit_templates.small", "max_line_size = 'long'"),
            ("limit_templates.small", "max_series = 0"),
            ("limits", "ingestion_rate = 4"),
            ("ingester.flush", "bytes = 64"),
            ("tenants.'shop.eu'", "ingestion_burst = 6"),
            ("limit_templates.small.ha", "failover = 'x'"),
            ("tenants.shop.retention", "logs = '3x'"),
            ("tenants.'shop.eu'", "retension = {}"),
            ("tenants.'shop.eu'.traces.sampling", "share = 2"),
        ] {
            let text = format!("[cluster]\nadvertise = 'a:1'\nmember = 'a'\n[tenants.shop]\n[{section}]\n{line}\n");
            let error = load(&text, Some(Role::Ruler)).expect_err(line);
            let key = format!("{}.{}", section.replace('\'', ""), line.split(' ').next().expect("a key"));
            assert!(error.starts_with(&key) && error.ends_with("s.toml, line 6)"), "{error}");
        }
    }

    #[test]
    fn checks_name_the_item_of_a_list() {
        let rule = |keep: &str| format!("[[tenants.a.retention.shorter]]\nlogs = '{{a=\"b\"}}'\nkeep = '{keep}'\n");
        let error = load(&(rule("1d") + &rule("3x")), None).expect_err("invalid");
        assert!(error.starts_with("tenants.a.retention.shorter.1.keep") && error.ends_with("line 6)"), "{error}");
    }

    #[test]
    fn checks_name_a_variable_but_no_source_of_a_default() {
        let sources = SettingsSources::default().with_variables([("OURO_COMPACTOR__FAN_IN".into(), "1".into())]);
        let error = OuroSettings::load(&sources, None).expect_err("invalid").to_string();
        assert!(error.ends_with("(OURO_COMPACTOR__FAN_IN=\"1\")"), "{error}");

        let error = load("[cluster]\nmember = 'a'\n", Some(Role::Ruler)).expect_err("invalid");
        assert!(error.starts_with("cluster.advertise") && !error.contains("s.toml"), "{error}");
    }

    #[test]
    fn errors_name_the_key_and_the_file() {
        for (text, words) in [
            ("rule = 1\n", &["unknown field", "did you mean `ruler`", "s.toml"][..]),
            ("[cluster]\nzones = 1\n", &["zones", "zone", "s.toml"]),
            ("[traces]\nsample_ratio = 2\n[cluster]\nadvertise = 'a:1'\n", &["traces.sample_ratio", "0 to 1"]),
            ("[log]\nformat = 'song'\n", &["log.format", "song", "s.toml"]),
            ("[cluster]\nadvertise = 'a:1'\n[compactor]\nfan_in = 1\n", &["compactor.fan_in", "at least 2"]),
        ] {
            let error = load(text, Some(Role::Ruler)).expect_err("invalid");
            assert!(words.iter().all(|word| error.contains(word)), "{text}: {error}");
        }
    }
}
