//! Notes what the text of a file shows without following any value: file ids, services, variables and constants.

use std::collections::{BTreeMap, BTreeSet};

use oxc_ast::AstKind;
use oxc_ast::ast::{BindingPattern, CallExpression, Expression, Function, TSType};
use oxc_ast_visit::{Visit, walk};
use oxc_semantic::ScopeFlags;
use yunbase_cli::text;

use super::functions::Imports;
use super::notices::EventReads;
use super::signs::Signs;
use super::sources::{Reporter, Side};
use super::{Survey, environments, file_ids, routes, unsupported};
use crate::flow::{FileId, Strings, is_constant, is_distinctive};
use crate::layout::Kind;
use crate::script::{self, range};
use crate::web::is_wrapper;

/// The longest name of a function or a collection.
pub(super) const NAME_BYTES_MAX: usize = 64;

#[derive(Default)]
pub(super) struct Mentions {
    /// The string literals that are assigned to each distinctive name.
    pub(super) definitions: BTreeMap<String, BTreeSet<String>>,
    /// The app's string literals that could be names.
    pub(super) app_strings: BTreeSet<String>,
    pub(super) event_reads: BTreeMap<FileId, EventReads>,
    /// The methods of `cloud.openapi` that each script calls, with their offsets.
    pub(super) openapi_calls: BTreeMap<FileId, Vec<(String, usize)>>,
    pub(super) imports: BTreeMap<FileId, Imports>,
    /// The environment variables that functions read by name, with their offsets.
    pub(super) variables: Vec<(FileId, String, usize)>,
    /// The paths of functions in URLs of the vendor, each after its offset.
    pub(super) http_paths: Vec<(FileId, usize, String)>,
    pub(super) has_ai: bool,
    pub(super) has_models_sdk: bool,
}

impl Mentions {
    /// Replaces each unknown value that was read as a constant by that constant, if the project has exactly one of the name.
    /// This bridges imports that are not followed, such as those within a bundle.
    pub(super) fn complete<'s>(&'s self, mut strings: Strings<'s>) -> Strings<'s> {
        strings.hints.retain(|name| {
            let values = self.definitions.get(*name);
            let values = values.filter(|values| values.len() == 1 && is_constant(name));
            strings.known.extend(values.into_iter().flatten().map(String::as_str));
            values.is_none()
        });
        strings
    }
}

/// Reads one file.
pub(super) struct Reader<'r, 'f> {
    pub(super) file: FileId,
    pub(super) kind: Kind,
    pub(super) side: Side,
    pub(super) is_manifest: bool,
    pub(super) mentions: &'r mut Mentions,
    pub(super) signs: &'r mut Signs,
    pub(super) survey: &'r mut Survey,
    pub(super) report: Reporter<'f>,
}

impl Reader<'_, '_> {
    pub(super) fn note_text(&mut self, text: &str, offset: usize) {
        let names = file_ids(text).map(|(_, name)| name.to_owned());
        self.survey.environments.extend(names);
        let paths = routes::paths(text).map(|(at, path)| (self.file, offset + at, path.to_owned()));
        self.mentions.http_paths.extend(paths);
        unsupported::vendor_urls(text, offset, &mut self.report);
    }

    /// `text` is markup up to `styles`, and a style sheet from there.
    pub(super) fn note_markup(&mut self, text: &str, styles: usize) {
        self.note_text(text, 0);
        for (offset, _) in file_ids(text).filter(|(offset, _)| *offset >= styles) {
            let message = text!(
                "cloud:// ids do not load in style sheets; use an <image>, or a public URL",
                "样式表无法加载 cloud:// 文件 ID；请改用 <image> 或公开的 URL"
            );
            self.report.add(offset, "style", message);
        }
    }

    pub(super) fn note_definition(&mut self, name: &str, value: &str) {
        if value.len() > NAME_BYTES_MAX || !is_distinctive(name) {
            return;
        }
        if environments::is_defined_as(name, value) {
            self.survey.environments.insert(value.to_owned());
        }
        let values = self.mentions.definitions.entry(name.to_owned());
        values.or_default().insert(value.to_owned());
    }

    fn note_assignment(&mut self, name: Option<&str>, value: &Expression<'_>) {
        let Some(name) = name.filter(|name| is_distinctive(name)) else {
            return;
        };
        if let Some(text) = script::string(value) {
            return self.note_definition(name, text);
        }
        // One name for each stage, of which the code may use only one today.
        for text in alternatives(value) {
            if text.contains('-') && environments::is_defined_as(name, text) {
                self.survey.environments.insert(text.to_owned());
            }
        }
    }

    fn note_string(&mut self, text: &str, offset: usize) {
        self.note_text(text, offset);
        unsupported::in_string(text, offset, &mut self.report);
        self.mentions.has_models_sdk |= unsupported::is_models_sdk(text);
        if self.side == Side::App && text.len() <= NAME_BYTES_MAX {
            self.mentions.app_strings.insert(text.to_owned());
        }
    }

    fn note_variable(&mut self, object: &Expression<'_>, name: Option<&str>) {
        if self.side == Side::Function && object.is_specific_member_access("process", "env") {
            let read = name.map(|name| (self.file, name.to_owned(), range(object).start));
            self.mentions.variables.extend(read);
        }
    }

    fn note_service(&mut self, name: &str) {
        self.mentions.has_ai |= matches!(name, "AI" | "ai");
        self.survey.uses_payment |= name == "cloudPay";
        self.survey.uses_virtual_payment |= name == "requestVirtualPayment";
        self.survey.uses_openapi |= matches!(name, "openapi" | "getOpenData" | "CloudID");
    }
}

/// The string literals among the members or the branches of `value`.
fn alternatives<'a>(value: &Expression<'a>) -> Vec<&'a str> {
    match value.get_inner_expression() {
        Expression::ObjectExpression(object) => {
            let members = object.properties.iter().filter_map(|it| it.as_property());
            members.filter_map(|member| script::string(&member.value)).collect()
        }
        Expression::ConditionalExpression(it) => [alternatives(&it.consequent), alternatives(&it.alternate)].concat(),
        Expression::LogicalExpression(it) => [alternatives(&it.left), alternatives(&it.right)].concat(),
        other => Vec::from_iter(script::string(other)),
    }
}

impl<'a> Visit<'a> for Reader<'_, '_> {
    fn enter_node(&mut self, node: AstKind<'a>) {
        unsupported::in_code(node, self.kind, &mut self.report);
        if self.side == Side::App {
            unsupported::in_app(node, &mut self.report);
        }
        if self.side == Side::Function {
            unsupported::in_function(node, &mut self.report);
            self.signs.note(node);
            self.mentions.imports.entry(self.file).or_default().note(node);
            self.mentions.event_reads.entry(self.file).or_default().note(node);
        }
        if let AstKind::CallExpression(call) = node
            && let Some(method) = unsupported::openapi(&call.callee, &mut self.report)
        {
            let calls = self.mentions.openapi_calls.entry(self.file).or_default();
            calls.push((method, range(&call.callee).end));
        }
        if self.is_manifest {
            unsupported::in_script_manifest(node, self.kind, &mut self.report);
        }
        match node {
            AstKind::StringLiteral(it) => self.note_string(&script::lossy(it), range(it).start),
            AstKind::TemplateElement(it) => self.note_string(&it.value.raw, range(it).start),
            AstKind::IdentifierReference(it) => self.note_service(&it.name),
            AstKind::StaticMemberExpression(it) => {
                self.note_service(&it.property.name);
                self.note_variable(&it.object, Some(&it.property.name));
            }
            AstKind::ComputedMemberExpression(it) => {
                self.note_variable(&it.object, script::string(&it.expression));
            }
            AstKind::VariableDeclarator(it) => match (&it.id, &it.init) {
                (BindingPattern::BindingIdentifier(id), Some(value)) => {
                    self.note_assignment(Some(&id.name), value);
                }
                (BindingPattern::ObjectPattern(pattern), Some(object)) => {
                    for property in &pattern.properties {
                        self.note_variable(object, script::key_name(&property.key).as_deref());
                    }
                }
                _ => {}
            },
            AstKind::ObjectProperty(it) => {
                self.note_assignment(script::key_name(&it.key).as_deref(), &it.value);
            }
            AstKind::PropertyDefinition(it) => {
                if let Some(value) = &it.value {
                    self.note_assignment(script::key_name(&it.key).as_deref(), value);
                }
            }
            AstKind::AssignmentExpression(it) => {
                self.note_assignment(it.left.get_identifier_name(), &it.right);
            }
            _ => {}
        }
    }

    /// The environment in the install call is the new one.
    fn visit_call_expression(&mut self, it: &CallExpression<'a>) {
        if unsupported::is_host_test(it) {
            self.visit_expression(&it.callee);
        } else if script::last_name(&it.callee) != Some("install") {
            walk::walk_call_expression(self, it);
        }
    }

    /// So is that in the wrapper of js-sdk.
    fn visit_function(&mut self, it: &Function<'a>, flags: ScopeFlags) {
        if !is_wrapper(it) {
            walk::walk_function(self, it, flags);
        }
    }

    fn visit_ts_type(&mut self, _: &TSType<'a>) {}
}
