//! Turns column names into a tree of fields.

use std::collections::HashMap;

use yunbase_docdb_core::limits::PATH_PARTS_MAX;

use super::messages;
use crate::read::Refusal;

/// The endings of names of columns with phone numbers, postcodes or identity numbers, in lower case and without spaces.
const CODE_ENDINGS: &str = "phone phonenumber phoneno zipcode postcode postalcode idcard \
    电话 電話 手机号 手機號 号码 號碼 邮编 郵編 邮政编码 郵遞區號 身份证 身份证号";
/// Such names that count only as a whole.
const CODE_NAMES: &str = "tel mobile fax zip 手机 手機";

/// A field of the documents. It can have a column of its own and nested fields, but no row may fill both.
#[derive(Debug, Clone, Default)]
pub(super) struct Field {
    pub(super) name: String,
    pub(super) column: Option<usize>,
    pub(super) children: Vec<Field>,
    /// All columns of this field and below it, in ascending order.
    pub(super) columns: Vec<usize>,
    /// The columns of two children alternate, so the order of the children depends on which cells are filled.
    pub(super) is_interleaved: bool,
}

/// The path that a column name stands for. `\.` is a dot in a name. No dot separates fields if that would give a name that
/// is empty, starts or ends with a space, or has an unmatched bracket, as in `No.` and `Price (incl.tax)`.
pub(super) fn path(name: &str, is_flat: bool) -> Vec<String> {
    let mut parts: Vec<String> = Vec::new();
    for piece in name.split('.') {
        match parts.last_mut() {
            Some(last) if last.ends_with('\\') => {
                last.pop();
                last.push('.');
                last.push_str(piece);
            }
            _ => parts.push(piece.to_owned()),
        }
    }
    let is_name = |part: &String| {
        let count = |brackets: [char; 3]| part.matches(brackets).count();
        !part.is_empty() && part.trim() == part && count(['(', '（', '[']) == count([')', '）', ']'])
    };
    if is_flat || !parts.iter().all(is_name) {
        return vec![parts.join(".")];
    }
    parts
}

/// The root of the fields of `names`. An empty name has no field.
pub(super) fn tree(names: &[String], is_flat: bool) -> Result<Field, Refusal> {
    let paths: Vec<Vec<String>> = names.iter().map(|name| path(name, is_flat)).collect();
    let named: Vec<usize> = (0..names.len()).filter(|column| !names[*column].is_empty()).collect();
    let mut seen = HashMap::new();
    for &column in &named {
        let name = &names[column];
        if name.contains('\0') || paths[column].len() > PATH_PARTS_MAX {
            return Err(messages::name_invalid(name, column));
        }
        if let Some(first) = seen.insert(&paths[column], column) {
            return Err(messages::name_repeated(name, first, column));
        }
    }
    Ok(field(String::new(), named, &paths, 0))
}

fn field(name: String, columns: Vec<usize>, paths: &[Vec<String>], depth: usize) -> Field {
    let mut own = None;
    let mut groups: Vec<(&String, Vec<usize>)> = Vec::new();
    let mut indexes = HashMap::new();
    let mut is_interleaved = false;
    for &column in &columns {
        let Some(part) = paths[column].get(depth) else {
            own = Some(column);
            continue;
        };
        let index = *indexes.entry(part).or_insert_with(|| {
            groups.push((part, Vec::new()));
            groups.len() - 1
        });
        is_interleaved |= index + 1 < groups.len();
        groups[index].1.push(column);
    }
    let children = groups.into_iter();
    Field {
        name,
        column: own,
        children: children.map(|(name, columns)| field(name.clone(), columns, paths, depth + 1)).collect(),
        columns,
        is_interleaved,
    }
}

/// Whether a name is like `images[0]` or `images.0`, as other programs name the first element of an array.
pub(super) fn is_first_element(name: &str) -> bool {
    name.contains("[0]") || name.split('.').skip(1).any(|part| part == "0")
}

/// Whether a column of this name holds codes, even if all of them look like numbers.
pub(super) fn is_code_name(name: &str) -> bool {
    let last = name.rsplit('.').next().unwrap_or(name).to_lowercase();
    let letters: String = last.chars().filter(|next| next.is_alphabetic()).collect();
    CODE_NAMES.split(' ').any(|known| letters == known) || CODE_ENDINGS.split(' ').any(|known| letters.ends_with(known))
}
