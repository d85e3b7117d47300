//! The identity providers that the settings trust, and the groups that their answers stand for.

use crate::gate::error::AccessError;
use crate::gate::group_name::{GITHUB_PREFIX, OIDC_PREFIX, PLATFORM_PREFIX, is_github_group};
use crate::gate::settings::{AccessSettings, read_text};
use crate::oidc::{GithubAccount, GithubClient, OidcClient, TokenClaims, TokenIssuer};
use model::InvalidSetting;
use std::path::Path;

const MAX_NAME_CHARS: usize = 100;

pub struct IdentityProviders {
    settings: AccessSettings,
    oidc: Option<TokenIssuer>,
    github: Option<GithubClient>,
    platform: Option<TokenIssuer>,
}

/// Who an issuer says the caller is.
pub struct SignedIdentity {
    pub name: String,
    /// Unique among all issuers.
    pub subject: String,
    pub groups: Vec<String>,
    /// If the issuer named no groups, why, and what to do.
    pub missing_groups: Option<String>,
    /// Unix seconds.
    pub expires: u64,
}

impl IdentityProviders {
    pub(crate) fn new(settings: &AccessSettings) -> Result<IdentityProviders, InvalidSetting> {
        let AccessSettings { oidc, platform, .. } = settings;
        Ok(IdentityProviders {
            oidc: open_issuer("access.oidc", &oidc.issuer, None, oidc.ca.as_deref())?,
            github: open_github(settings)?,
            platform: open_issuer(
                "access.platform",
                &platform.issuer,
                platform.jwks_url.as_deref(),
                platform.ca.as_deref(),
            )?,
            settings: settings.clone(),
        })
    }

    /// `None` if people cannot sign in by OpenID Connect.
    pub fn oidc_client(&self) -> Option<OidcClient<'_>> {
        let oidc = &self.settings.oidc;
        Some(OidcClient {
            issuer: self.oidc.as_ref().filter(|_| !oidc.client_id.is_empty())?,
            id: &oidc.client_id,
            redirect_url: format!("{}/auth/callback", self.settings.public_origin()?),
            scopes: &oidc.scopes,
            groups_claim: &oidc.groups_claim,
        })
    }

    /// `None` if people cannot sign in with GitHub.
    pub fn github_client(&self) -> Option<&GithubClient> {
        self.github.as_ref()
    }

    /// Verifies a token of either issuer.
    pub(crate) async fn verify(&self, token: &str) -> Result<SignedIdentity, AccessError> {
        match find_issuer(&self.oidc, token) {
            Some(issuer) => Ok(self.identify_person(&issuer.verify(token, &self.settings.oidc.audiences).await?)),
            None => self.verify_platform_token(token).await,
        }
    }

    pub async fn verify_platform_token(&self, token: &str) -> Result<SignedIdentity, AccessError> {
        let issuer = find_issuer(&self.platform, token).ok_or(AccessError::Malformed)?;
        let claims = issuer.verify(token, std::slice::from_ref(&self.settings.platform.audience)).await?;
        let subject = format!("{PLATFORM_PREFIX}{}", claims.subject());
        Ok(SignedIdentity::new(&claims, subject.clone(), vec![subject]))
    }

    pub fn identify_person(&self, claims: &TokenClaims) -> SignedIdentity {
        let claim = &self.settings.oidc.groups_claim;
        let is_reserved =
            |group: &str| group.starts_with(PLATFORM_PREFIX) || (self.github.is_some() && is_github_group(group));
        let values = claims.values(claim);
        let missing_groups = values.is_empty().then(|| explain_missing_groups(claims, claim));
        let groups = values.into_iter().filter(|group| !is_reserved(group)).map(str::to_owned).collect();
        SignedIdentity {
            missing_groups,
            ..SignedIdentity::new(claims, format!("{OIDC_PREFIX}{}", claims.subject()), groups)
        }
    }
}

impl SignedIdentity {
    fn new(claims: &TokenClaims, subject: String, groups: Vec<String>) -> SignedIdentity {
        let name = clean_name(claims.display_name());
        SignedIdentity { name, subject, groups, missing_groups: None, expires: claims.expires() }
    }

    /// The subject is a group too. No organisation can be mistaken for it, because their names have no colon.
    pub fn from_github(account: GithubAccount) -> SignedIdentity {
        let subject = format!("{GITHUB_PREFIX}user:{}", account.id);
        let memberships = account.memberships.iter().map(|name| format!("{GITHUB_PREFIX}{name}"));
        let groups = std::iter::once(subject.clone()).chain(memberships).collect();
        SignedIdentity { name: clean_name(&account.login), subject, groups, missing_groups: None, expires: 0 }
    }
}

fn clean_name(name: &str) -> String {
    name.chars().filter(|c| !c.is_control()).take(MAX_NAME_CHARS).collect()
}

fn explain_missing_groups(claims: &TokenClaims, claim: &str) -> String {
    if claims.has_overage(claim) {
        "the provider left out the groups because there are too many (Entra's limit is 200); \
         let it send only the groups assigned to the application, or use app roles"
            .into()
    } else if claim == "email" {
        "an address counts only with email_verified: true, which the provider did not send (Entra never does); \
         verify the address there, or choose another access.oidc.groups_claim"
            .into()
    } else {
        format!(
            "the provider sent no claim {claim:?} (access.oidc.groups_claim); \
             add the person to a group there, and let the provider put that claim into the ID token"
        )
    }
}

fn open_github(settings: &AccessSettings) -> Result<Option<GithubClient>, InvalidSetting> {
    let github = &settings.github;
    let Some(origin) = settings.public_origin().filter(|_| !github.client_id.is_empty()) else { return Ok(None) };
    let authorities = github.ca.as_deref().map(|file| read_text("access.github.ca", file)).transpose()?;
    let authorities = authorities.as_deref().map(str::as_bytes);
    let redirect_url = format!("{origin}/auth/github/callback");
    GithubClient::new(&github.client_id, redirect_url, &github.url, github.api_url.as_deref(), authorities)
        .map(Some)
        .map_err(|why| InvalidSetting::because("access.github", why))
}

fn find_issuer<'a>(issuer: &'a Option<TokenIssuer>, token: &str) -> Option<&'a TokenIssuer> {
    issuer.as_ref().filter(|issuer| crate::oidc::unverified_issuer(token).is_some_and(|named| named == issuer.url()))
}

fn open_issuer(
    key: &str,
    url: &str,
    keys_url: Option<&str>,
    ca: Option<&Path>,
) -> Result<Option<TokenIssuer>, InvalidSetting> {
    if url.is_empty() {
        return Ok(None);
    }
    let authorities = ca.map(|file| read_text(&format!("{key}.ca"), file)).transpose()?;
    TokenIssuer::new(url, keys_url, authorities.as_deref().map(str::as_bytes))
        .map(Some)
        .map_err(|why| InvalidSetting::because(key, why))
}
