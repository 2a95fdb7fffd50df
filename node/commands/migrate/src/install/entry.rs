//! Reads what an entry file or the setup module already has: imports, and a call that installs the client.

use std::ops::Range;

use oxc_ast::AstKind;
use oxc_ast::ast::{CallExpression, Expression, ObjectPropertyKind, Program, Statement};
use oxc_ast_visit::Visit;

use super::{CLIENT, SETUP};
use crate::layout::Kind;
use crate::script::{self, Script, Unreadable, range};
use crate::text::BYTE_ORDER_MARK;
use crate::tree::file_name;

/// A member of the options.
#[derive(Debug)]
pub(super) struct Member {
    /// Empty for a spread or a computed name.
    pub(super) name: String,
    pub(super) range: Range<usize>,
    /// The value, if it is a string or an array of strings.
    pub(super) strings: Option<Vec<String>>,
    is_constant: bool,
}

/// A call whose first argument may be the options of the client.
#[derive(Debug)]
pub(super) struct Call {
    pub(super) range: Range<usize>,
    pub(super) is_named_install: bool,
    /// Whether it has the form `require('./wx-cloud.js').install()`.
    is_on_require: bool,
    /// `None` unless the argument is an object literal.
    pub(super) argument: Option<Range<usize>>,
    pub(super) members: Vec<Member>,
    /// The whole statement, if it is at the top level and uses no variable.
    pub(super) movable: Option<Range<usize>>,
}

impl Call {
    pub(super) fn member(&self, name: &str) -> Option<&Member> {
        self.members.iter().rfind(|member| member.name == name)
    }

    /// The addresses, as far as they are literals.
    pub(super) fn urls(&self) -> &[String] {
        let member = self.member("urls").or_else(|| self.member("url"));
        member.and_then(|member| member.strings.as_deref()).unwrap_or_default()
    }

    /// The environment, if it is a literal.
    pub(super) fn env(&self) -> Option<&str> {
        let name = self.member("env")?.strings.as_ref()?.first()?;
        (!name.is_empty()).then_some(name)
    }

    pub(super) fn names_environment(&self) -> bool {
        self.env().is_some() || self.member("env").is_some_and(|env| !env.is_constant)
    }
}

#[derive(Debug, Default)]
pub(super) struct Entry {
    pub(super) has_static_import: bool,
    pub(super) names_client: bool,
    pub(super) names_setup: bool,
    pub(super) calls: Vec<Call>,
    /// The end of the last directive such as `'use strict'`.
    pub(super) directives_end: Option<usize>,
    /// The end of the last hashbang or comment that only works at the top of a file.
    pub(super) header_end: Option<usize>,
}

impl Entry {
    pub(super) fn read(path: &str, text: &str, kind: Kind) -> Result<Self, Unreadable> {
        Script::of(path, text, kind).read(|program| {
            let mut entry = Self::default();
            entry.visit_program(program);
            entry.note_top_level(program);
            entry
        })
    }

    /// The call in the form that `migrate` writes into an entry file.
    pub(super) fn own_call(&self) -> Option<&Call> {
        self.calls.iter().find(|call| call.is_on_require && call.argument.is_some())
    }

    pub(super) fn install_call(&self) -> Option<&Call> {
        self.calls.iter().find(|call| call.is_named_install)
    }

    fn note_top_level(&mut self, program: &Program<'_>) {
        for statement in &program.body {
            match statement {
                Statement::ImportDeclaration(_)
                | Statement::ExportAllDeclaration(_)
                | Statement::ExportFromDeclaration(_) => {
                    self.has_static_import = true;
                }
                Statement::ExpressionStatement(whole) => {
                    let calls = self.calls.iter_mut();
                    for call in calls.filter(|call| call.range == range(&whole.expression)) {
                        let is_constant = call.members.iter().all(|member| member.is_constant);
                        call.movable = is_constant.then(|| range(statement));
                    }
                }
                _ => {}
            }
        }
        self.directives_end = program.directives.last().map(|last| range(last).end);
        let text = program.source_text;
        let start = program.body.first().map_or(text.len(), |first| range(first).start);
        let comments = program.comments.iter().map(|comment| range(&comment.span));
        let mut header = comments.filter(|comment| {
            let starts = ["/// <", "// @ts-nocheck", "// @ts-check"];
            comment.end <= start && starts.iter().any(|start| text[comment.clone()].starts_with(start))
        });
        let header = header.next_back().or(program.hashbang.as_ref().map(range));
        self.header_end = header.map(|header| header.end);
    }

    /// Where the first statement can go.
    pub(super) fn top(&self, text: &str) -> usize {
        let start = text.len() - text.trim_start_matches(BYTE_ORDER_MARK).len();
        self.directives_end.max(self.header_end).unwrap_or(start)
    }
}

impl<'a> Visit<'a> for Entry {
    fn enter_node(&mut self, kind: AstKind<'a>) {
        match kind {
            AstKind::StringLiteral(literal) => {
                let text = script::lossy(literal);
                self.names_client |= is_module(&text, CLIENT);
                self.names_setup |= is_module(&text, SETUP);
            }
            AstKind::CallExpression(call) => self.calls.extend(read_call(call)),
            _ => {}
        }
    }
}

/// Whether an import of `specifier` names one of the client's files.
pub(crate) fn is_module(specifier: &str, file: &str) -> bool {
    let name = file_name(specifier);
    name == file || Some(name) == file.strip_suffix(".js")
}

fn read_call(it: &CallExpression<'_>) -> Option<Call> {
    let argument = it.arguments.first().and_then(|first| first.as_expression());
    let options = match argument.map(Expression::get_inner_expression) {
        Some(Expression::ObjectExpression(options)) => Some(&**options),
        _ => None,
    };
    let is_named_install = script::last_name(&it.callee) == Some("install");
    let required = match it.callee.get_member_expr().map(|member| member.object()) {
        Some(Expression::CallExpression(call)) => call.common_js_require(),
        _ => None,
    };
    let members = options.iter().flat_map(|options| &options.properties);
    let call = Call {
        range: range(it),
        is_named_install,
        is_on_require: is_named_install && required.is_some_and(|it| is_module(&script::lossy(it), CLIENT)),
        argument: options.map(range),
        members: members.map(read_member).collect(),
        movable: None,
    };
    (is_named_install || !call.urls().is_empty()).then_some(call)
}

fn read_member(it: &ObjectPropertyKind<'_>) -> Member {
    let name = it.key().and_then(script::key_name);
    let value = it.as_property().map(|property| &property.value);
    let strings = value.and_then(|value| match value {
        Expression::ArrayExpression(array) => {
            let items = array.elements.iter();
            items.map(|item| Some(script::string(item.as_expression()?)?.to_owned())).collect()
        }
        _ => Some(vec![script::string(value)?.to_owned()]),
    });
    Member {
        is_constant: name.is_some() && (strings.is_some() || value.is_some_and(Expression::is_literal)),
        name: name.unwrap_or_default().into_owned(),
        range: range(it),
        strings,
    }
}
