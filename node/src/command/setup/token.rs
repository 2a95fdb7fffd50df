//! The token that `setup --grow` prints: `yb2.CLUSTER.KEY.AUTHORITY`.
//!
//! Its key encrypts the invitation and never leaves the two `setup` commands. Nodes see only a secret that is derived from it.

use serde::Serialize;
use serde::de::DeserializeOwned;
use yunbase_base::identity::random_id;
use yunbase_base::master_key::{self, MasterKey};
use yunbase_cli::failure::CliError;
use yunbase_net::tls::JoinToken;

const PREFIX: &str = "yb2";
const SECRET_CONTEXT: &str = "yunbase 2027-01 invitation secret v1";
const PLACE: &str = "invitation";

pub(super) struct Token {
    /// What a member is shown.
    pub(super) join: JoinToken,
    key: MasterKey,
}

impl Token {
    /// The text of a new token. `authority` is the PEM certificate of the cluster's authority.
    pub(super) fn generate(cluster_id: &str, authority: &str) -> String {
        let base64: String = authority.lines().filter(|line| !line.starts_with('-')).collect();
        format!("{PREFIX}.{cluster_id}.{}.{base64}", random_id())
    }

    pub(super) fn parse(text: &str) -> Result<Self, CliError> {
        if let [PREFIX, cluster_id, material, base64] = text.trim().split('.').collect::<Vec<_>>()[..]
            && let Some(key) = MasterKey::derive(material.as_bytes())
        {
            let secret = blake3::Hash::from(blake3::derive_key(SECRET_CONTEXT, material.as_bytes()));
            let lines: Vec<_> = base64.as_bytes().chunks(64).map(String::from_utf8_lossy).collect();
            let body = lines.join("\n");
            let join = JoinToken {
                cluster_id: cluster_id.to_owned(),
                secret: secret.to_string(),
                authority: format!("-----BEGIN CERTIFICATE-----\n{body}\n-----END CERTIFICATE-----\n"),
            };
            return Ok(Self { join, key });
        }
        Err(CliError::usage(say!(
            "--join needs a token that begins with `{PREFIX}.`; run `yunbase setup --grow` on a server of the cluster, and run one of its lines here as root",
            "--join 需要以 `{PREFIX}.` 开头的令牌；请在集群的一台服务器上运行 `yunbase setup --grow`，再在本机以 root 身份运行它输出的一整行",
        )))
    }

    pub(super) fn encrypt(&self, value: &impl Serialize) -> String {
        self.key.encrypt(PLACE, &serde_json::json!(value).to_string())
    }

    /// Fails unless the command that made this token has encrypted `text`.
    pub(super) fn decrypt<T: DeserializeOwned>(&self, text: &str) -> Result<T, CliError> {
        let plain = master_key::decrypt(Some(&self.key), PLACE, text).ok();
        let plain = plain.filter(|_| master_key::is_encrypted(text));
        plain.and_then(|plain| serde_json::from_str(&plain).ok()).ok_or_else(|| {
            CliError::failed(say!(
                "the token does not open the member's response; install the same release on all servers, and get a new line with `yunbase setup --grow`",
                "令牌无法解密成员节点的响应；请在所有服务器上安装同一版本，再用 `yunbase setup --grow` 获取新的命令",
            ))
        })
    }
}

#[cfg(test)]
mod tests {
    use yunbase_net::tls::Authority;

    use super::*;

    #[test]
    fn only_the_token_of_an_invitation_opens_it() {
        let authority = Authority::create("c0ffee").unwrap().certificate;
        let texts = [(); 2].map(|()| Token::generate("c0ffee", &authority));
        let [token, other] = texts.each_ref().map(|text| Token::parse(text).unwrap());
        assert_eq!(token.join.authority, authority);
        let encrypted = token.encrypt(&"master key");
        assert_eq!(token.decrypt::<String>(&encrypted).unwrap(), "master key");
        assert!(token.decrypt::<String>("\"not encrypted\"").is_err());

        let known_to_nodes = Token::parse(&format!("yb2.c0ffee.{}.", token.join.secret)).unwrap();
        for wrong in [other, known_to_nodes] {
            assert!(wrong.decrypt::<String>(&encrypted).is_err());
        }
        for text in ["", "yb2.c0ffee.short.", &token.join.encode()] {
            assert!(Token::parse(text).is_err());
        }
        assert!(JoinToken::decode(&texts[0]).is_err());
    }
}
