//! Applies erasures of users to a restore area, and notifies the triggers once the area is adopted.

use bson::{doc, rawdoc};
use yunbase_auth::owners::{Moves, separate_documents};
use yunbase_auth::records::UserRecord;
use yunbase_base::call::{Failure, KeyDirectory as _, Retry};
use yunbase_base::error_code::ErrorCode;
use yunbase_base::state::{ERASURES, Subject};
use yunbase_base::system_store::{or_empty, raw};
use yunbase_cluster::personal_data::Erasure;
use yunbase_docdb_core::op::{Op, UpdateOp};
use yunbase_docdb_core::transaction::WrittenDocument;
use yunbase_repository::ERASURES_LOADED;

use super::area::Area;
use super::{LocalCluster, scope};

/// Far more than the accounts that one person has had.
const ACCOUNTS_MAX: usize = 1000;

impl LocalCluster {
    /// Does nothing if the restored data is from after the erasure. `is_whole` is false if one collection is restored.
    pub(super) async fn erase_again(&self, area: &Area, mut erasure: Erasure, is_whole: bool) -> Result<(), Failure> {
        let (store, id) = (self.documents(), erasure.id.clone());
        let restored = store.get::<Erasure>(&area.scope, ERASURES, &id).await?;
        if restored.is_some_and(|kept| kept.record.is_done) {
            return Ok(());
        }
        if !is_whole && store.get::<bson::Document>(&area.scope, &area.marker, ERASURES_LOADED).await?.is_none() {
            let message =
                "users have been erased, which this release of the command line cannot take into account; upgrade it";
            return Err(Failure::new(ErrorCode::InvalidParam, message, Retry::Never));
        }
        // Fails if another restore has taken over the area.
        self.write(area, None, vec![area.claim()]).await?;
        let first = erasure.first_subject.get_or_insert(erasure.subject.clone()).clone();
        let (subject, unlinked) = self.subject_in(area, area.users(is_whole), first.clone()).await?;
        erasure.subject = subject;
        // Shared documents outlast the erasure, and must not pass to the next user of an openid that the person had unlinked.
        Box::pin(separate_documents(&store, &area.scope, &unlinked)).await?;
        let holdings = erasure.holdings(&store, &area.scope).await?;
        // At the restored moment, a unionid may have been another's.
        let mut applied = erasure.clone();
        if !erasure.unionids.is_empty() {
            let filter = doc! { "unionid": { "$in": &erasure.unionids }, "_id": { "$nin": &erasure.subject.uids } };
            let page =
                store.page::<UserRecord>(&area.scope, area.users(is_whole), filter, &[], Vec::new(), ACCOUNTS_MAX);
            let others = page.await?.records;
            applied.unionids.retain(|unionid| others.iter().all(|user| user.unionid.as_ref() != Some(unionid)));
        }
        for holding in &holdings {
            applied.apply(&store, holding).await?;
        }
        if is_whole {
            erasure.forget_search();
        }
        if !is_whole {
            // In the other collections, an openid of the restored moment may be another's.
            erasure.subject = first;
        }
        erasure.repeated_by = Some(area.plan.clone());
        let only = holdings.first().filter(|_| !is_whole);
        erasure.restored_collection = only.map(|holding| holding.name.clone());
        // An environment that exists keeps its own records.
        if self.map.has_env(&area.env) {
            erasure.is_done |= is_whole;
            store.replace(&scope(&area.env), ERASURES, &id, doc! { "_id": &id }, &erasure, true).await?;
        }
        erasure.is_done = true;
        let done = WrittenDocument {
            collection: ERASURES.to_owned(),
            id: rawdoc! { "": id },
            document: Some(raw(&erasure)?),
            is_replacement: true,
        };
        self.write(area, None, vec![done]).await
    }

    /// The person's ids in the restored data. An openid passes from one account to another when it is unlinked, so it may have been
    /// another's at that moment, or the person may have had one more, which is also returned with its uid, as is its unionid.
    async fn subject_in(&self, area: &Area, users: &str, mut subject: Subject) -> Result<(Subject, Moves), Failure> {
        let (store, mut accounts) = (self.documents(), Vec::new());
        for filter in [subject.by_uid("_id"), subject.by_owner("openid")] {
            let page = store.page::<UserRecord>(&area.scope, users, filter, &[], Vec::new(), ACCOUNTS_MAX);
            accounts.extend(page.await?.records);
        }
        let (own, others): (Vec<_>, Vec<_>) = accounts.into_iter().partition(|user| subject.uids.contains(&user.uid));
        let mut unlinked = Moves::new();
        for user in own.iter().filter(|user| user.openid.as_ref().is_some_and(|id| !subject.owners.contains(id))) {
            unlinked.extend(user.openid.iter().chain(&user.unionid).map(|id| (id.clone(), user.uid.clone())));
        }
        subject.owners.retain(|owner| others.iter().all(|user| user.document_owner() != owner));
        subject.owners.extend(own.into_iter().filter_map(|user| user.openid));
        subject.owners.sort_unstable();
        subject.owners.dedup();
        Ok((subject, unlinked))
    }

    /// The app's own data has returned too, so its triggers must receive the erasures again.
    pub(super) async fn announce_erasures(&self, area: &Area) -> Result<(), Failure> {
        let announce = Op::Update {
            collection: ERASURES.to_owned(),
            update: UpdateOp {
                filter: rawdoc! { "repeated_by": area.plan.as_str() },
                update: rawdoc! { "$unset": { "repeated_by": "" } },
                multi: true,
                ..UpdateOp::default()
            },
        };
        or_empty(self.documents().run(&scope(&area.env), announce).await.map(drop))
    }
}
