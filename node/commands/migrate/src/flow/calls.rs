//! Passes the arguments of a call to the functions that it may reach.

use std::ops::Range;

use super::graph::{ANY, NOTHING, UNKNOWN};
use super::{Call, CallId, Flow, Function, Node, ObjectId, Rule, Value};

/// The arguments of a call, and an array of further ones.
#[derive(Clone, Default)]
pub(super) struct Arguments {
    pub(super) listed: Vec<Node>,
    pub(super) spread: Option<Node>,
}

impl Arguments {
    pub(super) fn of(listed: &[Node]) -> Self {
        Self { listed: listed.to_vec(), spread: None }
    }

    pub(super) fn get(&self, index: usize) -> Node {
        self.listed.get(index).copied().unwrap_or(NOTHING)
    }
}

impl Flow {
    /// A function without parameters.
    pub(super) fn function(&mut self, span: Range<usize>, this: Node) -> ObjectId {
        let (object, result) = (self.object(), self.node());
        self.objects[object].function =
            Some(Function { span, parameters: Vec::new(), rest: None, this, result, base: None, is_called: false });
        object
    }

    /// A call that has no place in the source until the caller gives it one.
    pub(super) fn call(&mut self, callee: Node, receiver: Node, arguments: Arguments) -> CallId {
        let result = self.node();
        self.calls.push(Call {
            file: self.file,
            span: 0..0,
            block_end: 0,
            name: None,
            receiver,
            callee,
            arguments: arguments.listed,
            spread: arguments.spread,
            result,
            arrays: None,
            is_resolved: false,
            is_external: false,
        });
        let call = self.calls.len() - 1;
        self.watch(callee, Rule::Invoke(call));
        call
    }

    pub(super) fn result_of(&mut self, callee: Node, arguments: &[Node]) -> Node {
        let call = self.call(callee, NOTHING, Arguments::of(arguments));
        self.calls[call].result
    }

    /// Something outside the scripts calls `callee`.
    pub(super) fn call_from_outside(&mut self, callee: Node) {
        let arguments = Arguments { listed: Vec::new(), spread: Some(UNKNOWN) };
        self.call(callee, NOTHING, arguments);
    }

    pub(super) fn invoke(&mut self, id: CallId, callee: Value) {
        let Value::Object(object) = callee else {
            return self.invoke_external(id, callee);
        };
        let Some(function) = &mut self.objects[object].function else {
            return;
        };
        function.is_called = true;
        let function = function.clone();
        self.calls[id].is_resolved = true;
        let call = self.calls[id].clone();
        if let Some(base) = function.base {
            self.watch_once(base, Rule::Invoke(id));
        }
        self.watch(call.receiver, Rule::CopyObjects(function.this));
        self.copy(function.result, call.result);
        for (argument, parameter) in call.arguments.iter().zip(&function.parameters) {
            self.copy(*argument, *parameter);
        }
        if let Some(spread) = call.spread {
            let others = function.parameters.iter().skip(call.arguments.len());
            for (index, &to) in others.enumerate() {
                let name = self.name(&index.to_string());
                self.watch(spread, Rule::Load { name, to });
            }
        }
        if let Some(rest) = function.rest {
            self.pass_rest(&call, function.parameters.len(), rest);
        }
    }

    fn pass_rest(&mut self, call: &Call, parameters: usize, rest: ObjectId) {
        for (index, argument) in call.arguments.iter().skip(parameters).enumerate() {
            let name = self.name(&index.to_string());
            self.set(rest, name, *argument);
        }
        match call.spread {
            Some(spread) if call.arguments.len() == parameters => self.spread(spread, rest),
            Some(spread) => {
                let items = self.items(spread);
                self.set(rest, ANY, items);
            }
            None => {}
        }
    }

    fn invoke_external(&mut self, id: CallId, callee: Value) {
        let is_other_service = callee == Value::UniCloud;
        let result = match self.call_name(id) {
            "collection" | "createModel" if !is_other_service => Value::Collection(id),
            "init" | "currentEnvironment" if callee == Value::Manager => callee,
            _ if callee == Value::Models => Value::Unknown,
            _ => self.derived(callee, ANY),
        };
        self.add(self.calls[id].result, result);
        self.calls[id].is_external |= !is_other_service;
        self.release_arguments(id);
    }

    /// Hands the arguments to code outside the project.
    pub(super) fn release_arguments(&mut self, id: CallId) {
        let call = &mut self.calls[id];
        call.is_resolved = true;
        let arguments: Vec<Node> = call.arguments.iter().copied().chain(call.spread).collect();
        for argument in arguments {
            self.watch_once(argument, Rule::Escape);
        }
    }

    pub(super) fn call_name(&self, id: CallId) -> &str {
        self.calls[id].name.map_or("", |(name, _)| self.text(name))
    }
}
