//! Tests that a ban outlasts its account.

use yunbase_base::testing::{ENV, Fixture};

use super::*;
use crate::testing::auth_node;
use crate::{Contact, Credentials};

async fn wechat(auth: &Auth, openid: &str, unionid: Option<&str>) -> AuthResult<Credentials> {
    let (scope, unionid) = (auth.at(ENV), unionid.map(str::to_owned));
    auth.sign_in_with_wechat(&scope, "wx1".to_owned(), openid.to_owned(), unionid, false, true).await
}

fn is_blocked(outcome: AuthResult<Credentials>) -> bool {
    outcome.is_err_and(|error| error.reason == Reason::UserBlocked)
}

#[tokio::test]
async fn a_ban_outlasts_the_account_until_it_is_lifted() {
    let auth = auth_node(&Fixture::new());
    let scope = auth.at(ENV);
    auth.set_wechat(&scope, "wx1", "secret", "").await.unwrap();
    let address = Identity::Contact(Contact::parse("eve@example.com").unwrap());
    let other = auth.newcomer(ENV, "alice").await.sub;
    for id in [None, Some("o-eve"), Some("u-eve"), Some("eve@example.com")] {
        let uid = wechat(&auth, "o-eve", Some("u-eve")).await.unwrap().sub;
        assert!(auth.claim(&scope, &address, &uid).await.unwrap());
        auth.set_disabled(&scope, &uid, true).await.unwrap();
        auth.delete_user(&scope, &uid).await.unwrap();

        assert!(is_blocked(wechat(&auth, "o-eve", None).await));
        assert!(is_blocked(wechat(&auth, "o-of-another-app", Some("u-eve")).await));
        assert!(!auth.claim(&scope, &address, &other).await.unwrap());
        assert_eq!(auth.list_users(&scope, "", 10).await.unwrap().0.len(), 1);
        assert_eq!(auth.lift_ban(&scope, "o-nobody").await.unwrap(), None);
        assert_eq!(auth.lift_ban(&scope, id.unwrap_or(&uid)).await.unwrap().as_ref(), Some(&uid));
    }
    wechat(&auth, "o-eve", Some("u-eve")).await.unwrap();
}

#[tokio::test]
async fn a_device_is_banned_and_a_user_name_is_not() {
    let auth = auth_node(&Fixture::new());
    let (scope, device) = (auth.at(ENV), Some("0123456789abcdef"));
    let anonymous = auth.sign_in_anonymously(&scope, device, true).await.unwrap().sub;
    for uid in [anonymous, auth.newcomer(ENV, "alice").await.sub] {
        auth.set_disabled(&scope, &uid, true).await.unwrap();
        auth.delete_user(&scope, &uid).await.unwrap();
    }
    assert!(is_blocked(auth.sign_in_anonymously(&scope, device, true).await));
    auth.newcomer(ENV, "alice").await;
}

#[tokio::test]
async fn a_repeated_deletion_bans_only_a_user_whom_an_administrator_disabled() {
    let auth = auth_node(&Fixture::new());
    let scope = auth.at(ENV);
    for is_disabled in [false, true] {
        let uid = wechat(&auth, "o-ann", None).await.unwrap().sub;
        auth.close_account(&scope, &uid).await.unwrap();
        if is_disabled {
            auth.set_disabled(&scope, &uid, true).await.unwrap();
        }
        auth.delete_user(&scope, &uid).await.unwrap();
        assert_eq!(is_blocked(wechat(&auth, "o-ann", None).await), is_disabled);
    }
}
