//! The manual of this release as an agent gets it: in Markdown, and by short names.

use yunbase_manual::{Language, PAGES, Page};

const SECTIONS_MAX: usize = 5;
/// Precedes the name of a Chinese page.
const CHINESE: &str = "zh-CN/";

/// The English pages.
pub(crate) fn pages() -> impl Iterator<Item = &'static Page> {
    PAGES.iter().filter(|page| page.language == Language::English)
}

fn file_name(page: &Page) -> &'static str {
    page.name.rsplit('/').next().filter(|name| !name.is_empty()).unwrap_or("contents")
}

/// The page's file name without `.md`. A page about the implementation keeps its folder if a guide has the same name.
pub(crate) fn short_name(page: &Page) -> &'static str {
    let is_taken = || pages().any(|other| !other.is_internal() && file_name(other) == file_name(page));
    if page.is_internal() && is_taken() { page.name } else { file_name(page) }
}

/// The name by which [`page`] finds this page in its language.
fn full_name(page: &Page) -> String {
    let prefix = if page.language == Language::Chinese { CHINESE } else { "" };
    format!("{prefix}{}", short_name(page))
}

/// Returns a page, or the section after `#` in `name`. Its links name other pages as this function takes them, because a request
/// does not say where a link stood.
pub(crate) fn page(name: &str) -> Result<String, String> {
    let (path, anchor) = name.split_once('#').unwrap_or((name, ""));
    let language = if path.starts_with(CHINESE) { Language::Chinese } else { Language::English };
    let path = path.trim_start_matches(CHINESE).trim_end_matches(".md");
    let found = pages().find(|page| page.name.eq_ignore_ascii_case(path) || short_name(page) == path);
    let page = found.and_then(|page| Page::find(page.name, language)).ok_or_else(|| {
        let names: Vec<&str> = pages().map(short_name).collect();
        format!("the manual has no page `{path:.64}`, and no source files; use one of {}", names.join(", "))
    })?;
    let text = if anchor.is_empty() { Some(page.text) } else { page.section(anchor) };
    text.map(|text| page.rename_links(text, full_name)).ok_or_else(|| {
        format!("the page `{}` has no section `{anchor:.64}`; read it without `#`, or search", full_name(page))
    })
}

/// The best sections, each after the name by which its page can be read.
pub(crate) fn search(words: &str) -> String {
    let hits = yunbase_manual::search(words, Language::English, SECTIONS_MAX);
    let shown = hits.iter().map(|hit| {
        let section = hit.page.rename_links(hit.markdown.trim_matches(['#', ' ', '\n']), full_name);
        format!("[page {}] {section}", full_name(hit.page))
    });
    match hits.is_empty() {
        true => "No section contains these words.".to_owned(),
        false => shown.collect::<Vec<_>>().join("\n\n"),
    }
}
