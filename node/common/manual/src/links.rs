//! The addresses of the site, and how a link between files of the repository becomes one.

use crate::{FILES, Language, PAGES, Page};

/// An environment may be called `manual` too. The console's addresses for it continue with the name of a console page, so
/// the next segment here is always a language's tag or [`STATIC`].
pub(crate) const BASE: &str = "/console/manual";
/// The folder of everything that is not a page.
pub(crate) const STATIC: &str = "static";

pub(crate) fn address(language: Language, name: &str) -> String {
    format!("{BASE}/{}/{name}", language.tag())
}

/// The path in the repository that `relative` names in the page `from`.
fn resolve(from: &Page, relative: &str) -> String {
    let mut segments: Vec<&str> = from.source.split('/').collect();
    segments.pop();
    for segment in relative.split('/') {
        match segment {
            "" | "." => {}
            ".." => drop(segments.pop()),
            _ => segments.push(segment),
        }
    }
    segments.join("/")
}

fn split_fragment(target: &str) -> (&str, &str) {
    target.split_at(target.find('#').unwrap_or(target.len()))
}

/// The page to which a link in `from` leads.
pub(crate) fn linked_page(from: &Page, target: &str) -> Option<&'static Page> {
    let path = resolve(from, split_fragment(target).0);
    PAGES.iter().find(|page| page.source == path)
}

/// The language in which a link from `from` opens `page`. A link that could have stayed in its page's language asks for the other one.
fn language_after(from: &Page, page: &Page, reader: Language) -> Language {
    if page.language != from.language && page.has_translation() { page.language } else { reader }
}

/// The address for a link in `from`, for a reader of `language`. The error is the path of a file that the manual lacks.
pub(crate) fn rewrite(from: &Page, language: Language, target: &str) -> Result<String, String> {
    let (relative, fragment) = split_fragment(target);
    if relative.is_empty() || relative.contains(':') {
        return Ok(target.to_owned());
    }
    if let Some(page) = linked_page(from, target) {
        return Ok(address(language_after(from, page, language), page.name) + fragment);
    }
    let path = resolve(from, relative);
    match FILES.iter().any(|(file, _)| *file == path) {
        true => Ok(format!("{BASE}/{STATIC}/{path}")),
        false => Err(path),
    }
}

/// A link's target in a form that does not depend on the page `from`: the `name` of a page, or the path of a file in the repository.
pub(crate) fn rename(
    from: &Page,
    language: Language,
    target: &str,
    name: impl Fn(&Page, Language) -> String,
) -> String {
    let (relative, fragment) = split_fragment(target);
    let page = if relative.is_empty() { Some(from) } else { linked_page(from, target) };
    match page {
        Some(page) => name(page, language_after(from, page, language)) + fragment,
        None if relative.contains(':') => target.to_owned(),
        None => resolve(from, relative) + fragment,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Language::{Chinese, English};

    #[test]
    fn a_link_keeps_the_language_of_its_reader() {
        for (from, reader, target, expected) in [
            (English, English, "files.md#s3", "en/guides/files#s3"),
            (English, English, "../README.md", "en/"),
            (English, English, "../../CHANGELOG.md#070", "en/changelog#070"),
            (English, English, "../zh-CN/guides/files.md", "zh-CN/guides/files"),
            (English, Chinese, "files.md", "zh-CN/guides/files"),
            (Chinese, Chinese, "../../../CHANGELOG.zh-CN.md", "zh-CN/changelog"),
            (Chinese, Chinese, "../../internals/testing.md", "zh-CN/internals/testing"),
            (Chinese, Chinese, "../../guides/files.md", "en/guides/files"),
            (Chinese, Chinese, "../../../client/README.zh-CN.md#errors", "zh-CN/reference/rust-sdk#errors"),
            (English, English, "../../client/js/README.md", "en/reference/mini-program-client"),
            (English, English, "../../deploy/install/proxy/nginx.conf", "static/deploy/install/proxy/nginx.conf"),
        ] {
            let page = Page::find("guides/payments", from).unwrap();
            assert_eq!(rewrite(page, reader, target), Ok(format!("{BASE}/{expected}")));
        }
    }
}
