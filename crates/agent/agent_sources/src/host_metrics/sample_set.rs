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

    /// Adds a series of another program. As in a scrape, its own `job` becomes `exported_job`.
    pub fn add_exposed(&mut self, labels: &Labels, value: f64) {
        let mut all = LabelsBuilder::from(labels);
        for (name, target_value) in &self.target_labels {
            let mut free_name = name.to_owned();
            while labels.get(&free_name).is_some() {
                free_name.insert_str(0, "exported_");
            }
            all.set(free_name, labels.value(name)).set(name, target_value);
        }
        self.samples.push((all.build(), value));
    }

    pub fn count(&self) -> usize {
        self.samples.len()
    }

    pub fn into_samples(self) -> impl Iterator<Item = (Labels, f64)> {
        self.samples.into_iter()
    }
}
