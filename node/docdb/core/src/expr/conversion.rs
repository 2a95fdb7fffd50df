//! `$convert`: selects a conversion of `convert` by its arguments.

use bson::spec::{BinarySubtype, ElementType};
use bson::{Binary, RawBson};

use super::binary::{Format, number_bytes};
use super::convert::{to_bool, to_container, to_date, to_double, to_int, to_long, to_object_id};
use super::stringify::to_string;
use super::{Budget, Computed, Node, is_null, refused, wrong_type};
use crate::error::{Error, ErrorCode, Result};
use crate::value::compare::Number;
use crate::value::{malformed, type_name};

const NAME: &str = "$convert";

/// The names of all types with their numbers.
const TYPES: [(&str, i64); 22] = [
    ("minKey", -1),
    ("missing", 0),
    ("double", 1),
    ("string", 2),
    ("object", 3),
    ("array", 4),
    ("binData", 5),
    ("undefined", 6),
    ("objectId", 7),
    ("bool", 8),
    ("date", 9),
    ("null", 10),
    ("regex", 11),
    ("dbPointer", 12),
    ("javascript", 13),
    ("symbol", 14),
    ("javascriptWithScope", 15),
    ("int", 16),
    ("timestamp", 17),
    ("long", 18),
    ("decimal", 19),
    ("maxKey", 127),
];

/// The operands of `$convert`. The fallbacks are evaluated only when they are needed.
#[derive(Debug, Clone)]
pub(super) struct Convert {
    pub(super) input: Node,
    pub(super) to: Node,
    pub(super) format: Option<Node>,
    pub(super) byte_order: Option<Node>,
    pub(super) on_error: Option<Node>,
    pub(super) on_null: Option<Node>,
}

/// The evaluated arguments `to`, `format` and `byteOrder`.
pub(super) struct Conversion {
    /// `None` if `to` is null.
    target: Option<&'static str>,
    subtype: BinarySubtype,
    format: Option<Format>,
    big_endian: bool,
}

impl Conversion {
    pub(super) fn new(to: &Computed, format: &Computed, byte_order: &Computed) -> Result<Self> {
        let (target, subtype) = match to {
            to if is_null(to) => (None, BinarySubtype::Generic),
            Some(RawBson::Document(to)) => {
                let member = |name| to.get(name).map(|value| value.map(RawBson::from)).map_err(malformed);
                (Some(target_of(&member("type")?)?), subtype_of(&member("subtype")?)?)
            }
            to => (Some(target_of(to)?), BinarySubtype::Generic),
        };
        let format = match format {
            format if is_null(format) => None,
            format => Some(
                text(format)
                    .and_then(Format::parse)
                    .ok_or_else(|| invalid("format", format, "auto, base64, base64url, hex, utf8 or uuid"))?,
            ),
        };
        let big_endian = text(byte_order) == Some("big");
        if !big_endian && !is_null(byte_order) && text(byte_order) != Some("little") {
            return Err(invalid("byteOrder", byte_order, "little or big"));
        }
        Ok(Self { target, subtype, format, big_endian })
    }

    /// Converts a value that is not null. The inner error is a failure that `onError` replaces.
    pub(super) fn apply(&self, input: RawBson, budget: &mut Budget) -> Result<Result<Computed>> {
        let Some(target) = self.target else {
            return Ok(Ok(Some(RawBson::Null)));
        };
        let source = type_name(input.as_raw_bson_ref());
        let format = || {
            self.format.ok_or_else(|| {
                refused(format!("'{NAME}' from {source} to {target} needs 'format'; specify one such as base64"))
            })
        };
        let is_vector = matches!(&input, RawBson::Binary(binary) if binary.subtype == BinarySubtype::Vector);
        if (is_vector && target == "array") || (input.element_type() == ElementType::Array && target == "binData") {
            return Err(Error::operator(
                "'$convert' between arrays and binary vectors is not supported; convert them in the client",
            ));
        }
        let converted = match (input, target) {
            (RawBson::Binary(binary), "string") => format()?.write(&binary.bytes, binary.subtype).map(RawBson::String),
            (RawBson::String(text), "binData") => format()?.read(&text, self.subtype).map(RawBson::Binary),
            (RawBson::Binary(binary), "binData") => (binary.subtype == self.subtype).then_some(RawBson::Binary(binary)),
            (number, "binData") => number_bytes(&number)
                .filter(|_| self.subtype != BinarySubtype::Uuid)
                .map(|bytes| self.ordered(bytes, self.subtype)),
            (RawBson::Binary(binary), _) => {
                return convert(self.ordered(binary.bytes, binary.subtype), target, budget);
            }
            (input, _) => return convert(input, target, budget),
        };
        Ok(converted.map(Some).ok_or_else(|| impossible(source, target)))
    }

    /// Translates between little-endian order and the requested order.
    fn ordered(&self, mut bytes: Vec<u8>, subtype: BinarySubtype) -> RawBson {
        if self.big_endian {
            bytes.reverse();
        }
        RawBson::Binary(Binary { subtype, bytes })
    }
}

fn convert(input: RawBson, target: &str, budget: &mut Budget) -> Result<Result<Computed>> {
    let source = type_name(input.as_raw_bson_ref());
    let operands = &[Some(input)];
    let converted = match target {
        "double" => to_double(NAME, operands, budget),
        "string" => to_string(NAME, operands, budget),
        "object" | "array" => to_container(NAME, &operands[0], target, budget),
        "objectId" => to_object_id(NAME, operands, budget),
        "bool" => to_bool(NAME, operands, budget),
        "date" => to_date(NAME, operands, budget),
        "int" => to_int(NAME, operands, budget),
        "long" => to_long(NAME, operands, budget),
        _ => Err(impossible(source, target)),
    };
    match converted {
        Err(error) if error.code != ErrorCode::RequestFailed => Err(error),
        converted => Ok(converted),
    }
}

fn impossible(source: &str, target: &str) -> Error {
    refused(format!("'{NAME}' cannot convert this {source} to {target}; check the arguments or specify 'onError'"))
}

fn text(value: &Computed) -> Option<&str> {
    value.as_ref()?.as_str()
}

fn integer(value: &Computed) -> Option<i64> {
    Number::of(value.as_ref()?.as_raw_bson_ref())?.as_exact_i64()
}

fn invalid(argument: &str, value: &Computed, expected: &str) -> Error {
    let shown = match (text(value), integer(value)) {
        (Some(text), _) => format!("\"{}\"", text.chars().take(40).collect::<String>()),
        (None, Some(number)) => number.to_string(),
        (None, None) => return wrong_type(NAME, &format!("{expected} as '{argument}'"), value),
    };
    refused(format!("'{NAME}': {shown} is not a valid '{argument}'; specify {expected}"))
}

fn target_of(to: &Computed) -> Result<&'static str> {
    let found = TYPES.iter().find(|(name, number)| text(to) == Some(name) || integer(to) == Some(*number));
    match found {
        Some(("decimal", _)) => Err(Error::operator("'$convert' to decimal is not supported; convert to double")),
        Some((name, _)) => Ok(name),
        None => Err(invalid("to", to, "a type name or number")),
    }
}

fn subtype_of(subtype: &Computed) -> Result<BinarySubtype> {
    match integer(subtype) {
        None if subtype.is_none() => Ok(BinarySubtype::Generic),
        Some(number @ (0..=9 | 128..=255)) => Ok(BinarySubtype::from(number as u8)),
        _ => Err(invalid("subtype", subtype, "0 to 9 or 128 to 255")),
    }
}
