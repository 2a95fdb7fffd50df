//! Reduces a difference to a minimal case.

use std::collections::VecDeque;

use bson::Bson;

use super::case::Case;
use super::difference::Difference;
use super::judge::{Judge, Verdict};

/// A simplification of the value at `path`, which lists positions in documents and arrays.
struct Edit {
    path: Vec<usize>,
    /// The position of the child that replaces the value. Without one, the value is removed.
    replacement: Option<usize>,
}

/// Simplifies the case for as long as it shows an unexplained difference of the same aspect.
pub(super) fn reduce(judge: &mut Judge, mut difference: Difference) -> Difference {
    loop {
        let mut is_minimal = true;
        let mut pending = edits(&difference.case);
        let mut next = 0;
        while let Some(edit) = pending.get(next) {
            match judge.verdict(&edited(&difference.case, edit)) {
                Verdict::Different(smaller) if smaller.aspect == difference.aspect => {
                    difference = *smaller;
                    pending = edits(&difference.case);
                    is_minimal = false;
                }
                _ => next += 1,
            }
        }
        if is_minimal {
            return difference;
        }
    }
}

fn children(value: &Bson) -> Vec<(&str, &Bson)> {
    match value {
        Bson::Document(fields) => fields.iter().map(|(name, it)| (&**name, it)).collect(),
        Bson::Array(values) => values.iter().map(|value| ("", value)).collect(),
        _ => Vec::new(),
    }
}

/// All edits of a case, outermost first.
fn edits(case: &Case) -> Vec<Edit> {
    let root = Bson::Document(case.0.clone());
    let mut edits = Vec::new();
    let mut queue = VecDeque::from([(Vec::new(), "", &root)]);
    while let Some((parent, section, value)) = queue.pop_front() {
        let siblings = children(value);
        for (position, &(name, child)) in siblings.iter().enumerate() {
            // `_id` identifies documents and breaks ties, so a case without it may have several correct answers.
            if ["op", "_id"].contains(&name) {
                continue;
            }
            let path = [&parent[..], &[position]].concat();
            let section = if parent.is_empty() { name } else { section };
            // MongoDB takes an empty update for a replacement.
            let empties_update = section == "update" && path.len() <= 2 && (path.len() == 1 || siblings.len() == 1);
            if !empties_update {
                let (path, replacement) = (path.clone(), None);
                edits.push(Edit { path, replacement });
            }
            // The outer levels are the structure of the case, not values.
            let is_value = path.len() > 2 && !["indexes", "otherIndexes"].contains(&section);
            if is_value {
                edits.extend(
                    (0..children(child).len()).map(|position| Edit { path: path.clone(), replacement: Some(position) }),
                );
            }
            queue.push_back((path, section, child));
        }
    }
    edits
}

fn edited(case: &Case, edit: &Edit) -> Case {
    let root = apply(&case.0.clone().into(), &edit.path, edit.replacement).unwrap();
    Case(root.as_document().unwrap().clone())
}

fn apply(value: &Bson, path: &[usize], replacement: Option<usize>) -> Option<Bson> {
    let children = children(value);
    let Some((target, rest)) = path.split_first() else {
        return replacement.map(|position| children[position].1.clone());
    };
    let kept = children.into_iter().enumerate().filter_map(|(position, (name, child))| {
        let child = if position == *target { apply(child, rest, replacement)? } else { child.clone() };
        Some((name.to_owned(), child))
    });
    Some(match value {
        Bson::Array(_) => Bson::Array(kept.map(|(_, child)| child).collect()),
        _ => Bson::Document(kept.collect()),
    })
}
