//! Carries documents of `_cluster` in the settings of a backup, as the table of state declares: forms, alert receivers, the backup
//! schedule, revoked keys and the like.

use std::collections::{BTreeMap, BTreeSet};

use bson::{Bson, Document, doc};
use serde::{Deserialize, Serialize};
use yunbase_base::audit::record::CLUSTER_AUDIT;
use yunbase_base::call::{Failure, ReadLevel};
use yunbase_base::cluster::lifecycle::{FinishedRestore, RESTORED};
use yunbase_base::secret_box::SecretBox;
use yunbase_base::state::{Backup, Copied, Home, Restore, State, TABLE};
use yunbase_base::system_store::{Changes, raw, record};
use yunbase_docdb_core::op::FindOp;
use yunbase_repository::CLUSTER;

use super::schedule::SCHEDULE;
use super::{LocalCluster, scope};

/// The newest entries of the cluster's audit log in the settings. A backup that began below feature level 3 has no others.
const AUDIT_ENTRIES: u64 = 100;
/// Documents that one commit adds.
const COMMIT_DOCUMENTS: usize = 100;

/// Documents by collection, with their secrets in plain form.
pub(super) type Carried = BTreeMap<String, Vec<Document>>;

/// The rows that the settings of `env` carry.
fn rows(env: &str) -> impl Iterator<Item = &'static State> {
    let is_cluster = env == CLUSTER;
    TABLE.iter().filter(move |row| {
        let is_here = match row.home {
            Home::Cluster => is_cluster,
            Home::Attached(_) => !is_cluster,
            _ => false,
        };
        is_here && !matches!(row.backup, Backup::No(_)) && row.restore != Restore::Custom
    })
}

/// Replaces each secret that `row` declares with the result of `convert`, which is given its place and its value.
fn convert_secrets(
    row: &State,
    document: &mut Document,
    convert: &impl Fn(&str, &str) -> Result<String, Failure>,
) -> Result<(), Failure> {
    let Backup::Decrypted(secrets) = row.backup else {
        return Ok(());
    };
    let name = document.get_str("name").unwrap_or_default().to_owned();
    for (field, value) in document.iter_mut() {
        match (value, secrets.iter().find(|(secret, _)| secret == field)) {
            (Bson::String(text), Some((_, place))) => {
                *text = convert(&place.replace("{name}", &name), text)?;
            }
            (Bson::Document(inner), _) => convert_secrets(row, inner, convert)?,
            (Bson::Array(items), _) => {
                for inner in items.iter_mut().filter_map(Bson::as_document_mut) {
                    convert_secrets(row, inner, convert)?;
                }
            }
            _ => {}
        }
    }
    Ok(())
}

/// What restores have offered to this cluster from another one. If it is missing now, it was removed on purpose.
#[derive(Serialize, Deserialize)]
pub(super) struct Imported {
    /// It is stored with the last restores of environments, under a name that none has.
    #[serde(flatten)]
    record: FinishedRestore,
    /// Each is `COLLECTION/ID`.
    documents: BTreeSet<String>,
}

impl Imported {
    /// Records a document, and returns whether it is offered for the first time.
    pub(super) fn is_first(&mut self, collection: &str, id: &str) -> bool {
        self.documents.insert(format!("{collection}/{id}"))
    }

    pub(super) fn store(&self, changes: &mut Changes) -> Result<(), Failure> {
        changes.put(RESTORED, &self.record.env, self)
    }
}

/// The environment that a restore gives documents to.
pub(super) struct Destination<'a> {
    pub(super) env: &'a str,
    /// The environment of the backup.
    pub(super) source: &'a str,
    /// As `SharedMap::env_identity` will have it.
    pub(super) identity: String,
    /// Whether it takes the place of the source, whose cluster is lost or has lost it. Only then does it get what gives access.
    pub(super) is_successor: bool,
}

impl Destination<'_> {
    /// `document` as the environment gets it, if it does.
    fn adopted(&self, row: &State, mut document: Document) -> Option<Document> {
        let Home::Attached(field) = row.home else {
            return None;
        };
        match row.copy {
            _ if self.is_successor => {}
            Copied::Drop => return None,
            Copied::Without(list) => drop(document.insert(list, Vec::<Bson>::new())),
            _ => {}
        }
        if let Some(rest) = document.get_str("_id").ok()?.strip_prefix(&format!("{}/", self.source)) {
            let id = format!("{}/{rest}", self.env);
            document.insert("_id", id);
        }
        document.insert(field, self.env);
        if document.contains_key(IDENTITY) {
            document.insert(IDENTITY, &self.identity);
        }
        Some(document)
    }
}

/// Ties a document to one environment of its name.
const IDENTITY: &str = "env_identity";

impl LocalCluster {
    pub(super) async fn export_carried(&self, env: &str) -> Result<Carried, Failure> {
        let (secrets, mut carried) = (SecretBox::of_cluster(self.map.clone()), Carried::new());
        for row in rows(env) {
            let filter = match row.home {
                Home::Attached(field) => {
                    doc! { field: env, IDENTITY: { "$in": [self.map.env_identity(env), Bson::Null] } }
                }
                _ => doc! {},
            };
            for kept in self.store().kept::<Document>(row.name, filter).await? {
                let mut document = kept.record;
                convert_secrets(row, &mut document, &|place, text| secrets.decrypt(CLUSTER, place, text))?;
                carried.entry(row.name.to_owned()).or_default().push(document);
            }
        }
        if env == CLUSTER {
            let newest = FindOp { sort: raw(&doc! { "_id": -1 })?, limit: Some(AUDIT_ENTRIES), ..FindOp::default() };
            let (store, scope) = (self.documents(), scope(CLUSTER));
            let (entries, _) = store.find(&scope, CLUSTER_AUDIT, newest, ReadLevel::Linearizable).await?;
            let entries = entries.iter().map(record).collect::<Result<_, _>>()?;
            carried.insert(CLUSTER_AUDIT.to_owned(), entries);
        }
        Ok(carried)
    }

    pub(super) async fn imported_from(&self, cluster_id: &str) -> Result<Imported, Failure> {
        let env = format!("{CLUSTER}/{cluster_id}");
        let stored = self.store().kept_one(RESTORED, &env).await?;
        let first =
            Imported { record: FinishedRestore { env, ..FinishedRestore::default() }, documents: BTreeSet::new() };
        Ok(stored.map_or(first, |kept| kept.record))
    }

    /// Adds the settings that the cluster lacks. If they are its own, it gets only facts: a missing setting was removed on purpose.
    pub(super) async fn import_for_cluster(
        &self,
        mut carried: Carried,
        is_own: bool,
        imported: &mut Imported,
    ) -> Result<(), Failure> {
        let secrets = SecretBox::of_cluster(self.map.clone());
        for row in rows(CLUSTER).filter(|row| !is_own || row.restore == Restore::Merge) {
            let mut documents = carried.remove(row.name).unwrap_or_default();
            documents.retain(|one| {
                row.restore == Restore::Merge || imported.is_first(row.name, one.get_str("_id").unwrap_or_default())
            });
            for document in &mut documents {
                convert_secrets(row, document, &|place, text| secrets.encrypt(CLUSTER, place, text))?;
                // The other cluster may still write to the repository.
                if document.get_str("_id").is_ok_and(|id| id == SCHEDULE) {
                    document.insert("paused", true);
                }
            }
            self.add_missing(row.name, documents).await?;
        }
        self.add_missing(CLUSTER_AUDIT, carried.remove(CLUSTER_AUDIT).unwrap_or_default()).await
    }

    /// Adds the documents that an environment lacks to `changes`.
    pub(super) async fn import_for_environment(
        &self,
        mut carried: Carried,
        to: &Destination<'_>,
        changes: &mut Changes,
    ) -> Result<(), Failure> {
        for row in rows(to.env) {
            let documents = carried.remove(row.name).unwrap_or_default().into_iter();
            for document in documents.filter_map(|one| to.adopted(row, one)) {
                let id = document.get_str("_id").unwrap_or_default();
                let present = self.store().kept_one::<Document>(row.name, id).await?;
                // An earlier release left the documents of a purged environment behind.
                let is_outdated = |present: &Document| {
                    let env = present.get_str("env").unwrap_or_default();
                    present.get_str(IDENTITY).is_ok_and(|identity| identity != self.map.env_identity(env))
                };
                if present.is_none_or(|kept| is_outdated(&kept.record)) {
                    changes.put(row.name, id, &document)?;
                }
            }
        }
        Ok(())
    }

    /// Stores those of `documents` whose ids a collection of the cluster lacks.
    pub(super) async fn add_missing(&self, collection: &str, documents: Vec<Document>) -> Result<(), Failure> {
        let store = self.store();
        for part in documents.chunks(COMMIT_DOCUMENTS) {
            let ids: Vec<&Bson> = part.iter().filter_map(|one| one.get("_id")).collect();
            // A commit fails only if another writer has added one of them, so each round has fewer.
            loop {
                let present = store.kept::<Document>(collection, doc! { "_id": { "$in": &ids } }).await?;
                let is_missing = |one: &&Document| present.iter().all(|kept| kept.record.get("_id") != one.get("_id"));
                let missing: Vec<&Document> = part.iter().filter(is_missing).collect();
                let mut changes = Changes::default();
                for document in &missing {
                    let id = document.get_str("_id").map_err(yunbase_base::call::malformed)?;
                    changes.add(collection, id, document)?;
                }
                if missing.is_empty() || store.commit(changes).await? {
                    break;
                }
            }
        }
        Ok(())
    }
}
