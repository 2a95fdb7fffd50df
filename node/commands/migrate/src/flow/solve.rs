//! Applies the rules until no node gains a value, and then marks as unknown what the project does not determine.

use std::collections::BTreeSet;

use super::graph::{ANY, CLOUD, DEFAULT, INIT, MODELS, NOTHING, PROTOTYPE};
use super::{Flow, Members, Name, Node, ObjectId, Rule, Value};

/// Each round can only uncover code behind what the last one marked as unknown. Real projects need fewer than ten.
const ROUNDS_MAX: usize = 32;

impl Flow {
    pub(crate) fn solve(&mut self) {
        self.is_solving = true;
        self.expose_entry_modules();
        for _ in 0..ROUNDS_MAX {
            self.drain();
            // The most certain assumption comes first, since it may make the later ones unnecessary.
            let has_changed =
                self.fill_members() || self.fill_parameters(Value::Unknown) || self.fill_keys() || self.fill_callees();
            if !has_changed {
                break;
            }
        }
        self.expose_by_name();
        for value in [Value::Unknown, Value::Unused] {
            self.drain();
            self.fill_parameters(value);
        }
        self.drain();
    }

    fn drain(&mut self) {
        while let Some((file, rule, value)) = self.pending.pop_front() {
            self.file = file;
            self.apply(rule, value);
        }
    }

    fn apply(&mut self, rule: Rule, value: Value) {
        match (rule, value) {
            (Rule::Copy(to), _) | (Rule::CopyObjects(to), Value::Object(_)) => self.add(to, value),
            (Rule::Load { name, to }, Value::Object(object)) => {
                let member = self.member(object, name);
                self.copy(member, to);
                if self.objects[object].is_array && name != ANY {
                    self.apply(Rule::Load { name: ANY, to }, value);
                }
            }
            // `load` has added the value.
            (Rule::Load { name: CLOUD, .. }, _) => {}
            (Rule::Load { name, to }, _) => self.add(to, self.derived(value, name)),
            (Rule::Store { name, from }, Value::Object(object)) => self.set(object, name, from),
            (Rule::Store { from, .. }, _) => self.watch(from, Rule::Escape),
            (Rule::LoadAt { object, to }, Value::Text(name)) => {
                self.watch(object, Rule::Load { name, to });
                self.watch_once(object, Rule::Load { name: ANY, to });
            }
            (Rule::LoadAt { object, to }, _) => {
                self.watch_once(object, Rule::Members(Members::Values(to)));
            }
            (Rule::StoreAt { object, from }, Value::Text(name)) => {
                self.watch(object, Rule::Store { name, from });
            }
            (Rule::StoreAt { object, from }, _) => {
                self.watch_once(object, Rule::Store { name: ANY, from });
            }
            (Rule::Members(rule), Value::Object(object)) => self.for_members(object, rule),
            (Rule::Members(Members::Values(to) | Members::Keys(to)), _) => {
                self.add(to, self.derived(value, ANY));
            }
            (Rule::Members(Members::CopyInto(object)), _) => {
                let rest = self.derived(value, ANY);
                self.objects[object].rest.get_or_insert(rest);
            }
            (Rule::Assign { source }, Value::Object(object)) => self.spread(source, object),
            (Rule::Assign { source }, _) => self.watch(source, Rule::Escape),
            (Rule::Concat { other, is_left, to }, _) => self.join(value, other, is_left, to),
            (Rule::Invoke(call), _) => self.invoke(call, value),
            (Rule::Receive(call), _) => self.receive(call, value),
            (Rule::Escape, Value::Object(object)) => self.escape(object),
            (Rule::Open, Value::Object(object)) => {
                self.objects[object].rest = Some(Value::Unknown);
                let data = self.name("data");
                let data = self.member(object, data);
                self.watch_once(data, Rule::Open);
            }
            (Rule::CopyObjects(_) | Rule::Members(_) | Rule::Escape | Rule::Open, _) => {}
        }
    }

    /// The member `name` of a value that is not an object of the project, or the result of calling such a value.
    pub(super) fn derived(&self, value: Value, name: Name) -> Value {
        match value {
            Value::Unused | Value::UniCloud => value,
            Value::Manager if matches!(name, DEFAULT | INIT | PROTOTYPE) => value,
            Value::Manager if name != ANY => Value::Service(name),
            Value::Models => Value::Model(name),
            _ if name == MODELS => Value::Models,
            _ => self.unknown(name),
        }
    }

    fn for_members(&mut self, object: ObjectId, rule: Members) {
        self.objects[object].rules.push((self.file, rule));
        for name in self.objects[object].written.clone() {
            self.apply_to_member(rule, object, name);
        }
    }

    pub(super) fn apply_to_member(&mut self, rule: Members, object: ObjectId, name: Name) {
        let is_followed = self.step(self.file);
        let member = self.member(object, name);
        match rule {
            Members::Escape => self.watch(member, Rule::Escape),
            _ if name == PROTOTYPE || self.is_exhausted() => {}
            Members::Values(to) => self.copy(member, to),
            Members::Keys(to) if name == ANY || !is_followed => self.add(to, Value::Unknown),
            Members::Keys(to) => self.add(to, Value::Text(name)),
            Members::CopyInto(target) if !is_followed => {
                self.objects[target].rest = Some(Value::Unknown);
            }
            // Through the queue, because a chain of copies can be as long as the project.
            Members::CopyInto(target) => {
                let rule = Rule::Store { name, from: member };
                self.schedule(self.file, rule, Value::Object(target));
            }
        }
    }

    fn join(&mut self, value: Value, other: Node, is_left: bool, to: Node) {
        let Value::Text(own) = value else {
            return self.add(to, self.derived(value, ANY));
        };
        // Messages and markup would only multiply.
        let is_part = |c: char| c.is_ascii_alphanumeric() || "-_./:".contains(c);
        if !self.text(own).chars().all(is_part) {
            return self.add(to, Value::Unknown);
        }
        for other in self.values(other).to_vec() {
            if self.is_full(to) || !self.step(self.file) {
                return self.add(to, Value::Unknown);
            }
            if let Value::Text(other) = other
                && self.text(other).chars().all(is_part)
            {
                let (left, right) = if is_left { (own, other) } else { (other, own) };
                let joined = [self.text(left), self.text(right)].concat();
                let joined = self.text_value(&joined);
                self.add(to, joined);
            }
        }
    }

    fn escape(&mut self, object: ObjectId) {
        if std::mem::replace(&mut self.objects[object].has_escaped, true) {
            return;
        }
        self.for_members(object, Members::Escape);
        let function = self.objects[object].function.as_ref();
        let result = function.map_or(NOTHING, |function| function.result);
        self.watch(result, Rule::Escape);
    }

    /// A call on an unknown object may reach any function that is a member of the same name.
    fn expose_by_name(&mut self) {
        let external = self.calls.iter().filter(|call| call.is_external);
        let names: BTreeSet<Name> = external.filter_map(|call| Some(call.name?.0)).collect();
        let members = self.objects.iter().flat_map(|object| &object.members);
        let members = members.filter(|(name, _)| names.contains(name));
        for member in members.map(|(_, node)| *node).collect::<Vec<_>>() {
            self.watch(member, Rule::Escape);
        }
    }

    /// Gives their value to the members that are read and that only something outside the project can have written.
    fn fill_members(&mut self) -> bool {
        let mut filled = Vec::new();
        let mut opened = Vec::new();
        for (id, object) in self.objects.iter().enumerate() {
            let Some(rest) = object.rest else { continue };
            if !object.written.contains(&ANY) {
                opened.push((id, rest));
            }
            let missing = object.members.iter().filter(|(name, node)| {
                **name != CLOUD && !object.written.contains(name) && self.values(**node).is_empty()
            });
            filled.extend(missing.map(|(name, node)| (*node, self.derived(rest, *name))));
        }
        let has_changed = !filled.is_empty() || !opened.is_empty();
        for (node, value) in filled {
            self.add(node, value);
        }
        for (object, rest) in opened {
            self.file = self.objects[object].file;
            let rest = self.constant(rest);
            self.set(object, ANY, rest);
        }
        has_changed
    }

    /// Passes `value` to the functions that the project does not call: `Unknown` to those that something else may call,
    /// or `Unused` to all.
    fn fill_parameters(&mut self, value: Value) -> bool {
        let mut has_changed = false;
        let argument = self.constant(value);
        for object in 0..self.objects.len() {
            self.file = self.objects[object].file;
            let is_reached = self.objects[object].has_escaped || value == Value::Unused;
            let Some(function) = &mut self.objects[object].function else {
                continue;
            };
            if is_reached && !std::mem::replace(&mut function.is_called, true) {
                let function = function.clone();
                for parameter in function.parameters {
                    self.add(parameter, value);
                }
                if let Some(rest) = function.rest {
                    self.set(rest, ANY, argument);
                }
                if self.values(function.this).is_empty() {
                    self.add(function.this, value);
                }
                has_changed = true;
            }
        }
        has_changed
    }

    fn fill_keys(&mut self) -> bool {
        let mut keys = std::mem::take(&mut self.keys);
        keys.retain(|key| self.values(*key).is_empty());
        keys.iter().for_each(|key| self.add(*key, Value::Unknown));
        !keys.is_empty()
    }

    fn fill_callees(&mut self) -> bool {
        let mut has_changed = false;
        for call in 0..self.calls.len() {
            if !self.calls[call].is_resolved {
                self.file = self.calls[call].file;
                self.invoke(call, Value::Unknown);
                has_changed = true;
            }
        }
        has_changed
    }
}
