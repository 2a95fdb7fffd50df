//! Forwarding between two routers, whose views of the feature level may differ.

use std::assert_matches;
use std::time::{Duration, Instant};

use bson::doc;
use yunbase_base::call::{ReadLevel, SessionSequence};
use yunbase_consensus::GroupId;
use yunbase_docdb_core::history::{Author, Operations, Request, Search};
use yunbase_docdb_core::manage::Management;
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_rules::testing::{ENV, insert};

use super::codec::{ForwardBody, ForwardRequest, ForwardResponse};
use crate::user::tests::{as_admin, pair};

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_serves_senders_at_both_levels() {
    let pair = pair().await;
    let far = &pair.far.router;
    let send = async |level: u32, body: ForwardBody, session: Option<SessionSequence>| {
        let author = Some(Author::new(format!("key:{level}"), b""));
        let request =
            ForwardRequest { author, remaining_ms: 10_000, ..far.request(GroupId(1), ENV, body, session, "r1") };
        far.forward.call(1, level, &request, Instant::now() + Duration::from_secs(60)).await.unwrap()
    };
    as_admin(&pair.near, Op::CreateCollection { collection: "c".into() }).await;
    for level in [5_u32, 6] {
        let ForwardResponse::SessionOpened { session } = send(level, ForwardBody::OpenSession, None).await else {
            panic!("no session at level {level}");
        };
        for (sequence, op) in
            (1..).zip([Management::RaiseLevel(level).into_op(), insert("c", &[doc! { "_id": level }])])
        {
            let written = send(level, ForwardBody::Write(op), Some(SessionSequence { session, sequence })).await;
            assert_matches!(written, ForwardResponse::Replied(OpReply::Done | OpReply::Inserted { .. }));
        }
        let op = Request::Operations(Search { limit: 9, ..Search::default() }).into_op("c");
        let ForwardResponse::Replied(reply) =
            send(level, ForwardBody::Read { op, level: ReadLevel::Linearizable }, None).await
        else {
            panic!("no history at level {level}");
        };
        let operations = Operations::try_from(reply).unwrap().operations;
        let origins = Vec::from_iter(operations.iter().map(|operation| operation.origin.as_str()));
        // The history of level 5 outlives the step to level 6.
        assert_eq!(origins, if level == 5 { vec!["key:5"] } else { vec!["key:6", "key:5"] });
    }
}
