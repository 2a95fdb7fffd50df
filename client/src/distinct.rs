//! The distinct values of a field.

use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::collection::Collection;
use crate::documents::Work;
use crate::error::Result;
use crate::filter::Filter;
use crate::find::unexpected;
use crate::proto::{self, response};
use crate::{transaction, wire};

/// A value as the node sends it.
#[derive(Deserialize)]
struct Wrapped<V> {
    #[serde(rename = "")]
    value: V,
}

impl<T> Collection<T> {
    /// The different values at `path` among the matches, in ascending order. Use [`Bson`](bson::Bson) for `V` if their types vary.
    ///
    /// An array contributes its elements, and a missing field nothing. The values may take 16 MiB together.
    pub async fn distinct<V: DeserializeOwned>(&self, path: &str, filter: impl Into<Filter>) -> Result<Vec<V>> {
        if self.client().is_in_transaction() {
            return Err(transaction::unsupported());
        }
        let filter = wire::from_document(&filter.into().0, "filter")?;
        let distinct = proto::Distinct { collection: self.name().to_owned(), path: path.to_owned(), filter };
        let response::Result::Found(found) = self.client().send_item(Work::Distinct(distinct)).await? else {
            return Err(unexpected("distinct"));
        };
        found.documents.iter().map(|wrapped| Ok(wire::to_value::<Wrapped<V>>(wrapped)?.value)).collect()
    }
}
