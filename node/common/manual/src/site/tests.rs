//! Tests of the site, on the pages of this release.

use std::collections::HashMap;

use super::*;
use crate::PAGES;

/// The values that an attribute has in the tags of `html`.
fn values<'a>(html: &'a str, attribute: &str) -> Vec<&'a str> {
    let start = format!(" {attribute}=\"");
    let tags = html.split('<').filter_map(|rest| Some(rest.split_once('>')?.0));
    tags.filter_map(|tag| Some(tag.split_once(&start)?.1.split_once('"')?.0)).collect()
}

/// Escapes an anchor as the renderer does in a link.
fn escaped(anchor: &str) -> String {
    anchor.bytes().map(|byte| if byte.is_ascii() { char::from(byte).into() } else { format!("%{byte:02X}") }).collect()
}

#[test]
fn every_link_and_picture_of_every_page_exists() {
    let mut site = HashMap::new();
    for page in PAGES.iter().filter(|page| page.language == English) {
        for language in [English, Chinese] {
            site.insert(address(language, page.name), render(language, page.name, "").unwrap());
        }
    }
    let mut targets: HashMap<String, Vec<String>> = HashMap::new();
    targets.extend(site.iter().map(|(at, html)| (at.clone(), values(html, "id").into_iter().map(escaped).collect())));
    targets.extend(files().map(|(path, _)| (format!("{BASE}/{STATIC}/{path}"), Vec::new())));
    targets.extend(["", "icon.svg", "theme.js", "manual.js"].map(|path| (format!("/console/{path}"), Vec::new())));
    let mut broken = Vec::new();
    for (at, html) in &site {
        assert!(values(html, "style").is_empty(), "the content security policy forbids a style in {at}");
        let links = values(html, "href").into_iter().filter(|link| !link.contains("://"));
        for link in links.chain(values(html, "src")) {
            let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
            let anchors = targets.get(if path.is_empty() && !anchor.is_empty() { at.as_str() } else { path });
            if !anchors.is_some_and(|anchors| anchor.is_empty() || anchors.iter().any(|known| known == anchor)) {
                broken.push(format!("{at}: {link}"));
            }
        }
    }
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn a_page_without_a_translation_appears_in_english() {
    let html = render(Chinese, "internals/architecture", "").unwrap();
    assert!(html.contains("<html lang=\"zh-CN\">") && html.contains("<article lang=\"en\"><h1 id=\"architecture\""));
    assert!(values(&html, "href").contains(&"/console/manual/zh-CN/guides/payments"));
    assert!(render(Chinese, "guides/payments", "").unwrap().contains("<article lang=\"zh-CN\">"));
    assert!(render(English, "guides/nothing", "").is_err());
}

#[test]
fn a_heading_names_its_section_in_the_other_language() {
    let [english, chinese] = [English, Chinese].map(|language| render(language, "guides/payments", "").unwrap());
    assert!(english.contains("<h2 id=\"refunds\" data-translated=\"退款\">"));
    assert!(chinese.contains("<h2 id=\"退款\" data-translated=\"refunds\">"));
}

#[test]
fn the_text_of_a_search_stays_text() {
    let html = render(English, SEARCH, "\"><i>退款 & more").unwrap();
    assert!(!html.contains("<i>"));
    assert_eq!(values(&html, "value"), ["&quot;&gt;&lt;i&gt;退款 &amp; more"]);
    assert!(html.contains("href=\"/console/manual/zh-CN/search?q=%22%3E%3C"));
    assert!(html.contains("href=\"/console/manual/zh-CN/guides/payments#"));
}

#[test]
fn an_environment_may_be_called_manual() {
    for path in ["manual/home", "manual/files/static/a.png", "manuals", "demo/manual/en/"] {
        assert_eq!(Route::of(path), None, "{path}");
    }
    for path in ["manual", "manual/"] {
        assert_eq!(Route::of(path), Some(Route::Root));
    }
    assert_eq!(Route::of("manual/en"), Some(Route::Page(English, String::new())));
    assert_eq!(Route::of("manual/zh-CN/guides/files.md"), Some(Route::Page(Chinese, "guides/files".to_owned())));
    assert_eq!(Route::of("manual/static/manual.css"), Some(Route::File("manual.css".to_owned())));
}
