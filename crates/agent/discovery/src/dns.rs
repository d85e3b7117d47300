//! `dns_sd_configs`: targets from DNS records.

mod resolver;

pub(crate) use resolver::DnsResolver;

use crate::meta_labels::{ADDRESS_LABEL, join_host_port};
use crate::polling::{poll_targets, read_refresh_interval};
use crate::target_set::TargetPublisher;
use crate::timing::DiscoveryTiming;
use agent_core::config::ConfigValue;
use hickory_resolver::proto::rr::{Name, RecordType};
use model::{Labels, LabelsBuilder};
use resolver::DnsRecord;
use std::time::Duration;

const DEFAULT_REFRESH_INTERVAL: Duration = Duration::from_secs(30);

/// One entry of `names`.
#[derive(Debug, Clone)]
pub struct DnsDiscovery {
    name: String,
    record_type: RecordType,
    /// Unused for SRV records, which have their own.
    port: u16,
    refresh_interval: Duration,
}

impl DnsDiscovery {
    pub fn read(section: &ConfigValue<'_>) -> Vec<DnsDiscovery> {
        let record_type = section.get("type").convert(parse_record_type).unwrap_or(RecordType::SRV);
        let port = section.get("port");
        if record_type != RecordType::SRV && !port.is_set() {
            port.error("a port is required, except for the type SRV");
        }
        let port = port.parse().unwrap_or(0);
        let refresh_interval = read_refresh_interval(section).unwrap_or(DEFAULT_REFRESH_INTERVAL);
        let names = section.get("names");
        if !names.is_set() {
            names.error("a list of names is required");
        }
        let read_name = |item: &ConfigValue<'_>| {
            let name = item.required_text()?.to_owned();
            item.convert(|name| Name::from_ascii(name).map_err(|_| "this is not a DNS name"))?;
            Some(DnsDiscovery { name, record_type, port, refresh_interval })
        };
        names.items().iter().filter_map(read_name).collect()
    }

    pub async fn run(self, publisher: TargetPublisher, timing: DiscoveryTiming) {
        let fetch = || async { self.fetch_targets(&DnsResolver::of_system()?).await };
        poll_targets(publisher, &format!("dns:{}", self.name), self.refresh_interval, timing, fetch).await;
    }

    pub(crate) async fn fetch_targets(&self, resolver: &DnsResolver) -> Result<Vec<Labels>, String> {
        let records = resolver.look_up(&self.name, self.record_type).await?;
        Ok(records.iter().map(|record| self.target_of(record)).collect())
    }

    fn target_of(&self, record: &DnsRecord) -> Labels {
        let mut labels = LabelsBuilder::default();
        labels.set("__meta_dns_name", &self.name);
        labels.set(ADDRESS_LABEL, join_host_port(&record.host, record.port.unwrap_or(self.port)));
        let absolute_host = format!("{}.", record.host);
        match self.record_type {
            RecordType::SRV => labels.set("__meta_dns_srv_record_target", absolute_host),
            RecordType::MX => labels.set("__meta_dns_mx_record_target", absolute_host),
            RecordType::NS => labels.set("__meta_dns_ns_record_target", absolute_host),
            _ => &mut labels,
        };
        if let Some(port) = record.port {
            labels.set("__meta_dns_srv_record_port", port.to_string());
        }
        labels.build()
    }
}

fn parse_record_type(text: &str) -> Result<RecordType, &'static str> {
    match text.to_ascii_uppercase().as_str() {
        "SRV" => Ok(RecordType::SRV),
        "A" => Ok(RecordType::A),
        "AAAA" => Ok(RecordType::AAAA),
        "MX" => Ok(RecordType::MX),
        "NS" => Ok(RecordType::NS),
        _ => Err("expected SRV, A, AAAA, MX or NS"),
    }
}
