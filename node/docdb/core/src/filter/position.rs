//! The array index that the positional operator `$` stands for in an update or a projection.
//!
//! A condition yields the index of the first element that satisfies it, in the outermost array that its path traverses
//! without an explicit index. Negations and alternatives yield none. If several conditions yield an index, the last one
//! in the order of [`precedence`] and then of paths is used, which is what MongoDB does in a collection scan.

use bson::{RawBsonRef, RawDocument};

use super::condition::{Condition, OrderTest, Test};
use super::{Filter, Node};
use crate::error::Result;
use crate::value::path::{Part, Visit, Walk};
use crate::value::{Path, field, malformed};

/// Tests on one path, of which a matching document satisfies at least one.
struct Candidate<'f> {
    precedence: u8,
    path: &'f Path,
    tests: Vec<&'f Test>,
}

const EQUAL_PRECEDENCE: u8 = 3;
const IN_PRECEDENCE: u8 = 11;

impl Filter {
    /// The index that `$` stands for in `document`, which must match the filter.
    pub(crate) fn position(&self, document: &RawDocument) -> Result<Option<usize>> {
        let mut candidates = Vec::new();
        collect(&self.root, &mut candidates);
        candidates.sort_by_key(|candidate| (candidate.precedence, candidate.path.as_str()));
        for Candidate { path, tests, .. } in candidates.iter().rev() {
            let mut indexes = Vec::new();
            for test in tests {
                indexes.extend(locate(test, RawBsonRef::Document(document), path.parts())?);
            }
            if let Some(first) = indexes.into_iter().min() {
                return Ok(Some(first));
            }
        }
        Ok(None)
    }
}

fn collect<'f>(node: &'f Node, candidates: &mut Vec<Candidate<'f>>) {
    match node {
        Node::All(nodes) => nodes.iter().for_each(|node| collect(node, candidates)),
        Node::Any(nodes) if nodes.len() == 1 => collect(&nodes[0], candidates),
        Node::Any(nodes) => candidates.extend(as_in_list(nodes)),
        Node::Field { path, condition } => collect_condition(path, condition, candidates),
        _ => {}
    }
}

fn collect_condition<'f>(path: &'f Path, condition: &'f Condition, candidates: &mut Vec<Candidate<'f>>) {
    match condition {
        Condition::All(conditions) => {
            for condition in conditions {
                collect_condition(path, condition, candidates);
            }
        }
        Condition::Not(_) => {}
        Condition::Test(test) => candidates.push(Candidate { precedence: precedence(test), path, tests: vec![test] }),
    }
}

/// An `$or` of equalities and patterns on one path is equivalent to `$in`.
fn as_in_list(branches: &[Node]) -> Option<Candidate<'_>> {
    let mut common = None;
    let mut tests = Vec::with_capacity(branches.len());
    for branch in branches {
        match branch {
            Node::Field {
                path,
                condition: Condition::Test(test @ (Test::Equal(_) | Test::Matches(_) | Test::In(_))),
            } if *common.get_or_insert(path) == path => tests.push(test),
            _ => return None,
        }
    }
    Some(Candidate { precedence: IN_PRECEDENCE, path: common?, tests })
}

fn precedence(test: &Test) -> u8 {
    match test {
        Test::AnyDocument(_) => 0,
        Test::AnyElement(_) => 1,
        Test::Size(_) => 2,
        Test::Equal(_) => EQUAL_PRECEDENCE,
        Test::Order(OrderTest::LessOrEqual, _) => 4,
        Test::Order(OrderTest::Less, _) => 5,
        Test::Order(OrderTest::Greater, _) => 6,
        Test::Order(OrderTest::GreaterOrEqual, _) => 7,
        Test::Matches(_) => 8,
        Test::Modulo { .. } => 9,
        Test::Exists => 10,
        Test::In(list) if list.patterns().is_empty() && list.values().count() == 1 => EQUAL_PRECEDENCE,
        Test::In(_) => IN_PRECEDENCE,
        _ => 12,
    }
}

/// The index that `test` yields on the path `parts` below `value`.
fn locate(test: &Test, value: RawBsonRef<'_>, parts: &[Part]) -> Result<Option<usize>> {
    let array = match (value, parts.split_first()) {
        (RawBsonRef::Array(array), _) => array,
        (RawBsonRef::Document(document), Some((first, rest))) => {
            return match field::get(document, &first.name)? {
                Some(value) => locate(test, value, rest),
                None => Ok(None),
            };
        }
        _ => return Ok(None),
    };
    let is_elem_match = matches!(test, Test::AnyElement(_) | Test::AnyDocument(_));
    for (index, element) in array.into_iter().enumerate() {
        let element = element.map_err(malformed)?;
        let is_match = match (element, parts) {
            (_, []) if is_elem_match => test.matches_element(element)?,
            (_, []) => !matches!(test, Test::Size(_)) && test.matches(Some(element))?,
            (RawBsonRef::Document(inner), _) => {
                let visit = |visit: Visit<'_>| test.matches(visit.value);
                Walk::new(test.leaf(), visit).document(inner, parts)?
            }
            _ => false,
        };
        if is_match {
            return Ok(Some(index));
        }
        // Only `$elemMatch` looks into an array that an explicit index selects at the end of the path.
        if let Some((first, rest)) = parts.split_first()
            && first.index == Some(index)
            && (is_elem_match || !rest.is_empty())
            && let Some(inner) = locate(test, element, rest)?
        {
            return Ok(Some(inner));
        }
    }
    Ok(None)
}
