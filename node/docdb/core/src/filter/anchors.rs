//! The values by which a filter can be found among many: a document that has none of them cannot match.

use bson::RawBsonRef;

use super::condition::{Condition, Test};
use super::{Filter, Node};

/// The most anchors of a filter, which bounds the memory of an index of filters.
const ANCHORS_MAX: usize = 32;

/// Anchors, and the sum of their costs.
type Choice<'a> = (Vec<(&'a str, RawBsonRef<'a>)>, usize);
type Cost<'c> = &'c dyn Fn(&str, RawBsonRef<'_>) -> Option<usize>;

impl Filter {
    /// Returns paths and values of which every match has at least one, or nothing if the filter has no such list.
    ///
    /// Of several lists, it is the one with the least total `cost`. A value without a cost is not used.
    pub fn anchors(&self, cost: impl Fn(&str, RawBsonRef<'_>) -> Option<usize>) -> Vec<(&str, RawBsonRef<'_>)> {
        of_node(&self.root, &cost).map(|(anchors, _)| anchors).unwrap_or_default()
    }
}

fn of_node<'a>(node: &'a Node, cost: Cost<'_>) -> Option<Choice<'a>> {
    match node {
        Node::All(nodes) => nodes.iter().filter_map(|node| of_node(node, cost)).min_by_key(|choice| choice.1),
        Node::Any(nodes) => union(nodes.iter().map(|node| of_node(node, cost))),
        Node::Field { path, condition } => of_condition(path.as_str(), condition, cost),
        _ => None,
    }
}

fn of_condition<'a>(path: &'a str, condition: &'a Condition, cost: Cost<'_>) -> Option<Choice<'a>> {
    let of_value = |value: RawBsonRef<'a>| cost(path, value).map(|cost| (vec![(path, value)], cost));
    match condition {
        Condition::All(parts) => {
            parts.iter().filter_map(|part| of_condition(path, part, cost)).min_by_key(|choice| choice.1)
        }
        Condition::Test(Test::Equal(value)) => of_value(value.as_raw_bson_ref()),
        Condition::Test(Test::In(list)) if list.patterns().is_empty() => union(list.values().map(of_value)),
        _ => None,
    }
}

/// Joins the choices of alternatives, if each has one.
fn union<'a>(choices: impl Iterator<Item = Option<Choice<'a>>>) -> Option<Choice<'a>> {
    let (mut all, mut total) = (Vec::new(), 0);
    for choice in choices {
        let (anchors, cost) = choice?;
        all.extend(anchors);
        total += cost;
        if all.len() > ANCHORS_MAX {
            return None;
        }
    }
    (!all.is_empty()).then_some((all, total))
}
