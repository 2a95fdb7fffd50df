//! The `zh` collation: punctuation, then digits, then Chinese characters by pinyin, then other letters.
//!
//! A character with several readings sorts by its most common one. Equal readings sort by tone, then by code point.
//! Case matters only between strings that are otherwise equal, and then lowercase comes first.

use pinyin::ToPinyin as _;

/// A string whose byte order is the collation's order of `text`.
pub(crate) fn key(text: &str) -> String {
    let mut key = String::with_capacity(text.len() * 4);
    for c in text.chars() {
        match c.to_pinyin() {
            Some(reading) => {
                let reading = reading.with_tone_num_end();
                key.push('\u{3}');
                key.push_str(reading);
                // The neutral tone follows the four others.
                if !reading.ends_with(|last: char| last.is_ascii_digit()) {
                    key.push('5');
                }
                key.push(c);
            }
            None if c.is_alphabetic() => {
                key.push('\u{4}');
                key.extend(c.to_lowercase());
            }
            None => key.extend([if c.is_numeric() { '\u{2}' } else { '\u{1}' }, c]),
        }
    }
    key.push('\0');
    key.extend(
        text.chars()
            .map(|c| if c.is_uppercase() { '1' } else { '0' }),
    );
    key
}

#[cfg(test)]
mod tests {
    #[test]
    fn strings_sort_by_pinyin() {
        let expected = [
            "",
            "_x",
            "2号",
            "阿里",
            "北京",
            "北京市",
            "成都",
            "妈",
            "麻",
            "马",
            "骂",
            "吗",
            "上海",
            "西安",
            "先",
            "张三",
            "apple",
            "Apple",
            "banana",
        ];
        let mut sorted = expected;
        sorted.sort_unstable();
        sorted.sort_by_key(|text| super::key(text));
        assert_eq!(sorted, expected);
    }
}
