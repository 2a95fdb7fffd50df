//! The result of a migration. It is printed as JSON, or as text by the submodules.
//!
//! Every sentence is a [`Text`], so that none can be added in only one language. JSON has the English one.

mod edit;
mod tasks;
mod text;

use std::collections::BTreeSet;

use serde::Serialize;
use serde_json::Value;
use yunbase_cli::language::{Language, Text};
use yunbase_pull::Pulled;

use crate::export::Imported;
use crate::presets::Subject;
use crate::script::Unreadable;
use crate::server::ServerUrl;
use crate::text::line_of;
use crate::tree::{Change, Tree, child};
pub(crate) use edit::{Edit, Offer};

/// What the user must do about a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Task {
    NameEnvironment,
    EditCode,
    EditProjectFile,
    Configure,
    /// Nothing, unless the app depends on what was found.
    Check,
    /// Move something from the old environment by hand.
    Copy,
    /// Nothing, because no page of the app reaches the file.
    Unused,
}

impl Task {
    fn of(kind: &str) -> Self {
        match kind {
            "ai" | "container" => Self::Configure,
            "build" | "environment" | "function" | "image" | "install" | "module" | "openapi" | "order"
            | "rich-text" | "shared-environment" | "style" | "vendor-url" | "view" => Self::EditCode,
            "manager" | "merchant" | "model" | "web" => Self::EditCode,
            "aliases" | "collection" | "rules" => Self::EditProjectFile,
            "library" | "option" | "plugin" | "seed" | "skipped" | "syntax" => Self::Check,
            _ => Self::Copy,
        }
    }
}

/// Something that the migration cannot handle.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) struct Finding {
    pub(crate) file: String,
    /// `None` if the finding is about the whole file.
    pub(crate) line: Option<usize>,
    pub(crate) kind: &'static str,
    pub(crate) message: Text,
    /// What the finding is about, such as a function. The message begins with it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) name: Option<String>,
    pub(crate) task: Task,
    /// `file` in both languages, if it names a part of the old environment.
    #[serde(skip)]
    subject: Option<Text>,
    /// Where to look, if the finding is about a whole file or folder.
    #[serde(skip)]
    start: Option<(String, usize)>,
    /// Set if the kind does not say so.
    #[serde(skip)]
    is_about_money: bool,
    /// The message without its remedy, for a step that gives the remedy once.
    #[serde(skip)]
    pub(crate) problem: Option<Text>,
    /// The edits of which the owner may choose one.
    #[serde(skip)]
    edits: Vec<Edit>,
}

impl Finding {
    pub(crate) fn new(file: &str, line: Option<usize>, kind: &'static str, message: Text) -> Self {
        Self {
            file: file.to_owned(),
            line,
            kind,
            message,
            name: None,
            task: Task::of(kind),
            subject: None,
            start: None,
            is_about_money: false,
            problem: None,
            edits: Vec::new(),
        }
    }

    pub(crate) fn pulled(found: yunbase_pull::Finding) -> Self {
        let finding = Self::new(&found.subject, None, "pull", found.message);
        Self { subject: Some(found.subject), ..finding }
    }

    /// Replaces the task that follows from the kind.
    pub(crate) fn to(self, task: Task) -> Self {
        Self { task, ..self }
    }

    pub(crate) fn about(self, name: &str) -> Self {
        Self {
            message: Text::new(format!("{name}: {}", self.message), format!("{name}: {}", self.message.chinese())),
            name: Some(name.to_owned()),
            ..self
        }
    }

    /// Appends the remedy to the message.
    pub(crate) fn with_remedy(self, english: &str, chinese: &str) -> Self {
        let message =
            Text::new(format!("{}; {english}", self.message), format!("{}；{chinese}", self.message.chinese()));
        Self { message, problem: Some(self.message), ..self }
    }

    pub(crate) fn about_money(self) -> Self {
        Self { is_about_money: true, ..self }
    }

    /// Adds an edit of the project file that would settle it.
    pub(crate) fn offer(mut self, path: &[&str], value: impl Into<Value>) -> Self {
        self.edits.push(Edit::new(path, &value.into()));
        self
    }

    pub(crate) fn offer_presets(mut self, subject: Subject<'_>) -> Self {
        self.edits.extend(subject.edits());
        self
    }

    fn place(&self, language: Language) -> (&str, Option<usize>) {
        match (&self.subject, &self.start) {
            (Some(subject), _) => (subject.get(language), None),
            (_, Some((file, line))) => (file, Some(*line)),
            _ => (&self.file, self.line),
        }
    }

    /// The message without the name, which findings of one sort have in common.
    fn advice(&self, language: Language) -> &str {
        let start = self.name.as_ref().map_or(0, |name| name.len() + ": ".len());
        &self.message.get(language)[start..]
    }

    pub(crate) fn unparsed(file: &str, text: &str, error: &Unreadable) -> Self {
        let message = Text::fixed(
            "the file cannot be parsed, so the names in it were not found; correct it and run the command again, or add them to yunbase.json",
            "该文件无法解析，因此没有找出其中的名称；请更正后重新运行本命令，或把这些名称加入 yunbase.json",
        );
        Self::new(file, Some(line_of(text, error.offset)), "syntax", message).about(&error.reason)
    }

    pub(crate) fn unreadable(file: &str, reason: &Text) -> Self {
        let message = Text::new(format!("skipped because it {reason}"), format!("已跳过：该文件{}", reason.chinese()));
        Self::new(file, None, "skipped", message)
    }
}

/// A collection for which `yunbase.json` has no rules.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub(crate) struct WithoutRules {
    pub(crate) collection: String,
    /// The first use.
    pub(crate) file: String,
    pub(crate) line: usize,
    /// Its member of `collections`, which has no rules.
    pub(crate) add: String,
    pub(crate) reason: Text,
    /// Always empty. Scripts read it.
    pub(crate) refused: [(); 0],
    /// Whether a function must create it before it gets rules.
    #[serde(skip)]
    pub(crate) is_seeded: bool,
}

/// Members of `yunbase.json` that the migration has chosen for one reason.
#[derive(Debug, Serialize)]
pub(crate) struct Access {
    pub(crate) reason: Text,
    pub(crate) members: Vec<String>,
}

/// Something to configure.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Step {
    pub(crate) topic: &'static str,
    pub(crate) message: Text,
}

#[derive(Debug, Serialize)]
pub(crate) struct Changed {
    pub(crate) file: String,
    pub(crate) action: &'static str,
}

impl Changed {
    pub(crate) fn of(change: &Change) -> Self {
        Self { file: change.path.clone(), action: if change.before.is_some() { "update" } else { "create" } }
    }
}

/// The entries for WeChat's four domain lists, under the names that the lists have there.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Domains {
    request: Vec<String>,
    upload_file: Vec<String>,
    download_file: Vec<String>,
    socket: Vec<String>,
    /// URLs that WeChat does not accept in those lists.
    unregistrable: Vec<String>,
}

impl Domains {
    pub(crate) fn of(urls: &[ServerUrl]) -> Self {
        let (public, local): (Vec<_>, Vec<_>) = urls.iter().partition(|url| url.can_be_registered());
        let http: Vec<String> = public.iter().map(|url| url.http()).collect();
        Self {
            request: http.clone(),
            upload_file: http.clone(),
            download_file: http,
            socket: public.iter().map(|url| url.socket()).collect(),
            unregistrable: local.iter().map(|url| url.http()).collect(),
        }
    }
}

#[derive(Debug, Serialize)]
pub(crate) struct Report {
    pub(crate) dry_run: bool,
    pub(crate) kind: Text,
    pub(crate) root: String,
    pub(crate) changes: Vec<Changed>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) diff: Option<String>,
    pub(crate) aliases: BTreeSet<String>,
    pub(crate) collections: BTreeSet<String>,
    pub(crate) access: Vec<Access>,
    pub(crate) without_rules: Vec<WithoutRules>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) imported: Option<Imported>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) pulled: Option<Pulled>,
    pub(crate) findings: Vec<Finding>,
    pub(crate) configure: Vec<Step>,
    pub(crate) domains: Domains,
    pub(crate) edits: Vec<Offer>,
    /// The edits that the owner has chosen in this run.
    pub(crate) applied: Vec<Edit>,
    /// The offers to close functions that no page seems to call.
    #[serde(skip)]
    pub(crate) uncalled: Vec<Finding>,
    /// The invoke rules that are written together with anonymous sign-in.
    #[serde(skip)]
    pub(crate) for_anonymous: Vec<Edit>,
    /// The path of `yunbase.json`.
    #[serde(skip)]
    pub(crate) project_file: String,
    /// Its content after this run.
    #[serde(skip)]
    pub(crate) settings: Value,
    /// The command line that repeats the migration.
    #[serde(skip)]
    pub(crate) command: String,
}

impl Report {
    /// By file and line, except that an app that stays at the vendor comes first.
    pub(crate) fn sort_findings(&mut self) {
        self.findings.sort();
        self.findings.sort_by_key(|finding| finding.kind != "app");
    }

    /// Gives a line to the tasks that have none, and collects the edits.
    pub(crate) fn complete(&mut self, tree: &Tree) {
        self.sort_findings();
        for finding in self.findings.iter_mut().chain(&mut self.uncalled).filter(|it| it.line.is_none()) {
            finding.start = start(tree, &finding.file, finding.name.as_deref());
        }
        let closing = self.uncalled.iter().flat_map(|it| it.edits.iter().cloned());
        let collections = self.without_rules.iter();
        let rules = collections.flat_map(|it| Subject::Collection(&it.collection).edits());
        let used = self.findings.iter().filter(|it| it.task != Task::Unused);
        let choices = used.flat_map(|it| it.edits.iter().cloned());
        for edit in closing.chain(rules).chain(choices) {
            if self.edits.iter().all(|offer| offer.edit != edit) {
                let recommended = false;
                self.edits.push(Offer { edit, recommended });
            }
        }
    }
}

/// The handler of the function in the folder `path`, or the line with `name` in the JSON file `path`.
fn start(tree: &Tree, path: &str, name: Option<&str>) -> Option<(String, usize)> {
    let entries = ["index.js", "index.mjs", "index.cjs", "index.ts", "app.js"].map(|it| child(path, it));
    let Some(entry) = entries.into_iter().find(|entry| tree.has(entry)) else {
        let (name, text) = (name?, tree.current(path).ok()??);
        return Some((path.to_owned(), line_of(&text, text.find(&format!("\"{name}\""))?)));
    };
    let text = tree.read_lossy(&entry);
    let forms = ["exports.main", "function main", "const main"];
    let at = forms.iter().find_map(|form| text.find(form));
    Some((entry, line_of(&text, at.unwrap_or(0))))
}
