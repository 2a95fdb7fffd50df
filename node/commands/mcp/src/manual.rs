//! The manual of this release as an agent gets it: in Markdown, and by short names.

use yunbase_manual::{Language, PAGES, Page, site};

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

/// The name by which [`page`] finds this page for a reader of `language`.
fn full_name(page: &Page, language: Language) -> String {
    let prefix = if language == Language::Chinese { CHINESE } else { "" };
    format!("{prefix}{}", short_name(page))
}

/// Returns a page, its section after `#` in `name`, or a text file that the manual offers. The links of a page name their targets as
/// this function takes them, because a request does not say where a link stood.
pub(crate) fn page(name: &str) -> Result<String, String> {
    let (path, anchor) = name.split_once('#').unwrap_or((name, ""));
    if path.is_empty() {
        return Err(format!("`{name:.64}` names no page; use a name such as `contents` or `payments#refunds`"));
    }
    if let Some((_, bytes)) = site::files().find(|(file, _)| *file == path) {
        return str::from_utf8(bytes)
            .map(str::to_owned)
            .map_err(|_| format!("`{path}` is not text, so only the console shows it"));
    }
    let language = if path.starts_with(CHINESE) { Language::Chinese } else { Language::English };
    let short = path.trim_start_matches(CHINESE).trim_end_matches(".md");
    let found = pages().find(|page| page.name.eq_ignore_ascii_case(short) || short_name(page) == short);
    let page = found.and_then(|page| Page::find(page.name, language)).ok_or_else(|| {
        let names: Vec<&str> = pages().map(short_name).collect();
        format!(
            "the manual has no page or file `{path:.64}`; use one of {}, after `{CHINESE}` for Chinese",
            names.join(", ")
        )
    })?;
    let text = if anchor.is_empty() { Some(page.text) } else { page.section(&anchor.to_lowercase()) };
    text.map(|text| page.rename_links(text, language, full_name))
        .ok_or_else(|| format!("the page `{path}` has no section `{anchor:.64}`; read it without `#`, or search"))
}

/// The best sections, each after the name by which its page can be read.
pub(crate) fn search(words: &str) -> String {
    let hits = yunbase_manual::search(words, Language::English, SECTIONS_MAX);
    let shown = hits.iter().map(|hit| {
        let language = hit.page.language;
        let section = hit.page.rename_links(hit.markdown.trim_matches(['#', ' ', '\n']), language, full_name);
        format!("[page {}] {section}", full_name(hit.page, language))
    });
    match hits.is_empty() {
        true => "No section contains these words.".to_owned(),
        false => shown.collect::<Vec<_>>().join("\n\n"),
    }
}
