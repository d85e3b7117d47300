//! Messages of an application in WeChat Work, <https://developer.work.weixin.qq.com/document/path/90236>.

use super::IntegrationKind;
use super::destination::DestinationFields;
use super::http_endpoint::{EndpointRequest, HttpEndpoint, check_status, without_empty};
use super::service_api::{api_endpoint, api_url, expand_secret, json_body, required_secret, throttled};
use super::text::{FieldExpander, TextLimit, TextMarkup};
use crate::notifications::error::{DeliveryResult, NotificationError, invalid};
use crate::notifications::message::NotificationMessage;
use crate::notifications::shared_fields::{ConfigContext, TemplateField};
use model::lock;
use outbound::{AddressPolicy, EndpointResponse, HttpClientConfig, SecretSource};
use serde::Deserialize;
use serde_json::{Value, json};
use std::path::PathBuf;
use std::sync::Mutex;

const DEFAULT_URL: &str = "https://qyapi.weixin.qq.com/cgi-bin/";
const CONTENT_LIMIT: TextLimit = TextLimit::Bytes(2048);
// WeChat answers with status 200, and has one of these in `errcode`.
const BUSY_CODE: i64 = -1;
const STALE_TOKEN_CODES: [i64; 2] = [40014, 42001];
const RATE_LIMIT_CODES: [i64; 3] = [45009, 45011, 45033];

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct WeChatConfig {
    pub send_resolved: Option<bool>,
    api_secret: Option<String>,
    api_secret_file: Option<PathBuf>,
    api_url: Option<String>,
    corp_id: Option<String>,
    http_config: Option<HttpClientConfig>,
    message: Option<TemplateField>,
    agent_id: Option<TemplateField>,
    to_user: Option<TemplateField>,
    to_party: Option<TemplateField>,
    to_tag: Option<TemplateField>,
    message_type: String,
}

#[derive(Clone)]
struct WeChatSession {
    /// The corporation and the secret, which labels can choose.
    login: [String; 2],
    access_token: String,
}

pub struct WeChatIntegration {
    config: WeChatConfig,
    corp_id: SecretSource,
    api_secret: SecretSource,
    /// WeChat limits the requests for tokens, so one is used until it is refused.
    session: Mutex<Option<WeChatSession>>,
    endpoint: HttpEndpoint,
}

impl IntegrationKind for WeChatIntegration {
    type Config = WeChatConfig;

    fn new(config: WeChatConfig, context: &ConfigContext<'_>) -> Result<Self, NotificationError> {
        if !matches!(&*config.message_type, "" | "text" | "markdown") {
            return invalid("message_type is not valid; write text or markdown");
        }
        let global = context.global;
        let corp_ids = [("corp_id", &config.corp_id, &None), ("wechat_api_corp_id", &global.wechat_api_corp_id, &None)];
        let api_secrets = [
            ("api_secret", &config.api_secret, &config.api_secret_file),
            ("wechat_api_secret", &global.wechat_api_secret, &global.wechat_api_secret_file),
        ];
        let urls = [&config.api_url, &global.wechat_api_url];

        Ok(WeChatIntegration {
            corp_id: required_secret(context, &corp_ids)?,
            api_secret: required_secret(context, &api_secrets)?,
            session: Mutex::default(),
            endpoint: api_endpoint(&urls, DEFAULT_URL, &config.http_config, context)?,
            config,
        })
    }

    fn destination_fields(&self) -> DestinationFields<'_> {
        let WeChatConfig { agent_id, to_user, to_party, to_tag, .. } = &self.config;
        DestinationFields::default()
            .with_secrets([&self.corp_id, &self.api_secret])
            .with_templates([agent_id, to_user, to_party, to_tag].into_iter().flatten())
    }

    async fn notify(&self, message: &NotificationMessage<'_>, policy: AddressPolicy<'_>) -> DeliveryResult {
        let corp_id = expand_secret("corp_id", &self.corp_id, message).await?;
        let login = [corp_id, expand_secret("api_secret", &self.api_secret, message).await?];
        let body = self.config.body(message);
        let known = lock(&self.session).clone();
        if let Some(session) = known.filter(|session| session.login == login) {
            let response = self.post(&body, &session, policy).await?;
            if !STALE_TOKEN_CODES.contains(&error_code(&response)) {
                return classify(response);
            }
        }
        let session = self.log_in(login, policy).await?;
        *lock(&self.session) = Some(session.clone());
        classify(self.post(&body, &session, policy).await?)
    }
}

impl WeChatIntegration {
    async fn log_in(&self, login: [String; 2], policy: AddressPolicy<'_>) -> Result<WeChatSession, NotificationError> {
        let [corp_id, secret] = &login;
        let url = api_url(&self.endpoint, &["gettoken"], &[("corpid", corp_id), ("corpsecret", secret)]).await?;
        let request = EndpointRequest { url, secrets: vec![secret.clone()], ..EndpointRequest::default() };
        let response = self.endpoint.send(request, policy).await?;
        let answer = json_body(&response);
        classify(response)?;
        match answer["access_token"].as_str() {
            Some(token) => Ok(WeChatSession { login, access_token: token.to_owned() }),
            None => Err(NotificationError::Undelivered("WeChat's answer has no access token".into())),
        }
    }

    async fn post(
        &self,
        body: &Value,
        session: &WeChatSession,
        policy: AddressPolicy<'_>,
    ) -> Result<EndpointResponse, NotificationError> {
        let url = api_url(&self.endpoint, &["message", "send"], &[("access_token", &session.access_token)]).await?;
        let secrets = vec![session.access_token.clone()];
        self.endpoint.send(EndpointRequest { url, secrets, ..EndpointRequest::json(body) }, policy).await
    }
}

impl WeChatConfig {
    fn body(&self, message: &NotificationMessage<'_>) -> Value {
        let text =
            |field: &Option<TemplateField>, name: &str| message.text_or(field, &format!("wechat.default.{name}"));
        // Plain messages can have links too.
        let content =
            FieldExpander::new(message, TextMarkup::Unescapable).required_text(&self.message, "wechat.default.message");
        let kind = if self.message_type.is_empty() { "text" } else { &self.message_type };
        without_empty(json!({
            "touser": text(&self.to_user, "to_user"),
            "toparty": text(&self.to_party, "to_party"),
            "totag": text(&self.to_tag, "to_tag"),
            "agentid": text(&self.agent_id, "agent_id"),
            "safe": "0",
            "msgtype": kind,
            kind: { "content": CONTENT_LIMIT.cut(content) },
        }))
    }
}

fn error_code(response: &EndpointResponse) -> i64 {
    json_body(response)["errcode"].as_i64().unwrap_or(0)
}

fn classify(response: EndpointResponse) -> DeliveryResult {
    match error_code(&response) {
        0 if response.status.is_success() && !json_body(&response).is_object() => {
            Err(NotificationError::Undelivered(format!("the answer is not WeChat's: {}", response.reason())))
        }
        0 => check_status(response),
        code if RATE_LIMIT_CODES.contains(&code) => Err(throttled(&response, &Value::Null)),
        code if code == BUSY_CODE || STALE_TOKEN_CODES.contains(&code) => {
            Err(NotificationError::Undelivered(response.reason()))
        }
        _ => Err(NotificationError::Refused(response.reason())),
    }
}
