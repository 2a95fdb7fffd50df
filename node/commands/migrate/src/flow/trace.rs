//! Follows an expression of a solved project back to its sources, for one chain of callers at a time.
//!
//! The solver merges all calls of a function, so it cannot tell which filter is passed with which collection name. A
//! trace keeps them apart. Where it cannot, or its budget ends, it returns the solver's values and sets
//! [`Tracer::has_merged`].

mod callers;
mod index;
mod objects;

use super::graph::PROTOTYPE;
use super::{CallId, Flow, Name, Node, ObjectId, Site, Strings, Value, Values, is_openid_name};
use callers::Frame;
use index::Index;
pub(crate) use objects::Part;

/// The nodes that are visited for one expression, and for a project. An ordinary query needs fewer than a hundred.
const EXPRESSION_STEPS_MAX: usize = 2_000;
const PROJECT_STEPS_MAX: usize = 4_000_000;
/// Bounds the recursion.
const DEPTH_MAX: usize = 64;

/// How a node gets its values, unless it only copies those of others.
#[derive(Clone, Copy)]
pub(super) enum Origin {
    /// The text of a number or a boolean.
    Scalar(Name),
    /// A value, and what replaces it if it is missing.
    Default(Node, Node),
    New(CallId),
    Result(CallId),
    Parameter(ObjectId, usize),
    This(ObjectId),
    Load(Node, Name),
    LoadAt(Node, Node),
    Items(Node),
    Keys,
    Concat(Node, Node),
}

/// An index into `Tracer::frames`; `None` if no call is known.
type Scope = Option<usize>;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Source {
    Value(Value),
    Scalar(Name),
    Call(CallId),
}

/// One possible value of an expression, with the calls under which it was made.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Term {
    source: Source,
    scope: Scope,
}

impl Term {
    fn of(value: Value, scope: Scope) -> Self {
        Self { source: Source::Value(value), scope: scope.filter(|_| matches!(value, Value::Object(_))) }
    }

    fn object(self) -> Option<ObjectId> {
        match self.source {
            Source::Value(Value::Object(object)) => Some(object),
            _ => None,
        }
    }

    fn text(self) -> Option<Name> {
        match self.source {
            Source::Value(Value::Text(name)) | Source::Scalar(name) => Some(name),
            _ => None,
        }
    }
}

/// What a term is.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shape<'f> {
    Text(&'f str),
    /// A number or a boolean, as JSON.
    Scalar(&'f str),
    Object,
    Array,
    /// The result of a function of this name that the project does not define.
    Call(&'f str),
    Openid,
    Unknown,
}

pub(crate) struct Tracer<'f> {
    flow: &'f Flow,
    index: &'f Index,
    frames: Vec<Frame>,
    /// The nodes that are being evaluated.
    active: Vec<(Node, Scope)>,
    steps: usize,
    /// The value of `steps` at which the current expression is given up.
    step_limit: usize,
    /// The first call of the current chain, and whether a result depends on the caller of the function around it.
    outermost: CallId,
    needs_caller: bool,
    /// Set when a result combines the values of several callers.
    pub(crate) has_merged: bool,
}

impl Flow {
    pub(crate) fn trace<T>(&self, read: impl FnOnce(&mut Tracer<'_>) -> T) -> T {
        read(&mut Tracer {
            flow: self,
            index: &Index::of(self),
            frames: Vec::new(),
            active: Vec::new(),
            steps: 0,
            step_limit: 0,
            outermost: 0,
            needs_caller: false,
            has_merged: false,
        })
    }
}

fn distinct(terms: Vec<Term>) -> Vec<Term> {
    let mut distinct = Vec::new();
    for term in terms {
        if !distinct.contains(&term) {
            distinct.push(term);
        }
    }
    distinct
}

impl<'f> Tracer<'f> {
    pub(crate) fn shape(&self, term: Term) -> Shape<'f> {
        let flow = self.flow;
        match term.source {
            Source::Value(Value::Text(text)) => Shape::Text(flow.text(text)),
            Source::Value(Value::Object(id)) if flow.objects[id].is_array => Shape::Array,
            Source::Value(Value::Object(_)) => Shape::Object,
            Source::Value(Value::Openid) => Shape::Openid,
            Source::Value(_) => Shape::Unknown,
            Source::Scalar(text) => Shape::Scalar(flow.text(text)),
            Source::Call(id) => Shape::Call(flow.call_name(id)),
        }
    }

    pub(crate) fn strings(&self, terms: &[Term]) -> Strings<'f> {
        let values = terms.iter().map(|term| match term.source {
            Source::Value(value) => value,
            _ => Value::Unknown,
        });
        let (flow, values) = (self.flow, values.collect());
        Values { flow, values }.strings()
    }

    /// The call of `collection()` behind a query whose steps could not be traced.
    pub(crate) fn untraced_query(&self, term: Term) -> Option<Site<'f>> {
        let flow = self.flow;
        match term.source {
            Source::Value(Value::Collection(id)) => Some(Site { flow, id }),
            _ => None,
        }
    }

    pub(crate) fn receiver(&mut self, call: Term) -> Vec<Term> {
        match call.source {
            Source::Call(id) => self.evaluate(self.flow.calls[id].receiver, call.scope),
            _ => Vec::new(),
        }
    }

    pub(crate) fn first_argument(&mut self, call: Term) -> Vec<Term> {
        match call.source {
            Source::Call(id) => self.argument(id, 0, call.scope),
            _ => Vec::new(),
        }
    }

    /// Like [`Self::first_argument`], for a value that is no reason to tell the callers apart.
    pub(crate) fn first_value(&mut self, call: Term) -> Vec<Term> {
        let needed_caller = self.needs_caller;
        let terms = self.first_argument(call);
        self.needs_caller = needed_caller;
        terms
    }

    /// A spread counts as one argument, which is an array.
    pub(crate) fn arguments(&mut self, call: Term) -> Vec<Vec<Term>> {
        let Source::Call(id) = call.source else {
            return Vec::new();
        };
        let site = &self.flow.calls[id];
        let nodes = site.arguments.iter().chain(&site.spread);
        nodes.map(|node| self.evaluate(*node, call.scope)).collect()
    }

    fn argument(&mut self, id: CallId, position: usize, scope: Scope) -> Vec<Term> {
        let call = &self.flow.calls[id];
        match (call.arguments.get(position), call.spread) {
            (Some(node), _) => self.evaluate(*node, scope),
            (None, Some(spread)) => {
                let lists = self.evaluate(spread, scope);
                self.member(&lists, &(position - call.arguments.len()).to_string())
            }
            (None, None) => Vec::new(),
        }
    }

    fn solved(&self, node: Node, scope: Scope) -> Vec<Term> {
        let values = self.flow.values(node).iter();
        values.map(|value| Term::of(*value, scope)).collect()
    }

    fn merged(&mut self, node: Node) -> Vec<Term> {
        self.has_merged = true;
        self.solved(node, None)
    }

    fn evaluate(&mut self, node: Node, scope: Scope) -> Vec<Term> {
        if self.active.is_empty() {
            self.step_limit = PROJECT_STEPS_MAX.min(self.steps + EXPRESSION_STEPS_MAX);
        } else if self.active.contains(&(node, scope)) {
            return Vec::new();
        }
        self.steps += 1 + self.flow.values(node).len() / 16;
        if self.steps > self.step_limit || self.active.len() >= DEPTH_MAX {
            return self.merged(node);
        }
        self.active.push((node, scope));
        let terms = match self.index.origins.get(&node) {
            Some(origin) => self.derive(node, *origin, scope),
            None => self.copies(node, scope),
        };
        self.active.pop();
        match self.steps > self.step_limit {
            true => self.merged(node),
            false => distinct(terms),
        }
    }

    fn copies(&mut self, node: Node, scope: Scope) -> Vec<Term> {
        let (flow, index) = (self.flow, self.index);
        let sources = index.copies.get(&node).map_or(&[][..], Vec::as_slice);
        if sources.len() > EXPRESSION_STEPS_MAX {
            return self.merged(node);
        }
        let is_own = |value: &&Value| !sources.iter().any(|it| flow.values(*it).contains(value));
        let own = flow.values(node).iter().filter(is_own);
        let mut terms: Vec<Term> = own.map(|value| Term::of(*value, scope)).collect();
        terms.extend(self.spread_into(node, scope));
        for &source in sources.iter().filter(|it| !index.is_spread(**it, node)) {
            terms.extend(self.evaluate(source, scope));
        }
        terms
    }

    fn derive(&mut self, node: Node, origin: Origin, scope: Scope) -> Vec<Term> {
        match origin {
            Origin::Scalar(text) => vec![Term { source: Source::Scalar(text), scope: None }],
            Origin::Default(value, default) => {
                let mut terms = self.evaluate(value, scope);
                let is_present = |term: &Term| match self.shape(*term) {
                    Shape::Text(text) => !text.is_empty(),
                    Shape::Call(name) => matches!(name, "and" | "or"),
                    shape => matches!(shape, Shape::Object | Shape::Array),
                };
                if terms.is_empty() || !terms.iter().all(is_present) {
                    terms.extend(self.evaluate(default, scope));
                }
                terms
            }
            Origin::New(call) => self.instances(node, call, scope),
            Origin::Result(call) => self.result(call, scope),
            Origin::Parameter(function, position) => self.parameter(node, function, position, scope),
            Origin::This(function) => self.this(node, function, scope),
            Origin::Load(object, name) => {
                let objects = self.evaluate(object, scope);
                let mut terms = self.load(&objects, name);
                if is_openid_name(self.flow.text(name)) {
                    terms.push(Term::of(Value::Openid, None));
                }
                terms
            }
            Origin::LoadAt(object, key) => {
                let (objects, keys) = (self.evaluate(object, scope), self.evaluate(key, scope));
                self.load_at(&objects, &keys)
            }
            Origin::Items(list) => {
                let lists = self.evaluate(list, scope);
                self.items(&lists)
            }
            Origin::Keys => self.merged(node),
            Origin::Concat(left, right) => self.concat(left, right, scope),
        }
    }

    fn concat(&mut self, left: Node, right: Node, scope: Scope) -> Vec<Term> {
        let flow = self.flow;
        let (left, right) = (self.evaluate(left, scope), self.evaluate(right, scope));
        self.steps += left.len() * right.len();
        // The solver has interned each result that can be a name.
        let join = |left: Term, right: Term| {
            let text = [flow.text(left.text()?), flow.text(right.text()?)].concat();
            flow.interned.get(&text).copied().map(Value::Text)
        };
        let pairs = left.iter().flat_map(|a| right.iter().map(|b| join(*a, *b)));
        pairs.map(|value| Term::of(value.unwrap_or(Value::Unknown), None)).collect()
    }

    fn instances(&mut self, node: Node, call: CallId, scope: Scope) -> Vec<Term> {
        let mut terms = Vec::new();
        for (class, inner) in self.enter(call, scope) {
            let class = &self.flow.objects[class];
            if let (Some(prototype), Some(function)) = (class.members.get(&PROTOTYPE), &class.function) {
                terms.extend(self.solved(*prototype, inner));
                terms.extend(self.evaluate(function.result, inner));
            }
        }
        match terms.is_empty() {
            true => self.solved(node, None),
            false => terms,
        }
    }

    fn result(&mut self, id: CallId, scope: Scope) -> Vec<Term> {
        let flow = self.flow;
        let call = &flow.calls[id];
        let mut terms = Vec::new();
        if call.is_external || (Site { flow, id }).is_on_query() {
            let source = Source::Call(id);
            terms.push(Term { source, scope });
        }
        let callees = self.enter(id, scope);
        if terms.is_empty() && callees.is_empty() {
            return self.copies(call.result, scope);
        }
        for (callee, inner) in callees {
            if let Some(function) = &flow.objects[callee].function {
                terms.extend(self.evaluate(function.result, inner));
            }
        }
        terms
    }
}
