//! Tests of the merge, with both sides in memory.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use tempfile::TempDir;

use super::*;

type Data = BTreeMap<u8, u32>;

/// Both sides in memory.
struct Sides {
    folder: TempDir,
    vendor: Data,
    here: RefCell<Data>,
    unread: Vec<(u8, u32)>,
    /// How many more changes take effect before the pull is interrupted.
    changes_left: Cell<usize>,
}

fn version(value: Option<&u32>) -> Version {
    value.map_or(Version::ABSENT, |value| Version::of(&value.to_le_bytes()))
}

impl Store for Sides {
    type Content = u32;

    async fn next_items(&mut self, _: &mut Tally) -> Result<Vec<Item<u32>>, CliError> {
        let next = self.unread.drain(..self.unread.len().min(3));
        let item = |(key, value)| Item { key: vec![key], version: version(Some(&value)), content: Some(value) };
        Ok(next.map(item).collect())
    }

    async fn versions(&self, keys: &[&[u8]]) -> Result<Vec<Version>, CliError> {
        let here = self.here.borrow();
        Ok(keys.iter().map(|key| version(here.get(&key[0]))).collect())
    }

    async fn apply(&self, changes: &[Change<'_, u32>]) -> Result<Vec<Applied>, CliError> {
        for Change { item, .. } in changes {
            let left = self.changes_left.get().checked_sub(1);
            self.changes_left.set(left.ok_or_else(|| CliError::failed("interrupted"))?);
            match item.content {
                Some(value) => self.here.borrow_mut().insert(item.key[0], value),
                None => self.here.borrow_mut().remove(&item.key[0]),
            };
        }
        Ok(vec![Applied::Done; changes.len()])
    }

    fn describe(key: &[u8]) -> String {
        key[0].to_string()
    }
}

impl Sides {
    fn new(vendor: Data) -> Self {
        Self {
            folder: tempfile::tempdir().unwrap(),
            vendor,
            here: RefCell::default(),
            unread: Vec::new(),
            changes_left: Cell::new(usize::MAX),
        }
    }

    async fn pull(&mut self, is_complete: bool, overwrite: bool) -> Option<Tally> {
        self.unread = self.vendor.clone().into_iter().collect();
        let mut tally = Tally::default();
        let merge = Merge {
            ledger: Ledger::open(self.folder.path(), "test").unwrap(),
            is_complete,
            overwrite,
            progress: Progress::new("test", None),
            tally: &mut tally,
        };
        merge.run(self).await.ok()?;
        Some(tally)
    }
}

#[tokio::test]
async fn each_combination_of_changes_has_its_result() {
    // For each key: the vendor's new state, the cluster's, and the result. All begin as 0.
    let cases = [
        (Some(0), Some(0), Some(0)),
        (Some(1), Some(0), Some(1)),
        (None, Some(0), None),
        (Some(0), Some(2), Some(2)),
        (Some(0), None, None),
        (Some(1), Some(2), Some(2)),
        (Some(1), None, None),
        (None, Some(2), Some(2)),
        (Some(1), Some(1), Some(1)),
        (None, None, None),
    ];
    let data = |values: [Option<u32>; 10]| -> Data {
        let pairs = (0..).zip(values);
        pairs.filter_map(|(key, value)| Some((key, value?))).collect()
    };
    let mut sides = Sides::new(data([Some(0); 10]));
    assert_eq!(sides.pull(true, false).await.unwrap().written, 10);
    sides.vendor = data(cases.map(|case| case.0));
    sides.here.replace(data(cases.map(|case| case.1)));
    for changed in [1, 0] {
        let tally = sides.pull(true, false).await.unwrap();
        assert_eq!(*sides.here.borrow(), data(cases.map(|case| case.2)));
        assert_eq!((tally.written, tally.deleted), (changed, changed));
        assert_eq!((tally.changed_here, tally.conflicts), (2, 3));
    }
    // Key 2 returns, as after a restore.
    sides.here.borrow_mut().extend([(2, 0), (99, 5)]);
    sides.pull(true, true).await.unwrap();
    sides.vendor.insert(99, 5);
    assert_eq!(*sides.here.borrow(), sides.vendor);
}

#[tokio::test]
async fn an_incomplete_list_deletes_nothing_until_a_complete_one_follows() {
    let mut sides = Sides::new(Data::from([(1, 1), (2, 2), (3, 3)]));
    sides.pull(true, false).await.unwrap();
    sides.vendor = Data::from([(2, 4)]);
    sides.pull(false, true).await.unwrap();
    assert_eq!(*sides.here.borrow(), Data::from([(1, 1), (2, 4), (3, 3)]));
    assert_eq!(sides.pull(true, false).await.unwrap().deleted, 2);
}

#[tokio::test]
async fn interrupted_pulls_never_take_their_own_writes_for_changes() {
    let mut random = StdRng::seed_from_u64(1);
    let mut sides = Sides::new(Data::new());
    let mut interruptions = 0;
    for round in 0..60 {
        for _ in 0..8 {
            let key = random.random_range(0..16);
            match random.random_range(0..3) {
                0 => sides.vendor.remove(&key),
                _ => sides.vendor.insert(key, random.random_range(0..3)),
            };
        }
        sides.changes_left.set(match round % 4 {
            3 => usize::MAX,
            _ => random.random_range(0..6),
        });
        match sides.pull(true, false).await {
            Some(tally) => {
                assert_eq!(*sides.here.borrow(), sides.vendor, "round {round}");
                assert_eq!((tally.changed_here, tally.conflicts), (0, 0));
            }
            None => interruptions += 1,
        }
    }
    assert!(interruptions > 20, "{interruptions}");
}
