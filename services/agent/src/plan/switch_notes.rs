//! Tells, for `--check`, what changes when the agent takes over a valid file of Promtail, Prometheus or Alloy.

use super::destinations::MainServer;
use super::{label_limit, multiline_notes};
use agent_core::config::ConfigValue;
use agent_core::context::{TENANT_LABEL, TenantPolicy};
use std::path::Path;

/// The programs that the agent replaces, with their default ports.
const REPLACED_PROGRAMS: [(&str, &str); 3] = [("Alloy", "12345"), ("Prometheus", "9090"), ("Promtail", "9080")];
const OWN_HOSTS: [&str; 4] = ["localhost", "127.0.0.1", "0.0.0.0", "[::1]"];

pub fn describe_promtail(root: &ConfigValue<'_>, server: &MainServer, positions: &Path) {
    if !root.is_checked() {
        return;
    }
    describe_destination(
        &root.get(if root.get("clients").is_set() || !root.get("client").is_set() { "clients" } else { "client" }),
        server,
    );
    describe_positions(&root.get("positions"), positions, "Promtail");
    label_limit::describe_jobs(&root.get("scrape_configs"), "`max_label_values: 0` beside job_name");
    multiline_notes::describe_jobs(&root.get("scrape_configs"));
}

pub fn describe_positions(key: &ConfigValue<'_>, path: &Path, program: &str) {
    if key.is_checked()
        && let Err(error) = path.metadata()
    {
        let effect = format!("without {program}'s positions, the first start sends all files from their beginning");
        key.warn(format!("{} is missing on this machine: {error}; {effect}", path.display()));
    }
}

pub fn describe_alloy(pipelines: &ConfigValue<'_>, server: &MainServer, is_normalization_set: bool) {
    if !pipelines.is_checked() {
        return;
    }
    let pipelines = pipelines.items();
    let endpoints =
        pipelines.iter().flat_map(|pipeline| ["clients", "remote_write", "exporters"].map(|key| pipeline.get(key)));
    endpoints.flat_map(|list| list.items()).for_each(|endpoint| describe_destination(&endpoint, server));
    if server.is_given() {
        describe_replaced_writers(&pipelines, "clients");
        describe_replaced_writers(&pipelines, "remote_write");
    }
    for pipeline in &pipelines {
        label_limit::describe_jobs(&pipeline.get("logs"), "`alloy: {max_label_values: 0}` in the file of --config");
        multiline_notes::describe_jobs(&pipeline.get("logs"));
    }

    if !is_normalization_set && let Some(scrape) = pipelines.iter().find(|pipeline| pipeline.get("metrics").is_set()) {
        scrape.warn(
            "if this replaces Alloy 1.11 or later, set `global: {normalize_bounds: true}` in the file of --config, or \
             le=\"1.0\" becomes le=\"1\"",
        );
    }
}

pub fn describe_prometheus(root: &ConfigValue<'_>, server: &MainServer) {
    if !root.is_checked() {
        return;
    }
    describe_destination(&root.get("remote_write"), server);
    describe_printed_rules(root);

    let global = root.get("global");
    if !global.get("normalize_bounds").is_set() {
        global.notice(r#"if this replaces Prometheus 3, set `normalize_bounds: true`, or le="1.0" becomes le="1""#);
    }
    if global.get("external_labels").is_set() && !root.get("remote_write").is_set() {
        global.get("external_labels").notice("queries will show these labels on all series; Prometheus's did not");
    }
}

/// `list` is the `scrape_configs` of either program.
pub fn describe_jobs(list: &ConfigValue<'_>, tenants: &TenantPolicy) {
    for job in list.items().iter().filter(|job| job.is_checked()) {
        let rules = job.get("relabel_configs").items();
        let sets_label = |name: &str| rules.iter().any(|rule| rule.get("target_label").text() == Some(name));
        if tenants.by_namespace && !sets_label(TENANT_LABEL) {
            describe_tenants(&job.get("kubernetes_sd_configs"));
        }
        // A rule sends the requests of a probe to its exporter, and a log's target is only a name.
        let is_scraped =
            |group: &&ConfigValue<'_>| !sets_label("__address__") && !group.get("labels").get("__path__").is_set();
        for group in job.get("static_configs").items().iter().filter(is_scraped) {
            describe_targets(&group.get("targets"), job.get("job_name").text().unwrap_or_default());
        }
    }
}

/// People also give Prometheus the jobs that it has printed. So the rules keep the meaning that it would give them.
fn describe_printed_rules(root: &ConfigValue<'_>) {
    let mut lists = Vec::new();
    for job in root.get("scrape_configs").items() {
        if ["honor_timestamps", "scrape_timeout", "metrics_path", "scheme"].iter().all(|key| job.get(key).is_set()) {
            lists.extend([job.get("relabel_configs"), job.get("metric_relabel_configs")]);
        }
    }
    if !lists.is_empty() {
        lists.extend(root.get("remote_write").items().iter().map(|endpoint| endpoint.get("write_relabel_configs")));
    }

    for rule in lists.iter().flat_map(ConfigValue::items) {
        if let Some(key) = rule.find_omitted_rule_key() {
            rule.warn(format!("if Prometheus has printed this rule, it has left out `{key}: ''`; add that"));
        }
    }
}

fn describe_destination(endpoints: &ConfigValue<'_>, server: &MainServer) {
    match (server.is_given(), endpoints.is_set()) {
        (true, _) => {}
        (false, true) => endpoints.notice("the agent keeps sending here; --address sends to another server instead"),
        (false, false) => {
            endpoints.notice("the agent stores nothing, and sends to this machine unless --address names a server")
        }
    }
}

/// Each pipeline sends to the agent's address in place of its first endpoint.
fn describe_replaced_writers(pipelines: &[ConfigValue<'_>], key: &str) {
    let endpoints =
        Vec::from_iter(pipelines.iter().filter_map(|pipeline| pipeline.get(key).items().into_iter().next()));
    if endpoints.windows(2).all(|pair| pair[0].get("url").text() == pair[1].get("url").text()) {
        return;
    }
    for endpoint in endpoints {
        endpoint
            .warn("this URL gets nothing: --address takes the rows of all writers, also those that two of them share");
    }
}

fn describe_tenants(discoveries: &ConfigValue<'_>) {
    if discoveries.items().iter().any(|discovery| discovery.get("role").text() != Some("node")) {
        discoveries.notice(
            "each target goes to the tenant of its namespace, so a query of one tenant no longer sees all; to keep \
             them together, write `tenants: {by_namespace: false}` in the agent's own file",
        );
    }
}

fn describe_targets(targets: &ConfigValue<'_>, job_name: &str) {
    for address in targets.texts() {
        let Some((host, port)) = address.rsplit_once(':') else { continue };
        let is_own_host = OWN_HOSTS.contains(&host);
        let is_target = |(program, default_port): &(&str, &str)| {
            let signs = [is_own_host, port == *default_port, job_name.eq_ignore_ascii_case(program)];
            host.eq_ignore_ascii_case(program) || signs.into_iter().filter(|sign| *sign).count() >= 2
        };

        if let Some((program, _)) = REPLACED_PROGRAMS.into_iter().find(is_target) {
            targets.warn(format!(
                "{address} seems to be {program} itself, and will be down when that stops; remove it and its alerts"
            ));
        } else if !is_own_host && (!host.contains(['.', ':']) || host.ends_with(".docker.internal")) {
            targets.notice("names of containers and services resolve only if the agent runs in their network");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::file_text;
    use super::*;
    use crate::args::AgentArgs;

    /// The findings about a Promtail file with these jobs, except for keys that only the jobs' readers know.
    fn check(jobs: &str, args: AgentArgs) -> String {
        let args = AgentArgs { promtail: Some("file".into()), ..args };
        let file = file_text::parse(Path::new("file"), jobs, &args, &|_| None);
        describe_jobs(&file.root(), &TenantPolicy::default());
        file.root().items().iter().for_each(|job| _ = job.get("ca_file").path());
        file.root().skip();
        file.finish().into_iter().map(|finding| finding.text).collect()
    }

    #[test]
    fn only_a_check_names_what_will_change() {
        for (job, expected) in [
            ("kubernetes_sd_configs: [{role: pod}]", "tenant of its namespace"),
            ("kubernetes_sd_configs: [{role: node}]", ""),
            ("kubernetes_sd_configs: [{role: pod}], relabel_configs: [{target_label: __tenant_id__}]", ""),
            ("static_configs: [{targets: ['[::1]:9090']}]", "Prometheus itself"),
            ("job_name: prometheus, static_configs: [{targets: ['a.invalid:9090']}]", "Prometheus itself"),
            ("static_configs: [{targets: ['promtail:3101']}]", "Promtail itself"),
            ("static_configs: [{targets: ['a.invalid:9090', 'localhost:9100']}]", ""),
            ("static_configs: [{targets: ['cadvisor:8080']}]", "their network"),
            ("ca_file: /none/ca.pem", "/none/ca.pem is missing"),
            ("job_name: '${NAME}'", "--expand-env"),
        ] {
            let jobs = format!("[{{{job}}}]");
            let found = check(&jobs, AgentArgs { check: true, ..AgentArgs::default() });
            assert!(found.contains(expected) && found.is_empty() == expected.is_empty(), "{job}: {found}");
            assert_eq!(check(&jobs, AgentArgs::default()), "");
        }
        assert!(check("// logs\nloki.source.file \"a\" {\n}", AgentArgs::default()).contains("Alloy"));
    }

    #[test]
    fn only_promtails_file_has_promtails_escapes() {
        let args = AgentArgs { promtail: Some("promtail".into()), expand_env: true, ..AgentArgs::default() };
        for (path, expected) in [("promtail", r"\S"), ("own", r"\\S${1}")] {
            assert_eq!(file_text::parse(Path::new(path), r"\\S${1}", &args, &|_| None).root().text(), Some(expected));
        }
    }
}
