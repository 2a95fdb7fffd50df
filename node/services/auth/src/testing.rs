//! Test fixtures: sign-in over an in-memory database.

#![allow(missing_docs, clippy::unwrap_used, reason = "test fixtures")]

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use yunbase_base::call::Execute;
use yunbase_base::testing::Fixture;

use crate::{Auth, AuthLimits, Credentials, Scope, SystemRandom};

pub(crate) const PASSWORD: &str = "correct-horse-1";

/// A node. All nodes of a fixture see the same documents at each commit.
pub(crate) fn auth_node(bed: &Arc<Fixture>) -> Auth {
    auth_node_through(bed, bed.clone())
}

/// A node whose database calls go through `execute`.
pub(crate) fn auth_node_through(bed: &Arc<Fixture>, execute: Arc<dyn Execute>) -> Auth {
    let limits = AuthLimits { argon2_memory_kib: 64, argon2_passes: 1, ..AuthLimits::default() };
    let random = Arc::new(SystemRandom);
    let mut auth = Auth::new(execute, bed.map(), bed.clone(), random, limits).unwrap();
    auth.secret_box = yunbase_base::secret_box::SecretBox::fixed([1; 32]);
    auth
}

impl Auth {
    /// A scope at this moment of the test.
    pub fn at(&self, env: &str) -> Scope {
        let address: IpAddr = "192.0.2.7".parse().unwrap();
        self.scope(env, "test", Duration::from_secs(5), Some(address)).unwrap()
    }

    /// A new user with a name and [`PASSWORD`], signed in.
    pub async fn newcomer(&self, env: &str, username: &str) -> Credentials {
        let new = crate::sign_in::NewUser {
            username: username.to_owned(),
            password: Some(PASSWORD.to_owned()),
            ..Default::default()
        };
        self.sign_up(&self.at(env), new, true).await.unwrap()
    }
}
