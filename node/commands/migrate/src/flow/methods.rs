//! The methods of arrays, strings, functions, pages and collections.

use super::calls::Arguments;
use super::graph::{ANY, NOTHING, UNKNOWN};
use super::{CallId, Flow, Name, Node, ObjectId, Rule, Value};

/// The methods of a collection or an AI model that send a request. All others return a query.
const REQUESTS: [&str; 10] =
    ["add", "count", "end", "get", "remove", "set", "update", "watch", "generateText", "streamText"];

impl Flow {
    pub(super) fn receive(&mut self, id: CallId, receiver: Value) {
        let Some((name, _)) = self.calls[id].name else {
            return;
        };
        match receiver {
            Value::Object(array) if self.objects[array].is_array => {
                let arrays = self.calls[id].arrays;
                let arrays = arrays.unwrap_or_else(|| self.array_method(id));
                self.add(arrays, receiver);
            }
            Value::Object(object) => self.object_method(id, object, name),
            Value::Text(text) => self.string_method(id, text),
            Value::Collection(site) => {
                self.operations.entry(site).or_default().insert(id);
                let is_request = REQUESTS.contains(&self.text(name));
                let result = if is_request { Value::Unknown } else { receiver };
                self.add(self.calls[id].result, result);
                self.release_arguments(id);
            }
            _ => self.invoke(id, receiver),
        }
    }

    fn arguments(&self, id: CallId) -> Arguments {
        Arguments { listed: self.calls[id].arguments.clone(), spread: self.calls[id].spread }
    }

    fn finish(&mut self, id: CallId, result: Node) {
        self.calls[id].is_resolved = true;
        self.copy(result, self.calls[id].result);
    }

    fn object_method(&mut self, id: CallId, object: ObjectId, name: Name) {
        let is_function = self.objects[object].function.is_some();
        let is_own = self.objects[object].written.contains(&name);
        let mut arguments = self.arguments(id);
        let first = arguments.get(0);
        match self.text(name) {
            method @ ("call" | "apply") if is_function && !is_own => {
                if method == "apply" {
                    arguments.spread = Some(arguments.get(1));
                    arguments.listed.clear();
                } else if !arguments.listed.is_empty() {
                    arguments.listed.remove(0);
                }
                let callee = self.constant(Value::Object(object));
                let call = self.call(callee, first, arguments);
                self.calls[call].span = self.calls[id].span.clone();
                self.finish(id, self.calls[call].result);
            }
            "bind" if is_function && !is_own => {
                let callee = self.constant(Value::Object(object));
                let bound = self.bind(callee, arguments);
                self.finish(id, bound);
            }
            method @ ("setData" | "setState") if !is_own => {
                let state = if method == "setData" { "data" } else { "state" };
                let state = self.name(state);
                let state = self.member(object, state);
                self.watch_once(state, Rule::Assign { source: first });
                self.watch_once(arguments.get(1), Rule::Escape);
                self.finish(id, NOTHING);
            }
            _ => {
                let method = self.member(object, name);
                self.copy(method, self.calls[id].callee);
            }
        }
    }

    /// A function that calls `callee` with the arguments of `bind()` before its own.
    fn bind(&mut self, callee: Node, mut arguments: Arguments) -> Node {
        let this = arguments.get(0);
        if arguments.listed.len() < 2 {
            return callee;
        }
        arguments.listed.remove(0);
        let (own_this, rest) = (self.node(), self.array());
        arguments.spread = Some(self.constant(Value::Object(rest)));
        let call = self.call(callee, this, arguments);
        let bound = self.function(0..0, own_this);
        if let Some(function) = &mut self.objects[bound].function {
            function.rest = Some(rest);
            function.result = self.calls[call].result;
        }
        self.constant(Value::Object(bound))
    }

    /// Returns the node that takes the arrays on which the method is called.
    fn array_method(&mut self, id: CallId) -> Node {
        let arrays = self.node();
        self.calls[id].arrays = Some(arrays);
        let (items, arguments) = (self.items(arrays), self.arguments(id));
        let (method, first) = (self.call_name(id).to_owned(), arguments.get(0));
        let mut returned = NOTHING;
        if let "forEach" | "map" | "filter" | "find" | "findIndex" | "some" | "every" | "flatMap" = &*method {
            let call = self.call(first, NOTHING, Arguments::of(&[items, UNKNOWN]));
            self.calls[call].span = self.calls[id].span.clone();
            returned = self.calls[call].result;
        }
        let mut added = arguments.listed.clone();
        added.extend(arguments.spread.map(|spread| self.items(spread)));
        let result = match &*method {
            "map" => self.array_of(returned),
            "filter" | "slice" | "sort" | "reverse" => self.array_of(items),
            "find" | "at" | "pop" | "shift" => items,
            "concat" => {
                let added = self.union(&added);
                let all = [items, self.items(added)];
                let all = self.union(&all);
                self.array_of(all)
            }
            "push" | "unshift" => {
                let from = self.union(&added);
                self.watch(arrays, Rule::Store { name: ANY, from });
                UNKNOWN
            }
            "reduce" => {
                let total = self.union(&[arguments.get(1)]);
                let next = self.result_of(first, &[total, items, UNKNOWN]);
                self.copy(next, total);
                total
            }
            _ => {
                self.release_arguments(id);
                UNKNOWN
            }
        };
        self.finish(id, result);
        arrays
    }

    fn string_method(&mut self, id: CallId, text: Name) {
        let text = self.text(text).to_owned();
        let separator = self.values(self.arguments(id).get(0)).first().copied();
        let result = match (self.call_name(id), separator) {
            ("toString", _) => self.literal(&text),
            ("trim", _) => self.literal(text.trim()),
            ("toLowerCase", _) => self.literal(&text.to_lowercase()),
            ("toUpperCase", _) => self.literal(&text.to_uppercase()),
            ("split", Some(Value::Text(separator))) if !self.text(separator).is_empty() => {
                let (separator, array) = (self.text(separator).to_owned(), self.array());
                for (index, part) in text.split(&separator).enumerate() {
                    let (name, part) = (self.name(&index.to_string()), self.literal(part));
                    self.set(array, name, part);
                }
                self.constant(Value::Object(array))
            }
            _ => {
                self.release_arguments(id);
                UNKNOWN
            }
        };
        self.finish(id, result);
    }
}
