//! Tests of when waste becomes a demand, whose it is, and what the ledger forgets.

use yunbase_base::ids::BACKUP_REQUEST_ID;
use yunbase_consensus_types::GroupId;
use yunbase_docdb_core::manage::restore_area;

use super::*;

const DOCUMENTS: u64 = 10_000;
const BUILD: u64 = DOCUMENTS * BUILD_COST;

fn fields(paths: &str) -> Vec<IndexField> {
    let field = |path: &str| IndexField { path: path.to_owned(), descending: false };
    paths.split(',').map(field).collect()
}

fn scan(paths: &str, wasted: u64) -> Finding {
    Finding {
        collection: "orders".into(),
        collection_id: 7,
        documents: DOCUMENTS,
        wasted,
        is_cut_off: false,
        advice: Advice::Create(vec![fields(paths)]),
    }
}

fn by(requester: Option<u64>) -> Origin<'static> {
    Origin { env: "shop", request_id: "r", requester, cause: "find" }
}

fn users(waste: &Waste) -> Vec<Option<u64>> {
    waste.demands(1).iter().map(|demand| demand.requesters.user()).collect()
}

#[test]
fn a_node_asks_at_its_share_of_the_cost_and_for_longer_indexes_first() {
    let waste = Waste::default();
    waste.add(&by(None), &[scan("a", BUILD / 2), scan("a,b", BUILD / 2)]);
    assert_eq!(waste.demands(1), []);
    for paths in ["a,b", "a"] {
        let first = waste.demands(3).remove(0);
        assert_eq!(first.subject, Subject::Missing(fields(paths)));
        waste.settle(&first);
    }
    assert_eq!(waste.demands(3), []);
}

#[test]
fn a_scan_that_was_cut_off_counts_in_full() {
    let waste = Waste::default();
    for _ in 0..=BUILD_COST {
        waste.add(&by(None), &[Finding { is_cut_off: true, ..scan("a", 1) }, scan("b", 1)]);
    }
    assert_eq!(users(&waste), [None]);
}

#[test]
fn internal_scans_small_collections_and_ids_in_paths_do_not_count() {
    let (waste, large) = (Waste::default(), || scan("a", 2 * BUILD));
    waste.add(&Origin { request_id: BACKUP_REQUEST_ID, ..by(None) }, &[large()]);
    waste.add(&Origin { env: &restore_area("shop"), ..by(None) }, &[large()]);
    let system = Finding { collection: "_sys.users".into(), ..large() };
    let small = Finding { documents: DOCUMENTS_MIN - 1, ..large() };
    waste.add(&by(None), &[system, small]);
    assert!(waste.entries.lock().is_empty());
}

#[test]
fn old_waste_decays() {
    let (waste, now) = (Waste::default(), Instant::now());
    for (half_lives, demands) in [(0, 0), (1, 0), (1, 1)] {
        waste.add_at(&by(None), &[scan("a", BUILD * 6 / 10)], now + HALF_LIFE * half_lives);
        assert_eq!(waste.demands(1).len(), demands);
    }
}

#[test]
fn a_third_user_or_the_owner_makes_a_refused_demand_the_apps() {
    for last in [Some(3), None] {
        let waste = Waste::default();
        for user in [1, 2, 1, 2] {
            waste.add(&by(Some(user)), &[scan("a", 2 * BUILD)]);
            assert_eq!(users(&waste), [Some(1)]);
            waste.settle(&waste.demands(1)[0]);
            assert_eq!(waste.demands(1), []);
        }
        waste.add(&by(Some(1)), &[scan("a", 2 * BUILD)]);
        let in_progress = waste.demands(1).remove(0);
        waste.add(&by(last), &[scan("a", 1)]);
        waste.settle(&in_progress);
        assert_eq!(users(&waste), [None]);
    }
}

#[test]
fn invented_queries_evict_nothing_of_the_app() {
    type Flood = fn(u64) -> Origin<'static>;
    let floods: [(Flood, _, _); 3] = [
        (|_| by(Some(9)), Some(1), USER_ENTRIES_MAX + 1),
        (|n| by(Some(n)), None, ENTRIES_MAX + 1),
        (|_| Origin { env: "other", ..by(None) }, None, ENTRIES_MAX),
    ];
    for (flood, requester, entries) in floods {
        let waste = Waste::default();
        waste.add(&by(requester), &[scan("a", BUILD / 4)]);
        for n in 0..1_000 {
            waste.add(&flood(n), &[scan(&format!("f{n}"), BUILD / 2)]);
        }
        assert_eq!(waste.entries.lock().len(), entries);
        waste.add(&by(requester), &[scan("a", BUILD * 9 / 10)]);
        assert_eq!(users(&waste), [requester]);
    }
}

#[test]
fn a_successor_of_the_same_name_inherits_nothing() {
    let map = |created_ms| ClusterMap {
        environments: [("shop".to_owned(), GroupId(1))].into(),
        environments_made_at_ms: [("shop".to_owned(), created_ms)].into(),
        ..ClusterMap::default()
    };
    let (waste, most) = (Waste::default(), || scan("a", BUILD * 9 / 10));
    waste.add(&by(None), &[most(), Finding { collection_id: 8, ..most() }]);
    for (created_ms, entries) in [(1, 2), (1, 2), (2, 0)] {
        waste.follow(&map(created_ms));
        assert_eq!(waste.entries.lock().len(), entries);
    }
}

#[test]
fn users_who_wait_for_the_index_of_another_make_it_the_apps() {
    let indexes = [Status {
        env: "shop".into(),
        collection: "orders".into(),
        name: "auto_a_1".to_owned(),
        fields: fields("a"),
        is_ready: false,
        requester: Some(1),
        created_ms: 0,
        used_ms: None,
        uses: 0,
        bytes: 0,
    }];
    let waiting = [Finding { advice: Advice::Building("auto_a_1".to_owned()), ..scan("a", 1) }];
    let waste = Waste::default();
    for user in 1..=3 {
        waste.track(&indexes);
        waste.add(&by(Some(user)), &waiting);
        assert_eq!(waste.is_needed_by_app(&indexes[0]), user == 3);
    }
}
