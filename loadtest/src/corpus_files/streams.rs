//! Generates the streams of a log corpus.
//!
//! A load test draws its streams at random. A corpus has each class of status codes for each service, so that the
//! queries of a benchmark select lines with any seed.

use crate::logs::StreamContent;
use crate::logs::words::{SERVICES, ServiceProfile};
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
    pub service: &'static ServiceProfile,
    pub content: StreamContent,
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
        for service in SERVICES {
            for pod in if service.cluster == "psf" { &psf_pods } else { &pypi_pods } {
                streams.add_access_logs(service, pod);
            }
            streams.add_app_logs(service, rng);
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
    fn add_access_logs(&mut self, service: &'static ServiceProfile, pod: &str) {
        let ServiceProfile { cluster, namespace, name, corpus_percent, .. } = *service;
        for (class, fraction) in STATUS_CLASSES {
            let labels = format!(
                "{{cluster=\"{cluster}\", namespace=\"{namespace}\", service_name=\"{name}\", pod=\"{pod}\", \
                 app=\"traefik\", status=\"{class}xx\"}}"
            );
            let stream = CorpusStream { labels, service, content: StreamContent::Access { class } };
            self.add(stream, f64::from(corpus_percent) / 2.0 * fraction);
        }
    }

    /// Adds a stream for each pod of a service. Busy services have more pods.
    fn add_app_logs(&mut self, service: &'static ServiceProfile, rng: &mut CorpusRng) {
        let ServiceProfile { cluster, namespace, name, corpus_percent, framework, .. } = *service;
        let pods = 3 + corpus_percent / 2;
        for _ in 0..pods {
            let pod = rng.pod_name(name);
            let labels = format!(
                "{{cluster=\"{cluster}\", namespace=\"{namespace}\", service_name=\"{name}\", pod=\"{pod}\", app=\"{name}\"}}"
            );
            let stream = CorpusStream { labels, service, content: StreamContent::App(framework) };
            self.add(stream, f64::from(corpus_percent) * APP_LINES_PER_REQUEST / f64::from(pods));
        }
    }

    fn add(&mut self, stream: CorpusStream, weight: f64) {
        self.streams.push(stream);
        self.weight_sums.push(self.weight_sums.last().copied().unwrap_or(0.0) + weight);
    }
}
