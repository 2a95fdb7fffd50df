//! What a pull reports: progress while it runs, and counts and findings at its end.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use serde::Serialize;
use yunbase_cli::language::{Language, Text};
use yunbase_cli::text;

/// Keys that a finding names.
const EXAMPLES_MAX: usize = 5;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);

/// The subject of findings about the files.
pub(crate) const ALL_FILES: Text = Text::fixed("files", "文件");

pub(crate) fn collection_named(name: &str) -> Text {
    text!("collection {name}", "集合 {name}")
}

pub(crate) fn function_named(name: &str) -> Text {
    text!("function {name}", "云函数 {name}")
}

/// Something that was not copied, or not as it was.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// Such as `collection orders`.
    pub subject: Text,
    /// What happened, and the remedy.
    pub message: Text,
}

/// The findings of a pull.
#[derive(Debug, Default)]
pub(crate) struct Findings(pub(crate) Vec<Finding>);

impl Findings {
    pub(crate) fn add(&mut self, subject: &Text, message: Text) {
        let subject = subject.clone();
        self.0.push(Finding { subject, message });
    }
}

/// The counts of one collection, or of the files.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Tally {
    /// How many the vendor has.
    pub(crate) vendor: u64,
    /// How many the cluster has afterwards; `None` if the pull did not get that far.
    pub(crate) here: Option<u64>,
    pub(crate) written: u64,
    pub(crate) deleted: u64,
    pub(crate) unchanged: u64,
    /// Changed or deleted only in the cluster, and kept so.
    pub(crate) changed_here: u64,
    /// Changed on both sides. The cluster's state was kept.
    pub(crate) conflicts: u64,
    pub(crate) failed: u64,
    #[serde(skip)]
    conflicting: Vec<String>,
    #[serde(skip)]
    failures: BTreeMap<String, Vec<String>>,
    #[serde(skip)]
    has_duplicate: bool,
}

impl Tally {
    /// The counts before anything is copied.
    pub(crate) fn of(vendor: u64) -> Self {
        Self { vendor, ..Self::default() }
    }

    pub(crate) fn conflict(&mut self, key: impl FnOnce() -> String) {
        self.conflicts += 1;
        if self.conflicting.len() < EXAMPLES_MAX {
            self.conflicting.push(key());
        }
    }

    pub(crate) fn fail_as_duplicate(&mut self, key: &str, reason: &str) {
        self.has_duplicate = true;
        self.fail(key, reason);
    }

    pub(crate) fn fail(&mut self, key: &str, reason: &str) {
        self.failed += 1;
        if self.failed <= EXAMPLES_MAX as u64 {
            let keys = self.failures.entry(reason.to_owned()).or_default();
            keys.push(key.to_owned());
        }
    }

    /// Adds the findings about conflicts and failures.
    pub(crate) fn report(&self, subject: &Text, findings: &mut Findings) {
        if self.conflicts > 0 {
            let (count, keys) = (self.conflicts, self.conflicting.join(", "));
            let message = text!(
                "{count} changed on both sides and kept as they are here, such as {keys}; --overwrite discards all changes made here",
                "有 {count} 项在两边都被修改，已保留本集群的版本，例如 {keys}；--overwrite 会丢弃在本集群所做的全部修改"
            );
            findings.add(subject, message);
        }
        if self.failed > 0 {
            let failures = self.failures.iter();
            let failures = failures.map(|(reason, keys)| format!("{} ({reason})", keys.join(", ")));
            let failures = failures.collect::<Vec<_>>().join(", ");
            let remedy = match self.has_duplicate {
                true => text!(
                    "; if values were exchanged, drop the index, pull, and deploy again",
                    "；如果是文档之间互换了值，请删除该索引，重新复制，然后再次部署"
                ),
                false => Text::fixed("", ""),
            };
            let (count, chinese) = (self.failed, remedy.chinese());
            let message = text!(
                "{count} not copied, such as {failures}{remedy}",
                "有 {count} 项未复制，例如 {failures}{chinese}"
            );
            findings.add(subject, message);
        }
    }

    fn line(&self, name: &Text, language: Language) -> String {
        let (name, vendor) = (name.get(language), self.vendor);
        let mut parts = vec![text!("{name}: {vendor} at the vendor", "{name}：云开发 {vendor} 项")];
        if let Some(here) = self.here {
            parts.push(text!(", {here} here", "，本集群 {here} 项"));
            let counts = [
                (self.written, "copied", "已复制"),
                (self.deleted, "deleted", "已删除"),
                (self.changed_here, "changed here", "在本集群修改"),
                (self.conflicts, "changed on both sides", "两边都有修改"),
                (self.failed, "failed", "失败"),
            ];
            let counts = counts.into_iter().filter(|(count, ..)| *count > 0);
            parts
                .extend(counts.map(|(count, english, chinese)| text!("; {count} {english}", "；{chinese} {count} 项")));
        }
        parts.iter().map(|part| part.get(language)).collect()
    }
}

/// What a pull did.
#[derive(Debug, Default, Serialize)]
pub struct Pulled {
    pub(crate) collections: BTreeMap<String, Tally>,
    pub(crate) files: Option<Tally>,
    /// False if `files` counts only those that documents mention.
    pub(crate) are_files_listed: bool,
    /// The names of the variables that each function has in the cluster.
    pub(crate) variables: BTreeMap<String, Vec<String>>,
}

impl Pulled {
    /// The lines of the text report.
    pub fn lines(&self, language: Language) -> Vec<String> {
        let collections = self.collections.iter();
        let collections = collections.map(|(name, tally)| tally.line(&collection_named(name), language));
        let files = self.files.iter().map(|tally| match self.are_files_listed {
            true => tally.line(&ALL_FILES, language),
            false => tally.line(&text!("files that documents mention", "文档中引用的文件"), language),
        });
        let variables = self.variables.iter();
        let variables = variables.map(|(name, names)| {
            let names = names.join(", ");
            let line = text!("function {name}: has {names}", "云函数 {name}：已有环境变量 {names}");
            line.get(language).to_owned()
        });
        collections.chain(files).chain(variables).collect()
    }
}

/// Prints how far a step is to standard error, at intervals.
pub(crate) struct Progress {
    step: String,
    total: Option<u64>,
    done: u64,
    printed_at: Instant,
}

impl Progress {
    /// Prints the beginning of `step`.
    pub(crate) fn new(step: &str, total: Option<u64>) -> Self {
        let step = step.replace(char::is_control, " ");
        eprintln!("{step}");
        Self { step, total, done: 0, printed_at: Instant::now() }
    }

    pub(crate) fn advance(&mut self, count: u64) {
        self.done += count;
        if self.printed_at.elapsed() >= PROGRESS_INTERVAL {
            self.printed_at = Instant::now();
            let total = self.total.map(|total| format!(" of {total}"));
            eprintln!("{}: {}{}", self.step, self.done, total.unwrap_or_default());
        }
    }
}
