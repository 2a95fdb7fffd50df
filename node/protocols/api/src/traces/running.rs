//! Compares the notes of a development cluster with the environment as it is now.

use std::collections::{BTreeMap, BTreeSet};

use yunbase_base::call::{Failure, is_system};
use yunbase_base::collections::FILES;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::system_store::{Scope, unexpected};
use yunbase_docdb_core::op::{Op, OpReply};
use yunbase_insight::traces::{CALL, Note, Notes, SERVER};
use yunbase_rules::Rules;
use yunbase_server_proto::RunningApp;

use super::TraceService;
use super::outcomes::Usage;
use super::unfixed::RULES_SET;

/// With up to 20 requests each, these stay far below the size of a message.
const COLLECTIONS_MAX: usize = 100;

impl TraceService {
    pub(super) async fn running_app(&self, scope: &Scope, of_nodes: &[Notes]) -> Result<RunningApp, Failure> {
        let notes = || of_nodes.iter().flat_map(|notes| &notes.notes);
        let (mut calls, mut uses) = (BTreeMap::<&str, Vec<&Note>>::new(), BTreeMap::new());
        for note in notes() {
            let named = if note.operation == CALL { &mut calls } else { &mut uses };
            named.entry(note.target.as_str()).or_default().push(note);
        }
        let mut app =
            RunningApp { is_incomplete: of_nodes.iter().any(|notes| notes.is_incomplete), ..RunningApp::default() };
        for function in self.deployed.deployed(scope, &[]).await? {
            match calls.get(function.name.as_str()) {
                None => app.untried_functions.push(function.name),
                Some(notes) if has_one_user(notes) => app.one_user_functions.push(function.name),
                Some(_) => {}
            }
        }
        let since_ms = notes().map(|note| note.last_at_ms).min().unwrap_or(i64::MAX);
        let changes = self.changes(scope, RULES_SET, since_ms).await?;
        let collections = self.collections(scope).await?.into_iter();
        let collections = BTreeSet::from_iter(collections.filter(|name| !is_system(name)));
        for name in collections.iter().map(String::as_str).chain([FILES]) {
            let Some(mut notes) = uses.remove(name) else {
                app.untried_collections.extend((name != FILES).then(|| name.to_owned()));
                continue;
            };
            notes.retain(|note| note.operation != SERVER);
            if name != FILES && has_one_user(&notes) {
                app.one_user_collections.push(name.to_owned());
            }
            let Some(rules) = self.current_rules(scope, name).await? else {
                continue;
            };
            let usage =
                Usage { name, notes: &notes, rules: &rules, rules_at_ms: changes.get(name).copied().unwrap_or(0) };
            app.changed_collections.extend(usage.has_untried().then(|| name.to_owned()));
            app.collections.extend(usage.judge());
        }
        app.collections.sort_by_key(|collection| !collection.is_finding);
        app.is_incomplete |= app.collections.len() > COLLECTIONS_MAX;
        app.collections.truncate(COLLECTIONS_MAX);
        Ok(app)
    }

    /// `None` if the collection has been dropped meanwhile.
    async fn current_rules(&self, scope: &Scope, name: &str) -> Result<Option<Rules>, Failure> {
        let default = (name == FILES).then_some(Rules::ReadOnly);
        let collection = name.to_owned();
        let documents = match self.documents.run(scope, Op::GetAccess { collection }).await {
            Ok(OpReply::Described { documents }) => documents,
            Ok(_) => return Err(unexpected()),
            Err(failure) if failure.code == ErrorCode::DatabaseCollectionNotExist => {
                return Ok(default);
            }
            Err(failure) => return Err(failure),
        };
        let access = documents.first().and_then(|one| one.get_document("access").ok());
        let stored = access.filter(|access| !access.is_empty()).map(Rules::parse).transpose();
        Ok(stored.map_err(|_| unexpected())?.or(default).or(Some(Rules::Private)))
    }
}

fn has_one_user(notes: &[&Note]) -> bool {
    BTreeSet::from_iter(notes.iter().flat_map(|note| &note.users)).len() == 1
}
