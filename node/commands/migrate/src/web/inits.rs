//! Finds the calls of `init` in one script, and the SDK to which each belongs.

use std::collections::HashMap;
use std::ops::Range;

use oxc_ast::AstKind;
use oxc_ast::ast::{
    Argument, AssignmentTarget, BindingIdentifier, BindingPattern, CallExpression, Expression, Function,
    IdentifierReference,
};
use oxc_ast_visit::{Visit, walk};
use oxc_semantic::{ScopeFlags, Scoping, SemanticBuilder, SymbolId};

use super::wrapper::{WRAPPER, Wrapper, is_wrapper};
use crate::script::{self, Script, Unreadable, range};

pub(super) const SERVER_SDKS: [&str; 3] = ["@cloudbase/node-sdk", "tcb-admin-node", "wx-server-sdk"];
const GLOBAL_OBJECTS: [&str; 4] = ["window", "globalThis", "self", "global"];

/// What the object of a call is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    JsSdk,
    /// The result of the wrapper.
    Wrapped,
    /// tcb-js-sdk.
    Legacy,
    Server,
    /// `wx.cloud`, or another package.
    Other,
    Unknown,
}

impl Origin {
    fn of_import(specifier: &str) -> Option<Self> {
        Some(match specifier {
            "tcb-js-sdk" => Self::Legacy,
            _ if SERVER_SDKS.contains(&specifier) => Self::Server,
            _ if specifier.starts_with(['.', '~', '$']) || specifier.starts_with("@/") => {
                return None;
            }
            _ if specifier.contains("@cloudbase/js-sdk") => Self::JsSdk,
            _ if specifier.starts_with('/') || specifier.contains("://") => return None,
            _ => Self::Other,
        })
    }

    fn either(first: Option<Self>, second: Option<Self>) -> Option<Self> {
        match first.zip(second) {
            Some((first, second)) if first != second => Some(Self::Unknown),
            _ => first.or(second),
        }
    }
}

#[derive(Debug)]
pub(super) struct Init {
    /// What stands before `.init`.
    pub(super) sdk: Range<usize>,
    pub(super) origin: Origin,
}

#[derive(Debug, Default)]
pub(super) struct Inits {
    pub(super) calls: Vec<Init>,
    pub(super) wrappers: Vec<Wrapper>,
    /// Whether an import or a variable has the name of the wrapper.
    pub(super) has_own_wrapper: bool,
    /// The first call with which the script sets the SDK's address itself.
    pub(super) own_address: Option<usize>,
}

impl Inits {
    /// `has_legacy` tells whether the global `tcb` is tcb-js-sdk.
    pub(super) fn of(script: &Script, has_legacy: bool) -> Result<Self, Unreadable> {
        script.read(|program| {
            let semantic = SemanticBuilder::new().build(program).semantic;
            let mut finder =
                Finder { scoping: semantic.scoping(), has_legacy, origins: HashMap::new(), found: Self::default() };
            // A call can precede the assignment of its object.
            finder.visit_program(program);
            finder.found = Self::default();
            finder.visit_program(program);
            finder.found
        })
    }

    pub(super) fn starts_web_sdk(&self) -> bool {
        let mut origins = self.calls.iter().map(|init| init.origin);
        !self.wrappers.is_empty() || origins.any(|it| matches!(it, Origin::JsSdk | Origin::Wrapped | Origin::Legacy))
    }

    /// The environment that an earlier run has written.
    pub(super) fn env(&self) -> Option<&str> {
        self.wrappers.iter().find_map(Wrapper::env)
    }
}

struct Finder<'f> {
    scoping: &'f Scoping,
    has_legacy: bool,
    origins: HashMap<SymbolId, Origin>,
    found: Inits,
}

impl Finder<'_> {
    fn symbol(&self, name: &IdentifierReference<'_>) -> Option<SymbolId> {
        let reference = name.reference_id.get()?;
        self.scoping.get_reference(reference).symbol_id()
    }

    fn global(&self, name: &str) -> Option<Origin> {
        match name {
            "cloudbase" => Some(Origin::JsSdk),
            "tcb" if self.has_legacy => Some(Origin::Legacy),
            _ => None,
        }
    }

    fn origin(&self, value: &Expression<'_>) -> Option<Origin> {
        match value.get_inner_expression() {
            Expression::Identifier(name) => match self.symbol(name) {
                Some(symbol) => self.origins.get(&symbol).copied(),
                None => self.global(&name.name),
            },
            Expression::AwaitExpression(it) => self.origin(&it.argument),
            Expression::ImportExpression(it) => Origin::of_import(script::string(&it.source)?),
            Expression::CallExpression(it) if it.callee.is_specific_id(WRAPPER) => Some(Origin::Wrapped),
            Expression::CallExpression(it) if it.callee.is_specific_id("require") => {
                Origin::of_import(script::string(it.arguments.first()?.as_expression()?)?)
            }
            Expression::LogicalExpression(it) => Origin::either(self.origin(&it.left), self.origin(&it.right)),
            Expression::ConditionalExpression(it) => {
                Origin::either(self.origin(&it.consequent), self.origin(&it.alternate))
            }
            other => {
                let member = other.get_member_expr()?;
                self.member(member.object(), member.static_property_name()?.as_str()?)
            }
        }
    }

    fn member(&self, object: &Expression<'_>, name: &str) -> Option<Origin> {
        match name {
            "default" | "init" => self.origin(object),
            "cloud" => Some(Origin::Other),
            _ if GLOBAL_OBJECTS.contains(&script::last_name(object)?) => self.global(name),
            _ => None,
        }
    }

    fn assign(&mut self, symbol: Option<SymbolId>, origin: Option<Origin>) {
        let earlier = symbol.and_then(|symbol| self.origins.get(&symbol).copied());
        self.origins.extend(symbol.zip(Origin::either(earlier, origin)));
    }

    fn declare(&mut self, name: &BindingIdentifier<'_>, origin: Option<Origin>) {
        self.assign(name.symbol_id.get(), origin);
    }

    fn bind(&mut self, pattern: &BindingPattern<'_>, value: &Expression<'_>) {
        match pattern {
            BindingPattern::BindingIdentifier(name) => self.declare(name, self.origin(value)),
            BindingPattern::ObjectPattern(pattern) => {
                for property in &pattern.properties {
                    if let BindingPattern::BindingIdentifier(name) = &property.value {
                        let key = script::key_name(&property.key).unwrap_or_default();
                        self.declare(name, self.member(value, &key));
                    }
                }
            }
            _ => {}
        }
    }

    fn note_call(&mut self, call: &CallExpression<'_>) -> Option<()> {
        let object = call.callee.get_member_expr().map(|member| member.object());
        let first = call.arguments.first()?;
        match script::last_name(&call.callee)? {
            "then" => {
                let parameters = match first {
                    Argument::ArrowFunctionExpression(it) => &it.params,
                    Argument::FunctionExpression(it) => &it.params,
                    _ => return None,
                };
                self.bind(&parameters.items.first()?.pattern, object?);
            }
            "registerHost" | "registerEndPoint" | "registerEndPointWithKey" => {
                self.found.own_address.get_or_insert(range(call).start);
            }
            "init" => {
                let sdk = object.unwrap_or(&call.callee);
                let origin = match self.origin(sdk) {
                    Some(Origin::Other) => return None,
                    // `init` was imported by name.
                    Some(Origin::JsSdk) if object.is_none() => Origin::Unknown,
                    Some(origin) => origin,
                    None => resembles_sdk(object?, first).then_some(Origin::Unknown)?,
                };
                let sdk = range(sdk);
                self.found.calls.push(Init { sdk, origin });
            }
            _ => {}
        }
        Some(())
    }
}

fn resembles_sdk(object: &Expression<'_>, options: &Argument<'_>) -> bool {
    let names_env = match options {
        Argument::ObjectExpression(options) => {
            let mut keys = options.properties.iter().filter_map(|it| it.key());
            keys.any(|key| key.is_specific_static_name("env"))
        }
        _ => false,
    };
    names_env || matches!(script::last_name(object), Some("cloudbase" | "tcb"))
}

impl<'a> Visit<'a> for Finder<'_> {
    fn enter_node(&mut self, node: AstKind<'a>) {
        match node {
            AstKind::BindingIdentifier(it) => {
                self.found.has_own_wrapper |= it.name.as_str() == WRAPPER;
            }
            AstKind::ImportDeclaration(it) => {
                for specifier in it.specifiers.iter().flatten() {
                    self.declare(specifier.local(), Origin::of_import(&script::lossy(&it.source)));
                }
            }
            AstKind::VariableDeclaration(it) => {
                for variable in &it.declarations {
                    match (&variable.id, &variable.init) {
                        (pattern, Some(value)) => self.bind(pattern, value),
                        (BindingPattern::BindingIdentifier(name), None) if it.declare => {
                            self.declare(name, self.global(&name.name));
                        }
                        _ => {}
                    }
                }
            }
            AstKind::AssignmentExpression(it) => {
                if let AssignmentTarget::AssignmentTargetIdentifier(name) = &it.left {
                    self.assign(self.symbol(name), self.origin(&it.right));
                }
            }
            AstKind::CallExpression(it) => {
                self.note_call(it);
            }
            _ => {}
        }
    }

    fn visit_function(&mut self, it: &Function<'a>, flags: ScopeFlags) {
        match is_wrapper(it).then(|| Wrapper::of(it)).flatten() {
            Some(wrapper) => self.found.wrappers.push(wrapper),
            None => walk::walk_function(self, it, flags),
        }
    }
}
