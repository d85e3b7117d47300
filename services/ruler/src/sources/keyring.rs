//! Encrypts and decrypts the notification configurations and subscriptions of tenants.
//!
//! The payload of format 1 is Base64 of a random salt, the text encrypted with AES-256-GCM, and its tag. HKDF-SHA256
//! derives a key for each text from the salt and the operator's key, so no number of saves wears that key out. The tag
//! covers the tenant: a text that is copied to another tenant does not decrypt.

use crate::error::RulerError;
use crate::files;
use crate::settings::NotificationSettings;
use base64::prelude::{BASE64_STANDARD, Engine};
use control::alerting_store::DocumentEnvelope;
use model::TenantId;
use ring_crypto::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce};
use ring_crypto::error::Unspecified;
use ring_crypto::rand::{SecureRandom, SystemRandom};
use ring_crypto::{hkdf, hmac};
use std::sync::Arc;

const FORMAT: &str = "1";
const KEY_BYTES: usize = 32;
const KEY_ID_BYTES: usize = 8;
const SALT_BYTES: usize = 32;
/// A derived key encrypts only one text.
const NONCE: [u8; NONCE_LEN] = [0; NONCE_LEN];

/// The operator's keys, the newest first. Empty without encryption.
#[derive(Default)]
pub struct ConfigKeyring {
    keys: Vec<ConfigKey>,
}

pub struct ConfigKey {
    /// Derived from the secret, and not secret itself.
    pub id: String,
    secret: [u8; KEY_BYTES],
}

impl ConfigKeyring {
    /// Errors never quote a key.
    pub fn read(settings: &NotificationSettings) -> Result<ConfigKeyring, RulerError> {
        let file = &settings.encryption_key_file;
        let text = &settings.encryption_key.0;
        let (name, keyring) = match (file.as_os_str().is_empty(), text.is_empty()) {
            (true, true) => return Ok(ConfigKeyring::default()),
            (true, false) => ("encryption_key", ConfigKeyring::parse(text)),
            (false, true) => {
                ("encryption_key_file", files::read_text(file).and_then(|text| ConfigKeyring::parse(&text)))
            }
            (false, false) => ("encryption_key", Err("encryption_key_file is set too; set only one of them".into())),
        };
        keyring.map_err(|why| RulerError::File { place: format!("ruler.notifications.{name}"), why })
    }

    /// Takes keys that are separated by commas or white space. `#` begins a comment.
    pub(crate) fn parse(text: &str) -> Result<ConfigKeyring, String> {
        const ADVICE: &str = "make one with `openssl rand -base64 32`";
        let lines = text.lines().filter_map(|line| line.split('#').next());
        let words = lines.flat_map(str::split_whitespace).flat_map(|word| word.split(','));
        let mut keys = Vec::new();
        for word in words.filter(|word| !word.is_empty()) {
            let invalid = || format!("key number {} is not {KEY_BYTES} bytes in Base64; {ADVICE}", keys.len() + 1);
            let key = ConfigKey::parse(word).ok_or_else(invalid)?;
            keys.push(key);
        }
        if keys.is_empty() { Err(format!("it has no key; {ADVICE}")) } else { Ok(ConfigKeyring { keys }) }
    }

    pub fn newest(&self) -> Option<&ConfigKey> {
        self.keys.first()
    }

    pub fn find(&self, id: &str) -> Option<&ConfigKey> {
        self.keys.iter().find(|key| key.id == id)
    }

    /// Returns the plain form of a stored configuration, which need not be encrypted.
    pub fn decrypt(&self, tenant: &TenantId, stored: &str) -> Result<Arc<str>, RulerError> {
        let Some(DocumentEnvelope { format, key_id, payload }) = DocumentEnvelope::parse(stored) else {
            return Ok(stored.into());
        };
        let text = match self.find(key_id) {
            _ if format != FORMAT => Err(format!("this release does not know its format {format:.8}")),
            None => Err(format!("the ruler does not have the key {key_id:.16}")),
            Some(key) => key.open(tenant, payload).ok_or_else(|| "it is damaged, or belongs to another tenant".into()),
        };
        text.map_err(RulerError::Undecryptable)
    }
}

impl ConfigKey {
    fn parse(text: &str) -> Option<ConfigKey> {
        let secret: [u8; KEY_BYTES] = BASE64_STANDARD.decode(text).ok()?.try_into().ok()?;
        let digest = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &secret), b"ouro key id");
        Some(ConfigKey { id: hex::encode(&digest.as_ref()[..KEY_ID_BYTES]), secret })
    }

    /// Returns the text to store, which is different each time.
    pub fn encrypt(&self, tenant: &TenantId, text: &str) -> Result<Arc<str>, RulerError> {
        let failed = |_| RulerError::Unavailable("the system gives no random numbers for encryption".into());
        let payload = self.seal(tenant, text).map_err(failed)?;
        Ok(DocumentEnvelope { format: FORMAT, key_id: &self.id, payload: &payload }.to_string().into())
    }

    fn seal(&self, tenant: &TenantId, text: &str) -> Result<String, Unspecified> {
        let mut salt = [0; SALT_BYTES];
        SystemRandom::new().fill(&mut salt)?;
        let mut sealed = text.as_bytes().to_vec();
        let nonce = Nonce::assume_unique_for_key(NONCE);
        self.derive(&salt)?.seal_in_place_append_tag(nonce, associated_data(tenant), &mut sealed)?;
        Ok(BASE64_STANDARD.encode([salt.as_slice(), &sealed].concat()))
    }

    fn open(&self, tenant: &TenantId, payload: &str) -> Option<Arc<str>> {
        let mut bytes = BASE64_STANDARD.decode(payload).ok()?;
        let (salt, sealed) = bytes.split_at_mut_checked(SALT_BYTES)?;
        let nonce = Nonce::assume_unique_for_key(NONCE);
        let text = self.derive(salt).ok()?.open_in_place(nonce, associated_data(tenant), sealed).ok()?;
        str::from_utf8(text).ok().map(Arc::from)
    }

    fn derive(&self, salt: &[u8]) -> Result<LessSafeKey, Unspecified> {
        let extracted = hkdf::Salt::new(hkdf::HKDF_SHA256, salt).extract(&self.secret);
        Ok(LessSafeKey::new(extracted.expand(&[b"ouro document 1"], &AES_256_GCM)?.into()))
    }
}

fn associated_data(tenant: &TenantId) -> Aad<String> {
    Aad::from(format!("notification_config:{}", tenant.as_str()))
}

#[cfg(test)]
pub(super) mod tests;
