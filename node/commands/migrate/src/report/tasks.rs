//! Turns the findings, offers and steps of a report into tasks in order of urgency, with each sentence once.

use std::collections::{BTreeMap, BTreeSet};

use yunbase_cli::language::{Language, Text};

use super::text::{LISTED_MAX, listed};
use super::{Edit, Finding, Report, Task, WithoutRules};
use crate::presets::Subject;

const UNUSED: Text = Text::fixed(
    "no page of app.json reaches these files; `-o json` lists their findings",
    "app.json 中的页面都用不到这些文件；`-o json` 会列出其中发现的问题",
);

/// The most urgent comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    OtherApp,
    Callers,
    Money,
    OpenFunction,
    Rules,
    Access,
    AccessCheck,
    Environment,
    Edit,
    Copy,
    Check,
    PaymentSetup,
    Setup,
    Publish,
    Doctor,
}

impl Rank {
    pub(super) fn heading(self) -> Text {
        match self {
            Self::OtherApp => Text::fixed("Not migrated", "尚未迁移"),
            Self::Callers | Self::Money | Self::OpenFunction | Self::Rules | Self::Access | Self::AccessCheck => {
                Text::fixed("Money and access", "资金和权限")
            }
            Self::Environment | Self::Edit => Text::fixed("Code and settings", "代码和配置"),
            Self::Copy => Text::fixed("Not copied from the old environment", "未从旧环境复制"),
            Self::Check => Text::fixed("Check if you use it", "如有使用请检查"),
            Self::PaymentSetup | Self::Setup | Self::Publish | Self::Doctor => Text::fixed(
                "Set up and deploy (listed on every run; skip what you have done)",
                "配置和部署（每次运行都会列出，已完成的请跳过）",
            ),
        }
    }

    fn of(finding: &Finding) -> Self {
        let is_money = finding.is_about_money || matches!(finding.kind, "access" | "merchant" | "payment" | "shipping");
        let is_access = matches!(finding.kind, "collection" | "invoke" | "key" | "rules" | "sign-in");
        match finding.task {
            _ if finding.kind == "app" => Self::OtherApp,
            _ if finding.kind == "callers" => Self::Callers,
            _ if finding.kind == "files" => Self::Rules,
            Task::Copy if !is_money && !is_access => Self::Copy,
            Task::Configure if finding.kind != "key" => Self::Setup,
            Task::Check if is_money || is_access => Self::AccessCheck,
            Task::Check => Self::Check,
            _ if is_money => Self::Money,
            _ if is_access => Self::Access,
            _ => Self::Edit,
        }
    }
}

/// One numbered task.
pub(super) struct Item {
    pub(super) rank: Rank,
    pub(super) sentence: String,
    /// Its names, places and edits.
    pub(super) details: Vec<String>,
}

/// The order is the same in both languages.
pub(super) fn of(report: &Report, language: Language) -> Vec<Item> {
    let mut list = List { language, items: Vec::new() };
    list.add_steps(report);
    list.add_uncalled(&report.uncalled);
    list.add_rules(&report.without_rules);
    list.add_findings(&report.findings);
    list.add_domains(report);
    list.items.sort_by_key(|item| item.rank);
    list.items
}

struct List {
    language: Language,
    items: Vec<Item>,
}

impl List {
    /// Adds a task, or more details to the one that has this message.
    fn add(&mut self, rank: Rank, message: &str, details: Vec<String>) {
        let sentence = self.sentence(message);
        let mut items = self.items.iter_mut();
        match items.find(|item| item.rank == rank && item.sentence == sentence) {
            Some(item) => item.details.extend(details),
            None => self.items.push(Item { rank, sentence, details }),
        }
    }

    fn add_steps(&mut self, report: &Report) {
        for step in &report.configure {
            let rank = match step.topic {
                // The offers to close functions say the same.
                "access" => continue,
                "doctor" => Rank::Doctor,
                "environment" => Rank::Environment,
                "payment" | "refunds" | "shipping" => Rank::PaymentSetup,
                "apps" | "npm" | "build" | "deploy" | "phoneCheck" | "site" | "web" => Rank::Publish,
                _ => Rank::Setup,
            };
            self.add(rank, step.message.get(self.language), Vec::new());
        }
    }

    fn add_uncalled(&mut self, functions: &[Finding]) {
        for it in functions {
            let detail = self.detail(it.name.as_deref(), &self.places([it.place(self.language)], 1), &it.edits);
            self.add(Rank::OpenFunction, it.advice(self.language), vec![detail]);
        }
        if let [first, _, ..] = functions {
            let ids = Vec::from_iter(functions.iter().flat_map(|it| &it.edits).map(Edit::id));
            let all = format!("{}{}", self.language.pick("All of them: ", "以上全部："), ids.join(","));
            self.add(Rank::OpenFunction, first.advice(self.language), vec![all]);
        }
    }

    fn add_rules(&mut self, collections: &[WithoutRules]) {
        for it in collections {
            let subject = Subject::Collection(&it.collection);
            let places = self.places([(&*it.file, Some(it.line))], 1);
            let detail = self.detail(Some(&it.collection), &places, &subject.edits());
            self.add_choice(subject, it.reason.get(self.language), detail);
        }
    }

    /// Like [`Self::add`], for a task that begins with the meaning of the presets.
    fn add_choice(&mut self, subject: Subject<'_>, message: &str, detail: String) {
        let sentence = self.sentence(message);
        if self.items.iter().all(|item| item.sentence != sentence) {
            self.add(Rank::Rules, message, subject.legend(self.language).concat());
        }
        self.add(Rank::Rules, message, vec![detail]);
    }

    /// Every name has a line, since each needs an edit of its own.
    fn add_findings(&mut self, findings: &[Finding]) {
        let language = self.language;
        let mut groups: BTreeMap<_, Vec<&Finding>> = BTreeMap::new();
        let mut unused = BTreeSet::new();
        for finding in findings {
            match finding.task {
                // A step has them all.
                Task::NameEnvironment => {}
                Task::Unused => drop(unused.insert(&finding.file)),
                _ => {
                    let advice = finding.advice(Language::English);
                    let key = (Rank::of(finding), finding.kind, advice, &finding.name);
                    groups.entry(key).or_default().push(finding);
                }
            }
        }
        for ((rank, kind, _, name), group) in groups {
            // Each of these needs the owner's attention.
            let most = match kind {
                "app" | "manager" | "model" | "package" | "pull" | "web" => usize::MAX,
                _ if matches!(rank, Rank::Money | Rank::Copy) => usize::MAX,
                _ => LISTED_MAX,
            };
            let places = self.places(group.iter().map(|it| it.place(language)), most);
            let detail = self.detail(name.as_deref(), &places, &group[0].edits);
            match kind {
                "files" => self.add_choice(Subject::Files, group[0].advice(language), detail),
                _ => self.add(rank, group[0].advice(language), vec![detail]),
            }
        }
        if !unused.is_empty() {
            let files = listed(&Vec::from_iter(unused), LISTED_MAX, language);
            self.add(Rank::Check, UNUSED.get(language), vec![files]);
        }
    }

    fn add_domains(&mut self, report: &Report) {
        let domains = &report.domains;
        if !domains.request.is_empty() {
            let message = self.language.pick(
                "register these domains at WeChat (开发管理 > 开发设置 > 服务器域名)",
                "在微信公众平台登记以下域名（开发管理 > 开发设置 > 服务器域名）",
            );
            let lists = vec![
                format!("request, uploadFile, downloadFile  {}", domains.request.join(";")),
                format!("socket  {}", domains.socket.join(";")),
            ];
            self.add(Rank::Publish, message, lists);
        }
        if !domains.unregistrable.is_empty() {
            let message = self.language.pick(
                "WeChat accepts only HTTPS domains. To use these URLs, turn on 不校验合法域名 in the developer tools (详情 > 本地设置)",
                "微信只接受 HTTPS 域名。要使用以下地址，请在开发者工具中勾选“不校验合法域名”（详情 > 本地设置）",
            );
            self.add(Rank::Publish, message, domains.unregistrable.clone());
        }
    }

    /// `NAME: PLACES → VALUE [ID]`. It shows no whole member, because a pasted one could repeat a member of the file.
    fn detail<'e>(&self, name: Option<&str>, places: &str, edits: impl IntoIterator<Item = &'e Edit>) -> String {
        let mut line = match name {
            Some(name) => format!("{name}{}{places}", self.language.pick(": ", "：")),
            None => places.to_owned(),
        };
        for (position, edit) in edits.into_iter().enumerate() {
            let joint = if position == 0 { "→" } else { self.language.pick("or", "或") };
            line += &format!(" {joint} {} [{}]", edit.json, edit.id());
            if edit.json.trim_matches('"') == "true" && edit.path[0] == "policy" {
                line += self.language.pick(" (open to anybody)", "（对任何人开放）");
            }
        }
        line
    }

    /// Further lines of one file have only their number.
    fn places<'p>(&self, places: impl IntoIterator<Item = (&'p str, Option<usize>)>, most: usize) -> String {
        let mut last = None;
        let places = places.into_iter().map(|(file, line)| match (last.replace(file) == Some(file), line) {
            (true, Some(line)) => line.to_string(),
            (false, Some(line)) => format!("{file}:{line}"),
            (_, None) => file.to_owned(),
        });
        listed(&Vec::from_iter(places), most, self.language)
    }

    /// A name from code keeps its case.
    fn sentence(&self, message: &str) -> String {
        if message.ends_with(['.', '。']) {
            return message.to_owned();
        }
        if self.language == Language::Chinese {
            return format!("{message}。");
        }
        let mut text = format!("{message}.");
        let first = message.split(' ').next().unwrap_or_default();
        if first.bytes().all(|byte| byte.is_ascii_lowercase()) {
            text[..first.len().min(1)].make_ascii_uppercase();
        }
        text
    }
}
