//! The settings that nodes read from a function's package, which makes them part of its version however that was deployed.

use serde_json::Value;

/// Has the settings that a project's files give a function, where they differ from its `config.json`. A deploy adds it.
pub const OVERRIDES_FILE: &str = ".yunbase-config.json";
/// The setting with which a function keeps its own processes, if it is `false`.
pub const SHARED_WORKER: &str = "sharedWorker";

/// The value of [`SHARED_WORKER`] in the settings of one file. A placeholder makes a text of it.
pub fn shared_worker(settings: &Value) -> Result<Option<bool>, String> {
    let flag = match &settings[SHARED_WORKER] {
        Value::Null => return Ok(None),
        Value::String(text) => text.trim().parse().ok(),
        other => other.as_bool(),
    };
    flag.map(Some).ok_or_else(|| format!("`{SHARED_WORKER}` must be true or false"))
}
