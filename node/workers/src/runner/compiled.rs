//! V8's compiled code of the modules that a worker has loaded, kept so that the next worker starts sooner.
//!
//! The code is opaque here and is never trusted. It goes only to workers that run the same modules as the one that sent it.

use bytes::Bytes;
use moka::sync::Cache;

use crate::limits::COMPILED_BYTES_MAX;

/// The code of versions by their id, and of the node's packages by the empty name.
#[derive(Debug, Clone)]
pub(crate) struct CompiledCode(Cache<String, Bytes>);

/// The place of some modules' code.
#[derive(Debug)]
pub(crate) struct Compiled {
    all: CompiledCode,
    name: String,
}

impl CompiledCode {
    pub(crate) fn new() -> Self {
        let bytes = |name: &String, code: &Bytes| u32::try_from(name.len() + code.len()).unwrap_or(u32::MAX);
        Self(Cache::builder().max_capacity(COMPILED_BYTES_MAX).weigher(bytes).build())
    }

    /// Only for a worker that has no function yet.
    pub(crate) fn of_packages(&self) -> Compiled {
        self.of_version("")
    }

    pub(crate) fn of_version(&self, id: &str) -> Compiled {
        Compiled { all: self.clone(), name: id.to_owned() }
    }
}

impl Compiled {
    /// Empty if there is none.
    pub(crate) fn get(&self) -> Bytes {
        self.all.0.get(&self.name).unwrap_or_default()
    }

    pub(crate) fn set(self, code: &[u8]) {
        // A copy, so that it does not keep a larger buffer alive.
        self.all.0.insert(self.name, Bytes::copy_from_slice(code));
    }
}
