//! The Mini Programs of an environment, with their AppSecrets encrypted.

use bson::doc;
use serde::{Deserialize, Serialize};

use crate::Auth;
use crate::error::{AuthError, AuthResult};
use crate::records::{PROVIDERS, WechatRecord};
use crate::store::{PAGE_MAX, Scope, Search};

/// The default base URL of a Mini Program.
pub const WECHAT_URL: &str = "https://api.weixin.qq.com";
/// The default base URL of a merchant.
pub const WECHAT_PAY_URL: &str = "https://api.mch.weixin.qq.com";

/// A [`WechatRecord`] as it is stored.
#[derive(Serialize, Deserialize)]
struct StoredApp {
    #[serde(rename = "_id")]
    appid: String,
    /// The unencrypted secret of format 1, until the sweep has encrypted it.
    secret: String,
    #[serde(default)]
    encrypted_secret: Option<String>,
    base_url: String,
    updated_at_ms: i64,
}

fn place(appid: &str) -> String {
    format!("appsecret:{appid}")
}

impl Auth {
    /// Sets how users of one Mini Program are looked up; an empty secret removes it.
    pub async fn set_wechat(&self, scope: &Scope, appid: &str, secret: &str, base_url: &str) -> AuthResult<()> {
        let fits = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-');
        if appid.is_empty() || appid.len() > 64 || !appid.chars().all(fits) {
            return Err(AuthError::argument(
                "an appid must be at most 64 letters and digits, for example wx0123456789abcdef",
            ));
        }
        if secret.is_empty() {
            let filter = doc! { "_id": appid };
            self.store.remove(scope, PROVIDERS, filter, false).await?;
            return Ok(());
        }
        let base_url = if base_url.is_empty() { WECHAT_URL } else { base_url };
        yunbase_net::outbound::check_base_url(base_url).map_err(AuthError::argument)?;
        // A further one would be missing from every list.
        let apps = self.stored_apps(scope).await?;
        if apps.iter().filter(|app| app.appid != appid).count() as u64 >= PAGE_MAX {
            return Err(AuthError::argument(format!(
                "an environment can have at most {PAGE_MAX} Mini Programs; remove one first"
            )));
        }
        let record = StoredApp {
            appid: appid.to_owned(),
            secret: String::new(),
            encrypted_secret: Some(self.secret_box.encrypt(&scope.env, &place(appid), secret)?),
            base_url: base_url.to_owned(),
            updated_at_ms: scope.now_ms,
        };
        self.store.put(scope, PROVIDERS, appid, &record).await
    }

    /// The environment's Mini Programs, in order of their appids.
    pub async fn wechat_apps(&self, scope: &Scope) -> AuthResult<Vec<WechatRecord>> {
        let stored = self.stored_apps(scope).await?.into_iter();
        stored.map(|app| self.decrypted(scope, app)).collect()
    }

    /// One Mini Program.
    pub(crate) async fn wechat_app(&self, scope: &Scope, appid: &str) -> AuthResult<Option<WechatRecord>> {
        let stored = self.store.get(scope, PROVIDERS, appid).await?;
        stored.map(|app| self.decrypted(scope, app)).transpose()
    }

    /// Encrypts the secrets that a folder of format 1 holds unencrypted.
    pub(crate) async fn encrypt_app_secrets(&self, scope: &Scope) -> AuthResult<()> {
        let apps = self.stored_apps(scope).await?;
        for app in apps.iter().filter(|app| app.encrypted_secret.is_none()) {
            let encrypted = self.secret_box.encrypt(&scope.env, &place(&app.appid), &app.secret)?;
            // Matches nothing if an administrator has set another secret meanwhile.
            let unchanged = doc! { "_id": &app.appid, "secret": { "$ne": "" } };
            let update = doc! { "$set": { "secret": "", "encrypted_secret": encrypted } };
            self.store.update::<StoredApp>(scope, PROVIDERS, unchanged, update).await?;
        }
        Ok(())
    }

    /// The appids of all Mini Programs. It needs none of their secrets.
    pub(crate) async fn appids(&self, scope: &Scope) -> AuthResult<Vec<String>> {
        let stored = self.stored_apps(scope).await?.into_iter();
        Ok(stored.map(|app| app.appid).collect())
    }

    async fn stored_apps(&self, scope: &Scope) -> AuthResult<Vec<StoredApp>> {
        let search = Search { limit: PAGE_MAX, ..Search::default() };
        self.store.find(scope, PROVIDERS, search).await
    }

    fn decrypted(&self, scope: &Scope, app: StoredApp) -> AuthResult<WechatRecord> {
        let secret = match &app.encrypted_secret {
            Some(encrypted) => self.secret_box.decrypt(&scope.env, &place(&app.appid), encrypted)?,
            None => app.secret,
        };
        Ok(WechatRecord { appid: app.appid, secret, base_url: app.base_url, updated_at_ms: app.updated_at_ms })
    }
}

#[cfg(test)]
mod tests {
    use yunbase_base::testing::{ENV, Fixture};

    use super::*;
    use crate::testing::auth_node;

    #[tokio::test]
    async fn a_base_url_cannot_replace_the_path_of_a_request() {
        let auth = auth_node(&Fixture::new());
        let scope = auth.at(ENV);
        for (end, is_accepted) in [("#", false), ("?a=", false), ("/", true)] {
            let url = format!("https://proxy.test/wechat{end}");
            let set = auth.set_wechat(&scope, "wx1", "secret", &url).await;
            assert_eq!(set.is_ok(), is_accepted, "{url}");
        }
    }

    #[tokio::test]
    async fn secrets_are_stored_encrypted_and_the_sweep_encrypts_old_ones() {
        let fixture = Fixture::new();
        let auth = auth_node(&fixture);
        let scope = auth.at(ENV);
        let old = doc! { "_id": "wx1", "secret": "plain-1", "base_url": WECHAT_URL, "updated_at_ms": 1_i64 };
        auth.store.insert(&scope, PROVIDERS, &old).await.unwrap();
        auth.set_wechat(&scope, "wx2", "plain-2", "").await.unwrap();
        for unencrypted in [1, 0] {
            let stored = format!("{:?}", fixture.documents(ENV, PROVIDERS));
            assert_eq!(stored.matches("plain-").count(), unencrypted);
            let apps = auth.wechat_apps(&scope).await.unwrap();
            let secrets: Vec<_> = apps.into_iter().map(|app| app.secret).collect();
            assert_eq!(secrets, ["plain-1", "plain-2"]);
            auth.sweep(&scope).await.unwrap();
        }
    }
}
