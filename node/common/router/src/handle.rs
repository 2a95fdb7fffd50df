//! The traits through which other crates use the router.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Instant;

use yunbase_base::call::{Call, CallFuture, Caller, Execute, Failure, Found, Lookup};
use yunbase_base::transact::{Step, Transact, TransactionCall};

use crate::forward::Leader;
use crate::forward::codec::{ForwardRequest, ForwardResponse};
use crate::requester::Requester;
use crate::{Contact, Router, author, conditions};

/// A shared router.
#[derive(Clone)]
pub struct RouterHandle(pub Arc<Router>);

impl Execute for RouterHandle {
    fn execute(&self, call: Call) -> CallFuture {
        let router = self.0.clone();
        let requester = Requester::of(&router, &call.caller);
        let author = match call.op.is_read() {
            true => None,
            false => router.author_of(&call.caller, &call.request_id, call.session),
        };
        let run = requester.scope(async move { router.run(call).await });
        Box::pin(author::scope(author, run))
    }

    fn find_at_once(&self, lookup: Lookup<'_>) -> Option<Found> {
        self.0.find_at_once(lookup)
    }
}

impl Transact for RouterHandle {
    fn begin(&self, env: &str, caller: &Caller) -> Result<String, Failure> {
        self.0.begin_transaction(env, caller)
    }

    fn step(&self, call: TransactionCall) -> CallFuture {
        let router = self.0.clone();
        let requester = Requester::of(&router, &call.caller);
        let author = match call.step {
            Step::Commit => router.author_of(&call.caller, &call.request_id, call.session),
            Step::Run(_) | Step::Abort => None,
        };
        let run = requester.scope(async move { router.transact(call).await });
        Box::pin(author::scope(author, run))
    }
}

impl Leaders for RouterHandle {
    fn leader_elsewhere(&self, env: &str) -> Option<String> {
        let router = &self.0;
        let map = router.map.get();
        let leader = router.group(map.group_of(env)?)?.leader()?;
        if leader == router.node_id {
            return None;
        }
        map.nodes.get(&leader).map(|node| node.http_address.clone())
    }

    fn contact(&self, env: &str) -> Option<Arc<Contact>> {
        self.0.contact(self.0.map.get().group_of(env)?)
    }
}

impl OpenSessions for RouterHandle {
    fn open_session(&self, env: String, deadline: Instant) -> SessionFuture {
        let router = self.0.clone();
        Box::pin(async move {
            let group = router.group_of(&env)?;
            router.session_opened(group, deadline, String::new()).await
        })
    }
}

impl Leader for RouterHandle {
    fn lead(&self, mut request: ForwardRequest) -> Pin<Box<dyn Future<Output = ForwardResponse> + Send>> {
        let router = self.0.clone();
        let author = request.author.take().map(Arc::new);
        let requester = request.requester.map_or(Requester::App, Requester::Forwarded);
        let conditions = std::mem::take(&mut request.conditions);
        let patience = request.patience;
        let run = requester.scope(patience.scope(async move { router.lead(request).await }));
        Box::pin(author::scope(author, conditions::scope(conditions, run)))
    }
}

/// A session being opened: its id and window.
pub type SessionFuture = Pin<Box<dyn Future<Output = Result<(u64, u32), Failure>> + Send>>;

/// Opens sessions for callers that keep their own.
pub trait OpenSessions: Send + Sync + 'static {
    /// A new session in the group of `env`: its id and window.
    fn open_session(&self, env: String, deadline: Instant) -> SessionFuture;
}

/// Knows where writes are decided.
pub trait Leaders: Send + Sync + 'static {
    /// HTTP address of the leader of `env`'s group, when it is known and another node.
    fn leader_elsewhere(&self, env: &str) -> Option<String>;

    /// This node's contact with the group of `env`, if there is such an environment.
    fn contact(&self, env: &str) -> Option<Arc<Contact>>;
}
