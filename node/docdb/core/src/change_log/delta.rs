//! The difference between two documents, as steps that build the bytes of one from those of the other.
//!
//! Every replica must find the same steps, so a change of [`between`] needs a feature level. It does not always find the shortest
//! difference.

use std::collections::HashMap;

use bson::RawDocument;

use crate::value::element::{ARRAY, Element, elements, elements_in};
use crate::value::writer::index_name;

/// Followed by a length, and that many new bytes.
const LITERAL: u8 = 0;
/// Followed by a length, and an offset in the old document.
const COPY: u8 = 1;
/// The same for elements of an array, and then the index from which they are numbered anew.
const RENUMBER: u8 = 2;

/// A changed value with fewer bytes costs less than the steps that would describe the change.
const VALUE_BYTES_MIN: usize = 64;
/// Deeper values are compared as bytes, because each level reads its value again.
const DEPTH_MAX: usize = 16;
/// So are values with more elements, which bounds the memory of an apply.
const ELEMENTS_MAX: usize = 1 << 17;

/// The steps that turn `old` into `new`. `None` if they do not, which only a malformed document can cause.
pub(super) fn between(old: &[u8], new: &[u8]) -> Option<Vec<u8>> {
    let mut steps = Steps::default();
    steps.object((0, RawDocument::from_bytes(old).ok()?), RawDocument::from_bytes(new).ok()?, false, 0);
    (apply(old, &steps.bytes)? == new).then_some(steps.bytes)
}

/// The document that `steps` make of `old`. `None` if they are damaged.
pub(super) fn apply(old: &[u8], mut steps: &[u8]) -> Option<Vec<u8>> {
    fn number(steps: &mut &[u8]) -> Option<usize> {
        Some(u32::from_le_bytes(steps.split_off(..4)?.try_into().ok()?) as usize)
    }
    let mut new = Vec::with_capacity(old.len() + steps.len());
    while let Some(&kind) = steps.split_off_first() {
        let length = number(&mut steps)?;
        if kind == LITERAL {
            new.extend_from_slice(steps.split_off(..length)?);
            continue;
        }
        let copied = old.get(number(&mut steps)?..)?.get(..length)?;
        match kind {
            COPY => new.extend_from_slice(copied),
            RENUMBER => {
                for (index, element) in (number(&mut steps)?..).zip(elements_in(copied)) {
                    let element = element.ok()?;
                    new.push(element.kind);
                    new.extend_from_slice(index_name(index, &mut [0; 20]));
                    new.push(0);
                    new.extend_from_slice(element.bytes());
                }
            }
            _ => return None,
        }
    }
    Some(new)
}

/// The elements of an object or an array that begins at offset `at`, each with its own offset.
fn placed(at: usize, object: &RawDocument) -> Option<Vec<(usize, Element<'_>)>> {
    let (mut all, mut at) = (Vec::new(), at + 4);
    for element in elements(object) {
        let element = element.ok().filter(|_| all.len() < ELEMENTS_MAX)?;
        all.push((at, element));
        at += element.whole.len();
    }
    Some(all)
}

/// Encoded steps. Each is its kind, its length, and then the rest.
#[derive(Default)]
struct Steps {
    bytes: Vec<u8>,
    last: Option<Last>,
}

/// The last step, which the next one extends if it can.
struct Last {
    kind: u8,
    /// Where its length is encoded.
    at: usize,
    length: usize,
    /// The offset in the old document at which it ends, or 0 for a literal.
    end: usize,
}

impl Steps {
    /// Adds a step, or extends the last one. `numbers` are those that follow its length, and begin with its offset.
    fn add(&mut self, kind: u8, length: usize, numbers: &[usize]) {
        let (start, end) = numbers.first().map_or((0, 0), |start| (*start, start + length));
        match &mut self.last {
            _ if length == 0 => {}
            Some(last) if last.kind == kind && last.end == start => {
                (last.length, last.end) = (last.length + length, end);
                self.bytes[last.at..last.at + 4].copy_from_slice(&(last.length as u32).to_le_bytes());
            }
            _ => {
                self.bytes.push(kind);
                self.last = Some(Last { kind, at: self.bytes.len(), length, end });
                for number in [length].iter().chain(numbers) {
                    self.bytes.extend_from_slice(&(*number as u32).to_le_bytes());
                }
            }
        }
    }

    fn literal(&mut self, bytes: &[u8]) {
        self.add(LITERAL, bytes.len(), &[]);
        self.bytes.extend_from_slice(bytes);
    }

    /// Copies what two values have in common at their start and end. Their first four bytes are their lengths.
    fn bytes(&mut self, (at, old): (usize, &[u8]), new: &[u8]) {
        let header = old.len().min(new.len()).min(4);
        self.literal(&new[..header]);
        let (at, old, new) = (at + header, &old[header..], &new[header..]);
        let start = old.iter().zip(new).take_while(|(a, b)| a == b).count();
        let end = old[start..].iter().rev().zip(new[start..].iter().rev()).take_while(|(a, b)| a == b).count();
        self.add(COPY, start, &[at]);
        self.literal(&new[start..new.len() - end]);
        self.add(COPY, end, &[at + old.len() - end]);
    }

    /// Pairs the fields of objects by their names, and the elements of arrays by their values or else their places.
    fn object<'a>(&mut self, (at, old): (usize, &'a RawDocument), new: &'a RawDocument, is_array: bool, depth: usize) {
        let (true, Some(olds), Some(news)) = (depth < DEPTH_MAX, placed(at, old), placed(0, new)) else {
            return self.bytes((at, old.as_bytes()), new.as_bytes());
        };
        let key = |element: &Element<'a>| if is_array { element.bytes() } else { element.name };
        let is_pair = |i: usize, j: usize| olds.get(i).zip(news.get(j)).is_some_and(|(a, b)| key(&a.1) == key(&b.1));
        // An append or an edit in place pairs every element in order, and never builds the map.
        let (mut places, mut i, mut paired) = (None, 0, 0);
        self.literal(&new.as_bytes()[..4]);
        for (j, (_, element)) in news.iter().enumerate() {
            if is_pair(i, j) || is_pair(i + 1, j + 1) {
                paired += 1;
            } else if paired < olds.len() {
                let places: &HashMap<_, _> = places.get_or_insert_with(|| {
                    olds.iter().enumerate().rev().map(|(place, (_, old))| (key(old), place)).collect::<HashMap<_, _>>()
                });
                i = places.get(key(element)).copied().unwrap_or(i);
            }
            match olds.get(i) {
                Some(old) => self.element(*old, element, is_array.then_some(j), depth),
                None => self.literal(element.whole),
            }
            i += 1;
        }
        self.literal(&[0]);
    }

    /// `index` is that of `new`, if it is in an array.
    fn element(&mut self, (at, old): (usize, Element<'_>), new: &Element<'_>, index: Option<usize>, depth: usize) {
        if old.whole == new.whole {
            return self.add(COPY, old.whole.len(), &[at]);
        }
        if old.kind != new.kind {
            return self.literal(new.whole);
        }
        if let Some(index) = index.filter(|_| old.bytes() == new.bytes()) {
            return self.add(RENUMBER, old.whole.len(), &[at, index]);
        }
        if old.bytes().len().min(new.bytes().len()) < VALUE_BYTES_MIN {
            return self.literal(new.whole);
        }
        self.literal(&new.whole[..new.whole.len() - new.bytes().len()]);
        let at = at + old.whole.len() - old.bytes().len();
        match (old.nested(), new.nested()) {
            (Ok(Some(from)), Ok(Some(to))) => self.object((at, from), to, new.kind == ARRAY, depth + 1),
            _ => self.bytes((at, old.bytes()), new.bytes()),
        }
    }
}

#[cfg(test)]
mod tests {
    use bson::{Bson, Document, bson, doc, rawdoc};

    use super::*;
    use crate::fixture::raw;

    #[test]
    fn common_edits_cost_only_their_own_bytes() {
        let comment = |n: i32| bson!({ "n": n, "text": "t".repeat(80) });
        let post = |comments: Vec<Bson>, text: &str, fields: std::ops::Range<i32>| {
            let likes: Document = fields.map(|n| (format!("user{n}"), Bson::Int32(n))).collect();
            raw(&doc! { "_id": 1, "threads": [{ "comments": comments }], "text": text, "likes": likes })
        };
        let (comments, text): (Vec<Bson>, _) = ((0..300).map(comment).collect(), "word ".repeat(2000));
        let old = post(comments.clone(), &text, 0..300);
        let edited = |edit: &dyn Fn(&mut Vec<Bson>)| {
            let mut new = comments.clone();
            edit(&mut new);
            post(new, &text, 0..300)
        };
        let cases = [
            edited(&|new| new.push(comment(-1))),
            edited(&|new| new.insert(0, comment(-1))),
            edited(&|new| new.retain(|one| ![comment(5), comment(250)].contains(one))),
            edited(&|new| (new[3], new[200]) = (comment(-1), comment(-2))),
            edited(&|new| *new = (1..301).map(comment).collect()),
            edited(&|new| new.rotate_right(1)),
            post(comments.clone(), &format!("{}new{}", &text[..5000], &text[5000..]), 0..300),
            post(comments.clone(), &text, 1..301),
        ];
        for (case, new) in cases.iter().enumerate() {
            let steps = between(old.as_bytes(), new.as_bytes()).unwrap();
            assert!(steps.len() < 300, "case {case} takes {} bytes", steps.len());
            assert_eq!(apply(old.as_bytes(), &steps).unwrap(), new.as_bytes());
        }
    }

    /// These bytes are on disk, and in what replicas compare.
    #[test]
    fn steps_have_their_golden_bytes_and_damaged_ones_are_refused() {
        let (old, new) = (rawdoc! { "a": 1, "b": 2 }, rawdoc! { "a": 1, "b": 3 });
        let steps = between(old.as_bytes(), new.as_bytes()).unwrap();
        let hex: String = steps.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, concat!("000400000013000000", "010700000004000000", "00080000001062000300000000"));
        assert_eq!(apply(old.as_bytes(), &steps[..steps.len() - 1]), None);
        assert_eq!(apply(&old.as_bytes()[..10], &steps), None);
    }
}
