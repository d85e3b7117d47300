//! Finds the application in the label `job`, which OpenTelemetry writes as `namespace/service`.

/// It bounds the size of [`JobNames::pattern`].
pub const MAX_NAMES_WITH_SLASH: usize = 200;
/// Where a scraped target runs in Kubernetes.
pub const NAMESPACE_LABEL: &str = "namespace";

/// Names the part of an application that runs in one namespace.
pub fn qualify_name(namespace: &str, application: &str) -> String {
    format!("{namespace}/{application}")
}

/// The application is the last part of a job, unless the job ends in a service whose own name has a slash, such as
/// `@acme/api`.
pub struct JobNames {
    pub services_with_slash: Vec<String>,
}

impl JobNames {
    pub fn application<'j>(&self, job: &'j str) -> &'j str {
        let mut name = job;
        while let Some((_, rest)) = name.split_once('/')
            && !self.services_with_slash.iter().any(|service| service == name)
        {
            name = rest;
        }
        name
    }

    /// Returns the part of a job before its application.
    pub fn namespace<'j>(&self, job: &'j str) -> Option<&'j str> {
        job[..job.len() - self.application(job).len()].strip_suffix('/')
    }

    /// A regular expression for a job, whose first group is [`Self::application`].
    pub fn pattern(&self) -> String {
        let known: String = self.services_with_slash.iter().map(|service| regex::escape(service) + "|").collect();
        format!("(?:.*?/)??({known}[^/]+)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_known_name_keeps_its_slash() {
        let names = JobNames { services_with_slash: vec!["@acme/api".to_owned(), "a.b/c".to_owned()] };
        let pattern = regex::Regex::new(&format!("^(?:{})$", names.pattern())).expect("a pattern");
        for (job, want) in [
            ("web", "web"),
            ("shop/web", "web"),
            ("eu/shop/web", "web"),
            ("@acme/api", "@acme/api"),
            ("shop/@acme/api", "@acme/api"),
            ("not@acme/api", "api"),
            ("axb/c", "c"),
        ] {
            assert_eq!(names.application(job), want);
            assert_eq!(&pattern.captures(job).expect(job)[1], want);
        }
    }
}
