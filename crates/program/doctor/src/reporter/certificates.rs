//! Reads when the certificates of this process end.

use super::ReportSources;
use crate::facts::{CertificateExpiry, CertificateUse};
use identity::OwnIdentity;
use std::path::Path;
use telemetry::Exposition;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::ParsedExtension;
use x509_parser::pem::Pem;

/// The parts of a certificate that say who issued it, and until when.
struct CertificateSummary {
    subject: Vec<u8>,
    issuer: Vec<u8>,
    key_id: Option<Vec<u8>>,
    issuer_key_id: Option<Vec<u8>>,
    /// Unix seconds.
    end: i64,
}

/// Leaves out the files that cannot be read. `check_files` reports those.
pub fn read_expiries(sources: &ReportSources, exposition: &Exposition) -> Vec<CertificateExpiry> {
    let mut ends = Vec::new();
    if sources.member.is_some() {
        // The file may have a certificate that the member has refused.
        let loaded = exposition.metrics().iter().find(|metric| metric.name == "ouro_tls_expires_seconds");
        ends.push((CertificateUse::Member, loaded.map(|metric| metric.value as i64)));
        let tls = &sources.member_tls;
        ends.push((CertificateUse::Authority, authority_end(&read_file(&tls.certificate), &read_file(&tls.ca))));
    }
    if let Some(path) = &sources.http_tls.certificate {
        ends.push((CertificateUse::Https, read_file(path).iter().map(|certificate| certificate.end).min()));
    }
    let now = model::clock::unix_millis() / 1000;
    let expiry =
        |(used_for, end): (_, Option<i64>)| Some(CertificateExpiry { used_for, remaining_seconds: end? - now });
    ends.into_iter().filter_map(expiry).collect()
}

/// Returns the errors with which the process would fail to start now.
pub fn check_files(sources: &ReportSources) -> Vec<String> {
    let member_error = sources.member.as_ref().and_then(|pages| {
        let opened = OwnIdentity::open(&sources.member_tls, pages.mesh.cluster(), pages.mesh.me().role);
        opened.err().map(|error| format!("{:#}", anyhow::Error::from(error)))
    });
    member_error.into_iter().chain(sources.http_tls.check_files().err().map(|error| error.text)).collect()
}

/// The first end among the intermediate certificates of `chain` and the trusted authority above them. Other trusted
/// authorities do not count: one of them is being replaced, or will replace this one.
fn authority_end(chain: &[CertificateSummary], trusted: &[CertificateSummary]) -> Option<i64> {
    let last = chain.last()?;
    let root_end = trusted.iter().filter(|root| root.has_issued(last)).map(|root| root.end).max();
    chain.iter().skip(1).map(|intermediate| intermediate.end).chain(root_end).min()
}

fn read_file(path: &Path) -> Vec<CertificateSummary> {
    parse_certificates(&std::fs::read(path).unwrap_or_default())
}

fn parse_certificates(pem: &[u8]) -> Vec<CertificateSummary> {
    let sections = Pem::iter_from_buffer(pem).map_while(Result::ok);
    sections.filter_map(|section| Some(CertificateSummary::new(&section.parse_x509().ok()?))).collect()
}

impl CertificateSummary {
    fn new(certificate: &X509Certificate<'_>) -> CertificateSummary {
        let mut key_id = None;
        let mut issuer_key_id = None;
        for extension in certificate.extensions() {
            match extension.parsed_extension() {
                ParsedExtension::SubjectKeyIdentifier(id) => key_id = Some(id.0.to_vec()),
                ParsedExtension::AuthorityKeyIdentifier(issuer) => {
                    issuer_key_id = issuer.key_identifier.as_ref().map(|id| id.0.to_vec());
                }
                _ => {}
            }
        }
        CertificateSummary {
            subject: certificate.subject().as_raw().to_vec(),
            issuer: certificate.issuer().as_raw().to_vec(),
            key_id,
            issuer_key_id,
            end: certificate.validity().not_after.timestamp(),
        }
    }

    fn has_issued(&self, other: &CertificateSummary) -> bool {
        let ids = self.key_id.as_ref().zip(other.issuer_key_id.as_ref());
        self.subject == other.issuer && ids.is_none_or(|(own, named)| own == named)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, date_time_ymd};

    type TestIssuer = CertifiedIssuer<'static, KeyPair>;

    fn issue(name: &str, end_year: i32, issuer: Option<&TestIssuer>) -> TestIssuer {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.use_authority_key_identifier_extension = true;
        params.not_after = date_time_ymd(end_year, 1, 1);
        let key = KeyPair::generate().unwrap();
        match issuer {
            Some(issuer) => CertifiedIssuer::signed_by(params, key, issuer).unwrap(),
            None => CertifiedIssuer::self_signed(params, key).unwrap(),
        }
    }

    fn parse(all: &[&TestIssuer]) -> Vec<CertificateSummary> {
        parse_certificates(all.iter().map(|one| one.pem()).collect::<String>().as_bytes())
    }

    #[test]
    fn only_the_authorities_above_a_certificate_count() {
        let old = issue("root", 2030, None);
        let new = issue("root", 2040, None);
        let intermediate = issue("intermediate", 2035, Some(&new));
        for (chain, year) in [
            (parse(&[&issue("member", 2029, Some(&old))]), 2030),
            (parse(&[&issue("member", 2029, Some(&new))]), 2040),
            (parse(&[&issue("member", 2029, Some(&intermediate)), &intermediate]), 2035),
        ] {
            assert_eq!(authority_end(&chain, &parse(&[&old, &new])), Some(date_time_ymd(year, 1, 1).unix_timestamp()));
        }
        assert_eq!(authority_end(&parse_certificates(b"-----BEGIN CERTIFICATE-----\nAA"), &parse(&[&old])), None);
    }
}
