//! A certificate authority for development, and for clusters without another one.

use crate::certificate_files::read_file;
use crate::dns_pattern;
use crate::error::IdentityError;
use crate::peer::{self, PeerIdentity};
use model::Role;
use rcgen::string::Ia5String;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose,
    PKCS_ECDSA_P256_SHA256, PublicKeyData, SanType,
};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::net::IpAddr;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::time::Duration;
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::GeneralName;

const CERTIFICATE: &str = "ca.crt";
const KEY: &str = "ca.key";
/// Invalid as a member name, because the member's files would have the names of the authority's files.
const RESERVED_NAME: &str = "ca";
const SECRET_MODE: u32 = 0o600;
const PUBLIC_MODE: u32 = 0o644;

const DAY: Duration = Duration::from_secs(24 * 3600);
/// The validity of an authority, and the maximum validity of a certificate, in days.
const MAX_DAYS: u32 = 3650;
/// Certificates are valid from this long ago, for members whose clocks are behind.
const MAX_CLOCK_SKEW: Duration = Duration::from_secs(300);

/// Issues certificates for the members of one cluster.
#[derive(Debug)]
pub struct CertificateAuthority {
    cluster: String,
    issuer: Issuer<'static, KeyPair>,
}

/// A new certificate and its key in PEM format. Does not implement `Debug`, because it contains the key.
pub struct IssuedCertificate {
    pub name: String,
    pub certificate: String,
    pub key: String,
}

impl CertificateAuthority {
    /// Creates an authority for a cluster, and writes `ca.crt` and `ca.key` (mode 0600) to `dir`. Creates `dir` if
    /// necessary. Fails if one of the files exists.
    pub fn init(dir: &Path, cluster: &str) -> Result<CertificateAuthority, IdentityError> {
        peer::check_name("cluster", cluster)?;
        let mut params = certificate_params(&format!("{cluster} authority"), &format!("spiffe://{cluster}"), MAX_DAYS)?;
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        let key = new_key()?;
        let certificate = params.self_signed(&key).map_err(IdentityError::make("certificate"))?.pem();

        fs::create_dir_all(dir).map_err(IdentityError::io("make", dir))?;
        let [certificate_path, key_path] = [CERTIFICATE, KEY].map(|name| dir.join(name));
        for path in [&certificate_path, &key_path] {
            if path.exists() {
                return Err(IdentityError::Exists { path: path.clone() });
            }
        }
        create_file(&key_path, &key.serialize_pem(), SECRET_MODE)?;
        create_file(&certificate_path, &certificate, PUBLIC_MODE)?;
        Ok(CertificateAuthority { cluster: cluster.to_owned(), issuer: Issuer::new(params, key) })
    }

    /// Opens the authority that `init` created.
    pub fn open(dir: &Path) -> Result<CertificateAuthority, IdentityError> {
        let [certificate_path, key_path] = [CERTIFICATE, KEY].map(|name| dir.join(name));
        let text = |path: &Path| {
            let bytes = read_file(path).map_err(IdentityError::io("read", path))?;
            String::from_utf8(bytes).map_err(|_| IdentityError::content(path, "is not PEM"))
        };
        let certificate = CertificateDer::from_pem_slice(text(&certificate_path)?.as_bytes())
            .map_err(|_| IdentityError::content(&certificate_path, "holds no certificate in PEM"))?;
        let key = KeyPair::from_pem(&text(&key_path)?)
            .map_err(|_| IdentityError::content(&key_path, "holds no private key in PEM"))?;
        let parsed = peer::parse_certificate(&certificate).filter(|parsed| parsed.is_ca());
        let parsed = parsed
            .ok_or_else(|| IdentityError::content(&certificate_path, "is not the certificate of an authority"))?;
        if parsed.public_key().raw != key.subject_public_key_info() {
            return Err(IdentityError::Mismatch { certificate: certificate_path, key: key_path });
        }
        let cluster = authority_cluster(&parsed).ok_or_else(|| {
            IdentityError::content(&certificate_path, "names no cluster: it is not one that `init` made")
        })?;
        let issuer = Issuer::from_ca_cert_der(&certificate, key).map_err(IdentityError::make("authority"))?;
        Ok(CertificateAuthority { cluster, issuer })
    }

    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    /// Issues a certificate that is valid from now for `days`. `hosts` are additional DNS names and IP addresses, for
    /// programs that check them; members do not.
    pub fn issue(
        &self,
        role: Role,
        name: &str,
        days: u32,
        hosts: &[String],
    ) -> Result<IssuedCertificate, IdentityError> {
        peer::check_name("member", name)?;
        if name == RESERVED_NAME {
            return Err(IdentityError::Reserved);
        }
        if !(1..=MAX_DAYS).contains(&days) {
            return Err(IdentityError::Days { days, limit: MAX_DAYS });
        }
        let member = PeerIdentity { cluster: self.cluster.clone(), role, name: name.to_owned() };
        let mut params = certificate_params(name, &member.to_string(), days)?;
        for host in hosts {
            params.subject_alt_names.push(parse_host(host)?);
        }
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        params.use_authority_key_identifier_extension = true;
        let key = new_key()?;
        let certificate = params.signed_by(&key, &self.issuer).map_err(IdentityError::make("certificate"))?;
        Ok(IssuedCertificate { name: member.name, certificate: certificate.pem(), key: key.serialize_pem() })
    }
}

impl IssuedCertificate {
    /// Writes `NAME.crt` and `NAME.key` (mode 0600) to `dir`, and replaces existing files. Each file is replaced
    /// atomically. A member that reads between the two replacements tries again at its next check.
    pub fn write(&self, dir: &Path) -> Result<(), IdentityError> {
        fs::create_dir_all(dir).map_err(IdentityError::io("make", dir))?;
        replace_file(dir, &format!("{}.key", self.name), &self.key, SECRET_MODE)?;
        replace_file(dir, &format!("{}.crt", self.name), &self.certificate, PUBLIC_MODE)
    }
}

/// The cluster of an authority, from its URI `spiffe://CLUSTER`.
fn authority_cluster(authority: &X509Certificate<'_>) -> Option<String> {
    let names = authority.subject_alternative_name().ok()??;
    let uris = names.value.general_names.iter().filter_map(|name| match name {
        GeneralName::URI(uri) => uri.strip_prefix("spiffe://"),
        _ => None,
    });
    uris.map(str::to_owned).find(|name| peer::check_name("cluster", name).is_ok())
}

fn new_key() -> Result<KeyPair, IdentityError> {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).map_err(IdentityError::make("key"))
}

/// The parameters of a certificate with this subject and URI, valid from now.
fn certificate_params(subject: &str, uri: &str, days: u32) -> Result<CertificateParams, IdentityError> {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, subject);
    params.subject_alt_names =
        vec![SanType::URI(Ia5String::try_from(uri).map_err(IdentityError::make("certificate"))?)];
    let now = model::clock::unix_time();
    let epoch = rcgen::date_time_ymd(1970, 1, 1);
    params.not_before = epoch + now.saturating_sub(MAX_CLOCK_SKEW);
    params.not_after = epoch + now + DAY * days;
    Ok(params)
}

fn parse_host(host: &str) -> Result<SanType, IdentityError> {
    if let Ok(address) = host.parse::<IpAddr>() {
        return Ok(SanType::IpAddress(address));
    }
    let name = Ia5String::try_from(host).ok().filter(|_| dns_pattern::is_name(host));
    name.map(SanType::DnsName).ok_or_else(|| IdentityError::Host { text: host.to_owned() })
}

/// Creates a new file and syncs it.
fn create_file(path: &Path, text: &str, mode: u32) -> Result<(), IdentityError> {
    let write = || {
        let mut file = OpenOptions::new().write(true).create_new(true).mode(mode).open(path)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()
    };
    write().map_err(|source| match source.kind() {
        io::ErrorKind::AlreadyExists => IdentityError::Exists { path: path.to_owned() },
        _ => IdentityError::Io { action: "write", path: path.to_owned(), source },
    })
}

/// Replaces a file atomically.
fn replace_file(dir: &Path, name: &str, text: &str, mode: u32) -> Result<(), IdentityError> {
    let path = dir.join(name);
    let new = dir.join(format!("{name}.new"));
    // A previous run may have left the temporary file.
    match fs::remove_file(&new) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(IdentityError::io("remove", &new)(error)),
        _ => {}
    }
    create_file(&new, text, mode)?;
    fs::rename(&new, &path).map_err(IdentityError::io("replace", &path))?;
    File::open(dir).and_then(|dir| dir.sync_all()).map_err(IdentityError::io("sync", dir))
}
