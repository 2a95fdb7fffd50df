//! Finds the file ids and file URLs of the old environment in text, and replaces those that would stop working.
//!
//! A path may contain spaces and punctuation, so text alone does not say where it ends. A mention therefore has up to two
//! readings, and the first that names an existing file counts.

use std::borrow::Cow;

use percent_encoding::percent_decode_str;

/// Every host that serves the vendor's files has one of these.
pub(crate) const VENDOR_DOMAINS: [&str; 2] = [".tcb.qcloud.la", ".myqcloud.com"];
pub(crate) const ID_SCHEME: &str = "cloud://";
const SCHEMES: [&str; 3] = ["https://", "http://", ID_SCHEME];
/// After these, an id is loaded as a URL: in HTML, CSS and Markdown.
const URL_CONTEXTS: [&str; 4] = ["src=", "poster=", "url(", "]("];
/// The limit of both the vendor and yunbase, with every byte percent-encoded.
const PATH_BYTES_MAX: usize = 3 * 1024;

/// A reference to a file.
#[derive(Debug)]
pub(crate) struct Mention<'a> {
    start: usize,
    pub(crate) bucket: &'a str,
    /// The possible paths, longest first, each with the offset at which it ends.
    pub(crate) readings: Vec<(Cow<'a, str>, usize)>,
    /// False for an id that the client resolves through the environment's alias.
    pub(crate) needs_link: bool,
}

/// Ends a path in any context.
fn is_terminator(c: char) -> bool {
    c.is_control() || "\"<>\\?#".contains(c)
}

/// May be part of a path, but more often follows one.
fn is_separator(c: char) -> bool {
    c.is_whitespace() || "',;|)]，。；、！？）】”".contains(c)
}

/// Buckets are named `PREFIX-ENV-ACCOUNT`.
fn is_bucket_of(bucket: &str, env: &str) -> bool {
    let name = bucket.split_once('-').map_or("", |(_, name)| name);
    let account = name.strip_prefix(env).and_then(|end| end.strip_prefix('-'));
    name == env || account.is_some_and(|account| account.bytes().all(|byte| byte.is_ascii_digit()))
}

/// The mentions of files of `env`, in order.
pub(crate) fn find<'a>(text: &'a str, env: &str) -> Vec<Mention<'a>> {
    let starts = text.match_indices("://").filter_map(|(at, _)| {
        let through = &text[..at + "://".len()];
        let scheme = SCHEMES.iter().find(|scheme| through.ends_with(*scheme))?;
        Some((through.len() - scheme.len(), *scheme))
    });
    let starts: Vec<(usize, &str)> = starts.collect();
    let ends = starts.iter().skip(1).map(|(start, _)| *start);
    let spans = starts.iter().zip(ends.chain([text.len()]));
    spans.filter_map(|(&(start, scheme), end)| mention(&text[..end], start, scheme, env)).collect()
}

/// The mention at `start`. `text` ends where the next URL begins.
fn mention<'a>(text: &'a str, start: usize, scheme: &str, env: &str) -> Option<Mention<'a>> {
    let (before, is_id) = (&text[..start], scheme == ID_SCHEME);
    let (host, rest) = text[start + scheme.len()..].split_once('/')?;
    let (label, domain) = host.split_once('.')?;
    let is_vendor = || VENDOR_DOMAINS.iter().any(|end| host.ends_with(end));
    let bucket = match is_id {
        true => (label == env).then_some(domain)?,
        false => (is_vendor() && is_bucket_of(label, env)).then_some(label)?,
    };
    let long = match is_id && start == 0 {
        true => rest,
        false => {
            let is_quoted = before.ends_with('\'');
            let mut parts = rest.split(|c| is_terminator(c) || (is_quoted && c == '\''));
            parts.next()?.trim_end_matches([' ', ',', ';', '|'])
        }
    };
    let short = long.split(|c| is_separator(c) || c == '&').next()?;
    let mut paths = vec![long, short.trim_end_matches('.')];
    paths.dedup();
    paths.retain(|path| (1..=PATH_BYTES_MAX).contains(&path.len()));
    let reading = |path: &'a str| {
        let decoded = percent_decode_str(path).decode_utf8().ok();
        let decoded = decoded.filter(|_| !is_id).unwrap_or(path.into());
        (decoded, text.len() - rest.len() + path.len())
    };
    let context = before.trim_end_matches(['"', '\'']);
    Some(Mention {
        start,
        bucket,
        readings: paths.into_iter().map(reading).collect(),
        needs_link: !is_id || URL_CONTEXTS.iter().any(|end| context.ends_with(end)),
    })
}

/// Replaces each mention for whose path `link_of` has a link with a query. Also returns whether one that needs a link is left.
pub(crate) fn rewrite<'l>(text: &str, env: &str, link_of: impl Fn(&str) -> Option<&'l str>) -> (String, bool) {
    let (mut result, mut copied, mut is_left) = (String::new(), 0, false);
    for mention in find(text, env) {
        if !mention.needs_link || mention.start < copied {
            continue;
        }
        let mut readings = mention.readings.iter();
        let Some((link, end)) = readings.find_map(|(path, end)| Some((link_of(path)?, *end))) else {
            is_left = true;
            continue;
        };
        result.extend([&text[copied..mention.start], link]);
        copied = end;
        if let Some(rest) = text[end..].strip_prefix('?') {
            let query = query_at(rest);
            copied += "?".len() + query.len();
            // Image parameters stay; the vendor's signature does not.
            for parameter in query.replace("&amp;", "&").split('&') {
                let mut signature = ["sign=", "t=", "q-", "x-cos-security-token="].iter();
                if !parameter.is_empty() && !signature.any(|name| parameter.starts_with(name)) {
                    result.extend(["&", parameter]);
                }
            }
        }
    }
    result.push_str(&text[copied..]);
    let is_left = is_left || result.contains(VENDOR_DOMAINS[0]);
    (result, is_left)
}

/// The query with which `text` begins.
fn query_at(text: &str) -> &str {
    let is_end = |&(at, c): &(usize, char)| match c {
        ';' => !text[..at].ends_with("&amp"),
        '&' => text[at..].starts_with("&quot;"),
        // Apps append a second query to get past caches.
        '?' => false,
        _ => is_terminator(c) || is_separator(c) || !c.is_ascii(),
    };
    &text[..text.char_indices().find(is_end).map_or(text.len(), |(at, _)| at)]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rewritten(text: &str) -> (String, bool) {
        let text = text
            .replace("URL", "https://7368-shop-1a-125.tcb.qcloud.la")
            .replace("ID", "cloud://shop-1a.7368-shop-1a-125");
        rewrite(&text, "shop-1a", |path| match path {
            "a.png" => Some("A?k"),
            "图/b (1).png" => Some("B?k"),
            _ => None,
        })
    }

    #[test]
    fn urls_are_replaced_in_every_kind_of_text() {
        for (text, expected) in [
            ("URL/a.png", "A?k"),
            ("URL/a.png?sign=1f&t=17", "A?k"),
            ("URL/a.png?sign=1f&t=17?t=5", "A?k"),
            ("URL/a.png?imageView2/2/w/9&sign=1", "A?k&imageView2/2/w/9"),
            ("URL/图/b (1).png", "B?k"),
            ("URL/%E5%9B%BE/b%20(1).png#x", "B?k#x"),
            ("URL/a.png,URL/图/b (1).png;URL/a.png", "A?k,B?k;A?k"),
            ("见 URL/a.png，或 URL/a.png.", "见 A?k，或 A?k."),
            ("![x](URL/a.png?t=1) y", "![x](A?k) y"),
            (
                r#"<img src="URL/a.png?sign=1&amp;t=2"><img src='URL/图/b (1).png' alt='c'>"#,
                r#"<img src="A?k"><img src='B?k' alt='c'>"#,
            ),
            ("url(&quot;URL/a.png?t=1&quot;)", "url(&quot;A?k&quot;)"),
            (r#"<img src="ID/a.png">"#, r#"<img src="A?k">"#),
            ("http://7368-shop-1a-125.cos.ap-shanghai.myqcloud.com/a.png?q-ak=1", "A?k"),
        ] {
            assert_eq!(rewritten(text), (expected.to_owned(), false), "{text}");
        }
    }

    #[test]
    fn other_text_stays_and_only_dying_urls_are_reported() {
        for (text, is_left) in [
            ("cloud://shop-1a.7368-shop-1a-125/a.png", false),
            (r#"["cloud://shop-1a.7368-shop-1a-125/a.png"]"#, false),
            ("https://example.com/a.png ://", false),
            ("https://own-125.cos.ap-shanghai.myqcloud.com/a.png", false),
            ("https://7368-shop-1a-125.tcb.qcloud.la/gone.png", true),
            ("https://7368-shop-1a-b-125.tcb.qcloud.la/a.png", true),
            (r"https:\/\/7368-shop-1a-125.tcb.qcloud.la\/a.png", true),
        ] {
            assert_eq!(rewritten(text), (text.to_owned(), is_left));
        }
    }

    #[test]
    fn the_path_of_a_whole_id_is_taken_as_it_is() {
        let found = find("cloud://shop-1a.b/100%25?.png", "shop-1a");
        assert_eq!(found[0].readings[0].0, "100%25?.png");
        assert_eq!(found[0].bucket, "b");
    }
}
