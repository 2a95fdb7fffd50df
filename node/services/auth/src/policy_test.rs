//! Tests of the sign-in switches, and of signing keys under a master key.

use yunbase_base::cluster::map::SharedMap;
use yunbase_base::cluster::records::{SETTINGS, SETTINGS_ID, SettingsRecord};
use yunbase_base::cluster::store::ClusterStore;
use yunbase_base::master_key::MasterKey;
use yunbase_base::policy::Preset;
use yunbase_base::testing::{ENV, Fixture, OTHER_ENV};

use crate::records::KEYS;
use crate::sign_in::NewUser;
use crate::testing::auth_node;
use crate::{AuthResult, Credentials, Reason};

fn assert_disabled(outcome: AuthResult<Credentials>, setting: &str) {
    let error = outcome.map(drop).unwrap_err();
    assert_eq!(error.reason, Reason::ProviderNotEnabled, "{error}");
    assert!(error.message.starts_with(&format!("`{setting}`")), "{error}");
}

#[tokio::test]
async fn each_switch_closes_its_method_and_the_renewal_of_its_sessions() {
    let fixture = Fixture::new();
    let auth = auth_node(&fixture);
    let scope = auth.at(ENV);
    let new = |name: &str| NewUser {
        username: name.to_owned(),
        password: Some("correct horse 1".to_owned()),
        ..NewUser::default()
    };
    let stranger = auth.sign_in_anonymously(&scope, None, true).await.unwrap();
    auth.sign_up(&scope, new("annie"), true).await.unwrap();
    let by_password = || auth.sign_in_with_password(&scope, "annie", "correct horse 1", true);
    let by_wechat = || auth.sign_in_with_wechat(&scope, "wx".into(), "o".into(), None, false, true);

    fixture.set_policy(Preset::Production, &[]);
    let users = fixture.documents(ENV, "_sys.users").len();
    let anonymous = auth.sign_in_anonymously(&scope, None, true).await;
    assert_disabled(anonymous, "sign_in.anonymous");
    let renewed = auth.refresh(&scope, &stranger.refresh_token).await;
    assert_disabled(renewed, "sign_in.anonymous");
    assert_disabled(auth.sign_up(&scope, new("admin"), true).await, "sign_up");
    let converted = auth.convert_anonymous(&scope, &stranger.access_token, new("admin"));
    assert_disabled(converted.await, "sign_up");
    assert_eq!(fixture.documents(ENV, "_sys.users").len(), users);
    assert!(by_password().await.is_ok() && by_wechat().await.is_ok());
    let elsewhere = auth.at(OTHER_ENV);
    assert!(auth.sign_in_anonymously(&elsewhere, None, true).await.is_ok());

    let off = ["sign_in.password", "sign_in.wechat", "sign_in.custom"];
    fixture.set_policy(Preset::Open, &off.map(|setting| (setting, "false")));
    assert_disabled(by_password().await, off[0]);
    assert_disabled(by_wechat().await, off[1]);
    assert_disabled(auth.sign_in_with_ticket(&scope, "t", true).await, off[2]);
}

#[tokio::test]
async fn signing_keys_are_encrypted_once_the_cluster_uses_a_master_key() {
    let key = MasterKey::derive(&[b'k'; 32]);
    let fixture = Fixture::with_map(SharedMap::with_master_key(key.clone()));
    let auth = auth_node(&fixture);
    let is_encrypted = |env| {
        let stored = fixture.documents(env, KEYS).pop().unwrap();
        let stored = stored.get_binary_generic("private_key").unwrap();
        stored.starts_with(b"encrypted:")
    };
    auth.prepare(&auth.at(ENV)).await.unwrap();
    assert!(!is_encrypted(ENV));

    let settings = SettingsRecord {
        id: SETTINGS_ID.into(),
        cluster_id: "c".into(),
        groups: 1,
        replicas: 1,
        next_node_id: 2,
        join_secret: "j".into(),
        authority_certificate: String::new(),
        authority_key: "a".into(),
    };
    let store = ClusterStore::new(fixture.clone(), std::time::Duration::from_secs(5));
    let settings = settings.encrypted(key.as_ref());
    store.insert(SETTINGS, &settings).await.unwrap();
    auth.sweep(&auth.at(ENV)).await.unwrap();
    auth.prepare(&auth.at(OTHER_ENV)).await.unwrap();
    let restarted = auth_node(&fixture);
    for env in [ENV, OTHER_ENV] {
        assert!(is_encrypted(env));
        let scope = restarted.at(env);
        let signed_in = restarted.sign_in_anonymously(&scope, None, true).await;
        let token = signed_in.unwrap().access_token;
        assert!(auth.end_user(&scope, &token).await.is_ok());
    }
}
