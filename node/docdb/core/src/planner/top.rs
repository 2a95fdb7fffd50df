//! Finds by their index keys the groups that a later sort with a limit keeps, so that no other is fetched.

use std::collections::HashMap;

use super::groups::{Row, append_field, field};
use crate::catalog::Index;
use crate::error::Result;

/// A sort of groups that keeps the first `count`, and equal ones in the order of their first documents.
pub(crate) struct Top {
    pub(crate) fields: Vec<TopField>,
    pub(crate) count: u64,
}

/// A value of the first or the last document of a group.
pub(crate) struct TopField {
    pub(crate) path: String,
    pub(crate) is_of_last: bool,
    pub(crate) descending: bool,
}

impl Top {
    /// Removes the rows of the other groups. `rows` are in the order of the group's input, have all values of the sort, and
    /// are grouped by the field at position `group_at` of the index.
    pub(super) fn cut(&self, rows: &mut Vec<Row>, index: &Index, group_at: usize) -> Result<()> {
        // Groups are numbered in the order of their first rows.
        let (mut numbers, mut ends) = (HashMap::with_capacity(rows.len()), Vec::<[&Row; 2]>::new());
        let mut group_of_row = Vec::with_capacity(rows.len());
        for row in rows.iter() {
            let number = *numbers.entry(field(index, &row.values, group_at)?).or_insert(ends.len());
            match ends.get_mut(number) {
                Some([_, last]) => *last = row,
                None => ends.push([row; 2]),
            }
            group_of_row.push(number);
        }
        if ends.len() as u64 <= self.count {
            return Ok(());
        }
        let mut ranked = Vec::with_capacity(ends.len());
        for (number, both) in ends.iter().enumerate() {
            let mut key = Vec::new();
            for TopField { path, is_of_last, descending } in &self.fields {
                append_field(&mut key, index, &both[usize::from(*is_of_last)].values, path, *descending)?;
            }
            ranked.push((key, number));
        }
        let mut is_kept = vec![false; ranked.len()];
        let (first, ..) = ranked.select_nth_unstable(self.count as usize);
        for (_, number) in first.iter() {
            is_kept[*number] = true;
        }
        let mut groups = group_of_row.into_iter();
        rows.retain(|_| groups.next().is_some_and(|number| is_kept[number]));
        Ok(())
    }
}
