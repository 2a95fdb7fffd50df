//! The last visit of each user, and the number of active users by day.
//!
//! A visit is a sign-in or the renewal of an access token, so requests of a signed-in user write nothing here. The write that
//! moves a user's record to a new day is conditional, and only its node counts the user. A crash between the two loses one count.

pub mod service;

use bson::{Document, doc};
use serde::{Deserialize, Serialize};

use crate::Auth;
use crate::error::AuthResult;
use crate::records::UserRecord;
use crate::store::{PAGE_MAX, Scope, Search};

const VISITS: &str = "_sys.visits";
const VISIT_DAYS: &str = "_sys.visit_days";
const DAYS_KEPT: u32 = 400;
const DAY_MS: i64 = 86_400_000;
/// China Standard Time, which WeChat's own statistics use.
const ZONE_MS: i64 = 8 * 3_600_000;

#[derive(Serialize, Deserialize)]
struct Visit {
    #[serde(rename = "_id")]
    uid: String,
    at_ms: i64,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
struct Day {
    #[serde(rename = "_id")]
    date: String,
    active: i64,
    created: i64,
}

fn start_of_day(at_ms: i64) -> i64 {
    at_ms - (at_ms + ZONE_MS).rem_euclid(DAY_MS)
}

fn date_of(at_ms: i64) -> String {
    let local = bson::DateTime::from_millis(at_ms + ZONE_MS).try_to_rfc3339_string();
    local.unwrap_or_default().chars().take(10).collect()
}

impl Auth {
    /// Statistics never fail a sign-in.
    pub(crate) async fn note_visit(&self, scope: &Scope, user: &UserRecord) {
        if let Err(error) = Box::pin(self.record_visit(scope, user)).await {
            tracing::warn!(env = scope.env, %error, "failed to record a visit");
        }
    }

    async fn record_visit(&self, scope: &Scope, user: &UserRecord) -> AuthResult<()> {
        let (uid, today_ms) = (&user.uid, start_of_day(scope.now_ms));
        let advance_from = async |before_ms: i64| {
            let filter = doc! { "_id": uid, "at_ms": { "$lt": before_ms } };
            let set = doc! { "$set": { "at_ms": scope.now_ms } };
            self.store.update::<Visit>(scope, VISITS, filter, set).await
        };
        let is_first_today = match self.store.get::<Visit>(scope, VISITS, uid).await? {
            None => {
                let visit = Visit { uid: uid.clone(), at_ms: scope.now_ms };
                self.store.insert(scope, VISITS, &visit).await?
            }
            Some(last) if last.at_ms < today_ms => advance_from(today_ms).await?.is_some(),
            Some(_) => advance_from(scope.now_ms).await.map(|_| false)?,
        };
        if is_first_today {
            self.count_user(scope, user.created_at_ms >= today_ms).await?;
        }
        Ok(())
    }

    async fn count_user(&self, scope: &Scope, is_new: bool) -> AuthResult<()> {
        let day = Day { date: date_of(scope.now_ms), active: 1, created: is_new.into() };
        let increment = async || {
            let by = doc! { "$inc": { "active": day.active, "created": day.created } };
            self.store.update::<Day>(scope, VISIT_DAYS, doc! { "_id": &day.date }, by).await
        };
        if increment().await?.is_none() && !self.store.insert(scope, VISIT_DAYS, &day).await? {
            increment().await?;
        }
        Ok(())
    }

    async fn last_visits(&self, scope: &Scope, uids: &[String]) -> AuthResult<Vec<Visit>> {
        self.store.find(scope, VISITS, all(doc! { "_id": { "$in": uids } })).await
    }

    /// Those of `uids` whose last visit was at `since_ms` or later.
    pub(crate) async fn seen_since(&self, scope: &Scope, uids: &[String], since_ms: i64) -> AuthResult<Vec<String>> {
        let mut visits = self.last_visits(scope, uids).await?;
        visits.retain(|visit| visit.at_ms >= since_ms);
        Ok(visits.into_iter().map(|visit| visit.uid).collect())
    }

    /// The last `count` days, including those without visits.
    async fn active_users(&self, scope: &Scope, count: u32) -> AuthResult<Vec<Day>> {
        let mut days: Vec<Day> = (0..i64::from(count))
            .rev()
            .map(|ago| Day { date: date_of(scope.now_ms - ago * DAY_MS), ..Day::default() })
            .collect();
        let dates: Vec<&str> = days.iter().map(|day| day.date.as_str()).collect();
        let search = all(doc! { "_id": { "$in": dates } });
        for stored in self.store.find::<Day>(scope, VISIT_DAYS, search).await? {
            if let Some(day) = days.iter_mut().find(|day| day.date == stored.date) {
                *day = stored;
            }
        }
        Ok(days)
    }

    pub(crate) async fn remove_old_days(&self, scope: &Scope) -> AuthResult<()> {
        let last = date_of(scope.now_ms - i64::from(DAYS_KEPT) * DAY_MS);
        let old = doc! { "_id": { "$lte": last } };
        self.store.remove(scope, VISIT_DAYS, old, true).await.map(drop)
    }
}

fn all(filter: Document) -> Search {
    Search { filter, limit: PAGE_MAX, ..Search::default() }
}

#[cfg(test)]
mod tests {
    use yunbase_base::testing::{ENV, Fixture};

    use super::*;
    use crate::testing::auth_node;

    #[test]
    fn a_day_begins_at_midnight_in_china() {
        let midnight = bson::DateTime::parse_rfc3339_str("2026-12-30T00:00:00+08:00").unwrap().timestamp_millis();
        assert_eq!([date_of(midnight - 1), date_of(midnight)], ["2026-12-29", "2026-12-30"]);
        assert_eq!(start_of_day(midnight + DAY_MS - 1), midnight);
    }

    #[tokio::test]
    async fn each_user_counts_once_a_day_on_whichever_node() {
        let fixture = Fixture::new();
        let (here, there) = (auth_node(&fixture), auth_node(&fixture));
        let alice = here.newcomer(ENV, "alice").await;
        let alice = there.refresh(&there.at(ENV), &alice.refresh_token).await.unwrap();
        let bobby = there.newcomer(ENV, "bobby").await;
        let first_ms = here.at(ENV).now_ms;
        fixture.pass(2 * DAY_MS);
        let alice = there.refresh(&there.at(ENV), &alice.refresh_token).await.unwrap();
        fixture.pass(1);
        here.refresh(&here.at(ENV), &alice.refresh_token).await.unwrap();

        let scope = here.at(ENV);
        let days = here.active_users(&scope, 3).await.unwrap();
        let counts: Vec<_> = days.iter().map(|day| (day.active, day.created)).collect();
        assert_eq!(counts, [(2, 2), (0, 0), (1, 0)]);
        let last =
            async |uid: &str| here.last_visits(&scope, &[uid.to_owned()]).await.unwrap().pop().map(|visit| visit.at_ms);
        assert_eq!(last(&alice.sub).await, Some(scope.now_ms));
        assert_eq!(last(&bobby.sub).await, Some(first_ms));
        here.delete_user(&scope, &bobby.sub).await.unwrap();
        assert_eq!(last(&bobby.sub).await, None);

        fixture.pass(i64::from(DAYS_KEPT - 1) * DAY_MS);
        here.sweep(&here.at(ENV)).await.unwrap();
        assert_eq!(fixture.documents(ENV, VISIT_DAYS).len(), 1);
    }
}
