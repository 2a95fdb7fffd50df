//! Reads a page as GitHub does: as HTML for the site, and as sections of plain text for the search.
//!
//! The pages are part of the program, so their own HTML is trusted.

use std::ops::Range;

use maud::html;
use pulldown_cmark::{Event, HeadingLevel, Options, Parser, Tag, TagEnd};

use crate::{Language, Page, links};

/// A heading and what follows it, up to the next heading of any level.
pub(crate) struct Section {
    pub(crate) heading: String,
    level: HeadingLevel,
    pub(crate) anchor: String,
    /// Without markup and without the heading.
    pub(crate) text: String,
    /// Where the section stands in the Markdown.
    pub(crate) range: Range<usize>,
}

/// The events of a page, without the line of links below its title, which the site's own header replaces.
fn events(text: &str) -> Vec<(Event<'_>, Range<usize>)> {
    let options = Options::ENABLE_TABLES | Options::ENABLE_STRIKETHROUGH | Options::ENABLE_FOOTNOTES;
    let mut events: Vec<_> = Parser::new_ext(text, options).into_offset_iter().collect();
    let start = events.iter().position(|(event, _)| matches!(event, Event::Start(Tag::Paragraph)));
    let end = events.iter().position(|(event, _)| matches!(event, Event::End(TagEnd::Paragraph)));
    if let (Some(start), Some(end)) = (start, end) {
        let paragraph = text[events[start].1.clone()].trim();
        if paragraph.split(" · ").all(|part| part.starts_with('[') && part.ends_with(".md)")) {
            events.drain(start..=end);
        }
    }
    events
}

pub(crate) fn sections(text: &str) -> Vec<Section> {
    let mut sections: Vec<Section> = Vec::new();
    let mut is_heading = false;
    for (event, range) in events(text) {
        if let Event::Start(Tag::Heading { level, .. }) = event {
            if let Some(previous) = sections.last_mut() {
                previous.range.end = range.start;
            }
            let range = range.start..text.len();
            sections.push(Section { heading: String::new(), level, anchor: String::new(), text: String::new(), range });
            is_heading = true;
        }
        let Some((section, earlier)) = sections.split_last_mut() else { continue };
        match event {
            Event::Text(text) | Event::Code(text) if is_heading => section.heading.push_str(&text),
            Event::Text(text) | Event::Code(text) => section.text.push_str(&text),
            Event::End(TagEnd::Heading(_)) => {
                section.anchor = anchor(&section.heading, earlier);
                is_heading = false;
            }
            Event::SoftBreak
            | Event::HardBreak
            | Event::Start(Tag::Paragraph | Tag::Item | Tag::TableCell | Tag::CodeBlock(_)) => section.text.push(' '),
            _ => {}
        }
    }
    sections
}

/// The section of `text` that has `anchor` there or in its `translation`, up to the next heading of the same or a higher level.
pub(crate) fn with_subsections<'a>(text: &'a str, translation: &str, anchor: &str) -> Option<&'a str> {
    let position = |sections: &[Section]| sections.iter().position(|section| section.anchor == anchor);
    let own = sections(text);
    let at = position(&own).or_else(|| position(&sections(translation)))?;
    let (section, later) = own.get(at..)?.split_first()?;
    let next = later.iter().find(|next| next.level <= section.level);
    Some(&text[section.range.start..next.map_or(text.len(), |next| next.range.start)])
}

/// The anchor that GitHub gives to a heading.
fn anchor(heading: &str, earlier: &[Section]) -> String {
    let mut base = heading.to_lowercase().replace(' ', "-");
    base.retain(|c| c.is_alphanumeric() || c == '-' || c == '_');
    let (mut anchor, mut repeats) = (base.clone(), 0);
    while earlier.iter().any(|section| section.anchor == anchor) {
        repeats += 1;
        anchor = format!("{base}-{repeats}");
    }
    anchor
}

/// The pages to which `page` links, in the order of the links.
pub(crate) fn linked_pages(page: &Page) -> impl Iterator<Item = &'static Page> {
    events(page.text).into_iter().filter_map(|(event, _)| match event {
        Event::Start(Tag::Link { dest_url, .. }) => links::linked_page(page, &dest_url),
        _ => None,
    })
}

/// Replaces the target of each inline link in `text`.
pub(crate) fn rename_links(text: &str, rename: impl Fn(&str) -> String) -> String {
    let (mut renamed, mut copied) = (String::new(), 0);
    for (event, range) in Parser::new(text).into_offset_iter() {
        if let Event::Start(Tag::Link { dest_url, .. }) = event
            && let Some(label) = text[..range.end].strip_suffix(')').and_then(|link| link.strip_suffix(&*dest_url))
        {
            renamed.extend([&label[copied..], &rename(&dest_url)]);
            copied = range.end - 1;
        }
    }
    renamed + &text[copied..]
}

/// The HTML of `page`, with the links for a reader of `language`.
pub(crate) fn to_html(page: &Page, language: Language) -> String {
    let mut anchors = sections(page.text).into_iter().map(|section| section.anchor);
    // A translation has the same sections, so the language switch can open the current one.
    let translation = Page::find(page.name, language.other()).unwrap_or(page);
    let mut translated = sections(translation.text).into_iter().map(|section| section.anchor);
    let address = |target: &str| links::rewrite(page, language, target);
    let mut missing_file = None;
    let events = events(page.text).into_iter().map(|(mut event, _)| {
        match &mut event {
            Event::Start(Tag::Heading { id, attrs, .. }) => {
                *id = anchors.next().map(Into::into);
                attrs.push(("data-translated".into(), translated.next().map(Into::into)));
            }
            Event::Start(Tag::Link { dest_url, .. }) => match address(dest_url) {
                Ok(address) => *dest_url = address.into(),
                Err(path) => {
                    missing_file = Some(path);
                    return Event::Text("".into());
                }
            },
            Event::End(TagEnd::Link) => {
                if let Some(path) = missing_file.take() {
                    let (before, after) = page.language.pick((" (", " in the source)"), ("（源码中的 ", "）"));
                    return Event::InlineHtml(
                        html! { small { (before) code { (path) } (after) } }.into_string().into(),
                    );
                }
            }
            Event::Start(Tag::Image { dest_url, .. }) => *dest_url = address(dest_url).unwrap_or_default().into(),
            Event::Html(html) | Event::InlineHtml(html) => {
                if let Some((before, rest)) = html.split_once("<img src=\"")
                    && let Some((target, after)) = rest.split_once('"')
                {
                    *html = format!("{before}<img src=\"{}\"{after}", address(target).unwrap_or_default()).into();
                }
            }
            _ => {}
        }
        event
    });
    let mut html = String::new();
    pulldown_cmark::html::push_html(&mut html, events);
    // The content security policy forbids the `style` attributes with which the renderer aligns columns.
    ["left", "center", "right"].iter().fold(html, |html, side| {
        html.replace(&format!(" style=\"text-align: {side}\">"), &format!(" class=\"{side}\">"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn html_of(text: &'static str) -> String {
        let page = Page { name: "guides/a", language: Language::English, source: "docs/guides/a.md", text };
        to_html(&page, Language::English)
    }

    #[test]
    fn headings_have_the_anchors_of_github() {
        let text =
            "# WeChat's `/tcb/` API\n## -502003\n```sh\n# no\n```\n## 重复退款？\n## [A_b](x.md)\n## A_b\n## A_b\n";
        let anchors: Vec<_> = sections(text).into_iter().map(|section| section.anchor).collect();
        assert_eq!(anchors, ["wechats-tcb-api", "-502003", "重复退款", "a_b", "a_b-1", "a_b-2"]);
    }

    #[test]
    fn a_section_has_its_subsections_and_the_anchor_of_its_translation() {
        let (text, translation) = ("# 甲\n## 乙\n1\n### 丙\n2\n## 丁\n3\n", "# A\n## B\n1\n### C\n2\n## D\n3\n");
        for (anchor, expected) in [
            ("甲", Some(text)),
            ("乙", Some("## 乙\n1\n### 丙\n2\n")),
            ("c", Some("### 丙\n2\n")),
            ("d", Some("## 丁\n3\n")),
            ("e", None),
        ] {
            assert_eq!(with_subsections(text, translation, anchor), expected, "{anchor}");
        }
    }

    #[test]
    fn every_link_to_a_section_names_a_heading() {
        for page in crate::PAGES {
            for (event, _) in events(page.text) {
                if let Event::Start(Tag::Link { dest_url, .. }) = event
                    && let Some(linked) = links::linked_page(page, &dest_url)
                    && let Some((_, anchor)) = dest_url.split_once('#')
                {
                    assert!(linked.section(anchor).is_some(), "{}: {dest_url}", page.source);
                }
            }
        }
    }

    #[test]
    fn only_the_line_of_links_below_the_title_is_left_out() {
        let html = html_of("# A\n\n[Documentation](../README.md) · [中文](../zh-CN/README.md)\n\nText.\n");
        assert_eq!(html, "<h1 id=\"a\" data-translated=\"a\">A</h1>\n<p>Text.</p>\n");
        assert!(html_of("# A\n\n[Files](files.md) are stored.\n").contains("are stored"));
    }

    #[test]
    fn renamed_links_do_not_depend_on_their_page() {
        let page = Page::find("internals/architecture", Language::English).unwrap();
        for (text, expected) in [
            (
                "[甲](testing.md#fuzzing) [b](../../client/README.md)",
                "[甲](zh-CN/internals/testing#fuzzing) [b](zh-CN/reference/rust-sdk)",
            ),
            ("[c](#c) [d](../../Cargo.toml)", "[c](zh-CN/internals/architecture#c) [d](Cargo.toml)"),
            ("`[e](testing.md)` [f](https://example.com/#f)", "`[e](testing.md)` [f](https://example.com/#f)"),
        ] {
            let name = |linked: &Page, language: Language| format!("{}/{}", language.tag(), linked.name);
            assert_eq!(page.rename_links(text, Language::Chinese, name), expected);
        }
    }

    #[test]
    fn a_file_outside_the_manual_is_named_instead_of_linked() {
        let html = html_of("See [the list](../../Cargo.toml) and [this](https://example.com/a#b).");
        let expected = "<p>See the list<small> (<code>Cargo.toml</code> in the source)</small> and \
            <a href=\"https://example.com/a#b\">this</a>.</p>\n";
        assert_eq!(html, expected);
    }
}
