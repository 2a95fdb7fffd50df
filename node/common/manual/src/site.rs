//! The manual as a web site below `/console/manual/`, apart from HTTP.
//!
//! A page loads only files of the node and has no inline script or style, as the console's content security policy demands.
//! The text of a search reaches HTML only through `maud`, which escapes it.

#[cfg(test)]
mod tests;

use std::sync::LazyLock;

use maud::{DOCTYPE, Html, html};

use crate::Language::{Chinese, English};
use crate::links::{BASE, STATIC, address};
use crate::search::QUERY_CHARS_MAX;
use crate::{FILES, Language, Page, markdown, search};

const SEARCH: &str = "search";
const HITS_MAX: usize = 20;
const STYLE: &str = concat!(include_str!("../../../console/src/style/tokens.css"), include_str!("site/manual.css"));
/// The groups of the list of pages: the beginning of their pages' names, and their headings.
const GROUPS: [(&[&str], &str, &str); 5] = [
    (&["start/"], "Start", "入门"),
    (&["guides/"], "Build an app", "开发应用"),
    (&["operate/", "changelog"], "Operate", "运维"),
    (&["reference/"], "Reference", "参考"),
    (&["internals/"], "Develop yunbase", "参与开发"),
];

/// What an address of the site stands for.
#[derive(Debug, PartialEq, Eq)]
pub enum Route {
    /// The site's root, which leads to [`home`].
    Root,
    /// One of [`files`], if it exists.
    File(String),
    /// A page for [`render`].
    Page(Language, String),
}

impl Route {
    /// Reads a path that is relative to `/console/`. Returns `None` if it belongs to the console, as `manual/data` does for an
    /// environment of that name.
    pub fn of(path: &str) -> Option<Self> {
        let mut segments = path.splitn(3, '/');
        if segments.next() != Some("manual") {
            return None;
        }
        match (segments.next().unwrap_or_default(), segments.next().unwrap_or_default()) {
            ("", _) => Some(Self::Root),
            (STATIC, file) => Some(Self::File(file.to_owned())),
            (tag, name) => {
                let language = [English, Chinese].into_iter().find(|language| language.tag() == tag)?;
                Some(Self::Page(language, name.trim_end_matches('/').trim_end_matches(".md").to_owned()))
            }
        }
    }
}

/// The address of the table of contents, for a browser that sends this `Accept-Language`.
pub fn home(accept_language: &str) -> String {
    address(if accept_language.starts_with("zh") { Chinese } else { English }, "")
}

/// The pictures and other files, by the paths of [`Route::File`].
pub fn files() -> impl Iterator<Item = (&'static str, &'static [u8])> {
    FILES.iter().copied().chain([("manual.css", STYLE.as_bytes())])
}

/// The HTML of a [`Route::Page`], where `query` is the address's parameter `q`. The error is the HTML for a missing page.
pub fn render(language: Language, name: &str, query: &str) -> Result<String, String> {
    if name == SEARCH {
        let query: String = query.chars().take(QUERY_CHARS_MAX).collect();
        return Ok(frame(language, SEARCH, language.pick("Search", "搜索"), &query, &results(language, &query)));
    }
    let Some(page) = Page::find(name, language) else {
        let title = language.pick("Page not found", "页面不存在");
        let advice = language.pick("Use the search or the list of pages.", "请使用搜索或页面列表。");
        return Err(frame(language, "", title, "", &html! { h1 { (title) } p { (advice) } }));
    };
    let content = html! {
        @if page.language != language { p .notice { "本页没有中文版，以下是英文原文。" } }
        article lang=(page.language.tag()) { (Html::from_already_escaped(markdown::to_html(page, language))) }
    };
    Ok(frame(language, name, &page.title(), "", &content))
}

fn results(language: Language, query: &str) -> Html {
    let hits = search(query, language, HITS_MAX);
    html! {
        h1 { (language.pick("Search: ", "搜索：")) bdi { (query) } }
        @if hits.is_empty() { p { (language.pick("No section contains these words.", "没有包含这些词的内容。")) } }
        ol .hits {
            @for hit in &hits {
                @let title = hit.page.title();
                @let shown_in = if hit.page.has_translation() { hit.page.language } else { language };
                li lang=(hit.page.language.tag()) {
                    a href={ (address(shown_in, hit.page.name)) "#" (hit.anchor) } {
                        (title)
                        @if hit.heading != title { " › " (hit.heading) }
                    }
                    p { (hit.excerpt) }
                }
            }
        }
    }
}

/// The whole document around `content`. `name` is the page that the language switch opens.
fn frame(language: Language, name: &str, title: &str, query: &str, content: &Html) -> String {
    let (manual, other) = (language.pick("yunbase manual", "yunbase 手册"), language.other());
    let (pages, find) = language.pick(("Pages", "Search"), ("目录", "搜索"));
    let mut translated = address(other, name);
    if !query.is_empty() {
        translated.push_str("?q=");
        translated.extend(query.bytes().map(|byte| format!("%{byte:02X}")));
    }
    let document = html! {
        (DOCTYPE)
        html lang=(language.tag()) {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="robots" content="noindex";
                title { (title) " · " (manual) }
                link rel="icon" href="/console/icon.svg" type="image/svg+xml";
                link rel="stylesheet" href={ (BASE) "/" (STATIC) "/manual.css" };
                script src="/console/theme.js" {}
                script type="module" src="/console/manual.js" {}
            }
            body {
                header {
                    a .brand href=(address(language, "")) { (manual) }
                    a .to-pages href="#_pages" { (pages) }
                    a .switch href=(translated) lang=(other.tag()) { (other.pick("English", "中文")) }
                    a href="/console/" { (language.pick("Console", "控制台")) }
                    form role="search" action=(address(language, SEARCH)) {
                        input type="search" name="q" value=(query) maxlength=(QUERY_CHARS_MAX) aria-label=(find) required;
                        button { (find) }
                    }
                }
                main { (content) }
                nav id="_pages" aria-label=(pages) { (list_of_pages(language, name)) }
            }
        }
    };
    document.into_string()
}

fn list_of_pages(language: Language, current: &str) -> Html {
    static LISTED: LazyLock<[Vec<(&str, String)>; 2]> = LazyLock::new(|| [English, Chinese].map(listed_pages));
    let listed = &LISTED[language.pick(0, 1)];
    html! {
        @for (prefixes, english, chinese) in GROUPS {
            h2 { (language.pick(english, chinese)) }
            ul {
                @for (name, title) in listed.iter().filter(|(name, _)| prefixes.iter().any(|prefix| name.starts_with(prefix))) {
                    li { a href=(address(language, name)) aria-current=[(*name == current).then_some("page")] { (title) } }
                }
            }
        }
    }
}

/// The names and titles of the pages in the table of contents, in its order.
fn listed_pages(language: Language) -> Vec<(&'static str, String)> {
    let mut listed = Vec::new();
    let linked = Page::find("", English).into_iter().flat_map(markdown::linked_pages);
    for page in linked.filter_map(|page| Page::find(page.name, language)) {
        if listed.iter().all(|(name, _)| *name != page.name) {
            listed.push((page.name, page.title()));
        }
    }
    listed
}
