//! What it takes to change how an account signs in, on each route.

use yunbase_base::policy::Preset;
use yunbase_base::testing::members;

use super::*;
use crate::web_login_action;

const NEW_PASSWORD: &str = "another-horse-2";

impl Client {
    /// The error that each request for a change gets.
    async fn try_changes(&self, token: &str) -> Vec<String> {
        let mut outcomes = Vec::new();
        let address = json!({ "email": "eve@example.com", "verification_token": "a.b" });
        for (method, path, body) in [
            ("POST", "basic/edit", json!({ "username": "other_name" })),
            ("POST", "basic/edit", json!({ "new_password": NEW_PASSWORD })),
            ("POST", "basic/edit", address.clone()),
            ("PATCH", "contact", address),
            ("PATCH", "password", json!({ "new_password": NEW_PASSWORD })),
            ("POST", "provider/bind", json!({ "provider_token": "t" })),
        ] {
            let path = format!("/v1/user/{path}");
            let (_, body) = self.call(method, &path, Some(token), &body.to_string()).await;
            outcomes.push(body["error"].as_str().unwrap_or("ok").to_owned());
        }
        let scope = self.auth.at(ENV);
        let caller = self.auth.end_user(&scope, token).await.unwrap();
        let params = members(json!({ "username": "other_name", "newPassword": NEW_PASSWORD, "ticket": "t" }));
        for action in ["auth.updateUsername", "auth.updatePassword", "auth.linkWithTicket"] {
            let outcome = web_login_action(&self.auth, &scope, action, &params, Some(&*caller)).await;
            outcomes.push(outcome.map_or_else(|failure| failure.code.into_owned(), |_| "ok".to_owned()));
        }
        outcomes
    }

    async fn edit(&self, token: &str, body: Value) -> StatusCode {
        self.post_as(token, "/v1/user/basic/edit", body).await.0
    }
}

#[tokio::test]
async fn an_anonymous_user_gets_no_account_while_sign_up_is_off() {
    let client = Client::new();
    let on = ("sign_in.anonymous", "true");
    let others = [("sign_in.wechat", "false"), ("sign_in.custom", "false")];
    client.bed.set_policy(Preset::Production, &[on, others[0], others[1]]);
    let (_, user) = client.post("/v1/signin/anonymously", json!({})).await;
    let outcomes = client.try_changes(token(&user)).await;
    assert_eq!(outcomes[..6], ["provider_not_enabled"; 6]);
    assert_eq!(outcomes[6..], ["LOGIN_MANNER_UNREGISTED"; 3]);
    let stored = client.bed.documents(ENV, "_sys.users").pop().unwrap();
    assert!(stored.get_bool("anonymous").unwrap() && !stored.contains_key("password"));

    // With sign-up, an old anonymous session takes a name and then a password.
    client.bed.set_policy(Preset::Production, &[on, ("sign_up", "true")]);
    client.bed.pass(11 * 60_000);
    for body in [json!({ "username": "alice" }), json!({ "new_password": PASSWORD })] {
        assert_eq!(client.edit(token(&user), body).await, StatusCode::OK);
    }
    let (_, named) = client.post("/v1/signin", json!({ "username": "alice", "password": PASSWORD })).await;
    assert_eq!(named["sub"], user["sub"]);
}

#[tokio::test]
async fn an_old_session_changes_nothing_without_a_proof() {
    let client = Client::new();
    let alice = client.sign_up("alice").await;
    let scope = client.auth.at(ENV);
    let without_password = client.auth.sign_in_with_wechat(&scope, "wx1".into(), "o-1".into(), None, false, true);
    let without_password = without_password.await.unwrap();
    client.bed.pass(10 * 60_000);
    let refreshed = client.auth.refresh(&client.auth.at(ENV), &without_password.refresh_token).await.unwrap();
    for token in [token(&alice), &*refreshed.access_token] {
        let outcomes = client.try_changes(token).await;
        assert_eq!(outcomes[..6], ["permission_denied"; 6]);
        assert_eq!(outcomes[6..], ["PERMISSION_DENIED"; 3]);
    }

    let own = token(&alice);
    for (body, status) in [
        (json!({ "username": "alice", "nickname": "Alice" }), StatusCode::OK),
        (json!({ "username": "alice2", "password": NEW_PASSWORD }), StatusCode::BAD_REQUEST),
        (json!({ "username": "alice2", "password": PASSWORD }), StatusCode::OK),
        (json!({ "username": "alice3" }), StatusCode::FORBIDDEN),
    ] {
        assert_eq!(client.edit(own, body.clone()).await, status, "{body}");
    }
    client.post_as(own, "/v1/user/sudo", json!({ "password": PASSWORD })).await;
    assert_eq!(client.edit(own, json!({ "username": "alice3" })).await, StatusCode::OK);
}

#[tokio::test]
async fn an_old_session_deletes_only_an_anonymous_user() {
    let client = Client::new();
    let sign_in = async || {
        let (auth, scope) = (&client.auth, client.auth.at(ENV));
        let signed_in = auth.sign_in_with_wechat(&scope, "wx1".into(), "o-1".into(), None, false, true);
        signed_in.await.unwrap()
    };
    let delete = async |token: &str| client.call("DELETE", "/v1/user/me", Some(token), "").await;
    let old = sign_in().await;
    let (_, anonymous) = client.post("/v1/signin/anonymously", json!({})).await;
    client.bed.pass(10 * 60_000);
    let scope = client.auth.at(ENV);
    let refreshed = client.auth.refresh(&scope, &old.refresh_token).await;
    let refused_reply = delete(&refreshed.unwrap().access_token).await;
    refused(&refused_reply, 403, "permission_denied", 7);
    assert_eq!(client.bed.documents(ENV, "_sys.users").len(), 2);

    assert_eq!(delete(token(&anonymous)).await.0, StatusCode::OK);
    let new = sign_in().await;
    let (status, deleted) = delete(&new.access_token).await;
    assert_eq!(status, StatusCode::OK);
    assert_eq!(deleted["sub"], json!(old.sub));
}
