//! Chooses the rules for files, or reports the uploads that the default rules show to every user.

use std::collections::BTreeSet;

use serde_json::Value;
use yunbase_cli::language::Text;

use super::sources::{Side, Sources};
use super::{Survey, file_ids, queries};
use crate::cloudbaserc;
use crate::commands::Command;
use crate::export::Export;
use crate::flow::Site;
use crate::layout::Kind;
use crate::project_file::Saved;
use crate::report::{Access, Finding, Task};
use crate::tree::Tree;

const PRIVATE: &str = "PRIVATE";
/// None of these allows more than the default.
const MODES: [&str; 4] = ["READONLY", PRIVATE, "ADMINWRITE", "ADMINONLY"];
/// Parts of the names of fields that hold links. A link to a private file expires.
const LINK_FIELDS: [&str; 3] = ["url", "link", "src"];

const READABLE: Text = Text::fixed(
    "files are uploaded here and have no rules, so every user can upload, and can download any file whose id they know. If a file is only for its uploader, add `\"files\": {\"rules\": \"PRIVATE\"}`; if all users may see all files, confirm that with READONLY instead",
    "此处会上传文件，而文件没有安全规则，因此所有用户都可以上传，并且只要知道文件 ID 就能下载任何文件。如果文件仅供上传者使用，请添加 `\"files\": {\"rules\": \"PRIVATE\"}`；如果所有用户都可以查看所有文件，请改用 READONLY 加以确认",
);
const STORED_BY_FUNCTION: Text = Text::fixed(
    "a function stores files here, and files have no rules, so every user can download any file whose id they know. If these files are private, add `\"files\": {\"rules\": \"PRIVATE\"}` and let the function return links from `getTempFileURL`; otherwise confirm with READONLY, or with ADMINWRITE if users upload nothing themselves",
    "云函数在此处保存文件，而文件没有安全规则，因此所有用户只要知道文件 ID 就能下载任何文件。如果这些文件是私有的，请添加 `\"files\": {\"rules\": \"PRIVATE\"}`，并由云函数返回 `getTempFileURL` 生成的链接；否则请用 READONLY 加以确认，用户不直接上传文件时可用 ADMINWRITE",
);
const DECLARED: Text = Text::fixed(
    "Files have the rules that the project declares for its storage",
    "文件沿用项目为云存储声明的安全规则",
);
const PERSONAL: Text = Text::fixed(
    "Users upload files and read only their own documents, so only its uploader can read a file. READONLY lets every user read all files",
    "用户会上传文件，且只读取自己的文档，因此文件只有上传者可以读取。READONLY 则允许所有用户读取所有文件",
);

/// What the project shows about access to files.
#[derive(Debug, Default)]
pub(crate) struct Files {
    /// One finding for each upload by a user or a function.
    uploads: Vec<Finding>,
    declared: BTreeSet<String>,
    are_personal: bool,
    /// The mode for the project file, and the reason.
    pub(crate) chosen: Option<(&'static str, Text)>,
}

impl Files {
    pub(super) fn find(tree: &Tree, sources: &Sources<'_>, survey: &Survey) -> Self {
        let storage = &cloudbaserc::read(tree, &sources.layout.project)["storage"];
        let in_file = ["acl", "aclTag", "permission"].map(|name| storage[name].as_str());
        let in_scripts = sources
            .calls("setStorageAcl")
            .filter(|site| sources.side(site.file()) == Side::Script)
            .flat_map(|site| site.argument(0).strings().known);
        let declared = in_file.into_iter().flatten().chain(in_scripts);
        let uploads = sources
            .flow
            .sites()
            .filter(|site| is_upload(sources, *site));
        let uploads = uploads.filter_map(|site| {
            let message = match sources.side(site.file()) {
                _ if sources.is_in_page(site) || sources.may_use_web_sdk(site) => READABLE,
                Side::Function => STORED_BY_FUNCTION,
                _ => return None,
            };
            Some(sources.finding(site, "files", message))
        });
        let uploads = uploads.map(|finding| {
            let offer = |finding: Finding, mode: &str| finding.offer(&["files", "rules"], mode);
            [PRIVATE, "READONLY"]
                .into_iter()
                .fold(finding.to(Task::EditProjectFile), offer)
        });
        let uploads = Vec::from_iter(uploads);
        Self {
            are_personal: !uploads.is_empty() && are_personal(tree, sources, survey),
            uploads,
            declared: declared.map(str::to_owned).collect(),
            chosen: None,
        }
    }

    /// Chooses a mode, or reports the uploads if `project_file` has no rules either.
    pub(crate) fn settle(
        &mut self,
        saved: &Saved,
        commands: &[Command],
        export: &Export,
        project_file: &Value,
        findings: &mut Vec<Finding>,
    ) {
        let commands = commands
            .iter()
            .filter(|it| it.is_in_package_script() && it.call.verb.starts_with("storage "));
        let modes = commands.filter_map(|it| it.option(&["--acl"]));
        self.declared.extend(modes.map(str::to_owned));
        let own = &project_file["files"]["rules"];
        // Imported files may have no owner.
        let is_safe =
            self.are_personal && self.declared.is_empty() && export.collections.is_empty();
        let declared = MODES
            .into_iter()
            .find(|mode| self.declared.iter().eq([mode]));
        let chosen = declared
            .map(|mode| (mode, DECLARED))
            .or(is_safe.then_some((PRIVATE, PERSONAL)));
        // After a deploy or a pull, the cluster may have rules that the project file must not replace.
        let is_new = project_file
            .as_object()
            .is_none_or(|file| file.keys().all(|name| name.starts_with("function")))
            && saved.is_first_run()
            && export.project_file.is_none();
        self.chosen = chosen.filter(|(mode, _)| is_new || own == mode);
        if own.is_null() && self.chosen.is_none() {
            findings.append(&mut self.uploads);
        }
    }

    pub(crate) fn access(&self) -> Option<Access> {
        self.chosen.clone().map(|(mode, reason)| Access {
            reason,
            members: vec![format!("\"files\": {{\"rules\": \"{mode}\"}}")],
        })
    }
}

fn is_upload(sources: &Sources<'_>, site: Site<'_>) -> bool {
    let is_storage = match site.name() {
        // `wx.uploadFile` sends to a URL.
        "uploadFile" => {
            site.is_on_cloud()
                || site.argument(0).has_member("cloudPath")
                || (sources.may_use_web_sdk(site) && !site.argument(0).has_member("url"))
        }
        "upload" => sources.may_use_web_sdk(site) && site.arguments().count() > 1,
        _ => false,
    };
    is_storage && site.is_external()
}

/// Whether file ids are kept in documents that only their user reads, and nothing else can hand a user a file.
/// A Mini Program can pass an id on in a shared page, and a function in its result.
fn are_personal(tree: &Tree, sources: &Sources<'_>, survey: &Survey) -> bool {
    let operations = sources.calls("collection").flat_map(Site::operations);
    let fields: BTreeSet<String> = operations
        .filter(|it| matches!(it.name(), "add" | "set" | "update"))
        .flat_map(|it| it.argument(0).fields().into_keys())
        .map(|name| name.to_ascii_lowercase().replace('_', ""))
        .collect();
    let has_field = |part: &str| fields.iter().any(|name| name.contains(part));
    let has_fixed_file = |path| {
        let text = tree.read(path).unwrap_or_default();
        file_ids(&text).any(|(at, _)| text[..at].ends_with(['\'', '"', '`']))
    };
    sources.layout.kind == Kind::Web
        && sources.layout.functions.is_empty()
        && !sources.has_unread_web_code
        && ["callFunction", "callContainer", "getPublicUrl"]
            .iter()
            .all(|name| sources.calls(name).next().is_none())
        && survey.declared_rules.values().all(|rules| rules == PRIVATE)
        && has_field("fileid")
        && !LINK_FIELDS.into_iter().any(has_field)
        && sources
            .calls("collection")
            .all(|site| sources.side(site.file()) == Side::Web && queries::reads_by_user(site))
        && survey
            .collections
            .iter()
            .all(|name| queries::is_added_by_web(sources, name))
        && !sources.web_code().any(has_fixed_file)
}

#[cfg(test)]
mod tests;
