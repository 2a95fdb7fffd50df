//! Whether a group serves an environment. Only environments that have been part of a move have a record.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::codec::{self, Magic};
use crate::draft::Draft;
use crate::error::{Error, ErrorCode, Result};
use crate::keys::{self, CollectionId, Position};
use crate::kv::{Direction, Family, StorageResult, View};
use crate::manage;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Status {
    #[default]
    Serving,
    /// The environment has no changes after this position.
    Fenced(Position),
    /// It is being loaded under the ids from `base`.
    Arriving {
        base: u64,
    },
    Absent,
}

/// The changes that an environment brought from earlier groups.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct History {
    /// It is complete after this position.
    pub(crate) trimmed_to: Position,
    pub(crate) bytes: u64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Residence {
    /// The last attempt at a move that the group has seen.
    pub(crate) epoch: u64,
    pub(crate) status: Status,
    /// The group's log has the environment's changes after this position.
    pub(crate) since: Position,
    /// Earlier changes, stored by position like the documents of a collection with this id.
    pub(crate) history: Option<(CollectionId, History)>,
}

impl Residence {
    pub(crate) fn delete_history(&mut self, draft: &mut Draft<'_>) {
        if let Some((id, _)) = self.history.take() {
            draft.delete_range(Family::Docs, keys::documents(id));
        }
    }
}

/// The records of a group, by environment.
#[derive(Debug, Clone, Default)]
pub(crate) struct Residences(pub(crate) BTreeMap<String, Residence>);

impl Residences {
    pub(crate) fn load(view: &dyn View) -> StorageResult<Self> {
        let mut all = BTreeMap::new();
        let mut cursor = view.scan(Family::Meta, &keys::residences(), Direction::Forward);
        while cursor.advance()? {
            let (env, residence) = codec::decode_record(Magic::Residence, cursor.value())?;
            all.insert(env, residence);
        }
        Ok(Self(all))
    }

    /// The residence of an environment, or of the environment that owns an area.
    pub(crate) fn of(&self, name: &str) -> Residence {
        let env = manage::owner_of(name).unwrap_or(name);
        self.0.get(env).copied().unwrap_or_default()
    }

    /// Fails unless the group serves `env`. The database returns [`ErrorCode::InvalidEnv`] for no other reason.
    pub(crate) fn check(&self, env: &str) -> Result<Residence> {
        let residence = self.of(env);
        if residence.status != Status::Serving {
            let message = format!("environment '{env}' is moving to another group; retry");
            return Err(Error::new(ErrorCode::InvalidEnv, message));
        }
        Ok(residence)
    }
}
