//! A certificate authority in the form that cert-manager gives the chart's own.

use anyhow::{Context, ensure};
use rcgen::string::PrintableString;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, DnValue, ExtendedKeyUsagePurpose, IsCa, Issuer,
    KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, PublicKeyData,
};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use x509_parser::extensions::GeneralName;

const AUTHORITY_VALIDITY: Duration = Duration::from_secs(3650 * 24 * 3600);
/// Certificates are valid from this long ago, for nodes whose clocks are behind.
const MAX_CLOCK_SKEW: Duration = Duration::from_secs(300);
/// RFC 5280, `ub-common-name`.
const MAX_COMMON_NAME_CHARS: usize = 64;
/// The start of a P-256 key in PKCS #8 (RFC 5208). The 121 bytes of the key in the SEC 1 format follow.
const PKCS8_P256_HEADER: &[u8] =
    b"\x30\x81\x93\x02\x01\x00\x30\x13\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07\x04\x79";

pub struct ReleaseAuthority {
    /// In PEM format.
    pub certificate: String,
    issuer: Issuer<'static, KeyPair>,
}

impl ReleaseAuthority {
    pub fn create(common_name: &str, now: SystemTime) -> anyhow::Result<ReleaseAuthority> {
        ReleaseAuthority::self_signed(common_name, KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?, now)
    }

    /// Signs the authority's certificate anew if it would expire within `needed_for`.
    pub fn open(certificate: String, key: &str, now: SystemTime, needed_for: Duration) -> anyhow::Result<Self> {
        let facts = CertificateFacts::parse(&certificate).context("tls.crt is not a certificate")?;
        let key = parse_key(key).context("tls.key is not a supported key")?;
        ensure!(facts.public_key == key.subject_public_key_info(), "tls.key is not the key of tls.crt");
        if facts.expires < now + needed_for.min(AUTHORITY_VALIDITY / 2) {
            return ReleaseAuthority::self_signed(&facts.common_name, key, now);
        }
        Ok(ReleaseAuthority { issuer: Issuer::from_ca_cert_pem(&certificate, key)?, certificate })
    }

    fn self_signed(common_name: &str, key: KeyPair, now: SystemTime) -> anyhow::Result<ReleaseAuthority> {
        let mut params = certificate_params(common_name, now, AUTHORITY_VALIDITY)?;
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature, KeyUsagePurpose::KeyCertSign];
        Ok(ReleaseAuthority { certificate: params.self_signed(&key)?.pem(), issuer: Issuer::new(params, key) })
    }

    pub fn key_pem(&self) -> String {
        self.issuer.key().serialize_pem()
    }

    /// Returns a certificate for clients and servers, and its new key, in PEM format.
    pub fn issue(&self, dns_name: &str, now: SystemTime, validity: Duration) -> anyhow::Result<[String; 2]> {
        let mut params = certificate_params(dns_name, now, validity)?;
        params.subject_alt_names = vec![rcgen::SanType::DnsName(dns_name.try_into()?)];
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
        Ok([params.signed_by(&key, &self.issuer)?.pem(), key.serialize_pem()])
    }
}

pub struct CertificateFacts {
    pub expires: SystemTime,
    pub dns_names: Vec<String>,
    common_name: String,
    public_key: Vec<u8>,
}

impl CertificateFacts {
    /// Reads the first certificate of a PEM file.
    pub fn parse(pem: &str) -> Option<CertificateFacts> {
        let der = CertificateDer::from_pem_slice(pem.as_bytes()).ok()?;
        let (_, certificate) = x509_parser::parse_x509_certificate(&der).ok()?;
        let names = certificate.subject_alternative_name().ok()?;
        let dns_name = |name: &GeneralName<'_>| match name {
            GeneralName::DNSName(name) => Some((*name).to_owned()),
            _ => None,
        };
        let common_name = certificate.subject().iter_common_name().find_map(|name| name.as_str().ok());
        Some(CertificateFacts {
            expires: UNIX_EPOCH + Duration::from_secs(certificate.validity().not_after.timestamp().try_into().ok()?),
            dns_names: names.iter().flat_map(|names| &names.value.general_names).filter_map(dns_name).collect(),
            common_name: common_name.unwrap_or_default().to_owned(),
            public_key: certificate.public_key().raw.to_vec(),
        })
    }
}

/// cert-manager writes keys in the SEC 1 format, and rcgen reads only PKCS #8.
fn parse_key(pem: &str) -> Option<KeyPair> {
    match PrivateKeyDer::from_pem_slice(pem.as_bytes()).ok()? {
        PrivateKeyDer::Sec1(key) => KeyPair::try_from([PKCS8_P256_HEADER, key.secret_sec1_der()].concat()).ok(),
        key => KeyPair::try_from(&key).ok(),
    }
}

fn certificate_params(common_name: &str, now: SystemTime, validity: Duration) -> anyhow::Result<CertificateParams> {
    let common_name: String = common_name.chars().take(MAX_COMMON_NAME_CHARS).collect();
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    // Members compare the names of issuers as bytes, and cert-manager writes them as a PrintableString.
    let common_name = DnValue::PrintableString(PrintableString::try_from(common_name)?);
    params.distinguished_name.push(DnType::CommonName, common_name);
    let now = rcgen::date_time_ymd(1970, 1, 1) + now.duration_since(UNIX_EPOCH)?;
    params.not_before = now - MAX_CLOCK_SKEW;
    params.not_after = now + validity;
    Ok(params)
}
