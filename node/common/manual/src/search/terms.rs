//! Splits English and Chinese text into the terms that the search compares.

/// Words that say nothing about the subject of a question, although many headings have them.
const STOP_WORDS: [&str; 14] = ["a", "an", "and", "do", "for", "how", "i", "in", "is", "my", "of", "on", "the", "to"];

fn is_chinese(c: char) -> bool {
    matches!(c, '\u{3400}'..='\u{9fff}')
}

fn is_in_word(c: char) -> bool {
    c == '_' || (c.is_alphanumeric() && !is_chinese(c))
}

/// The terms of `text` with their offsets. Chinese has no spaces between its words, so each character is a term, and so is
/// each pair of adjacent characters. A name such as `public_url` is a term, and so are its parts.
pub(super) fn terms(text: &str) -> Vec<(usize, String)> {
    let mut terms = Vec::new();
    let mut characters = text.char_indices().peekable();
    while let Some((offset, first)) = characters.next() {
        if is_chinese(first) {
            terms.push((offset, first.to_string()));
            if let Some(&(_, second)) = characters.peek().filter(|(_, c)| is_chinese(*c)) {
                terms.push((offset, String::from_iter([first, second])));
            }
        } else if is_in_word(first) {
            while characters.next_if(|(_, c)| is_in_word(*c)).is_some() {}
            let end = characters.peek().map_or(text.len(), |(end, _)| *end);
            let word = text[offset..end].to_lowercase();
            let parts = word.split('_').filter(|part| !part.is_empty() && !STOP_WORDS.contains(part));
            terms.extend(parts.map(|part| (offset, stem(part.to_owned()))));
            if word.contains('_') {
                terms.push((offset, word));
            }
        }
    }
    terms
}

/// The distinct terms of a search. A Chinese character counts by itself only if it is in no pair.
pub(super) fn query_terms(query: &str) -> Vec<String> {
    let mut terms: Vec<String> = terms(query).into_iter().map(|(_, term)| term).collect();
    let pairs: String = terms.iter().filter(|term| term.chars().count() == 2).map(String::as_str).collect();
    terms.retain(|term| !(term.starts_with(is_chinese) && term.chars().count() == 1 && pairs.contains(term.as_str())));
    terms.sort();
    terms.dedup();
    terms
}

/// Removes the endings of English plurals and participles, much as the first step of Porter's algorithm does.
fn stem(mut word: String) -> String {
    const STEM_BYTES_MIN: usize = 3;
    let replace = |word: &mut String, ending: &str, by: &str| {
        let applies = word.ends_with(ending) && word.len() + by.len() >= STEM_BYTES_MIN + ending.len();
        if applies {
            word.replace_range(word.len() - ending.len().., by);
        }
        applies
    };
    if !word.ends_with("ss") && !replace(&mut word, "ies", "y") && !replace(&mut word, "ied", "y") {
        replace(&mut word, "s", "");
    }
    if (replace(&mut word, "ing", "") || replace(&mut word, "ed", ""))
        && let [_, _, .., before, last] = *word.as_bytes()
        && before == last
        && b"bgmnprt".contains(&last)
    {
        word.pop();
    }
    replace(&mut word, "e", "");
    word
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forms_of_a_word_are_one_term() {
        for forms in [
            "Breakpoints breakpoint",
            "index indexes indexed",
            "query queries queried",
            "debug debugging",
            "restore restoring restores",
            "call calls called",
            "address addresses",
        ] {
            assert_eq!(query_terms(forms).len(), 1, "{forms}");
        }
    }

    #[test]
    fn a_name_is_searched_whole_and_in_parts() {
        assert_eq!(query_terms("how to set the PUBLIC_URL"), ["public", "public_url", "set", "url"]);
    }

    #[test]
    fn chinese_is_searched_in_pairs() {
        assert_eq!(query_terms("重复退款"), ["复退", "退款", "重复"]);
        assert_eq!(query_terms("锁，errCode：-502003"), ["502003", "errcod", "锁"]);
    }
}
