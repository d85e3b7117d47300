//! Generates the streams of a log corpus.

use super::services::{CorpusService, SERVICES};
use sample_data::random::CorpusRng;

/// The classes of status codes, and their fractions of all requests.
const STATUS_CLASSES: [(u64, f64); 4] = [(2, 0.86), (3, 0.07), (4, 0.065), (5, 0.005)];
/// Lines of an application for each request.
const APP_LINES_PER_REQUEST: f64 = 1.1;

/// A stream and the kind of its lines.
#[derive(Debug)]
pub struct CorpusStream {
    /// The labels as in a push: `{name="value", …}`.
    pub labels: String,
    pub pod: String,
    /// The index of its service in [`SERVICES`].
    pub service: usize,
    /// The class of status codes of an access log, 2 for 2xx. `None` for the log of an application.
    pub status_class: Option<u64>,
}

/// All streams, with the probabilities of their lines.
#[derive(Debug, Default)]
pub struct CorpusStreams {
    pub streams: Vec<CorpusStream>,
    /// For each stream, the sum of the weights up to and including its own.
    weight_sums: Vec<f64>,
}

impl CorpusStreams {
    pub fn new(rng: &mut CorpusRng) -> CorpusStreams {
        let mut traefik_pods = || [rng.pod_name("traefik"), rng.pod_name("traefik")];
        let pypi_pods = traefik_pods();
        let psf_pods = traefik_pods();
        let mut streams = CorpusStreams::default();
        for (index, service) in SERVICES.iter().enumerate() {
            if !service.host.is_empty() {
                let pods = if service.cluster == "psf" { &psf_pods } else { &pypi_pods };
                pods.iter().for_each(|pod| streams.add_access_logs(index, pod));
            }
            for _ in 0..service.pods {
                streams.add_app_log(index, rng.pod_name(service.name));
            }
        }
        streams
    }

    /// Returns the index of a random stream.
    pub fn pick_index(&self, rng: &mut CorpusRng) -> usize {
        let last = self.weight_sums.len() - 1;
        let drawn = rng.next_fraction() * self.weight_sums[last];
        self.weight_sums.partition_point(|sum| *sum < drawn).min(last)
    }

    /// Adds a stream for each class of status codes that an instance of Traefik logs for a service.
    fn add_access_logs(&mut self, index: usize, pod: &str) {
        let CorpusService { cluster, namespace, name, weight, .. } = SERVICES[index];
        for (class, fraction) in STATUS_CLASSES {
            let labels = format!(
                "{{cluster=\"{cluster}\", namespace=\"{namespace}\", service_name=\"{name}\", pod=\"{pod}\", \
                 app=\"traefik\", status=\"{class}xx\"}}"
            );
            let stream = CorpusStream { labels, pod: pod.to_owned(), service: index, status_class: Some(class) };
            self.add(stream, weight / 2.0 * fraction);
        }
    }

    fn add_app_log(&mut self, index: usize, pod: String) {
        let CorpusService { cluster, namespace, name, weight, pods, format, .. } = SERVICES[index];
        let labels = format!(
            "{{cluster=\"{cluster}\", namespace=\"{namespace}\", service_name=\"{name}\", pod=\"{pod}\", app=\"{}\"}}",
            format.label()
        );
        let stream = CorpusStream { labels, pod, service: index, status_class: None };
        self.add(stream, weight * APP_LINES_PER_REQUEST / pods as f64);
    }

    fn add(&mut self, stream: CorpusStream, weight: f64) {
        self.streams.push(stream);
        self.weight_sums.push(self.weight_sums.last().copied().unwrap_or(0.0) + weight);
    }
}
