//! Rejects most documents of a search for a word in several fields with one pass over their bytes.
//!
//! A string is stored as it is. If an alternative of `$or` holds only for strings that contain a match of a pattern, the
//! bytes of a matching document contain such a match too.

use bson::{RawBsonRef, RawDocument};
use regex_syntax::hir::Hir;

use super::pattern::Needles;
use super::{Condition, Node, Test, any};
use crate::error::Result;

/// Fewer alternatives cost less than the pass.
const ALTERNATIVES_MIN: usize = 3;
/// The bytes that are searched in the time of one alternative.
const BYTES_PER_ALTERNATIVE: usize = 256;

/// A necessary condition of one `$or`.
#[derive(Debug, Clone)]
pub(super) struct Screen {
    needles: Needles,
    /// Larger documents are left to the alternatives, which read only their fields.
    bytes_max: usize,
    /// The alternatives that can hold without a needle.
    others: Vec<Node>,
}

impl Screen {
    /// The screens of the `$or` conditions that must all hold for `node`.
    pub(super) fn all_of(node: &Node) -> Vec<Self> {
        match node {
            // An expression may fail for a document, and a screen would hide that.
            _ if node.has_expression() => Vec::new(),
            Node::All(nodes) => nodes.iter().flat_map(Self::all_of).collect(),
            Node::Any(nodes) if nodes.len() >= ALTERNATIVES_MIN => Vec::from_iter(Self::of(nodes)),
            _ => Vec::new(),
        }
    }

    fn of(alternatives: &[Node]) -> Option<Self> {
        let has_pattern = alternatives.iter().any(|node| matches!(test_of(node), Some(Test::Matches(_))));
        if !has_pattern {
            return None;
        }
        let (mut needles, mut others) = (Vec::new(), Vec::new());
        for node in alternatives {
            match test_of(node).and_then(needles_of) {
                Some(own) => needles.extend(own),
                None => others.push(node.clone()),
            }
        }
        let screened = alternatives.len() - others.len();
        if screened < ALTERNATIVES_MIN {
            return None;
        }
        Some(Self { needles: Needles::new(needles)?, bytes_max: screened * BYTES_PER_ALTERNATIVE, others })
    }

    /// Whether the `$or` certainly does not hold for `document`.
    pub(super) fn rejects(&self, document: &RawDocument) -> Result<bool> {
        let bytes = document.as_bytes();
        Ok(bytes.len() <= self.bytes_max
            && !self.needles.occur_in(bytes)
            && !any(&self.others, |node| node.matches(document))?)
    }
}

fn test_of(node: &Node) -> Option<&Test> {
    match node {
        Node::All(nodes) => nodes.first().filter(|_| nodes.len() == 1).and_then(test_of),
        Node::Field { condition: Condition::Test(test), .. } => Some(test),
        Node::Field { condition: Condition::All(conditions), .. } => match &conditions[..] {
            [Condition::Test(test)] => Some(test),
            _ => None,
        },
        _ => None,
    }
}

/// Patterns of which one occurs in the bytes of every value that passes `test`.
fn needles_of(test: &Test) -> Option<Vec<Hir>> {
    let text = |value: RawBsonRef<'_>| value.as_str().map(|text| Hir::literal(text.as_bytes()));
    match test {
        Test::Matches(pattern) => pattern.needles().map(Vec::from),
        Test::Equal(value) => text(value.as_raw_bson_ref()).map(|needle| vec![needle]),
        Test::In(list) if list.patterns().is_empty() => list.values().map(text).collect(),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use bson::{Bson, Document, doc};

    use super::*;
    use crate::filter::{Filter, FilterContext};
    use crate::fixture::raw;

    fn search(pattern: &str, options: &str, last: Document) -> Filter {
        let like = |path: &str| doc! { path: { "$regex": pattern, "$options": options } };
        let filter = doc! { "$or": [like("name"), like("to.city"), like("items.title"), last] };
        Filter::parse(&raw(&filter), &FilterContext::default()).unwrap()
    }

    #[test]
    fn a_screen_rejects_only_documents_that_do_not_match() {
        let stored = Bson::RegularExpression(bson::Regex {
            pattern: "f.n+g".try_into().unwrap(),
            options: "i".try_into().unwrap(),
        });
        let texts = ["王芳", "Wang FANG", "fang\n", "\u{212a}ing", "", "7", "other"].map(Bson::from);
        let values = Vec::from_iter(texts.into_iter().chain([7.into(), Bson::Null, stored]));
        let documents = values.iter().flat_map(|value| {
            [doc! { "name": value }, doc! { "to": { "city": value } }, doc! { "items": [{ "title": [value] }] }]
                .into_iter()
                .chain([doc! { "id": value }, doc! { "fang": value }])
        });
        let documents = Vec::from_iter(documents.map(|document| raw(&document)));
        let lasts = [doc! { "id": "7" }, doc! { "id": { "$in": ["7", 7.0] } }, doc! { "id": null }];
        let nots = [doc! { "id": { "$ne": "7" } }, doc! { "id": { "$in": ["", "other"] } }];
        for last in lasts.into_iter().chain(nots) {
            for pattern in ["王芳", "fang", "king", "f.n+g", "^fang$", r"\bFANG", "", "(?<=g )F", "a|7"] {
                for options in ["", "i"] {
                    let filter = search(pattern, options, last.clone());
                    for document in &documents {
                        let plain = filter.root.matches(document).unwrap();
                        assert_eq!(
                            filter.matches(document).unwrap(),
                            plain,
                            "/{pattern}/{options} {last} {document:?}"
                        );
                    }
                }
            }
        }
    }

    #[test]
    fn a_document_without_the_word_needs_no_alternative() {
        let filter = search("fang", "i", doc! { "_id": { "$in": ["fang"] } });
        let [screen] = &Screen::all_of(&filter.root)[..] else { panic!("expected one screen") };
        assert!(screen.others.is_empty());
        assert!(screen.rejects(&raw(&doc! { "name": "Li Ming" })).unwrap());
        assert!(!screen.rejects(&raw(&doc! { "name": "Wang Fang" })).unwrap());
    }
}
