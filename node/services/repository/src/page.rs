//! Reads the pages of a full backup. A page is one object, or an earlier page and the patches that lead from it to this one.
//!
//! The id of a page is always the hash of its items, however they are stored. Every patched page is checked against it, so a
//! wrong patch is damage, and never gives wrong documents.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};

use crate::chain::Chain;
use crate::error::Result;
use crate::format::{Item, Page, encode, object_path};
use crate::repository::damaged;

/// A part of a patch. The parts give the items of the new page in order.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Step {
    /// The items `from..to` of the old page.
    Keep {
        from: u64,
        to: u64,
    },
    Add(Item),
}

/// The patch that leads from `old` to `new`.
pub(crate) fn diff(old: &[Item], new: &[Item]) -> Vec<Step> {
    let numbers: HashMap<&Item, u64> = old.iter().zip(0..).collect();
    let mut steps: Vec<Step> = Vec::new();
    let mut expected = 0_u64;
    for item in new {
        // Most items follow the one before, and a comparison is much cheaper than a hash.
        let number = match old.get(expected as usize) == Some(item) {
            true => Some(expected),
            false => numbers.get(item).copied(),
        };
        expected = number.map_or(expected, |number| number + 1);
        match (number, steps.last_mut()) {
            (Some(number), Some(Step::Keep { to, .. })) if *to == number => *to += 1,
            (Some(from), _) => steps.push(Step::Keep { from, to: from + 1 }),
            (None, _) => steps.push(Step::Add(item.clone())),
        }
    }
    steps
}

/// `None` if the patch keeps items that `old` does not have.
pub(crate) fn apply(old: &[Item], patch: Vec<Step>) -> Option<Vec<Item>> {
    let mut new = Vec::with_capacity(old.len());
    for step in patch {
        match step {
            Step::Keep { from, to } => new.extend_from_slice(old.get(from as usize..to as usize)?),
            Step::Add(item) => new.push(item),
        }
    }
    Some(new)
}

impl Chain {
    /// The items of a page.
    pub(crate) async fn page(&self, page: &Page) -> Result<Vec<Item>> {
        let mut path = object_path(&self.env, &page.id);
        let Some(patched) = &page.layout.patched else {
            return self.repository.get(&path).await;
        };
        let whole = object_path(&self.env, &patched.whole);
        let mut items: Vec<Item> = self.repository.get(&whole).await?;
        for id in patched.patches() {
            path = object_path(&self.env, &id);
            let patch: Vec<Step> = self.repository.get(&path).await?;
            items = apply(&items, patch).ok_or_else(|| damaged(&path, "is corrupt"))?;
        }
        match self.repository.id("page", &encode(&items)) == page.id {
            true => Ok(items),
            false => Err(damaged(&path, "is corrupt")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn items(text: &str) -> Vec<Item> {
        let item = |byte: u8| Item { document: vec![byte].into(), contents: Vec::new() };
        text.bytes().map(item).collect()
    }

    #[test]
    fn a_patch_gives_the_new_page_and_holds_only_the_new_items() {
        let old = items("abcdef");
        for (new, steps, added) in [("abcdef", 1, 0), ("abXdef", 3, 1), ("XabcdefY", 3, 2), ("bcef", 2, 0), ("", 0, 0)]
        {
            let patch = diff(&old, &items(new));
            let adds = patch.iter().filter(|step| matches!(step, Step::Add(_)));
            assert_eq!((patch.len(), adds.count()), (steps, added), "{new}");
            assert_eq!(apply(&old, patch), Some(items(new)));
        }
        assert_eq!(apply(&items("a"), diff(&old, &old)), None);
    }
}
