//! The edits of `yunbase.json` that the report offers, and the ids by which `--apply` chooses them.

use serde::ser::{Serialize, SerializeStruct, Serializer};
use serde_json::Value;

/// A value for one member of the project file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Edit {
    pub(crate) path: Vec<String>,
    /// The value as JSON text.
    pub(super) json: String,
}

impl Edit {
    pub(crate) fn new(path: &[&str], value: &Value) -> Self {
        Self { path: path.iter().map(|&name| name.to_owned()).collect(), json: value.to_string() }
    }

    pub(crate) fn value(&self) -> Value {
        serde_json::from_str(&self.json).unwrap_or_default()
    }

    pub(crate) fn id(&self) -> String {
        let path = Vec::from_iter(self.path.iter().map(String::as_str));
        yunbase_cli::project_edit::id(&path, &self.value())
    }
}

impl Serialize for Edit {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut edit = serializer.serialize_struct("Edit", 3)?;
        edit.serialize_field("id", &self.id())?;
        edit.serialize_field("path", &self.path)?;
        edit.serialize_field("value", &self.value())?;
        edit.end()
    }
}

/// An edit that `--apply` accepts.
#[derive(Debug, serde::Serialize)]
pub(crate) struct Offer {
    #[serde(flatten)]
    pub(crate) edit: Edit,
    /// Always false, because each edit can refuse a request or open access. Scripts read it.
    pub(crate) recommended: bool,
}
