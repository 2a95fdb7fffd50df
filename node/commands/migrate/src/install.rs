//! Adds the client to each package, and the statement that installs it to each entry file.
//!
//! ES imports are hoisted above a `require`, so an entry file that has any imports a small setup module first. A later
//! run replaces the address in the statement and keeps the options that the user has added.

mod built;
mod entry;

use yunbase_cli::exit::Exit;
use yunbase_cli::failure::CliError;
use yunbase_cli::language::Text;
use yunbase_cli::text;

use crate::layout::{Kind, Layout};
use crate::report::Finding;
use crate::server::ServerUrl;
use crate::text::{BYTE_ORDER_MARK, line_ending, line_of, splice};
use crate::tree::{Tree, child, reference};
use built::Built;
pub(crate) use entry::is_module;
use entry::{Call, Entry};

pub(crate) const CLIENT: &str = "wx-cloud.js";
pub(crate) const VIEW_MODULE: &str = "wx-cloud.wxs";
pub(crate) const SETUP: &str = "wx-cloud-install.js";

const CLIENT_TEXT: &str = include_str!("../../../../client/js/dist/wx-cloud.js");
const VIEW_MODULE_TEXT: &str = include_str!("../../../../client/js/dist/wx-cloud.wxs");

/// What the command line puts into the install call.
#[derive(Debug)]
pub(crate) struct Options {
    pub(crate) urls: Vec<ServerUrl>,
    pub(crate) env: Option<String>,
    pub(crate) deploy_on_upload: bool,
    pub(crate) phone_check: bool,
}

impl Options {
    /// The argument of the call, with those members of an existing call that the command line does not set.
    fn literal(&self, existing: Option<(&str, &Call)>) -> String {
        let quoted = self.urls.iter().map(|url| format!("'{}'", url.http()));
        let urls = quoted.collect::<Vec<_>>().join(", ");
        let mut members = vec![match self.urls.len() {
            1 => format!("url: {urls}"),
            _ => format!("urls: [{urls}]"),
        }];
        members.extend(self.env.iter().map(|env| format!("env: '{env}'")));
        if let Some((text, call)) = existing {
            let kept = call.members.iter().filter(|member| match &*member.name {
                "url" | "urls" => false,
                "env" => self.env.is_none(),
                _ => true,
            });
            members.extend(kept.map(|member| text[member.range.clone()].to_owned()));
        }
        format!("{{ {} }}", members.join(", "))
    }

    fn are_in(&self, call: &Call) -> bool {
        let urls = self.urls.iter().map(ServerUrl::http);
        urls.eq(call.urls().iter().cloned()) && (self.env.is_none() || self.env.as_deref() == call.env())
    }

    /// `text` with these options in `call`. Its layout and comments stay if the options are already the same.
    fn update(&self, text: &str, call: &Call) -> String {
        match call.argument.clone().filter(|_| !self.are_in(call)) {
            Some(argument) => splice(text, vec![(argument, self.literal(Some((text, call))))]),
            None => text.to_owned(),
        }
    }
}

/// How the app is connected once the changes are written.
#[derive(Debug)]
pub(crate) struct Installed {
    /// Whether every install call replaces the environment that `init` names.
    pub(crate) names_environment: bool,
    /// Whether the project is the build output of migrated sources.
    pub(crate) is_built: bool,
}

/// Stages the client files and the entry files.
pub(crate) fn stage(
    tree: &mut Tree,
    layout: &Layout,
    options: &Options,
    findings: &mut Vec<Finding>,
) -> Result<Installed, CliError> {
    let mut options =
        Options { deploy_on_upload: false, phone_check: false, urls: options.urls.clone(), env: options.env.clone() };
    let (mut all_name_environment, mut is_built) = (true, false);
    for package in &layout.packages {
        let built = Built::find(tree, layout, &package.root);
        if built.is_none() {
            let client = match layout.kind.is_bundled() {
                true => es_module(CLIENT_TEXT),
                false => CLIENT_TEXT.to_owned(),
            };
            stage_copy(tree, &child(&package.root, CLIENT), client)?;
        }
        if layout.kind == Kind::MiniProgram {
            let path = child(&package.root, VIEW_MODULE);
            stage_copy(tree, &path, VIEW_MODULE_TEXT.to_owned())?;
        }
        if let Some(built) = built {
            is_built |= package.root == layout.root();
            findings.extend(built.check(&options));
            // For the independent subpackages, which the build leaves without a client.
            options.env = options.env.or(built.env().map(str::to_owned));
            continue;
        }
        for entry in &package.entries {
            all_name_environment &= stage_entry(tree, layout, entry, &options, findings)?;
        }
    }
    Ok(Installed { names_environment: options.env.is_some() || all_name_environment, is_built })
}

/// Every generated file names yunbase in a comment on its first line.
pub(crate) fn is_generated(text: &str) -> bool {
    let line = text.trim_start_matches(BYTE_ORDER_MARK).lines().next();
    line.is_some_and(|line| line.starts_with('/') && line.to_lowercase().contains("yunbase"))
}

pub(crate) fn foreign(tree: &Tree, path: &str) -> CliError {
    let path = tree.display(path);
    let message = format!("{path} exists and was not written by yunbase; rename it and run the command again");
    CliError::new(Exit::Conflict, message)
}

pub(crate) fn stage_copy(tree: &mut Tree, path: &str, text: String) -> Result<(), CliError> {
    match tree.require(path)? {
        // Git may have converted the line endings.
        Some(existing) if existing.replace("\r\n", "\n") == text => Ok(()),
        Some(existing) if !is_generated(&existing) => Err(foreign(tree, path)),
        _ => tree.stage(path, text),
    }
}

/// Vite does not convert CommonJS files among the sources, and Babel may add imports to them.
fn es_module(client: &str) -> String {
    format!(
        "// The yunbase client as an ES module. `yunbase migrate` replaces this file.\n\
         /* eslint-disable */\n\
         const client = {{ exports: {{}} }};\n\
         (function (module, exports) {{\n{client}\n}})(client, client.exports);\n\
         export const {{ install, fileUrl }} = client.exports;\n"
    )
}

/// Returns whether the file already has an install call that names an environment.
fn stage_entry(
    tree: &mut Tree,
    layout: &Layout,
    path: &str,
    options: &Options,
    findings: &mut Vec<Finding>,
) -> Result<bool, CliError> {
    let (kind, root) = (layout.kind, layout.package_root(path));
    let text = tree.require(path)?.unwrap_or_default();
    let import = format!("import '{}';", reference(path, root, SETUP));
    let mut report = |offset, message: Text| {
        findings.push(Finding::new(path, Some(line_of(&text, offset)), "install", message));
    };
    let entry = match Entry::read(path, &text, kind) {
        Ok(entry) => entry,
        // No edit is safe, but the project's own tools may accept the file.
        Err(error) => {
            let names = |file: &str| text.contains(file.trim_end_matches(".js"));
            if !names(SETUP) && names(CLIENT) {
                let message = text!(
                    "the install call was not updated because the file cannot be parsed; set its options yourself",
                    "该文件无法解析，因此没有更新 install 调用；请手动设置它的选项"
                );
                report(error.offset, message);
                return Ok(false);
            }
            if !names(SETUP) {
                let message = text!(
                    "the client was not installed because the file cannot be parsed; correct it and run the command again, or begin it with `{import}`",
                    "该文件无法解析，因此没有装入客户端；请更正后重新运行本命令，或在文件开头加入 `{import}`"
                );
                report(error.offset, message);
            }
            return stage_setup(tree, kind, root, options, None);
        }
    };
    if entry.names_setup {
        return stage_setup(tree, kind, root, options, None);
    }
    let needs_import = kind.is_bundled() || entry.has_static_import;
    if let Some(call) = entry.own_call() {
        if let Some(statement) = call.movable.clone().filter(|_| needs_import) {
            let ending = line_ending(&text);
            let has_own_line = text[statement.end..].starts_with(ending);
            let end = statement.end + if has_own_line { ending.len() } else { 0 };
            let rest = splice(&text, vec![(statement.start..end, String::new())]);
            tree.stage(path, prepend(&rest, entry.top(&text), &import))?;
            return stage_setup(tree, kind, root, options, Some((&text, call)));
        }
        tree.stage(path, options.update(&text, call))?;
        if needs_import {
            let message = text!(
                "imports run before this call; move it to a module that is imported first",
                "import 会先于该调用执行；请把它移到最先导入的模块中"
            );
            report(call.range.start, message);
        }
        return Ok(call.names_environment());
    }
    if let Some(call) = entry.install_call().filter(|_| entry.names_client) {
        if !options.are_in(call) {
            let message = text!(
                "this install call was written by hand; set its options yourself",
                "该 install 调用是手写的；请手动设置它的选项"
            );
            report(call.range.start, message);
        }
        return Ok(call.names_environment());
    }
    if needs_import {
        tree.stage(path, prepend(&text, entry.top(&text), &import))?;
        return stage_setup(tree, kind, root, options, None);
    }
    let client = reference(path, root, CLIENT);
    let statement = format!("require('{client}').install({});", options.literal(None));
    tree.stage(path, prepend(&text, entry.top(&text), &statement))?;
    Ok(false)
}

/// Updates the setup module, or creates it with the options of `moved`. Returns whether it names an environment.
fn stage_setup(
    tree: &mut Tree,
    kind: Kind,
    root: &str,
    options: &Options,
    moved: Option<(&str, &Call)>,
) -> Result<bool, CliError> {
    let path = child(root, SETUP);
    if let Some(text) = tree.current(&path)? {
        if !is_generated(&text) {
            return Err(foreign(tree, &path));
        }
        let entry = Entry::read(&path, &text, kind).unwrap_or_default();
        let call = entry.install_call().filter(|call| call.argument.is_some());
        let call = call.ok_or_else(|| {
            let message = format!(
                "{} cannot be parsed or has no install call with literal options; correct or delete it, and run the command again",
                tree.display(&path)
            );
            CliError::new(Exit::Conflict, message)
        })?;
        tree.stage(&path, options.update(&text, call))?;
        return Ok(call.names_environment());
    }
    let literal = options.literal(moved);
    let body = match kind {
        Kind::MiniProgram | Kind::MiniGame | Kind::Web => {
            format!("require('./{CLIENT}').install({literal});\n")
        }
        Kind::Taro => format!(
            "import Taro from '@tarojs/taro';\nimport {{ install }} from './{CLIENT}';\n\n\
             if (process.env.TARO_ENV === 'weapp') {{\n  install({literal});\n  \
             // Taro copies wx.cloud before the app starts.\n  Taro.cloud = wx.cloud;\n}}\n"
        ),
        Kind::UniApp => {
            format!("// #ifdef MP-WEIXIN\nimport {{ install }} from './{CLIENT}';\n\ninstall({literal});\n// #endif\n")
        }
    };
    let header = "// Connects wx.cloud to yunbase. Import this file before any other.\n";
    tree.stage(&path, format!("{header}{body}"))?;
    Ok(moved.is_some_and(|(_, call)| call.names_environment()))
}

/// Inserts a statement on a line of its own at `top`, which is the start of the file or the end of a directive.
fn prepend(text: &str, top: usize, statement: &str) -> String {
    let ending = line_ending(text);
    let added = match text[..top].trim_start_matches(BYTE_ORDER_MARK) {
        "" => format!("{statement}{ending}"),
        _ if text[top..].starts_with(ending) => format!("{ending}{statement}"),
        _ => format!("{ending}{statement}{ending}"),
    };
    splice(text, vec![(top..top, added)])
}

#[cfg(test)]
mod tests;
