//! The file `addresses` of a data directory: the peer address of each member, this node included.
//!
//! It is apart from the cluster map, because a node needs it before it opens group 0, and must not forget a move in a crash.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use serde::{Deserialize, Serialize};
use yunbase_base::cluster::map::ClusterMap;
use yunbase_base::durable_file;
use yunbase_consensus::NodeId;
use yunbase_net::addresses_proto::Address;

const FILE: &str = "addresses";
const VERSION: u32 = 1;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Entry {
    pub(super) address: String,
    /// Grows with each move. While it is 0, the cluster map gives the address.
    pub(super) generation: u64,
}

impl From<Address> for Entry {
    fn from(Address { address, generation }: Address) -> Self {
        Self { address, generation }
    }
}

impl From<Entry> for Address {
    fn from(Entry { address, generation }: Entry) -> Self {
        Self { address, generation }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Book(BTreeMap<NodeId, Entry>);

impl Book {
    pub(super) fn read(data_dir: &Path) -> io::Result<Self> {
        Ok(durable_file::read(&data_dir.join(FILE), FILE, VERSION)?.unwrap_or_default())
    }

    pub(super) fn write(&self, data_dir: &Path) -> io::Result<()> {
        durable_file::write(&data_dir.join(FILE), FILE, VERSION, self)
    }

    pub(super) fn get(&self, node: NodeId) -> Option<&Entry> {
        self.0.get(&node)
    }

    pub(super) fn generation(&self, node: NodeId) -> u64 {
        self.get(node).map_or(0, |entry| entry.generation)
    }

    pub(super) fn others(&self, own: NodeId) -> impl Iterator<Item = (NodeId, &Entry)> {
        self.0.iter().map(|(node, entry)| (*node, entry)).filter(move |(node, _)| *node != own)
    }

    /// Changes an address that no other member knows.
    pub(super) fn set_address(&mut self, node: NodeId, address: &str) {
        address.clone_into(&mut self.0.entry(node).or_default().address);
    }

    /// Takes only a higher generation, so that each generation has one address.
    pub(super) fn claim(&mut self, node: NodeId, entry: &Entry) {
        if entry.generation > self.generation(node) {
            self.0.insert(node, entry.clone());
        }
    }

    /// Takes the other members from `map`. A map that lags lacks some, so only a removal deletes one.
    pub(super) fn follow(&mut self, own: NodeId, map: &ClusterMap) {
        for (&node, record) in &map.nodes {
            if node != own && self.generation(node) == 0 {
                self.set_address(node, &record.peer_address);
            }
        }
        self.0.retain(|node, _| *node == own || !map.removed.contains(node));
    }
}

/// The peer address at which the data directory of `node` last knew that node.
pub fn last_address(data_dir: &Path, node: NodeId) -> io::Result<Option<String>> {
    Ok(Book::read(data_dir)?.get(node).map(|entry| entry.address.clone()))
}

/// Makes `node`, at `address`, the only member that its data directory knows. The node must be stopped.
pub fn forget_others(data_dir: &Path, node: NodeId, address: &str) -> io::Result<()> {
    let mut book = Book::default();
    book.set_address(node, address);
    book.write(data_dir)
}

#[cfg(test)]
mod tests {
    use yunbase_base::cluster::records::NodeRecord;

    use super::*;

    fn entry(address: &str, generation: u64) -> Entry {
        Entry { address: address.to_owned(), generation }
    }

    fn map(nodes: &[NodeId]) -> ClusterMap {
        let record = |id: NodeId| -> NodeRecord {
            let document = bson::doc! {
                "_id": id.cast_signed(), "disk_id": "", "peer_address": format!("n{id}"), "http_address": "",
                "zone": "", "joined_at_ms": 0_i64,
            };
            bson::deserialize_from_document(document).unwrap()
        };
        ClusterMap { nodes: nodes.iter().map(|id| (*id, record(*id))).collect(), ..ClusterMap::default() }
    }

    #[test]
    fn only_a_higher_generation_moves_a_node() {
        let mut book = Book::default();
        book.follow(1, &map(&[1, 2, 3]));
        book.claim(2, &entry("copy", 0));
        assert_eq!(book.get(2), Some(&entry("n2", 0)));
        book.claim(2, &entry("moved", 1));
        book.claim(2, &entry("copy", 1));
        book.follow(1, &map(&[1, 2, 3]));
        assert_eq!(book.get(2), Some(&entry("moved", 1)));
    }

    #[test]
    fn only_a_removal_or_a_recovery_deletes_a_member() {
        let (folder, mut book) = (tempfile::tempdir().unwrap(), Book::default());
        book.follow(1, &map(&[1, 2, 3]));
        book.follow(1, &ClusterMap { removed: [3].into(), ..map(&[1]) });
        book.write(folder.path()).unwrap();
        let last = |node| last_address(folder.path(), node).unwrap();
        assert_eq!([1, 2, 3].map(last), [None, Some("n2".to_owned()), None]);
        forget_others(folder.path(), 1, "n1").unwrap();
        assert_eq!([1, 2, 3].map(last), [Some("n1".to_owned()), None, None]);
    }
}
