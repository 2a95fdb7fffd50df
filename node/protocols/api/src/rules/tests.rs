//! Tests of rule evaluation through the service, with real documents.

use yunbase_auth::operators::testing::node;
use yunbase_base::testing::{ENV, Fixture};

use super::*;

struct Stage {
    service: RulesService,
    bed: Arc<Fixture>,
}

impl Stage {
    /// An environment with an editor and another user's document.
    async fn new() -> Self {
        let bed = Fixture::new();
        let authenticator = Authenticator::new(Arc::new(bed.map()), node(&bed));
        let timeout = Duration::from_secs(5);
        let stage = Self { service: RulesService::new(bed.clone(), authenticator, ScanThreads::new(), timeout), bed };
        for (collection, document) in [
            ("users", rawdoc! { "_id": "ann", "role": "editor" }),
            ("notes", rawdoc! { "_id": 7, "_openid": "bob", "open": true }),
        ] {
            let collection = collection.to_owned();
            let create = Op::CreateCollection { collection: collection.clone() };
            stage.run(create).await;
            let documents = vec![document];
            let insert = Op::Insert { collection, documents };
            stage.run(insert).await;
        }
        stage
    }

    fn reader(&self) -> Reader {
        Reader {
            execute: self.bed.clone(),
            caller: Caller::Administrator { key_id: "k".into() },
            env: ENV.into(),
            deadline: Instant::now() + Duration::from_secs(5),
            request_id: "r".into(),
            known: Mutex::default(),
        }
    }

    async fn run(&self, op: Op) {
        self.reader().run(op).await.expect("carried out");
    }

    async fn tried(&self, request: TryRulesRequest) -> Result<TryRulesResponse, Failure> {
        self.service.tried(request, self.reader()).await
    }
}

fn bytes(document: &RawDocumentBuf) -> Bytes {
    document.as_bytes().to_vec().into()
}

fn by(uid: &str) -> Option<TrialUser> {
    Some(TrialUser { uid: uid.into(), ..TrialUser::default() })
}

/// `uid` reads the note.
fn reads(uid: &str) -> TryRulesRequest {
    TryRulesRequest {
        env: ENV.into(),
        collection: "notes".into(),
        action: "read".into(),
        user: by(uid),
        before_id: bytes(&rawdoc! { "": 7 }),
        ..TryRulesRequest::default()
    }
}

#[tokio::test]
async fn rules_in_force_and_rules_to_come_judge_real_documents() {
    let stage = Stage::new().await;
    let allowed = async |request| stage.tried(request).await.expect("a verdict").allowed;
    // None were set, so only owners read.
    assert!(allowed(reads("bob")).await);
    assert!(!allowed(reads("ann")).await);
    let access = rawdoc! { "mode": "CUSTOM", "rule": {
        "read": "doc.open && get(`database.users.${auth.uid}`).role == 'editor'",
    } };
    let to_come = |uid| TryRulesRequest { access: bytes(&access), ..reads(uid) };
    assert!(!allowed(to_come("bob")).await);
    let answer = stage.tried(to_come("ann")).await.unwrap();
    assert!(answer.allowed, "{answer:?}");
    let part = |text: &str| answer.parts.iter().find(|part| part.text == text).unwrap();
    let whole = &answer.parts[0];
    assert_eq!((whole.depth, whole.subject.as_str()), (0, "document"));
    assert_eq!(whole.value, bytes(&rawdoc! { "": true }));
    assert_eq!(part("auth.uid").value, bytes(&rawdoc! { "": "ann" }));

    stage.run(Op::SetAccess { collection: "notes".into(), access }).await;
    assert!(allowed(reads("ann")).await, "in force now");
    let stranger = stage.tried(TryRulesRequest { user: None, ..reads("") });
    let stranger = stranger.await.unwrap();
    assert!(!stranger.allowed && stranger.reason.contains("signed in"));
    let files = TryRulesRequest {
        collection: FILES.into(),
        before: bytes(&rawdoc! { "path": "a" }),
        before_id: Bytes::new(),
        ..reads("ann")
    };
    assert!(allowed(files).await, "all read files unless rules say otherwise");
}

#[tokio::test]
async fn what_cannot_be_tried_is_refused_by_name() {
    let stage = Stage::new().await;
    let large = rawdoc! { "text": "x".repeat(TRIED_DOCUMENT_BYTES_MAX) };
    let mut deep = rawdoc! {};
    for _ in 0..200 {
        deep = rawdoc! { "a": deep };
    }
    let given =
        |before: &RawDocumentBuf| TryRulesRequest { before: bytes(before), before_id: Bytes::new(), ..reads("ann") };
    for (request, part) in [
        (given(&large), "larger"),
        (given(&deep), "deeper"),
        (TryRulesRequest { before_id: bytes(&rawdoc! { "": 8 }), ..reads("ann") }, "no document"),
        (TryRulesRequest { action: "drop".into(), ..reads("ann") }, "`action`"),
        (TryRulesRequest { access: bytes(&rawdoc! { "mode": "OPEN" }), ..reads("ann") }, "READONLY"),
        (TryRulesRequest { collection: "absent".into(), ..reads("ann") }, "absent"),
    ] {
        let refused = stage.tried(request).await.expect_err(part);
        assert!(refused.message.contains(part), "{refused}");
    }
    let system = TryRulesRequest { collection: "_sys.users".into(), ..reads("ann") };
    assert!(!stage.tried(system).await.unwrap().allowed);
}
