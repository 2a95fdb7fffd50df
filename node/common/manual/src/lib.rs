//! The manual of this release, embedded in the binary: its pages, their search, and the site that every node serves.
//!
//! `yunbase mcp` uses the same pages and the same search. The crate does no I/O, and computes nothing before its first use.

#![forbid(unsafe_code)]

mod links;
mod markdown;
mod search;
pub mod site;

pub use self::search::{Hit, search};

/// A language of the manual.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Language {
    /// Every page exists in English.
    English,
    /// Simplified Chinese.
    Chinese,
}

impl Language {
    /// The language's tag, as HTML and the site's addresses have it.
    pub fn tag(self) -> &'static str {
        self.pick("en", "zh-CN")
    }

    fn other(self) -> Self {
        self.pick(Self::Chinese, Self::English)
    }

    fn pick<T>(self, english: T, chinese: T) -> T {
        match self {
            Self::English => english,
            Self::Chinese => chinese,
        }
    }
}

/// One Markdown file.
#[derive(Debug)]
pub struct Page {
    /// The same in both languages: `guides/payments` or `changelog`. It is empty for the table of contents.
    pub name: &'static str,
    /// The language of `text`.
    pub language: Language,
    /// The path in the repository, against which the page's links are resolved.
    source: &'static str,
    /// The Markdown.
    pub text: &'static str,
}

/// The pages of both languages.
pub static PAGES: &[Page] = include!(concat!(env!("OUT_DIR"), "/pages.rs"));

/// Pictures and sample configurations, by their paths in the repository.
static FILES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/files.rs"));

impl Page {
    /// Finds a page in `language`, or in English if it has no translation.
    pub fn find(name: &str, language: Language) -> Option<&'static Self> {
        let exact = |language| PAGES.iter().find(|page| page.name == name && page.language == language);
        exact(language).or_else(|| exact(Language::English))
    }

    /// The text of the first heading.
    pub fn title(&self) -> String {
        let first_line = self.text.lines().next().unwrap_or_default();
        markdown::sections(first_line).pop().map(|section| section.heading).unwrap_or_default()
    }

    /// The Markdown of a section and its subsections. `anchor` is that of its heading in either language.
    pub fn section(&self, anchor: &str) -> Option<&'static str> {
        let translation = Self::find(self.name, self.language.other()).unwrap_or(self);
        markdown::with_subsections(self.text, translation.text, anchor)
    }

    /// Gives each link a target that does not depend on this page: the `name` of a page in the language in which it opens for a
    /// reader of `language`, or the path of a file in the repository. `markdown` is this page or a part of it.
    pub fn rename_links(&self, markdown: &str, language: Language, name: impl Fn(&Self, Language) -> String) -> String {
        markdown::rename_links(markdown, |target| links::rename(self, language, target, &name))
    }

    /// Whether the page is about the implementation rather than about using yunbase.
    pub fn is_internal(&self) -> bool {
        self.name.starts_with("internals/")
    }

    fn has_translation(&self) -> bool {
        PAGES.iter().any(|page| page.name == self.name && page.language == Language::Chinese)
    }
}
