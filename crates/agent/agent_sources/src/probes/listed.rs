//! The section `probes`: targets that the operator lists.

use super::pool::ProbePool;
use super::target::{DialogStep, HttpCheck, ProbeCheck, ProbeTarget, ProbeTiming, TcpCheck};
use agent_core::config::ConfigValue;
use agent_core::context::SourceContext;
use model::{GoRegex, Labels};
use reqwest::Method;
use url::Url;

const EXPECTED_TARGET: &str = "expected http://HOST/PATH, https://HOST/PATH, tcp://HOST:PORT or tls://HOST:PORT";

#[derive(Debug)]
pub struct ListedProbes {
    pub(super) targets: Vec<ProbeTarget>,
    sends_up: bool,
}

impl ListedProbes {
    pub fn read(list: &ConfigValue<'_>) -> ListedProbes {
        let mut probes = ListedProbes { targets: Vec::new(), sends_up: false };
        for job in list.items() {
            probes.read_job(&job);
        }
        probes
    }

    /// Adds the series `up`, which a scrape of the blackbox exporter has.
    pub fn with_up(self) -> ListedProbes {
        ListedProbes { sends_up: true, ..self }
    }

    pub fn start(self, context: &SourceContext) {
        let mut pool = ProbePool::new(context);
        pool.sends_up = self.sends_up;
        context.node.spawn_until_stop("probes", async move {
            pool.update(self.targets);
            std::future::pending().await
        });
    }

    fn read_job(&mut self, job: &ConfigValue<'_>) {
        let job_labels = read_labels(job);
        let tenant = job.get("tenant").tenant();
        let timing = ProbeTiming::read(job);
        let connection = job.connection();
        let method = job.get("method").parse().unwrap_or(Method::GET);
        // With other methods, a server may take the mark for a value to store.
        let only_reads = method == Method::GET || method == Method::HEAD;
        let marks_requests = job.get("mark_requests").boolean().unwrap_or(only_reads);
        let valid_statuses = read_statuses(&job.get("valid_status_codes"));
        let patterns = job.get("fail_if_body_not_matches_regexp").items();
        let body_patterns: Vec<_> = patterns.iter().filter_map(|item| item.convert(GoRegex::new)).collect();
        let dialog = read_dialog(&job.get("query_response"));

        let items = job.get("targets").items();
        if items.is_empty() {
            job.error("a probe needs `targets`, such as [https://example.org/]");
        }
        for item in items {
            let Some(url) = item.convert(parse_target) else { continue };
            let labels =
                job_labels.with("instance", job.get("instance").non_empty_text().or(item.text()).unwrap_or_default());
            if self.targets.iter().any(|known| known.labels == labels && known.tenant == tenant) {
                item.error("this target is listed twice; give one of them another job_name");
            }

            let check = match url.scheme() {
                "http" | "https" => ProbeCheck::Http(Box::new(HttpCheck {
                    url,
                    method: method.clone(),
                    marks_requests,
                    connection: connection.clone(),
                    valid_statuses: valid_statuses.clone(),
                    body_patterns: body_patterns.clone(),
                    allowed_networks: None,
                })),
                _ => ProbeCheck::Tcp(Box::new(TcpCheck::for_url(&url, connection.tls.clone(), dialog.clone()))),
            };
            self.targets.push(ProbeTarget { tenant: tenant.clone(), labels, timing, check });
        }
    }
}

fn parse_target(text: &str) -> Result<Url, &'static str> {
    let url = Url::parse(text).map_err(|_| EXPECTED_TARGET)?;
    if !url.username().is_empty() || url.password().is_some() {
        return Err("the target becomes the label `instance`; put its credentials into basic_auth");
    }
    match url.scheme() {
        "http" | "https" => Ok(url),
        "tcp" | "tls" if url.port().is_some() && url.path().is_empty() => Ok(url),
        _ => Err(EXPECTED_TARGET),
    }
}

fn read_labels(job: &ConfigValue<'_>) -> Labels {
    for (name, value) in job.get("labels").entries() {
        if !wire::loki::is_label_name(name) || name.starts_with("__") {
            value.error("the name of a label has letters, digits and `_`, and does not begin with a digit or `__`");
        }
    }
    job.get("labels").labels().with("job", job.get("job_name").non_empty_text().unwrap_or("probes"))
}

fn read_statuses(list: &ConfigValue<'_>) -> Vec<u16> {
    let mut statuses = Vec::new();
    for item in list.items() {
        match item.parse() {
            Some(status @ 100..600) => statuses.push(status),
            Some(_) => item.error("expected a status from 100 to 599"),
            None => {}
        }
    }
    if statuses.is_empty() { (200..300).collect() } else { statuses }
}

fn read_dialog(list: &ConfigValue<'_>) -> Vec<DialogStep> {
    let mut steps = Vec::new();
    for item in list.items() {
        if let Some(pattern) = item.get("expect").convert(GoRegex::new) {
            steps.push(DialogStep::Expect(pattern));
        }
        if let Some(text) = item.get("send").non_empty_text() {
            steps.push(DialogStep::Send(format!("{text}\n")));
        }
        if item.get("starttls").boolean() == Some(true) {
            steps.push(DialogStep::StartTls);
        }
    }
    steps
}
