//! The address that a visitor has entered, and what stands for it in limits.

use crate::error::PageError;
use alerting::notifications::is_plain_address;
use control::credentials::SecretHash;
use std::net::IpAddr;
use xxhash_rust::xxh3::xxh3_64;

/// Domains that deliver to the mailboxes of another.
const DOMAIN_ALIASES: [(&str, &str); 7] = [
    ("googlemail.com", "gmail.com"),
    ("me.com", "icloud.com"),
    ("mac.com", "icloud.com"),
    ("pm.me", "proton.me"),
    ("protonmail.com", "proton.me"),
    ("protonmail.ch", "proton.me"),
    ("ya.ru", "yandex.ru"),
];
/// `anything@NAME.fastmail.com` reaches `NAME@fastmail.com`.
const SUBDOMAIN_PROVIDER: &str = "fastmail.com";

/// Refuses names that only the operator's own network knows, such as `root@localhost`.
pub fn parse_address(text: &str) -> Result<&str, PageError> {
    let address = text.trim();
    let ending = address.split_once('@').and_then(|(_, domain)| domain.rsplit_once('.')).map(|(_, ending)| ending);
    if is_plain_address(address) && ending.is_some_and(|ending| ending.starts_with(char::is_alphabetic)) {
        return Ok(address);
    }
    Err(PageError::Invalid("this is not a mail address; write one such as name@example.org".into()))
}

/// Equal for the spellings that reach one mailbox at the large providers. Elsewhere it can be equal for two people, who
/// then only share a limit.
pub fn hash_mailbox(address: &str) -> SecretHash {
    let address = address.to_ascii_lowercase();
    let (mut user, mut domain) = address.split_once('@').unwrap_or_default();
    if let Some((name, SUBDOMAIN_PROVIDER)) = domain.split_once('.') {
        (user, domain) = (name, SUBDOMAIN_PROVIDER);
    }
    if let Some((_, main)) = DOMAIN_ALIASES.iter().find(|(alias, _)| *alias == domain) {
        domain = main;
    }
    let name = user.split(['+', '=']).next().unwrap_or_default().replace(['.', '-', '_'], "");
    SecretHash::of(&format!("{name}@{domain}"))
}

/// So short that it identifies nobody. One IPv6 host usually has a whole /64.
pub fn hash_client(client: IpAddr) -> u16 {
    let network = match client.to_canonical() {
        IpAddr::V4(address) => u64::from(address.to_bits()),
        IpAddr::V6(address) => (address.to_bits() >> 64) as u64,
    };
    xxh3_64(&network.to_le_bytes()) as u16
}
