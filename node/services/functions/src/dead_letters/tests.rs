//! Tests of dead letters that a real trigger has written.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::sleep;
use yunbase_base::state::unlinks::{UNLINKS, Unlink};
use yunbase_base::testing::ENV;

use super::*;
use crate::changes;
use crate::record::{CHANGES, ChangeTrigger};
use crate::trigger_fixture::{Behaviour, Fixture, Functions, Node, START_MS, scope};

struct Shop {
    bed: Arc<Fixture>,
    functions: Arc<Functions>,
    behaviour: Arc<Mutex<Behaviour>>,
    letters: DeadLetters,
    scope: Scope,
}

impl Shop {
    /// Has a letter for each of the orders 0 to `count - 1`, after a gap if `has_gap`.
    async fn new(count: i32, has_gap: bool) -> Self {
        let (bed, scope) = (Fixture::new(), scope(ENV));
        let behaviour = Arc::new(Mutex::new(Behaviour::Fails));
        let current = behaviour.clone();
        let functions = Functions::new(0, move |_, _| (*current.lock(), Duration::from_secs(1)));
        let trigger = ChangeTrigger {
            name: "t".to_owned(),
            collection: "orders".to_owned(),
            kinds: vec!["insert".to_owned()],
            filter: String::new(),
            retries: 1,
            states_default_retries: false,
        };
        let trigger = changes::record("ship", &trigger, None, "0.0");
        bed.put(ENV, CHANGES, &trigger.id, &trigger).await;
        if has_gap {
            *bed.trimmed_to.lock() = bed.last_change();
        }
        let node = Node::new(&bed, &functions, |background, stopping| Box::pin(changes::run(background, stopping)));
        node.lead(true);
        for id in 0..count {
            sleep(Duration::from_secs(10)).await;
            let (store, order) = (bed.store(), doc! { "_id": id });
            store.insert(&scope, "orders", &order).await.unwrap();
        }
        sleep(Duration::from_secs(10)).await;
        Self { letters: DeadLetters(node.background()), bed, functions, behaviour, scope }
    }

    async fn all(&self) -> Vec<yunbase_server_proto::DeadLetter> {
        let listed = self.letters.list(&self.scope, "", "", 0).await;
        listed.unwrap().letters
    }
}

#[tokio::test(start_paused = true)]
async fn letters_are_listed_in_order_while_earlier_pages_are_discarded() {
    let shop = Shop::new(12, false).await;
    let (letters, scope) = (&shop.letters, &shop.scope);
    for (function, expected) in [("", 12), ("ship", 12), ("other", 0)] {
        let page = letters.list(scope, function, "", 5).await.unwrap();
        assert_eq!((page.total, page.letters.len() as u64), (expected, expected.min(5)));
    }
    let (mut seen, mut after) = (Vec::new(), String::new());
    while seen.is_empty() || !after.is_empty() {
        let page = letters.list(scope, "ship", &after, 5).await.unwrap();
        let ids: Vec<String> = page.letters.iter().map(|one| one.id.clone()).collect();
        assert_eq!(letters.discard(scope, &ids).await.unwrap(), ids.len() as u64);
        assert_eq!(letters.discard(scope, &ids).await.unwrap(), 0);
        seen.extend(page.letters.into_iter().map(|one| one.document_id));
        after = page.next;
    }
    assert_eq!(seen, Vec::from_iter((0..12).map(|id| id.to_string())));
    assert!(shop.bed.documents(ENV, DEAD_LETTERS).is_empty());
    assert!(letters.list(scope, "", "?", 5).await.is_err());
    assert!(letters.discard(scope, &[]).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_letter_stays_until_a_retry_succeeds_which_happens_once() {
    let shop = Shop::new(1, false).await;
    let id = shop.all().await.remove(0).id;
    let retry = || Box::pin(shop.letters.retry(&shop.scope, &id));
    assert!(retry().await.unwrap().error.contains("it threw"));
    *shop.behaviour.lock() = Behaviour::NoWorker;
    assert!(retry().await.is_err());
    assert_eq!((shop.all().await[0].attempts, shop.functions.runs().len()), (3, 3));

    // The function runs, but its response is lost.
    *shop.behaviour.lock() = Behaviour::Silent;
    assert!(retry().await.is_err());
    let (one, other) = tokio::try_join!(retry(), retry()).unwrap();
    assert_eq!((one.found, &*one.error, &*other.error), (true, "", ""));
    assert!(!retry().await.unwrap().found);
    let runs = shop.functions.runs();
    assert_eq!((runs.len(), &runs[3].event), (4, &runs[0].event));
}

#[tokio::test(start_paused = true)]
async fn a_gap_is_listed_but_never_given_to_the_function() {
    let shop = Shop::new(0, true).await;
    let gap = shop.all().await.remove(0);
    assert_eq!((&*gap.operation, &*gap.collection, gap.retryable), ("lost", "orders", false));
    let refusal = shop.letters.retry(&shop.scope, &gap.id).await.unwrap_err();
    assert!(refusal.message.contains("discard"), "{refusal}");
    assert!(shop.functions.runs().is_empty());
}

#[tokio::test(start_paused = true)]
async fn pages_of_the_largest_events_miss_no_letter_of_the_same_millisecond() {
    let shop = Shop::new(0, false).await;
    let ids: Vec<String> = (100..201).map(|number| format!("ship/t/{number}.0")).collect();
    for id in &ids {
        let letter = DeadLetter {
            id: id.clone(),
            function: "ship".to_owned(),
            trigger: "t".to_owned(),
            event: " ".repeat(yunbase_base::functions::limits::EVENT_BYTES_MAX),
            message: String::new(),
            attempts: 2,
            at: DateTime::from_millis(START_MS),
        };
        shop.bed.put(ENV, DEAD_LETTERS, id, &letter).await;
    }
    let (letters, scope) = (&shop.letters, &shop.scope);
    let first = letters.list(scope, "", "", 0).await.unwrap();
    let last = letters.list(scope, "", &first.next, 0).await.unwrap();
    assert_eq!((first.letters.len(), &*last.next), (100, ""));
    let listed = first.letters.into_iter().chain(last.letters);
    assert_eq!(Vec::from_iter(listed.map(|letter| letter.id)), ids);
}

#[tokio::test(start_paused = true)]
async fn a_letter_with_an_openid_that_was_unlinked_since_its_change_is_not_retried() {
    const OPENID: &str = "oCarol0123456789012345678901";
    let shop = Shop::new(0, false).await;
    *shop.behaviour.lock() = Behaviour::Returns;
    let unlink = Unlink::new(OPENID, "carol", START_MS);
    shop.bed.put(ENV, UNLINKS, &unlink.id, &unlink).await;
    let cases = [(OPENID, START_MS - 1000, false), (OPENID, START_MS + 1000, true), ("daisy", START_MS - 1000, true)];
    for (number, (owner, changed_ms, is_retried)) in cases.into_iter().enumerate() {
        let time = crate::background::time_text(changed_ms);
        let letter = DeadLetter {
            id: format!("ship/t/{number}.0"),
            function: "ship".to_owned(),
            trigger: "t".to_owned(),
            event: serde_json::json!({ "DocumentId": 1, "Document": { "_openid": owner }, "Time": time }).to_string(),
            message: String::new(),
            attempts: 2,
            at: DateTime::from_millis(START_MS + 2000),
        };
        shop.bed.put(ENV, DEAD_LETTERS, &letter.id, &letter).await;
        let error = Box::pin(shop.letters.retry(&shop.scope, &letter.id)).await.unwrap().error;
        assert_eq!((error.is_empty(), error.contains("the user carol")), (is_retried, !is_retried), "{error}");
    }
    assert_eq!((shop.functions.runs().len(), shop.all().await.len()), (2, 1));
}
