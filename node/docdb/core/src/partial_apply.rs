//! Tracks how far the store is ahead of its `progress`.
//!
//! A few bytes of commands can change gigabytes of documents, so an apply writes its pending changes whenever they grow
//! large, before it can store its `progress`. Each partial write records its last command. A replica that resumes from
//! that state, after a crash or from a snapshot, receives the same commands again and skips those that it has already
//! applied.

use serde::{Deserialize, Serialize};

use crate::codec::{self, Magic};
use crate::database::Entry;
use crate::draft::Draft;
use crate::keys;
use crate::kv::{Family, StorageResult, View};

/// The last command whose effects are in the store. There is none while `progress` covers them all.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct PartialApply {
    log_index: u64,
    position: u32,
}

impl PartialApply {
    pub(crate) fn up_to(entry: &Entry<'_>) -> Self {
        Self { log_index: entry.log_index, position: entry.position }
    }

    pub(crate) fn load(view: &dyn View) -> StorageResult<Option<Self>> {
        view.get(Family::Meta, &keys::partial_apply())?
            .map(|record| codec::decode_record(Magic::PartialApply, &record))
            .transpose()
    }

    pub(crate) fn save(self, draft: &mut Draft<'_>) -> StorageResult<()> {
        let record = codec::encode_record(Magic::PartialApply, &self)?;
        draft.put(Family::Meta, keys::partial_apply(), record);
        Ok(())
    }
}
