//! What the planner needs to know about the structure of a filter, beyond key ranges.

use std::collections::BTreeSet;

use bson::RawBsonRef;

use super::condition::{Condition, Test};
use super::{Filter, Node};
use crate::catalog::Collection;
use crate::error::Result;
use crate::text::Search;

/// The number of `$or` conditions of a filter that are considered for a union of indexes.
const DISJUNCTIONS_MAX: usize = 4;
/// The number of other conditions that narrow each branch.
const SHARED_CONDITIONS_MAX: usize = 8;

/// How the key ranges on a path were found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Bounded {
    /// By [`Filter::constraints`], on a path that may lead through an array.
    Array,
    /// The same on a path that does not.
    Value,
    /// By [`Filter::constraints_with_negations`].
    WithNegations,
}

impl Filter {
    /// Whether a document matches exactly if it has a value within the ranges of each path that is `bounded`.
    pub(crate) fn is_exact_on(&self, bounded: &dyn Fn(&str) -> Option<Bounded>) -> bool {
        let (mut conjuncts, mut arrays) = (Vec::new(), BTreeSet::new());
        collect_conjuncts(&self.root, &mut conjuncts);
        conjuncts.into_iter().all(|node| match node {
            Node::Modifier(_) => true,
            // An expression compares an array as a whole, which no key shows.
            Node::Expression(expression) => expression.only_equalities().is_some_and(|equalities| {
                let is_value = |path: &str| bounded(path).is_some_and(|how| how != Bounded::Array);
                equalities.iter().all(|(path, value)| is_scalar(*value) && is_value(path))
            }),
            Node::Field { path, condition } if bounded(path.as_str()) == Some(Bounded::WithNegations) => {
                let is_listed = |part: &Condition| matches!(part, Condition::Test(test) if is_list_of_keys(test));
                parts(condition).iter().all(|part| is_exact(part) || is_listed(part) || excluded(part).is_some())
            }
            _ => {
                let mut path = None;
                // Two tests may hold for different elements of an array, so only one of them bounds the keys.
                is_exact_on_one_path(node, &mut path)
                    && path.is_some_and(|path| {
                        bounded(path)
                            .is_some_and(|how| how != Bounded::Array || (is_one_test(node) && arrays.insert(path)))
                    })
            }
        })
    }

    /// Whether the filter says only that something is at `path`.
    pub(crate) fn is_existence_of(&self, path: &str) -> bool {
        let is_existence = |condition: &Condition| matches!(parts(condition), [Condition::Test(Test::Exists)]);
        let other = self.root.find_conjunct(&|node| match node {
            Node::Field { path: at, condition } if at.as_str() == path && is_existence(condition) => None,
            _ => Some(()),
        });
        other.is_none()
    }

    /// For each `$or` that must hold, one filter per branch. Every match satisfies one of them.
    pub(crate) fn alternatives(&self, branches_max: usize) -> impl Iterator<Item = Vec<Self>> {
        let mut conjuncts = Vec::new();
        collect_conjuncts(&self.root, &mut conjuncts);
        let disjunctions = (0..conjuncts.len()).filter_map(move |at| {
            let Node::Any(branches) = conjuncts[at] else {
                return None;
            };
            if branches.len() > branches_max {
                return None;
            }
            // The other conditions are copied into every branch, so only a few small ones are used.
            let small = conjuncts.iter().copied().filter(|node| is_small(node));
            let mut shared: Vec<Node> = small.take(SHARED_CONDITIONS_MAX).cloned().collect();
            if shared.len() + 1 < conjuncts.len() {
                // Always true, and never exact.
                shared.push(Node::Nor(Vec::new()));
            }
            let with_branch = |branch: &Node| Self::of(Node::All(shared.iter().chain([branch]).cloned().collect()));
            Some(branches.iter().map(with_branch).collect())
        });
        disjunctions.take(DISJUNCTIONS_MAX)
    }

    /// At most `count_max` of the paths for which [`Filter::constraints`] may be narrow.
    pub(crate) fn compared_paths(&self, count_max: usize) -> BTreeSet<String> {
        let mut paths = BTreeSet::new();
        visit_compared(&self.root, &mut |path| {
            if paths.len() < count_max {
                paths.insert(path.to_owned());
            }
        });
        paths
    }

    /// Whether the filter itself decides which index is used.
    pub(crate) fn selects_index(&self) -> bool {
        self.text().is_some() || self.near().is_some() || self.hint().is_some()
    }

    /// The text search of the filter.
    pub(crate) fn text(&self) -> Option<&Search> {
        self.root.find_conjunct(&|node| match node {
            Node::Text(search) => Some(&**search),
            _ => None,
        })
    }

    /// Whether the filter contains `$text`, which can be matched only by a query or a write on a collection.
    pub fn has_text_search(&self) -> bool {
        self.text().is_some()
    }

    /// Prepares the filter for the documents of a collection. The planner does this for a query.
    pub(crate) fn bind(&self, collection: &Collection) -> Result<()> {
        self.text().map_or(Ok(()), |search| search.bind(collection).map(drop))
    }
}

impl Node {
    /// The first result of `select` for the conditions that must all hold.
    pub(super) fn find_conjunct<'n, T>(&'n self, select: &dyn Fn(&'n Self) -> Option<T>) -> Option<T> {
        match self {
            Self::All(nodes) => nodes.iter().find_map(|node| node.find_conjunct(select)),
            node => select(node),
        }
    }
}

pub(super) fn collect_conjuncts<'n>(node: &'n Node, conjuncts: &mut Vec<&'n Node>) {
    match node {
        Node::All(nodes) => nodes.iter().for_each(|node| collect_conjuncts(node, conjuncts)),
        node => conjuncts.push(node),
    }
}

fn visit_compared(node: &Node, visit: &mut dyn FnMut(&str)) {
    match node {
        Node::All(nodes) => nodes.iter().for_each(|node| visit_compared(node, visit)),
        // A path must be in every branch, so one is enough.
        Node::Any(nodes) => nodes.iter().take(1).for_each(|node| visit_compared(node, visit)),
        Node::Field { path, condition: Condition::Test(Test::AnyDocument(inner)) } => {
            visit_compared(inner, &mut |rest| visit(&format!("{path}.{rest}")));
        }
        Node::Field { path, .. } => visit(path.as_str()),
        Node::Expression(expression) => {
            for (path, _) in expression.equalities() {
                visit(&path);
            }
        }
        Node::Nor(_) | Node::Schema(_) | Node::Text(_) | Node::Modifier(_) => {}
    }
}

/// Whether a condition compares a field with a few short values.
fn is_small(node: &Node) -> bool {
    let is_short = |value: RawBsonRef<'_>| is_scalar(value) && value.as_str().is_none_or(|text| text.len() <= 256);
    let is_small_test = |condition: &Condition| match condition {
        Condition::Test(Test::Equal(value) | Test::Order(_, value)) => is_short(value.as_raw_bson_ref()),
        Condition::Test(Test::In(list)) => {
            list.patterns().is_empty() && list.values().nth(16).is_none() && list.values().all(is_short)
        }
        _ => false,
    };
    match node {
        Node::Field { path, .. } if path.as_str().len() > 256 => false,
        Node::Field { condition: Condition::All(parts), .. } => parts.len() <= 2 && parts.iter().all(is_small_test),
        Node::Field { condition, .. } => is_small_test(condition),
        _ => false,
    }
}

/// Ranges cannot express alternatives across paths, so all conditions must concern the same one.
fn is_exact_on_one_path<'n>(node: &'n Node, common: &mut Option<&'n str>) -> bool {
    match node {
        Node::All(nodes) | Node::Any(nodes) => {
            !nodes.is_empty() && nodes.iter().all(|node| is_exact_on_one_path(node, common))
        }
        Node::Field { path, condition } => *common.get_or_insert(path.as_str()) == path.as_str() && is_exact(condition),
        _ => false,
    }
}

/// Whether one value that passes one test satisfies the node.
fn is_one_test(node: &Node) -> bool {
    match node {
        Node::Any(nodes) => nodes.iter().all(is_one_test),
        Node::All(nodes) => matches!(&nodes[..], [only] if is_one_test(only)),
        Node::Field { condition, .. } => matches!(parts(condition), [Condition::Test(_)]),
        _ => false,
    }
}

/// The conditions that must all hold for one to hold.
pub(super) fn parts(condition: &Condition) -> &[Condition] {
    match condition {
        Condition::All(parts) => parts,
        other => std::slice::from_ref(other),
    }
}

/// The test of the values that a `$ne` or a `$nin` excludes, if their keys show them.
pub(super) fn excluded(condition: &Condition) -> Option<&Test> {
    match condition {
        Condition::Not(inner) => match parts(inner) {
            [Condition::Test(test)] => is_list_of_keys(test).then_some(test),
            _ => None,
        },
        _ => None,
    }
}

/// Whether a value that is not in an array passes exactly if it has one of some keys.
fn is_list_of_keys(test: &Test) -> bool {
    let is_key = |value: RawBsonRef<'_>| is_scalar(value) || value == RawBsonRef::Null;
    match test {
        Test::Equal(value) => is_key(value.as_raw_bson_ref()),
        Test::In(list) => list.patterns().is_empty() && list.values().all(is_key),
        _ => false,
    }
}

fn is_exact(condition: &Condition) -> bool {
    match condition {
        Condition::All(conditions) => !conditions.is_empty() && conditions.iter().all(is_exact),
        Condition::Test(Test::Equal(operand) | Test::Order(_, operand)) => is_scalar(operand.as_raw_bson_ref()),
        Condition::Test(Test::In(list)) => list.patterns().is_empty() && list.values().all(is_scalar),
        _ => false,
    }
}

fn is_scalar(value: RawBsonRef<'_>) -> bool {
    use RawBsonRef as V;
    matches!(
        value,
        V::Int32(_) | V::Int64(_) | V::Double(_) | V::String(_) | V::Boolean(_) | V::DateTime(_) | V::ObjectId(_)
    )
}
