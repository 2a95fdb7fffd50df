//! The stored settings of a sender, and their validation.

use serde::{Deserialize, Serialize};
use yunbase_auth::Contact;
use yunbase_base::call::Failure;
use yunbase_server_proto as proto;

use crate::{email, invalid};

/// [`Sender`], by channel. `yunbase-functions` reads each channel's record, to close its function to users.
pub(crate) const SENDERS: &str = "_sys.code_senders";
/// Where the code stands in the text of an e-mail.
pub(crate) const CODE: &str = "{code}";
const DAILY_LIMIT: u32 = 1000;
const SUBJECT: &str = "验证码 / Verification code";
const TEXT: &str = "您的验证码是 {code}，10 分钟内有效。请勿告诉他人。\n\nYour verification code is {code}. It expires in 10 minutes. Do not share it.";
pub(crate) const NOTICE_SUBJECT: &str = "登录方式已更改 / Your sign-in details have changed";
const NOTICE: &str = "您账号的邮箱或手机号已更改。如非本人操作，请立即联系客服。\n\nThe e-mail address or phone number of your account has changed. If you did not change it, contact support now.";

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Provider {
    Smtp,
    Tencent,
    Aliyun,
    /// Aliyun's service for individuals, with its preset signatures and templates.
    AliyunVerify,
    Function,
}

impl Provider {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Smtp => "smtp",
            Self::Tencent => "tencent",
            Self::Aliyun => "aliyun",
            Self::AliyunVerify => "aliyun-verify",
            Self::Function => "function",
        }
    }

    fn of(channel: &str, name: &str) -> Result<Self, Failure> {
        let known: &[Self] = match channel {
            "email" => &[Self::Smtp, Self::Function],
            "sms" => &[Self::Tencent, Self::Aliyun, Self::AliyunVerify, Self::Function],
            _ => {
                return Err(invalid(format!("unknown channel `{channel:.20}`; use email or sms")));
            }
        };
        known.iter().copied().find(|one| one.name() == name).ok_or_else(|| {
            let names: Vec<&str> = known.iter().map(|one| one.name()).collect();
            invalid(format!("unknown provider `{name:.20}` for {channel}; use one of {}", names.join(", ")))
        })
    }
}

/// The members are described in `web_sign_in.proto`.
#[derive(Serialize, Deserialize)]
pub(crate) struct Sender {
    #[serde(rename = "_id")]
    pub(crate) channel: String,
    pub(crate) provider: Provider,
    pub(crate) url: String,
    pub(crate) from: String,
    pub(crate) user: String,
    pub(crate) encrypted_secret: Option<String>,
    pub(crate) template: String,
    pub(crate) subject: String,
    #[serde(default)]
    notice: String,
    pub(crate) app_id: String,
    pub(crate) variables: Vec<String>,
    pub(crate) function: String,
    countries: Vec<String>,
    pub(crate) daily_limit: u32,
    updated_at_ms: i64,
}

fn require(provider: Provider, settings: &[(&str, &str)]) -> Result<(), Failure> {
    match settings.iter().find(|(_, value)| value.is_empty()) {
        Some((name, _)) => Err(invalid(format!("the provider `{}` needs `{name}`", provider.name()))),
        None => Ok(()),
    }
}

impl Sender {
    /// Without a secret.
    pub(crate) fn checked(given: proto::CodeSender, now_ms: i64) -> Result<Self, Failure> {
        let mut sender = Self {
            provider: Provider::of(&given.channel, &given.provider)?,
            channel: given.channel,
            url: given.url.trim_end_matches('/').to_owned(),
            from: given.from,
            user: given.user,
            encrypted_secret: None,
            template: given.template,
            subject: given.subject,
            notice: given.notice,
            app_id: given.app_id,
            variables: given.variables,
            function: given.function,
            countries: given.countries.iter().map(|code| code.trim_start_matches('+').to_owned()).collect(),
            daily_limit: if given.daily_limit == 0 { DAILY_LIMIT } else { given.daily_limit },
            updated_at_ms: now_ms,
        };
        if sender
            .url
            .parse()
            .is_ok_and(|uri: http::Uri| uri.host().is_some() && !yunbase_outbound::has_valid_port(&uri))
        {
            return Err(invalid("the port of the URL must be a number from 1 to 65535"));
        }
        match sender.provider {
            Provider::Function => require(sender.provider, &[("function", &sender.function)])?,
            Provider::Smtp => sender.complete_smtp()?,
            _ => sender.complete_sms()?,
        }
        match (sender.provider, sender.notice.is_empty()) {
            (Provider::Function, true) => NOTICE.clone_into(&mut sender.notice),
            (Provider::AliyunVerify, false) => {
                return Err(invalid("the provider `aliyun-verify` sends only codes; omit `notice`"));
            }
            _ => {}
        }
        if sender.channel == "sms" && sender.countries.is_empty() {
            sender.countries.push("86".to_owned());
        }
        let is_code = |code: &&String| code.parse().is_ok_and(|number: u16| (1..1000).contains(&number));
        match sender.countries.iter().find(|code| !is_code(code)) {
            Some(wrong) => Err(invalid(format!("`{wrong:.20}` is not a calling code such as 86"))),
            None => Ok(sender),
        }
    }

    fn complete_smtp(&mut self) -> Result<(), Failure> {
        require(self.provider, &[("url", &self.url), ("from", &self.from)])?;
        for (text, default) in [(&mut self.subject, SUBJECT), (&mut self.template, TEXT)] {
            if text.is_empty() {
                default.clone_into(text);
            }
        }
        if !self.template.contains(CODE) {
            return Err(invalid(format!("the template must contain {CODE}")));
        }
        email::check(self).map_err(invalid)
    }

    fn complete_sms(&mut self) -> Result<(), Failure> {
        require(self.provider, &[("user", &self.user), ("from", &self.from), ("template", &self.template)])?;
        if self.provider == Provider::Tencent {
            require(self.provider, &[("app-id", &self.app_id)])?;
        }
        let is_origin = |uri: http::Uri| {
            matches!(uri.scheme_str(), Some("http" | "https")) && uri.path_and_query().is_none_or(|rest| rest == "/")
        };
        if !self.url.is_empty() && (self.url.contains('@') || !self.url.parse().is_ok_and(is_origin)) {
            return Err(invalid("the URL must have a form such as https://sms.example.com, without a path"));
        }
        if self.variables.is_empty() {
            let count = if self.provider == Provider::AliyunVerify { 2 } else { 1 };
            self.variables = ["code", "min"][..count].iter().map(|name| (*name).to_owned()).collect();
        }
        let is_known = |name: &String| name == "code" || name == "min";
        if !self.variables.iter().all(is_known) || !self.variables.iter().any(|name| name == "code") {
            return Err(invalid("the variables of the template must be `code`, and optionally `min`"));
        }
        Ok(())
    }

    /// The text or the template of the notice of a changed address. A function that an earlier release has set expects a code
    /// in every event, so it has none.
    pub(crate) fn notice(&self) -> Option<&str> {
        match (self.provider, self.notice.as_str()) {
            (Provider::Smtp, "") => Some(NOTICE),
            (_, "") => None,
            (_, notice) => Some(notice),
        }
    }

    /// Whether it cannot send without a secret.
    pub(crate) fn needs_secret(&self) -> bool {
        self.provider != Provider::Function && !self.user.is_empty()
    }

    /// What its secret is encrypted for.
    pub(crate) fn secret_place(&self) -> String {
        format!("sender:{}", self.channel)
    }

    /// Fraud sends codes to expensive numbers abroad, so the operator names the countries.
    pub(crate) fn check_country(&self, to: &Contact) -> Result<(), Failure> {
        // By prefix, because release 0.3 asked for the first two digits of a number, such as 85 for +852.
        let is_allowed = |digits: &str| self.countries.iter().any(|code| digits.starts_with(code));
        match to {
            Contact::Phone { country, number } if !is_allowed(&format!("{country}{number}")) => Err(invalid(format!(
                "codes are not sent to the calling code +{country}; an administrator can add it with `--country`"
            ))),
            _ => Ok(()),
        }
    }
}

impl From<Sender> for proto::CodeSender {
    fn from(sender: Sender) -> Self {
        Self {
            notice: sender.notice().unwrap_or_default().to_owned(),
            channel: sender.channel,
            provider: sender.provider.name().to_owned(),
            url: sender.url,
            from: sender.from,
            user: sender.user,
            template: sender.template,
            subject: sender.subject,
            app_id: sender.app_id,
            variables: sender.variables,
            function: sender.function,
            countries: sender.countries,
            daily_limit: sender.daily_limit,
            has_secret: sender.encrypted_secret.is_some(),
            updated_at_ms: sender.updated_at_ms,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistyped_port_does_not_become_the_default_one() {
        for (port, is_accepted) in [("465", true), ("465x", false), ("465000", false)] {
            let given = proto::CodeSender {
                channel: "email".to_owned(),
                provider: "smtp".to_owned(),
                url: format!("smtps://mail.test:{port}"),
                from: "shop@mail.test".to_owned(),
                ..Default::default()
            };
            assert_eq!(Sender::checked(given, 0).is_ok(), is_accepted, "{port}");
        }
    }
}
