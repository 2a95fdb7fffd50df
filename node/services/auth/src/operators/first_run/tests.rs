//! Tests of the setup code: where it is written, what it creates, and which callers are rejected.

use std::os::unix::fs::PermissionsExt as _;

use yunbase_base::roles::Role;
use yunbase_base::testing::Fixture;

use super::*;
use crate::operators::testing::{PASSWORD, grant, node, origin};

async fn add(operators: &Operators, code: &str, name: &str) -> Result<SignedIn, Reason> {
    let (origin, address) = (origin(), "192.0.2.7".parse().ok());
    let added = operators.add_first(&origin, address, code, name, PASSWORD);
    added.await.map_err(|error| error.reason)
}

#[tokio::test]
async fn one_node_holds_the_code_until_it_has_made_the_first_operator() {
    let (bed, folder) = (Fixture::new(), tempfile::tempdir().unwrap());
    let (here, there) = (node(&bed), node(&bed));
    let (file, other) = (folder.path().join("setup-code"), folder.path().join("other"));
    let code = here.setup_code(&file).await.unwrap().unwrap();
    assert_eq!(std::fs::read_to_string(&file).unwrap().trim(), code);
    let mode = std::fs::metadata(&file).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    assert_eq!(here.setup_code(&file).await.unwrap().unwrap(), code);
    assert_eq!(there.setup_code(&other).await.unwrap(), None);
    assert!(!other.exists());

    assert!(there.awaits_first().await.unwrap());
    for wrong in ["", "0", &code[1..]] {
        let refused = add(&there, wrong, "root").await;
        assert_eq!(refused.err(), Some(Reason::InvalidPassword));
    }
    let root = add(&there, &format!(" {code}\n"), "Root").await;
    let root = root.unwrap_or_else(|reason| panic!("{reason:?}"));
    assert_eq!(root.operator.grants, [grant(Role::Owner, None)]);
    here.authenticate(&root.access_token).await.unwrap();
    there.enter("root").await;

    assert!(!here.awaits_first().await.unwrap());
    for operators in [&here, &there, &node(&bed)] {
        let second = add(operators, &code, "second").await;
        assert_eq!(second.err(), Some(Reason::FailedPrecondition));
    }
    assert_eq!(here.setup_code(&file).await.unwrap(), None);
    assert!(!file.exists());
    assert_eq!(
        there.told().await,
        [
            "key:test operator.add  INVALID_CREDENTIALS",
            "key:test operator.add  INVALID_CREDENTIALS",
            "key:test operator.add  INVALID_CREDENTIALS",
            "operator:root operator.add root ok",
            "operator:root operator.sign_in root ok",
        ]
    );
    assert!(!format!("{:?}", there.log().await).contains(&code[1..]));
}

#[tokio::test]
async fn an_operator_who_is_added_by_a_key_makes_the_code_worthless() {
    let (bed, folder) = (Fixture::new(), tempfile::tempdir().unwrap());
    let (here, there) = (node(&bed), node(&bed));
    let file = folder.path().join("setup-code");
    let code = here.setup_code(&file).await.unwrap().unwrap();
    // What it had read before that operator was there.
    let setup = there.store.kept_one(OPERATOR_SETUP, SETUP_ID).await.unwrap();
    here.newcomer(&bed, "ann", vec![grant(Role::Viewer, None)]).await;
    let owner = there.new_record("root".into(), PASSWORD, vec![OWNER]).await;
    let late = there.first_signed_in(&origin(), &setup.unwrap(), owner.unwrap()).await;
    assert_eq!(late.err().unwrap().reason, Reason::FailedPrecondition);
    assert_eq!(add(&there, &code, "root").await.err(), Some(Reason::FailedPrecondition));
    assert_eq!(here.list().await.unwrap().len(), 1);
}

#[tokio::test]
async fn a_code_that_was_written_but_not_made_known_is_made_known() {
    let (bed, folder) = (Fixture::new(), tempfile::tempdir().unwrap());
    let file = folder.path().join("setup-code");
    std::fs::write(&file, "drawn before the crash\n").unwrap();
    let code = node(&bed).setup_code(&file).await.unwrap();
    assert_eq!(code.as_deref(), Some("drawn before the crash"));
    assert!(add(&node(&bed), "drawn before the crash", "root").await.is_ok());
}

#[tokio::test]
async fn guessing_the_code_is_slowed_down() {
    let (bed, folder) = (Fixture::new(), tempfile::tempdir().unwrap());
    let operators = node(&bed);
    let file = folder.path().join("setup-code");
    let code = operators.setup_code(&file).await.unwrap().unwrap();
    let mut refused = Vec::new();
    for guess in 0..60 {
        refused.extend(add(&operators, &guess.to_string(), "root").await.err());
    }
    assert_eq!((refused[0], refused[59]), (Reason::InvalidPassword, Reason::ResourceExhausted));
    let (origin, elsewhere) = (origin(), "192.0.2.8".parse().ok());
    let owner = operators.add_first(&origin, elsewhere, &code, "root", PASSWORD);
    assert!(owner.await.is_ok(), "whose address is another");
}
