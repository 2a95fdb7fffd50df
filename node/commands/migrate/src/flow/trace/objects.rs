//! Traces the members of objects and arrays.

use std::mem;

use super::index::objects;
use super::{Scope, Source, Term, Tracer, distinct};
use crate::flow::graph::ANY;
use crate::flow::{Name, Node, Value};

/// Something that gives an object members.
pub(crate) enum Part<'f> {
    Field(&'f str, Vec<Term>),
    /// The members of one of these values.
    Spread(Vec<Term>),
    /// A member whose name is not known.
    Computed,
}

impl<'f> Tracer<'f> {
    pub(crate) fn member(&mut self, terms: &[Term], name: &str) -> Vec<Term> {
        self.load(terms, self.flow.interned.get(name).copied().unwrap_or(ANY))
    }

    pub(super) fn load(&mut self, terms: &[Term], name: Name) -> Vec<Term> {
        let (flow, mut found) = (self.flow, Vec::new());
        for term in terms {
            let rest = match term.source {
                Source::Value(Value::Object(id)) => {
                    let object = &flow.objects[id];
                    let names = [name].into_iter().chain(object.is_array.then_some(ANY));
                    for node in names.filter_map(|name| object.members.get(&name)) {
                        found.extend(self.evaluate(*node, term.scope));
                    }
                    object.rest.filter(|_| !object.written.contains(&name))
                }
                Source::Value(value) => Some(value),
                _ => Some(Value::Unknown),
            };
            found.extend(rest.map(|rest| Term::of(flow.derived(rest, name), None)));
        }
        distinct(found)
    }

    pub(super) fn load_at(&mut self, terms: &[Term], keys: &[Term]) -> Vec<Term> {
        let names: Option<Vec<Name>> = keys.iter().map(|key| key.text()).collect();
        let Some(names) = names.filter(|names| !names.is_empty()) else {
            return self.items(terms);
        };
        let names = names.into_iter().chain([ANY]);
        names.flat_map(|name| self.load(terms, name)).collect()
    }

    /// The values of all members.
    pub(super) fn items(&mut self, terms: &[Term]) -> Vec<Term> {
        let elements = terms.iter().flat_map(|term| self.elements(*term));
        elements.flat_map(|(values, _)| values).collect()
    }

    /// The values of each element of an array, and whether it may be missing or occur several times.
    pub(crate) fn elements(&mut self, array: Term) -> Vec<(Vec<Term>, bool)> {
        let Some(id) = array.object() else {
            return vec![(vec![Term::of(Value::Unknown, None)], true)];
        };
        let (object, mut elements) = (&self.flow.objects[id], Vec::new());
        for name in &object.written {
            let values = self.evaluate(object.members[name], array.scope);
            match *name {
                ANY => elements.extend(values.into_iter().map(|value| (vec![value], true))),
                _ => elements.push((values, false)),
            }
        }
        elements
    }

    /// What spreads give to `node`, if it is a member.
    pub(super) fn spread_into(&mut self, node: Node, scope: Scope) -> Vec<Term> {
        let (flow, index, mut found) = (self.flow, self.index, Vec::new());
        let Some((object, name)) = index.members.get(&node) else {
            return found;
        };
        for &source in index.spreads.get(object).into_iter().flatten() {
            if objects(flow, source).any(|it| flow.objects[it].written.contains(name)) {
                let sources = self.evaluate(source, scope);
                found.extend(self.load(&sources, *name));
            }
        }
        found
    }

    /// The parts of an object, each with whether only some branches of the code add it.
    pub(crate) fn parts(&mut self, term: Term) -> Vec<(Part<'f>, bool)> {
        let (flow, index, mut parts) = (self.flow, self.index, Vec::new());
        let Some(id) = term.object() else {
            return vec![(Part::Computed, false)];
        };
        let is_optional = |branch| branch != 0 && branch != flow.objects[id].branch;
        for write in index.writes.get(&id).into_iter().flatten() {
            let had_merged = mem::take(&mut self.has_merged);
            let name = match self.evaluate(write.key, term.scope)[..] {
                [key] if !self.has_merged => key.text(),
                _ => None,
            };
            self.has_merged |= had_merged;
            // A query is reported where its fields are chosen, not at each caller that passes a value for one.
            let needed_caller = self.needs_caller;
            let part = name
                .map_or(Part::Computed, |name| Part::Field(flow.text(name), self.evaluate(write.value, term.scope)));
            self.needs_caller = needed_caller;
            parts.push((part, is_optional(write.branch)));
        }
        for source in index.spreads.get(&id).into_iter().flatten() {
            let sources = self.evaluate(*source, term.scope);
            let is_optional = matches!(sources[..], [only] if only.scope == term.scope
                && only.object().is_some_and(|it| is_optional(flow.objects[it].branch)));
            parts.push((Part::Spread(sources), is_optional));
        }
        // The members come from a JSON file or from exports.
        if parts.is_empty() && !flow.objects[id].written.is_empty() {
            parts.push((Part::Computed, false));
        }
        parts
    }
}
