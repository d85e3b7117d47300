//! Services, dashboards, rules and the status page come from the files in `projects/`.

use crate::client::ADMINISTRATOR;
use crate::traffic::downloads::DOWNLOAD_CONTAINER;
use client::http::ApiClient;
use http::{HeaderMap, HeaderName, HeaderValue};
use std::path::Path;

macro_rules! embed {
    ($($name:literal),*) => {
        [$(($name, include_str!(concat!("../../projects/", $name)))),*]
    };
}

const FILES: [(&str, &str); 7] = embed!(
    "_alerts.yaml",
    "_project.yaml",
    "sites.json",
    "meetups.yaml",
    "packages.yaml",
    "platform.yaml",
    "website.yaml"
);
const DOWNLOAD_RULES: &str = include_str!("../../../../../deploy/rules/pypi-downloads.yaml");

/// Writes the files into `folder`, where a visitor can edit them and apply them again.
pub async fn apply_projects(url: &str, folder: &Path) -> anyhow::Result<()> {
    std::fs::create_dir(folder)?;
    for (name, text) in FILES {
        std::fs::write(folder.join(name), text)?;
    }
    let rules = DOWNLOAD_RULES.replace(r#"service_name="downloads""#, &format!(r#"container="{DOWNLOAD_CONTAINER}""#));
    std::fs::write(folder.join("_downloads.yaml"), format!("namespace: statistics\n{rules}"))?;

    // No proxy and no token of the environment may apply to the demo's server.
    let tenant = (HeaderName::from_static("x-scope-orgid"), HeaderValue::from_static(ADMINISTRATOR));
    let http = outbound::client_builder().no_proxy().default_headers(HeaderMap::from_iter([tenant])).build()?;
    project_files::apply_quietly(&ApiClient::from_parts(http, url.to_owned()), folder).await
}
