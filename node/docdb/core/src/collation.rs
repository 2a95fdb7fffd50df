//! The `zh` collation: punctuation, then digits, then Chinese characters by pinyin, then other letters.
//!
//! A character with several readings sorts by its most common one, except in the names that `places` lists. Equal
//! readings sort by tone, then by code point.
//! Case matters only between strings that are otherwise equal, and then lowercase comes first.

mod places;

use pinyin::{Pinyin, ToPinyin as _};

use crate::semantics;

/// A string whose byte order is the collation's order of `text`.
pub(crate) fn key(text: &str) -> String {
    let mut key = String::with_capacity(text.len() * 4);
    let knows_places = !semantics::is_below(2);
    let mut chars = text.chars().peekable();
    // The reading of the second character of a place name.
    let mut pending = None;
    while let Some(c) = chars.next() {
        let in_place = pending.take().or_else(|| {
            let next = chars.peek().filter(|_| knows_places)?;
            let [first, second] = places::readings(c, *next)?;
            pending = Some(second);
            Some(first)
        });
        match in_place.or_else(|| c.to_pinyin().map(Pinyin::with_tone_num_end)) {
            Some(reading) => {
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
    key.extend(text.chars().map(|c| if c.is_uppercase() { '1' } else { '0' }));
    key
}

#[cfg(test)]
mod tests {
    use bson::doc;

    use crate::fixture::{COLLECTION, Fixture, find, find_op, raw};
    use crate::op::{Op, UpdateOp};

    #[test]
    fn place_names_sort_by_their_own_readings() {
        let expected =
            "北京 蚌埠 长春 长沙 长沙市 成都 重庆 大连 湖南长沙 湖南衡阳 六安市 上海 西安 厦门 乐清 长大 重量";
        let mut sorted: Vec<_> = expected.split(' ').rev().collect();
        sorted.sort_by_key(|text| super::key(text));
        assert_eq!(sorted.join(" "), expected);
    }

    #[test]
    fn a_sorted_write_uses_the_readings_of_places_from_level_2() {
        for (level, first) in [(1, "上海"), (2, "重庆")] {
            let db = Fixture::at_level_zero();
            db.raise_level_to(level);
            db.create(COLLECTION);
            db.insert(&["上海", "重庆"].map(|city| doc! { "_id": city, "city": city }));
            let update = UpdateOp {
                filter: raw(&doc! { "$collation": { "locale": "zh" } }),
                update: raw(&doc! { "$set": { "first": true } }),
                sort: raw(&doc! { "city": 1 }),
                ..UpdateOp::default()
            };
            let collection = COLLECTION.into();
            db.write(Op::Update { collection, update }).unwrap();
            let changed = find_op(find(&doc! { "first": true }, &doc! {}, 0, None));
            let changed = db.documents(&changed).unwrap();
            assert_eq!(changed[0].get_str("city").unwrap(), first);
        }
    }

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
