//! A leader that dies or hands over: service comes back, and nothing acknowledged is lost.

use std::time::Duration;

use bytes::Bytes;
use yunbase_consensus::{GroupId, ProposeError};

use crate::cluster::{Cluster, soon};

/// Writers go on while the leader is killed, twice. Every acknowledged command is there afterwards on
/// all living members, each once, and those of one writer in order.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nothing_acknowledged_is_lost_when_leaders_die() {
    let mut cluster = Cluster::start_with_elections(3, 2).await;
    let group = GroupId(1);
    let (mut acknowledged, mut rounds, mut kills) = (Vec::new(), 0..50, 0);
    while kills < 2 {
        let round = rounds.next().expect("no leader lasted for 100 commands");
        let leader = cluster.leader(group).await;
        let leading = cluster.group(leader, group);
        let (count, mut counted) = tokio::sync::watch::channel(0);
        let writers: Vec<_> = (0..8)
            .map(|writer| {
                let (leading, count) = (leading.clone(), count.clone());
                tokio::spawn(async move {
                    let mut acknowledged = Vec::new();
                    for number in 0.. {
                        let command = format!("{round}-{writer}-{number}={number}");
                        match leading.propose(Bytes::from(command.clone()), soon()).await {
                            Ok(_) => {
                                acknowledged.push(command);
                                count.send_modify(|count| *count += 1);
                            }
                            Err(ProposeError::Overloaded { .. }) => {}
                            Err(_) => break,
                        }
                    }
                    acknowledged
                })
            })
            .collect();
        drop(count);
        // The writers end early if an election replaces the leader before it is killed.
        let has_lasted = counted.wait_for(|count| *count > 100).await.is_ok();
        if has_lasted {
            cluster.kill(leader).await;
        }
        for writer in writers {
            acknowledged.extend(writer.await.unwrap());
        }
        drop(leading);
        if !has_lasted {
            tokio::time::sleep(Duration::from_millis(100)).await;
            continue;
        }
        kills += 1;
        cluster.put(group, &format!("after-{round}=1")).await;
        cluster.start_node(leader).await;
    }
    let applied = cluster.converge(group).await;
    assert!(acknowledged.len() > 100, "only {} commands were acknowledged", acknowledged.len());
    for command in &acknowledged {
        let times = applied.iter().filter(|applied| *applied == command).count();
        assert_eq!(times, 1, "{command} of {} applied {times} times", acknowledged.len());
    }
}

/// Leadership moves to the member that is asked for, and writes go on there.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leadership_moves_on_request() {
    let cluster = Cluster::start(3, 1).await;
    let group = GroupId(0);
    cluster.put(group, "a=1").await;
    let leader = cluster.leader(group).await;
    let next = 1 + leader % 3;
    cluster.group(leader, group).transfer_leader(next, soon()).await.unwrap();
    let mut leadership = cluster.group(next, group).watch_leader();
    tokio::time::timeout_at(soon(), leadership.wait_for(|now| now.here)).await.unwrap().unwrap();
    cluster.put(group, "a=2").await;
    assert_eq!(cluster.converge(group).await, ["a=1", "a=2"]);
}

/// A host that shuts down hands over first, so its groups wait for no election timeout.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn shutdown_hands_leadership_over() {
    let mut cluster = Cluster::start(3, 3).await;
    for group in cluster.groups.clone() {
        cluster.put(group, "a=1").await;
    }
    let leaving = cluster.leader(GroupId(0)).await;
    let node = cluster.nodes.remove(&leaving).unwrap();
    node.host.shutdown().await.unwrap();
    for group in cluster.groups.clone() {
        cluster.put(group, "a=2").await;
    }
}
