//! The keys of a job, and the targets that it makes.

use super::*;
use agent_core::config::ConfigFile;

/// Returns the URL, the labels, the interval, the timeout and the tenant.
fn preview(keys: &str, discovered: &[(&str, &str)]) -> String {
    let job = read_job(keys, &read_defaults("scrape_interval: 30s"));
    match job.preview_target(&Labels::from_pairs(discovered.iter().copied()), &TenantPolicy::default()) {
        Ok(Some(ScrapeTarget { url, labels, settings, tenant, .. })) => {
            let tenant = tenant.map(String::from).unwrap_or_default();
            format!("{url} {labels} {:?} {:?} {tenant}", settings.interval, settings.timeout).trim().replace('"', "")
        }
        Ok(None) => "dropped".to_owned(),
        Err(error) => error.to_string(),
    }
}

fn findings(keys: &str) -> Vec<String> {
    let file = ConfigFile::parse("prometheus.yml", &format!("{{job_name: j, {keys}}}"));
    ScrapeJob::read(&file.root(), &ScrapeDefaults::default());
    file.finish().into_iter().map(|finding| format!("{:?} {}", finding.level, finding.key)).collect()
}

#[test]
fn a_target_gets_the_defaults_of_its_job() {
    let address = ("__address__", "h:1");
    assert_eq!(preview("", &[address]), "http://h:1/metrics {instance=h:1, job=j} 30s 10s");
    let keys = "scheme: https, metrics_path: /m, scrape_interval: 5s";
    assert_eq!(preview(keys, &[address, ("job", "own")]), "https://h:1/m {instance=h:1, job=own} 5s 5s");
    let pod = [address, ("__meta_kubernetes_namespace", "n"), ("__metrics_path__", "@x/?y")];
    assert_eq!(preview("", &pod), "http://h:1/@x/%3Fy {instance=h:1, job=j} 30s 10s n");
}

#[test]
fn rules_set_parameters_as_for_the_blackbox_exporter() {
    let keys = "params: {module: [a, b]}, relabel_configs: [\
        {source_labels: [__address__], target_label: __param_target}, \
        {source_labels: [__param_module], target_label: __param_module, replacement: x$1}, \
        {target_label: __address__, replacement: 'probe:1'}]";
    let expected = "http://probe:1/metrics?module=xa&module=b&target=s%2F%26 {instance=probe:1, job=j} 30s 10s";
    assert_eq!(preview(keys, &[("__address__", "s/&")]), expected);
}

#[test]
fn labels_set_the_interval_within_bounds() {
    let with = |label, value| preview("", &[("__address__", "h"), (label, value)]);
    assert!(with("__scrape_interval__", "2m").ends_with("120s 10s"));
    assert!(with("__scrape_interval__", "1ms").ends_with(" 1s 1s"));
    assert!(with("__scrape_timeout__", "1h").ends_with("30s 30s"));
    assert!(with("__scrape_interval__", "soon").starts_with("__scrape_interval__ must"));
    assert!(with("__scheme__", "file").starts_with("__scheme__ must"));
    assert!(with("__address__", "http://h").starts_with("__address__ must"));
    assert!(with("__address__", "").starts_with("__address__ must"));
    assert_eq!(preview("relabel_configs: [{action: drop}]", &[("__address__", "h")]), "dropped");
}

#[test]
fn sizes_and_limits_are_read_as_in_prometheus() {
    let limits = read_defaults("{body_size_limit: 10MB, sample_limit: 0, label_limit: 7}").settings.limits;
    assert_eq!((limits.body_size_limit.0, limits.sample_limit, limits.label_limit), (10 << 20, usize::MAX, 7));
}

#[test]
fn mistakes_are_reported_by_key() {
    assert_eq!(findings("scrape_interval: 5s, scrape_timeout: 6s"), ["Error scrape_timeout"]);
    assert_eq!(findings("scrape_protocols: [Json]"), ["Error scrape_protocols[0]"]);
    assert_eq!(findings("convert_classic_histograms_to_nhcb: true"), ["Error convert_classic_histograms_to_nhcb"]);
    assert_eq!(findings("scrape_classic_histograms: true"), ["Warning scrape_native_histograms"]);
    assert_eq!(findings("keep_dropped_targets: 5"), ["Notice keep_dropped_targets"]);
}
