//! Tests of the conditions under which a node can be removed.

use std::assert_matches;
use std::sync::atomic::{AtomicBool, Ordering};

use yunbase_base::call::{Call, CallFuture, Execute};
use yunbase_base::cluster::records::SettingsRecord;
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_net::peer_proto::{ChunksReport, GroupFiles, InspectResponse, Replica};

use super::*;

/// Nodes 1 to `count`, one data group beside group 0, three copies; all members of all groups up to the fifth.
struct Picture {
    map: ClusterMap,
    statements: Statements,
}

fn picture(count: u64, voters: &[u64]) -> Picture {
    let record = |id: u64| NodeRecord {
        id: id as i64,
        disk_id: String::new(),
        peer_address: String::new(),
        http_address: String::new(),
        zone: String::new(),
        joined_at_ms: 0,
        leaving_since_ms: None,
        storage_weight: None,
        chunk_disks: Vec::new(),
        public_url: None,
    };
    let mut map = ClusterMap {
        nodes: (1..=count).map(|id| (id, record(id))).collect(),
        settings: Some(SettingsRecord {
            id: "cluster".into(),
            cluster_id: "c".into(),
            groups: 1,
            replicas: 3,
            next_node_id: count as i64 + 1,
            join_secret: "s".into(),
            authority_certificate: String::new(),
            authority_key: String::new(),
        }),
        ..ClusterMap::default()
    };
    map.place_groups();
    let replica = |group| Replica {
        group,
        term: 3,
        leader: voters[0],
        committed: 9,
        applied: 9,
        voters: voters.to_vec(),
        learners: (1..=count).filter(|id| !voters.contains(id)).collect(),
        ..Replica::default()
    };
    let statement = || InspectResponse { replicas: vec![replica(0), replica(1)], ..InspectResponse::default() };
    let statements = (1..=count).map(|id| (id, Some(statement()))).collect();
    Picture { map, statements }
}

impl Picture {
    fn without(mut self, dead: &[u64]) -> Self {
        for node in dead {
            self.statements.insert(*node, None);
        }
        self
    }

    fn leaving(mut self, node: u64) -> Self {
        self.map.nodes.get_mut(&node).unwrap().leaving_since_ms = Some(1);
        self
    }

    fn check(&self, node: u64) -> Result<(), RemovalError> {
        check(&self.map, &self.map.nodes, &self.statements, node)
    }
}

#[test]
fn any_node_of_a_well_cluster_may_go_and_the_last_may_not() {
    for (count, voters) in [(2, &[1, 2][..]), (3, &[1, 2, 3]), (5, &[1, 2, 3, 4, 5])] {
        for node in 1..=count {
            let checked = picture(count, voters).check(node);
            assert!(checked.is_ok(), "{node} of {count}: {checked:?}");
        }
    }
    let last = picture(1, &[1]).check(1);
    assert_matches!(last, Err(RemovalError::LastNode { node: 1 }));
    let unknown = picture(3, &[1, 2, 3]).check(7);
    assert_matches!(unknown, Err(RemovalError::Unknown { node: 7 }));
}

#[test]
fn a_dead_node_may_go_and_a_living_one_that_its_group_needs_may_not() {
    let one_down = || picture(3, &[1, 2, 3]).without(&[2]);
    assert!(one_down().check(2).is_ok());
    for node in [1, 3] {
        let refused = one_down().check(node);
        assert_matches!(refused, Err(RemovalError::WouldLoseQuorum { .. }));
    }
    // Without a majority no change is possible, regardless of which node is to be removed.
    for node in 1..=3 {
        let refused = picture(3, &[1, 2, 3]).without(&[2, 3]).check(node);
        assert_matches!(refused, Err(RemovalError::WouldLoseQuorum { .. }));
    }
}

#[test]
fn the_sole_voter_needs_no_learner_to_remove_one() {
    assert!(picture(2, &[1]).without(&[2]).check(2).is_ok());
    assert!(picture(2, &[1]).without(&[2]).check(1).is_err());
    for node in [2, 3] {
        assert!(picture(3, &[1]).without(&[2, 3]).check(node).is_ok());
    }
}

#[test]
fn a_dead_node_cannot_take_over() {
    // With node 3 gone, three of four stay, and all of them have to vote.
    let refused = picture(4, &[1, 2, 3]).without(&[4]).check(3);
    assert_matches!(refused, Err(RemovalError::NoSubstitute { substitute: 4, .. }));
    assert!(picture(4, &[1, 2, 3]).without(&[4]).check(4).is_ok());
}

#[test]
fn one_leaves_at_a_time_unless_the_other_is_dead() {
    let busy = || picture(5, &[1, 2, 3]).leaving(3);
    let refused = busy().check(5);
    assert_matches!(refused, Err(RemovalError::UnderWay { .. }));
    let dead = busy().without(&[5]).check(5);
    assert!(dead.is_ok(), "{dead:?}");
}

#[test]
fn it_has_left_when_every_leader_says_so() {
    let mut picture = picture(3, &[1, 2]);
    let of = |picture: &Picture, node| remaining(&picture.map, &picture.statements, node).len();
    assert_eq!(of(&picture, 3), 1, "it may follow group 0");
    assert_eq!(of(&picture, 2), 2);
    for statement in picture.statements.values_mut().flatten() {
        for replica in &mut statement.replicas {
            replica.learners.clear();
        }
    }
    assert_eq!(of(&picture, 3), 0);
    let picture = picture.without(&[1]);
    assert_eq!(of(&picture, 3), 2, "nobody but the leader knows");
}

#[test]
fn it_may_go_when_neither_groups_nor_files_need_it() {
    let mut picture = picture(3, &[1, 2]).leaving(3);
    let may = |picture: &Picture| may_finish(&picture.map, &picture.statements, 3);
    for statement in picture.statements.values_mut().flatten() {
        for replica in &mut statement.replicas {
            replica.learners.clear();
        }
    }
    assert!(may(&picture), "no environments, no files");
    picture.map.environments.insert("a".into(), GroupId(1));
    assert!(!may(&picture), "nobody has looked for them");
    let looked = GroupFiles { group: 1, without: vec![3], ..GroupFiles::default() };
    let leader = picture.statements.get_mut(&1).unwrap().as_mut().unwrap();
    leader.chunks = Some(ChunksReport { groups: vec![looked], ..ChunksReport::default() });
    assert!(may(&picture));
}

#[test]
fn a_living_node_stays_while_its_files_have_no_room_elsewhere() {
    let mut picture = picture(4, &[1, 2, 3]);
    for statement in picture.statements.values_mut().flatten() {
        statement.chunks = Some(ChunksReport { stored_bytes: 5 << 20, free_bytes: 1 << 20, ..ChunksReport::default() });
    }
    let refused = picture.check(4);
    assert_matches!(refused, Err(RemovalError::NoRoom { lacking_mib: 2, .. }));
    assert!(picture.without(&[4]).check(4).is_ok(), "dead");
}

/// The documents of a cluster in which the removal of node 2 ends right after the first read.
#[derive(Default)]
struct EndsAfterOneRead(AtomicBool);

impl Execute for EndsAfterOneRead {
    fn execute(&self, call: Call) -> CallFuture {
        let has_ended = self.0.swap(true, Ordering::Relaxed);
        let Op::Find { collection, .. } = call.op else {
            panic!("only reads are expected");
        };
        let document = match (collection.as_str(), has_ended) {
            (NODES, false) => Some(bson::serialize_to_raw_document_buf(&picture(3, &[1, 2, 3]).map.nodes[&2])),
            (REMOVED_NODES, true) => Some(bson::serialize_to_raw_document_buf(&RemovedNode {
                id: 2,
                disk_id: String::new(),
                removed_at_ms: 0,
            })),
            _ => None,
        };
        Box::pin(std::future::ready(Ok(OpReply::Found {
            documents: document.into_iter().map(Result::unwrap).collect(),
            next: Vec::new(),
        })))
    }
}

#[tokio::test]
async fn a_removal_that_ends_while_it_is_asked_for_is_done() {
    let execute = Arc::new(EndsAfterOneRead::default());
    let store = ClusterStore::new(execute, Duration::from_secs(5));
    assert!(nodes_unless_removed(&store, 2).await.unwrap().is_none());
}
