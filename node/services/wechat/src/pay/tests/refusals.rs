//! What refused notices cost, and which of them call for attention.

use super::*;
use crate::pay::refusals::REFUSALS_MAX;
use crate::records::REFUSALS;

#[tokio::test]
async fn junk_makes_one_entry_and_no_request_and_needs_no_attention() {
    let shop = Shop::new().await;
    let mut probe = shop.certificate_notice(API_V3_KEY);
    probe.0.insert("wechatpay-signature", "WECHATPAY/SIGNTEST/AAAA".parse().unwrap());
    let junk = [
        probe,
        shop.certificate_notice(&"x".repeat(32)),
        (shop.notice(&paid(), API_V3_KEY).0, "{}".to_owned()),
        (HeaderMap::new(), String::new()),
    ];
    for notice in junk {
        for env in [ENV, ENV, OTHER_ENV, "absent"] {
            shop.send(env, &notice).await.unwrap_err();
        }
        shop.wechat.record_unverified().await;
    }
    let entries = [ENV, OTHER_ENV].map(|env| shop.database.documents(env, REFUSALS).len());
    assert_eq!((entries, shop.requests()), ([1, 0], 0));
    let expected = PayStatus { unverified_requests: 8, ..PayStatus::default() };
    assert_eq!(shop.status().await, expected);
}

#[tokio::test]
async fn a_refusal_counts_for_a_day_and_replays_do_not_renew_it() {
    let shop = Shop::new().await;
    let (genuine, other_key) = (shop.notice(&paid(), API_V3_KEY), shop.notice(&paid(), &"x".repeat(32)));
    shop.send(ENV, &other_key).await.unwrap_err();
    for (wait_ms, refused) in [(301_000, 2), (DAY_MS, 0)] {
        shop.database.pass(wait_ms);
        shop.send(ENV, &genuine).await.unwrap_err();
        shop.send(ENV, &other_key).await.unwrap_err();
        assert_eq!(shop.status().await.refused_notices, refused);
    }

    shop.respond(200, paid());
    for _ in 0..3 {
        shop.send(ENV, &shop.certificate_notice(API_V3_KEY)).await.unwrap();
        shop.send(ENV, &genuine).await.unwrap_err();
    }
    assert_eq!((shop.stored_notices(), shop.requests()), (1, 1));
    assert_eq!(shop.database.documents(ENV, REFUSALS).len(), 1);
}

#[tokio::test]
async fn the_oldest_refusal_makes_room() {
    let shop = Shop::new().await;
    for number in 0..=REFUSALS_MAX {
        shop.database.pass(1);
        let (context, id) = (context(ENV), format!("{number:04}"));
        shop.wechat.record_refusal(&context, &id, "", "why").await.unwrap();
    }
    let entries = shop.database.documents(ENV, REFUSALS);
    assert_eq!(entries.len() as u64, REFUSALS_MAX);
    assert_eq!(entries[0].get_str("_id").unwrap(), "0001");
}
