//! The rules of a solved project, by the node or object that they lead to.

use std::collections::{BTreeSet, HashMap, HashSet};

use super::Origin;
use crate::flow::graph::PROTOTYPE;
use crate::flow::{CallId, FileId, Flow, Members, Name, Node, ObjectId, Rule, Value, Write};

#[derive(Default)]
pub(super) struct Index {
    pub(super) origins: HashMap<Node, Origin>,
    pub(super) copies: HashMap<Node, Vec<Node>>,
    /// The object and the name of each node that is a member.
    pub(super) members: HashMap<Node, (ObjectId, Name)>,
    /// The expressions whose members are copied into each object.
    pub(super) spreads: HashMap<ObjectId, Vec<Node>>,
    pub(super) writes: HashMap<ObjectId, Vec<Write>>,
    pub(super) functions: HashMap<FileId, Vec<ObjectId>>,
    pub(super) callers: HashMap<ObjectId, BTreeSet<CallId>>,
    pub(super) method_calls: HashSet<CallId>,
    pub(super) constructions: HashSet<CallId>,
    /// The objects that stand for all instances of a class.
    pub(super) instances: HashSet<ObjectId>,
}

pub(super) fn objects(flow: &Flow, node: Node) -> impl Iterator<Item = ObjectId> {
    flow.values(node).iter().filter_map(|value| match value {
        Value::Object(object) => Some(*object),
        _ => None,
    })
}

impl Index {
    pub(super) fn of(flow: &Flow) -> Self {
        let mut index = Self::default();
        for (node, slot) in (0..).map(Node).zip(&flow.slots) {
            for (_, rule) in &slot.rules {
                index.add_rule(flow, node, *rule);
            }
        }
        for (id, call) in flow.calls.iter().enumerate() {
            index.origins.insert(call.result, Origin::Result(id));
        }
        (0..flow.objects.len()).for_each(|id| index.add_object(flow, id));
        for write in &flow.writes {
            for object in objects(flow, write.object) {
                index.writes.entry(object).or_default().push(*write);
            }
        }
        for &(node, origin) in &flow.origins {
            index.origins.insert(node, origin);
            if let Origin::New(call) = origin {
                index.constructions.insert(call);
            }
        }
        index
    }

    fn add_rule(&mut self, flow: &Flow, node: Node, rule: Rule) {
        // The solver turns `LoadAt` into further rules for the same node, which must not replace it.
        let mut note = |to, origin| {
            self.origins.entry(to).or_insert(origin);
        };
        match rule {
            Rule::Load { name, to } => note(to, Origin::Load(node, name)),
            Rule::Members(Members::Values(to)) => note(to, Origin::Items(node)),
            Rule::Members(Members::Keys(to)) => note(to, Origin::Keys),
            Rule::Concat { other, is_left: true, to } => note(to, Origin::Concat(node, other)),
            Rule::LoadAt { object, to } => {
                self.origins.insert(to, Origin::LoadAt(object, node));
            }
            Rule::Copy(to) => self.copies.entry(to).or_default().push(node),
            Rule::Members(Members::CopyInto(object)) => {
                self.spreads.entry(object).or_default().push(node);
            }
            Rule::Invoke(call) => {
                for function in objects(flow, node) {
                    self.callers.entry(function).or_default().insert(call);
                }
            }
            Rule::Receive(call) => {
                self.method_calls.insert(call);
            }
            _ => {}
        }
    }

    fn add_object(&mut self, flow: &Flow, id: ObjectId) {
        let object = &flow.objects[id];
        for (name, node) in &object.members {
            self.members.insert(*node, (id, *name));
            if *name == PROTOTYPE {
                self.instances.extend(objects(flow, *node));
            }
        }
        if let Some(function) = &object.function {
            self.functions.entry(object.file).or_default().push(id);
            self.origins.insert(function.this, Origin::This(id));
            for (position, node) in function.parameters.iter().enumerate() {
                self.origins.insert(*node, Origin::Parameter(id, position));
            }
        }
    }

    /// Whether the solver made this copy for a spread.
    pub(super) fn is_spread(&self, from: Node, to: Node) -> bool {
        match (self.members.get(&from), self.members.get(&to)) {
            (Some((_, a)), Some((target, b))) => a == b && self.spreads.contains_key(target),
            _ => false,
        }
    }
}
