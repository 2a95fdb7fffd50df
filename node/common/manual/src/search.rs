//! Ranks the sections of the manual, in both languages at once.
//!
//! A section scores by BM25 for its text, and more for its heading. Its page's title and whole text add to that, so that the
//! page about a subject comes before one that mentions it. The sum grows with the number of the search's terms
//! that the section has. The index is built by the first search.

mod terms;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::LazyLock;

use self::terms::{query_terms, terms};
use crate::markdown::{self, Section};
use crate::{Language, PAGES, Page};

/// The rest of a longer search is ignored, which bounds the work of a request.
pub(crate) const QUERY_CHARS_MAX: usize = 200;
/// About two lines on a phone.
const EXCERPT_BYTES: usize = 240;
const EXCERPT_BYTES_BEFORE: usize = 60;

/// The usual parameters.
const TEXT: Bm25 = Bm25 { k1: 1.2, b: 0.75 };
/// All headings are short, so their length says little.
const HEADING: Bm25 = Bm25 { k1: 1.2, b: 0.3 };
/// Repetitions go on counting, because they tell the page about a subject from one that has a paragraph on it.
const PAGE: Bm25 = Bm25 { k1: 6.0, b: 0.75 };
/// One occurrence in a heading outweighs many in a text.
const HEADING_WEIGHT: f32 = 4.0;
const TITLE_WEIGHT: f32 = 1.0;
/// For the pages about the implementation and about earlier releases, which seldom answer a user's question.
const BACKGROUND_WEIGHT: f32 = 0.5;

static INDEX: LazyLock<Index> = LazyLock::new(|| Index::new(PAGES));

/// A section that a search has found.
#[derive(Debug)]
pub struct Hit {
    /// The page, in the language in which the section matched.
    pub page: &'static Page,
    /// The section's heading. For the first section it is the page's title.
    pub heading: String,
    /// The heading's anchor.
    pub anchor: String,
    /// The plain text around the first match.
    pub excerpt: String,
    /// The whole section.
    pub markdown: &'static str,
}

/// Returns the best `limit` sections. One that matches in both languages is returned in `language`.
pub fn search(query: &str, language: Language, limit: usize) -> Vec<Hit> {
    INDEX.search(query, language, limit)
}

struct Index {
    pages: &'static [Page],
    entries: Vec<Entry>,
    postings: HashMap<String, Vec<Posting>>,
    /// The number of terms in each of `pages`.
    page_lengths: Vec<f32>,
    mean_heading_length: f32,
}

struct Entry {
    page: usize,
    /// The position in the page, which is the same in its translation.
    position: usize,
    section: Section,
    heading_length: f32,
    text_length: f32,
}

/// How often a term occurs in one entry.
struct Posting {
    entry: u32,
    in_heading: u16,
    in_text: u16,
}

struct Bm25 {
    /// How late repetitions stop counting.
    k1: f32,
    /// How much a long text is discounted.
    b: f32,
}

impl Bm25 {
    /// What `count` occurrences are worth in a text whose length is `relative_length` times the mean.
    fn score(&self, count: f32, relative_length: f32) -> f32 {
        count * (self.k1 + 1.0) / (count + self.k1 * (1.0 - self.b + self.b * relative_length))
    }
}

/// An entry that has some of a search's terms.
struct Match<'a> {
    entry: &'a Entry,
    terms: f32,
    score: f32,
}

impl Index {
    fn new(pages: &'static [Page]) -> Self {
        let (mut entries, mut page_lengths) = (Vec::new(), vec![0.0; pages.len()]);
        let mut postings: HashMap<String, Vec<Posting>> = HashMap::new();
        // The table of contents only repeats the titles.
        for (page, Page { text, .. }) in pages.iter().enumerate().filter(|(_, page)| !page.name.is_empty()) {
            for (position, section) in markdown::sections(text).into_iter().enumerate() {
                let entry = entries.len() as u32;
                let mut add = |text: &str, is_heading: bool| {
                    let terms = terms(text);
                    let length = terms.len() as f32;
                    for (_, term) in terms {
                        let list = postings.entry(term).or_default();
                        let earlier = list.pop_if(|posting| posting.entry == entry);
                        let mut posting = earlier.unwrap_or(Posting { entry, in_heading: 0, in_text: 0 });
                        let count = if is_heading { &mut posting.in_heading } else { &mut posting.in_text };
                        *count = count.saturating_add(1);
                        list.push(posting);
                    }
                    length
                };
                let (heading_length, text_length) = (add(&section.heading, true), add(&section.text, false));
                page_lengths[page] += text_length;
                entries.push(Entry { page, position, section, heading_length, text_length });
            }
        }
        let mean_heading_length = entries.iter().map(|entry| entry.heading_length).sum::<f32>() / entries.len() as f32;
        Self { pages, entries, postings, page_lengths, mean_heading_length }
    }

    /// The entries that have any of `terms`, the best first.
    fn rank(&self, terms: &[String]) -> Vec<Match<'_>> {
        let (total_length, entry_count) = (self.page_lengths.iter().sum::<f32>(), self.entries.len() as f32);
        let (mean_text_length, mean_page_length) = (total_length / entry_count, total_length / self.pages.len() as f32);
        let mut found = BTreeMap::new();
        let mut page_scores = vec![0.0; self.pages.len()];
        for postings in terms.iter().filter_map(|term| self.postings.get(term)) {
            let matches = postings.len() as f32;
            let rarity = ((entry_count - matches + 0.5) / (matches + 0.5)).ln_1p();
            let mut page_counts = vec![0.0; self.pages.len()];
            for posting in postings {
                let entry = &self.entries[posting.entry as usize];
                let heading = HEADING.score(posting.in_heading.into(), entry.heading_length / self.mean_heading_length);
                let text = TEXT.score(posting.in_text.into(), entry.text_length / mean_text_length);
                let matched = found.entry(posting.entry).or_insert(Match { entry, terms: 0.0, score: 0.0 });
                matched.terms += 1.0;
                matched.score += rarity * (HEADING_WEIGHT * heading + text);
                page_counts[entry.page] += f32::from(posting.in_heading) + f32::from(posting.in_text);
                if entry.position == 0 {
                    page_scores[entry.page] += rarity * TITLE_WEIGHT * heading;
                }
            }
            for ((score, count), length) in page_scores.iter_mut().zip(page_counts).zip(&self.page_lengths) {
                *score += rarity * PAGE.score(count, length / mean_page_length);
            }
        }
        let mut ranked: Vec<Match<'_>> = found.into_values().collect();
        for Match { entry, terms, score } in &mut ranked {
            let page = &self.pages[entry.page];
            let weight = if page.is_internal() || page.name == "changelog" { BACKGROUND_WEIGHT } else { 1.0 };
            *score = weight * terms.sqrt() * (*score + page_scores[entry.page]);
        }
        ranked.sort_by(|a, b| b.score.total_cmp(&a.score));
        ranked
    }

    fn search(&self, query: &str, language: Language, limit: usize) -> Vec<Hit> {
        let terms = query_terms(&query.chars().take(QUERY_CHARS_MAX).collect::<String>());
        let ranked = self.rank(&terms);
        let place = |found: &Match<'_>| (self.pages[found.entry.page].name, found.entry.position);
        let in_language = ranked.iter().filter(|found| self.pages[found.entry.page].language == language);
        let in_language: HashMap<_, _> = in_language.map(|found| (place(found), found)).collect();
        let mut seen = HashSet::new();
        let best = ranked.iter().filter(|found| seen.insert(place(found))).take(limit);
        best.map(|found| {
            // The reader's language must not cost a term, as it would if only the name of an API matched there.
            let translated = in_language.get(&place(found)).copied().filter(|other| other.terms >= found.terms);
            let Entry { page, section, .. } = translated.unwrap_or(found).entry;
            let page = &self.pages[*page];
            Hit {
                page,
                heading: section.heading.clone(),
                anchor: section.anchor.clone(),
                excerpt: excerpt(&section.text, &terms),
                markdown: &page.text[section.range.clone()],
            }
        })
        .collect()
    }
}

fn excerpt(text: &str, wanted: &[String]) -> String {
    let terms = terms(text);
    let first = terms.iter().find(|(_, term)| wanted.contains(term)).map_or(0, |(offset, _)| *offset);
    // An excerpt begins and ends where a term begins, so it cuts no word.
    let boundary = |from| terms.iter().map(|(offset, _)| *offset).find(|offset| *offset >= from).unwrap_or(text.len());
    let start = if first > EXCERPT_BYTES_BEFORE { boundary(first - EXCERPT_BYTES_BEFORE) } else { 0 };
    let end = boundary(start + EXCERPT_BYTES);
    let ellipsis = |is_cut| if is_cut { "…" } else { "" };
    format!("{}{}{}", ellipsis(start > 0), text[start..end].trim(), ellipsis(end < text.len()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Language::{Chinese, English};

    const fn page(name: &'static str, language: Language, text: &'static str) -> Page {
        Page { name, language, source: "", text }
    }

    static SAMPLE: &[Page] = &[
        page("a", English, "# Shops\nA shop sells goods.\n## Stock\nLock it, lock it, lock it with `getLock`.\n"),
        page("a", Chinese, "# 商店\n商店出售商品。\n## 库存\n用 `getLock` 加锁。\n"),
        page("b", English, "# Orders\nAn order has goods.\n## Locks\nThey expire.\n"),
        page("c", English, "# Locking\nOne writer goes first.\n"),
    ];

    fn headings(query: &str, language: Language) -> Vec<String> {
        Index::new(SAMPLE).search(query, language, 10).into_iter().map(|hit| hit.heading).collect()
    }

    #[test]
    fn a_title_comes_before_a_heading_and_that_before_a_text() {
        assert_eq!(headings("lock", English), ["Locking", "Locks", "Stock"]);
    }

    #[test]
    fn a_section_is_found_once_and_in_the_language_that_matches() {
        assert_eq!(headings("getLock", English), ["Stock"]);
        assert_eq!(headings("getLock", Chinese), ["库存"]);
        assert_eq!(headings("锁", English), ["库存"]);
        assert_eq!(headings("getLock 库存", English), ["库存"]);
    }

    #[test]
    fn a_search_without_known_terms_finds_nothing() {
        for query in ["", " -- ", "unknown", &format!("{}lock", "é ".repeat(QUERY_CHARS_MAX))] {
            assert!(headings(query, English).is_empty(), "{query}");
        }
    }

    #[test]
    fn common_searches_lead_first_to_their_pages() {
        for language in [English, Chinese] {
            let first = |query| search(query, language, 1).remove(0);
            let (error, refund) = (first("-502003"), first("退款").page);
            assert_eq!((error.page.name, error.anchor.contains("502003")), ("reference/errors", true));
            assert_eq!((refund.name, refund.language), ("guides/payments", Chinese));
            for (query, page) in [
                ("breakpoint", "guides/debugging"),
                ("upload image", "guides/files"),
                ("上传图片", "guides/files"),
                ("cron", "guides/functions"),
                ("forgot admin password", "guides/auth-and-rules"),
                ("忘记密码", "guides/auth-and-rules"),
                ("数据库权限", "guides/auth-and-rules"),
            ] {
                assert_eq!(first(query).page.name, page, "{query}");
            }
        }
    }
}
