//! The manual of this release as an agent gets it: in Markdown, and by short names.

use yunbase_manual::{Language, PAGES, Page};

const SECTIONS_MAX: usize = 5;
/// Precedes the name of a Chinese page.
const CHINESE: &str = "zh-CN/";

/// The English pages, without the table of contents.
pub(crate) fn pages() -> impl Iterator<Item = &'static Page> {
    PAGES.iter().filter(|page| page.language == Language::English && !page.name.is_empty())
}

fn file_name(page: &Page) -> &'static str {
    page.name.rsplit('/').next().unwrap_or_default()
}

/// The page's file name without `.md`. A page about the implementation keeps its folder if a guide has the same name.
pub(crate) fn short_name(page: &Page) -> &'static str {
    let is_taken = || pages().any(|other| !other.is_internal() && file_name(other) == file_name(page));
    if page.is_internal() && is_taken() { page.name } else { file_name(page) }
}

/// Finds a page by its short name, or by a link to it from another page.
pub(crate) fn page(name: &str) -> Result<&'static str, String> {
    let link = name.split_once('#').map_or(name, |(file, _)| file).trim_start_matches("../");
    if let Some(page) = PAGES.iter().find(|page| page.source == link) {
        return Ok(page.text);
    }
    let path = link.trim_end_matches(".md");
    let language = if path.starts_with(CHINESE) { Language::Chinese } else { Language::English };
    let path = path.trim_start_matches(CHINESE);
    let found = pages().find(|page| page.name.eq_ignore_ascii_case(path) || short_name(page) == path);
    found.and_then(|page| Page::find(page.name, language)).map(|page| page.text).ok_or_else(|| {
        let names: Vec<&str> = pages().map(short_name).collect();
        format!("the manual has no page `{name:.64}`; use one of {}", names.join(", "))
    })
}

/// The best sections, each after the name by which its page can be read.
pub(crate) fn search(words: &str) -> String {
    let hits = yunbase_manual::search(words, Language::English, SECTIONS_MAX);
    let shown = hits.iter().map(|hit| {
        let prefix = if hit.page.language == Language::Chinese { CHINESE } else { "" };
        format!("[page {prefix}{}] {}", short_name(hit.page), hit.markdown.trim_matches(['#', ' ', '\n']))
    });
    match hits.is_empty() {
        true => "No section contains these words.".to_owned(),
        false => shown.collect::<Vec<_>>().join("\n\n"),
    }
}
