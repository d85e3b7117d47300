//! The format `ouro_<id>_<secret>` of tokens, session cookies and sign-in links.

use ring_crypto::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};
use std::fmt;

const PREFIX: &str = "ouro_";
const ID_BYTES: usize = 8;
const SECRET_BYTES: usize = 32;

/// A well-formed token. `Debug` shows only its id.
#[derive(Clone, PartialEq, Eq)]
pub struct SecretToken(String);

impl SecretToken {
    pub fn generate() -> SecretToken {
        let (id, secret): ([u8; ID_BYTES], [u8; SECRET_BYTES]) = rand::random();
        SecretToken(format!("{PREFIX}{}_{}", hex::encode(id), hex::encode(secret)))
    }

    pub fn parse(text: &str) -> Option<SecretToken> {
        let (id, secret) = text.strip_prefix(PREFIX)?.split_once('_')?;
        (SecretToken::is_id(id) && is_hex(secret, SECRET_BYTES)).then(|| SecretToken(text.to_owned()))
    }

    /// Whether the text has the form of an [id](Self::id).
    pub fn is_id(text: &str) -> bool {
        is_hex(text, ID_BYTES)
    }

    /// The part that may be logged and listed.
    pub fn id(&self) -> &str {
        &self.0[PREFIX.len()..][..2 * ID_BYTES]
    }

    pub fn hash(&self) -> SecretHash {
        SecretHash::of(&self.0)
    }

    /// The whole text, for its owner.
    pub fn expose(&self) -> &str {
        &self.0
    }
}

fn is_hex(text: &str, bytes: usize) -> bool {
    text.len() == 2 * bytes && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

impl fmt::Debug for SecretToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{PREFIX}{}_…", self.id())
    }
}

/// SHA-256 of a secret. A slow hash would add nothing to 256 random bits. Comparisons need not take constant time,
/// because a known hash does not reveal its secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct SecretHash([u8; 32]);

impl SecretHash {
    pub fn of(text: &str) -> SecretHash {
        let mut hash = [0; 32];
        hash.copy_from_slice(digest(&SHA256, text.as_bytes()).as_ref());
        SecretHash(hash)
    }
}

impl TryFrom<String> for SecretHash {
    /// Does not repeat the text, which may be a token by mistake.
    type Error = &'static str;

    fn try_from(text: String) -> Result<SecretHash, &'static str> {
        hex::FromHex::from_hex(text).map(SecretHash).map_err(|_| "expected a SHA-256 hash of 64 hexadecimal digits")
    }
}

impl From<SecretHash> for String {
    fn from(hash: SecretHash) -> String {
        hex::encode(hash.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_tokens_are_parsed() {
        let token = SecretToken::generate();
        let text = token.expose();
        assert_eq!(SecretToken::parse(text).as_ref(), Some(&token));
        assert_ne!(token.hash(), SecretToken::generate().hash());
        assert!(!format!("{token:?}").contains(&text[text.len() - 16..]));
        let wide = text.replace(token.id(), &"é".repeat(ID_BYTES));
        for bad in ["", "ouro__", &text[1..], &text[..text.len() - 1], &format!("{text}0"), &wide] {
            assert_eq!(SecretToken::parse(bad), None, "{bad}");
        }
    }

    #[test]
    fn hashes_are_those_of_sha256sum() {
        let text = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
        assert_eq!(SecretHash::try_from(text.to_owned()), Ok(SecretHash::of("abc")));
    }
}
