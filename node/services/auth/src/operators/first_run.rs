//! Creates the first operator of a cluster, an owner, for a caller that presents the setup code.
//!
//! The code is generated once, by the first node that finds no operator. It is stored as a hash in the cluster's
//! documents, so every node can verify it. The generating node writes the code to its data folder and its log; anyone
//! who can read those already controls the cluster. The code is always required, even if the cluster has so far been
//! administered only with keys. Any commit that creates an operator also removes the code's document, so only one first
//! operator can be created.

use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::sync::watch;
use yunbase_base::audit::record::{Act, Origin};
use yunbase_base::cluster::records::CLUSTER_ENV;
use yunbase_base::durable_file;
use yunbase_base::error_code::ErrorCode;
use yunbase_base::system_store::{Changes, Kept};

use super::access::by_operator;
use super::manage::{OWNER, check_name, check_password};
use super::records::{OPERATOR_SESSIONS, OPERATOR_SETUP, OPERATORS, OperatorRecord, SETUP_ID, SetupRecord};
use super::sessions::signed_in;
use super::{Operators, SignedIn};
use crate::{AuthError, AuthResult, Counted, Reason, equal, hash, random_bytes};

/// Pause between two looks of the node that holds the code whether there is an operator.
const LOOK_INTERVAL: Duration = Duration::from_secs(10);

impl Operators {
    /// Whether there is no operator yet.
    pub async fn awaits_first(&self) -> AuthResult<bool> {
        // The last owner stays, so there is always one from then on, and strangers who ask cost no read.
        if self.has_operators.load(Ordering::Relaxed) {
            return Ok(false);
        }
        let awaits = self.all().await?.is_empty();
        self.has_operators.store(!awaits, Ordering::Relaxed);
        Ok(awaits)
    }

    /// Makes the first operator, an owner, and signs it in.
    pub async fn add_first(
        &self,
        origin: &Origin,
        address: Option<IpAddr>,
        code: &str,
        name: &str,
        password: &str,
    ) -> AuthResult<SignedIn> {
        let name = name.to_lowercase();
        check_name(&name, &self.limits)?;
        check_password(password, &self.limits)?;
        if !self.awaits_first().await? {
            return Err(not_first());
        }
        let scope = self.scope(&origin.request_id, address);
        // Counted by address alone: by one counter for all, any stranger could keep the owner out.
        let counted = [Counted::Address(scope.address)];
        let charged = self.auth.charge(&scope, &counted).await?;
        let setup: Option<Kept<SetupRecord>> = self.store.kept_one(OPERATOR_SETUP, SETUP_ID).await?;
        let presented = hash(code.trim().as_bytes());
        let Some(setup) = setup.filter(|setup| equal(&presented, &setup.record.code_hash)) else {
            let act = Act::new("operator.add", "").with("with a setup code");
            self.audit.record(CLUSTER_ENV, origin, act, ErrorCode::InvalidCredentials.as_str()).await;
            return Err(AuthError::new(
                Reason::InvalidPassword,
                "the setup code is wrong; find it in the log or in the data directory (`setup-code`) of one of the nodes",
            ));
        };
        self.auth.give_back(&scope, charged).await;
        let operator = self.new_record(name, password, vec![OWNER]).await?;
        self.first_signed_in(origin, &setup, operator).await
    }

    async fn first_signed_in(
        &self,
        origin: &Origin,
        setup: &Kept<SetupRecord>,
        operator: OperatorRecord,
    ) -> AuthResult<SignedIn> {
        let origin = Origin { by: by_operator(&operator.name), ..origin.clone() };
        let (session, refresh) = self.new_session(&operator, &origin.from);
        let act = Act::new("operator.add", &operator.name).with("owner, created with the setup code");
        let mut changes = Changes::default();
        changes.expect(OPERATOR_SETUP, setup)?;
        changes.remove(OPERATOR_SETUP, SETUP_ID);
        changes.add(OPERATORS, &operator.name, &operator)?;
        changes.add(OPERATOR_SESSIONS, &session.id, &session)?;
        changes.tell(self.audit.entry(&origin, &act)?);
        if self.store.commit(changes).await? {
            return Ok(signed_in(operator, &session, &refresh));
        }
        Err(not_first())
    }

    /// The set-up code, if this node holds it: in `file`, as long as there is no operator. Draws one where the cluster has none.
    async fn setup_code(&self, file: &Path) -> anyhow::Result<Option<String>> {
        let setup: Option<Kept<SetupRecord>> = self.store.kept_one(OPERATOR_SETUP, SETUP_ID).await?;
        if !self.awaits_first().await? {
            if setup.is_some() {
                self.store.remove(OPERATOR_SETUP, SETUP_ID).await?;
            }
            remove(file)?;
            return Ok(None);
        }
        let held = read(file)?;
        if let Some(setup) = setup {
            let is_held = |code: &String| equal(&hash(code.as_bytes()), &setup.record.code_hash);
            let held = held.filter(is_held);
            if held.is_none() {
                remove(file)?;
            }
            return Ok(held);
        }
        // What is held has not become known if the node died right then.
        let code = held.unwrap_or_else(|| hex::encode(random_bytes::<16>(self.auth.random())));
        // Written before it is known, or nobody might ever learn it.
        durable_file::write_bytes(file, format!("{code}\n").as_bytes())?;
        let record = SetupRecord { id: SETUP_ID.to_owned(), code_hash: hash(code.as_bytes()) };
        let mut changes = Changes::default();
        changes.add(OPERATOR_SETUP, SETUP_ID, &record)?;
        if self.store.commit(changes).await? {
            return Ok(Some(code));
        }
        remove(file)?;
        Ok(None)
    }
}

/// Looks after the set-up code on one node: draws it should nobody have, keeps it in `file`, and takes it away once there is an
/// operator. Ends then, when another node holds the code, or when `stop` says so. `http_address` is this node's address or URL.
pub fn run(
    operators: Arc<Operators>,
    file: PathBuf,
    http_address: String,
    mut stop: watch::Receiver<bool>,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let origin = match http_address.contains("://") {
            true => http_address,
            false => format!("http://{http_address}"),
        };
        let mut is_told = false;
        loop {
            match operators.setup_code(&file).await {
                Ok(None) => return,
                Ok(Some(code)) if !is_told => {
                    // The one secret that is meant to be seen in a log: it makes the first operator and nothing else, and a browser
                    // does not send what stands behind the `#`.
                    tracing::info!("no operator exists yet; set up this cluster at {origin}/console/setup#{code}");
                    is_told = true;
                }
                Ok(Some(_)) => {}
                Err(error) => {
                    tracing::debug!(error = format!("{error:#}"), "failed to check or create the setup code");
                }
            }
            tokio::select! {
                () = tokio::time::sleep(LOOK_INTERVAL) => {}
                _ = stop.wait_for(|stopping| *stopping) => return,
            }
        }
    })
}

fn not_first() -> AuthError {
    AuthError::new(Reason::FailedPrecondition, "an operator already exists; sign in, or ask an owner to add you")
}

fn read(file: &Path) -> io::Result<Option<String>> {
    match std::fs::read_to_string(file) {
        Ok(text) => Ok(Some(text.trim().to_owned()).filter(|code| !code.is_empty())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

fn remove(file: &Path) -> io::Result<()> {
    match std::fs::remove_file(file) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests;
