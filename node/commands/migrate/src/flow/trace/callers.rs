//! Lists the chains of calls that lead to an expression, and binds parameters and `this` within one chain.

use std::iter;

use super::index::objects;
use super::{Scope, Source, Term, Tracer};
use crate::flow::{CallId, Node, ObjectId, Site};

/// The helpers around one request, and the chains that lead to it. Beyond these, callers are merged.
const CHAIN_CALLS_MAX: usize = 8;
const CHAINS_MAX: usize = 1024;
/// The closures that one chain is read for.
const SCOPES_MAX: usize = 16;

/// One call of a function.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Frame {
    function: ObjectId,
    call: CallId,
    /// The scope of the arguments.
    caller: Scope,
    /// The scope in which the function was made.
    closure: Scope,
}

/// Functions with their calls, from the innermost.
type Chain = Vec<(ObjectId, CallId)>;

impl Tracer<'_> {
    /// Reads the call `site` once for each chain of callers that the result depends on. Each result comes with the first
    /// call of its chain. A helper that nothing calls has no results.
    pub(crate) fn for_each_caller<'s, T>(
        &mut self,
        site: Site<'s>,
        mut read: impl FnMut(&mut Self, Term) -> T,
    ) -> Vec<(Site<'s>, T)> {
        let (mut results, mut pending, mut count) = (Vec::new(), vec![Chain::new()], 1);
        while let Some(chain) = pending.pop() {
            let mut calls = chain.iter().map(|(_, call)| *call);
            let written = calls.rfind(|call| !self.flow.calls[*call].span.is_empty());
            let (id, source) = (written.unwrap_or(site.id), Source::Call(site.id));
            (self.outermost, self.needs_caller) = (id, false);
            self.frames.clear();
            let mut found = Vec::new();
            for scope in self.scopes(&chain) {
                self.has_merged = false;
                found.push((Site { id, ..site }, read(self, Term { source, scope })));
            }
            let may_extend = self.needs_caller && chain.len() < CHAIN_CALLS_MAX;
            match may_extend.then(|| self.extend(&chain)).flatten() {
                Some(longer) if count + longer.len() <= CHAINS_MAX => {
                    count += longer.len();
                    pending.extend(longer);
                }
                _ => results.append(&mut found),
            }
        }
        results
    }

    /// The chains with one more caller; `None` if only code outside the project calls.
    fn extend(&self, chain: &Chain) -> Option<Vec<Chain>> {
        let flow = self.flow;
        let mut around = self.index.functions.get(&flow.calls[self.outermost].file)?.clone();
        around.retain(|it| self.encloses(*it, self.outermost));
        around.retain(|it| chain.iter().all(|(known, _)| known != it));
        around.sort_by_key(|it| flow.objects[*it].function.as_ref().map(|it| it.span.len()));
        for function in around {
            let is_recursive = |call: CallId| {
                let mut entered = chain.iter().map(|(it, _)| *it).chain([function]);
                entered.any(|it| self.encloses(it, call))
            };
            let callers = self.index.callers.get(&function);
            let calls = callers.into_iter().flatten().filter(|it| !is_recursive(**it));
            let longer: Vec<Chain> = calls.map(|call| [&chain[..], &[(function, *call)]].concat()).collect();
            if !longer.is_empty() || (callers.is_none() && !flow.objects[function].has_escaped) {
                return Some(longer);
            }
        }
        None
    }

    fn scopes(&mut self, chain: &Chain) -> Vec<Scope> {
        let mut scopes = vec![None];
        for &(function, call) in chain.iter().rev() {
            let mut inner = Vec::new();
            for caller in scopes {
                let mut entered = self.enter(call, caller);
                entered.retain(|(callee, _)| *callee == function);
                if entered.is_empty() || inner.len() + entered.len() > SCOPES_MAX {
                    inner.push(self.scope(Frame { function, call, caller, closure: None }));
                } else {
                    inner.extend(entered.into_iter().map(|(_, scope)| scope));
                }
            }
            scopes = inner;
        }
        scopes
    }

    fn encloses(&self, function: ObjectId, call: CallId) -> bool {
        let (object, call) = (&self.flow.objects[function], &self.flow.calls[call]);
        let span = object.function.as_ref().map(|it| &it.span);
        object.file == call.file
            && !call.span.is_empty()
            && span.is_some_and(|it| it.start <= call.span.start && call.span.end <= it.end)
    }

    fn scope(&mut self, frame: Frame) -> Scope {
        self.frames.iter().position(|it| *it == frame).or_else(|| {
            self.frames.push(frame);
            Some(self.frames.len() - 1)
        })
    }

    /// The functions of the project that a call reaches, each with the scope of its body.
    pub(super) fn enter(&mut self, call: CallId, caller: Scope) -> Vec<(ObjectId, Scope)> {
        let flow = self.flow;
        let site = &flow.calls[call];
        let callees = match site.name {
            _ if objects(flow, site.callee).next().is_none() => Vec::new(),
            Some((name, _)) if self.index.method_calls.contains(&call) => {
                let receivers = self.evaluate(site.receiver, caller);
                self.load(&receivers, name)
            }
            _ => self.evaluate(site.callee, caller),
        };
        let entered = callees.into_iter().filter_map(|callee| {
            let (function, closure) = (callee.object()?, callee.scope);
            flow.objects[function].function.as_ref()?;
            Some((function, self.scope(Frame { function, call, caller, closure })))
        });
        entered.collect()
    }

    /// The frames whose variables are visible in `scope`, from the innermost.
    fn visible(&self, scope: Scope) -> impl Iterator<Item = (Scope, Frame)> {
        iter::successors(scope, |it| self.frames[*it].closure).map(|it| (Some(it), self.frames[it]))
    }

    /// The calls of `function` that a visible frame makes, such as that of a base class's constructor.
    fn calls_within(&self, function: ObjectId, scope: Scope) -> Vec<(CallId, Scope)> {
        let callers = self.index.callers.get(&function).into_iter().flatten();
        let calls = callers.filter_map(|&call| {
            self.visible(scope).find_map(|(inner, frame)| match frame.call == call {
                true => Some((call, frame.caller)),
                false => self.encloses(frame.function, call).then_some((call, inner)),
            })
        });
        calls.collect()
    }

    pub(super) fn parameter(&mut self, node: Node, function: ObjectId, position: usize, scope: Scope) -> Vec<Term> {
        let bound = self.visible(scope).find(|(_, it)| it.function == function);
        if let Some((_, frame)) = bound {
            return self.argument(frame.call, position, frame.caller);
        }
        let callers = self.index.callers.get(&function);
        self.needs_caller |=
            self.encloses(function, self.outermost) && (callers.is_some() || !self.flow.objects[function].has_escaped);
        let Some(callers) = callers else {
            return self.solved(node, None);
        };
        let mut calls = self.calls_within(function, scope);
        if calls.is_empty() {
            calls.extend(callers.iter().map(|call| (*call, None)));
        }
        self.has_merged |= calls.len() > 1;
        let calls = calls.into_iter();
        calls.flat_map(|(call, scope)| self.argument(call, position, scope)).collect()
    }

    pub(super) fn this(&mut self, node: Node, function: ObjectId, scope: Scope) -> Vec<Term> {
        let flow = self.flow;
        let bound = self.visible(scope).find(|(_, it)| it.function == function);
        if let Some((inner, frame)) = bound {
            let receiver = flow.calls[frame.call].receiver;
            let terms = match self.index.constructions.contains(&frame.call) {
                true => self.solved(receiver, inner),
                false => self.evaluate(receiver, frame.caller),
            };
            if terms.iter().any(|term| term.object().is_some()) {
                return terms;
            }
        }
        let has_several = objects(flow, node).count() > 1;
        let is_instance = objects(flow, node).any(|it| self.index.instances.contains(&it));
        self.has_merged |= has_several;
        self.needs_caller |= (has_several || is_instance) && self.encloses(function, self.outermost);
        self.solved(node, scope)
    }
}
