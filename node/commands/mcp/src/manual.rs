//! The manual of this release, as resources and for searches.

pub(crate) struct Page {
    /// The file name without `.md`.
    pub name: &'static str,
    /// The path as a link from another section has it, without the leading `../`.
    path: &'static str,
    pub text: &'static str,
}

pub(crate) const PAGES: &[Page] = include!(concat!(env!("OUT_DIR"), "/pages.rs"));

const SECTIONS_MAX: usize = 5;

/// Finds a page by its name, or by a link to it from another page.
pub(crate) fn page(name: &str) -> Result<&'static str, String> {
    let found = PAGES
        .iter()
        .find(|page| page.name == name.trim_end_matches(".md") || page.path == name.trim_start_matches("../"));
    found.map(|page| page.text).ok_or_else(|| {
        let names: Vec<&str> = PAGES.iter().map(|page| page.name).collect();
        format!("the manual has no page `{name:.64}`; use one of {}", names.join(", "))
    })
}

/// The sections that contain most of the words; among equals, those with the words in their headings.
pub(crate) fn search(words: &str) -> String {
    let words = words.to_lowercase();
    let count = |text: &str| {
        let text = text.to_lowercase();
        words.split_whitespace().take(20).filter(|word| text.contains(word)).count()
    };
    let sections = PAGES.iter().flat_map(|page| page.text.split("\n##").map(move |section| (page.name, section)));
    let mut found: Vec<_> = sections
        .map(|(name, section)| ((count(section), count(section.lines().next().unwrap_or_default())), name, section))
        .filter(|((matches, _), ..)| *matches > 0)
        .collect();
    found.sort_by_key(|(score, ..)| std::cmp::Reverse(*score));
    let shown = found.iter().take(SECTIONS_MAX);
    let shown: Vec<_> =
        shown.map(|(_, name, section)| format!("[page {name}] {}", section.trim_matches(['#', ' ', '\n']))).collect();
    match shown.is_empty() {
        true => "No section contains these words. The manual is searched in English.".to_owned(),
        false => shown.join("\n\n"),
    }
}
