//! The samples of one round.

use model::labels::METRIC_NAME;
use model::{Labels, LabelsBuilder};

pub struct SampleSet {
    target_labels: Labels,
    samples: Vec<(Labels, f64)>,
}

impl SampleSet {
    pub fn new(target_labels: Labels) -> SampleSet {
        SampleSet { target_labels, samples: Vec::new() }
    }

    pub fn add(&mut self, name: &str, labels: &[(&str, &str)], value: f64) {
        let mut all = LabelsBuilder::from(&self.target_labels);
        all.set(METRIC_NAME, name);
        for (name, value) in labels {
            all.set(*name, *value);
        }
        self.samples.push((all.build(), value));
    }

    /// Adds a decimal number from a file. Skips any other text.
    pub fn add_text(&mut self, name: &str, labels: &[(&str, &str)], text: &str) {
        if let Ok(value) = text.trim().parse() {
            self.add(name, labels, value);
        }
    }

    pub fn count(&self) -> usize {
        self.samples.len()
    }

    pub fn into_samples(self) -> impl Iterator<Item = (Labels, f64)> {
        self.samples.into_iter()
    }
}
