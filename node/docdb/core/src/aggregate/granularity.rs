//! The `granularity` of `$bucketAuto`: rounding of bucket boundaries to a series of preferred numbers.

use bson::{RawBson, RawBsonRef};

use crate::error::{Error, ErrorCode, Result};
use crate::value::arithmetic::integer_result;
use crate::value::compare::Number;
use crate::value::type_name;

/// One decade of each series, as MongoDB returns it. Its R40 omits 335, and its R80 omits the members of R40. The scale
/// (two or three digits) determines the rounding of boundaries that are fractions.
const SERIES: [(&str, &[u16]); 12] = [
    ("R5", &[10, 16, 25, 40, 63]),
    ("R10", &[100, 125, 160, 200, 250, 315, 400, 500, 630, 800]),
    ("R20", &[100, 112, 125, 140, 160, 180, 200, 224, 250, 280, 315, 355, 400, 450, 500, 560, 630, 710, 800, 900]),
    (
        "R40",
        &[
            100, 106, 112, 118, 125, 132, 140, 150, 160, 170, 180, 190, 200, 212, 224, 236, 250, 265, 280, 300, 315,
            355, 375, 400, 425, 450, 475, 500, 530, 560, 600, 630, 670, 710, 750, 800, 850, 900, 950,
        ],
    ),
    (
        "R80",
        &[
            103, 109, 115, 122, 128, 136, 145, 155, 165, 175, 185, 195, 206, 218, 230, 243, 258, 272, 290, 307, 325,
            345, 365, 387, 412, 437, 462, 487, 515, 545, 575, 615, 650, 690, 730, 775, 825, 875, 925, 975,
        ],
    ),
    ("1-2-5", &[10, 20, 50]),
    ("E6", &[10, 15, 22, 33, 47, 68]),
    ("E12", &[10, 12, 15, 18, 22, 27, 33, 39, 47, 56, 68, 82]),
    ("E24", &[10, 11, 12, 13, 15, 16, 18, 20, 22, 24, 27, 30, 33, 36, 39, 43, 47, 51, 56, 62, 68, 75, 82, 91]),
    (
        "E48",
        &[
            100, 105, 110, 115, 121, 127, 133, 140, 147, 154, 162, 169, 178, 187, 196, 205, 215, 226, 237, 249, 261,
            274, 287, 301, 316, 332, 348, 365, 383, 402, 422, 442, 464, 487, 511, 536, 562, 590, 619, 649, 681, 715,
            750, 787, 825, 866, 909, 953,
        ],
    ),
    (
        "E96",
        &[
            100, 102, 105, 107, 110, 113, 115, 118, 121, 124, 127, 130, 133, 137, 140, 143, 147, 150, 154, 158, 162,
            165, 169, 174, 178, 182, 187, 191, 196, 200, 205, 210, 215, 221, 226, 232, 237, 243, 249, 255, 261, 267,
            274, 280, 287, 294, 301, 309, 316, 324, 332, 340, 348, 357, 365, 374, 383, 392, 402, 412, 422, 432, 442,
            453, 464, 475, 487, 499, 511, 523, 536, 549, 562, 576, 590, 604, 619, 634, 649, 665, 681, 698, 715, 732,
            750, 768, 787, 806, 825, 845, 866, 887, 909, 931, 953, 976,
        ],
    ),
    (
        "E192",
        &[
            100, 101, 102, 104, 105, 106, 107, 109, 110, 111, 113, 114, 115, 117, 118, 120, 121, 123, 124, 126, 127,
            129, 130, 132, 133, 135, 137, 138, 140, 142, 143, 145, 147, 149, 150, 152, 154, 156, 158, 160, 162, 164,
            165, 167, 169, 172, 174, 176, 178, 180, 182, 184, 187, 189, 191, 193, 196, 198, 200, 203, 205, 208, 210,
            213, 215, 218, 221, 223, 226, 229, 232, 234, 237, 240, 243, 246, 249, 252, 255, 258, 261, 264, 267, 271,
            274, 277, 280, 284, 287, 291, 294, 298, 301, 305, 309, 312, 316, 320, 324, 328, 332, 336, 340, 344, 348,
            352, 357, 361, 365, 370, 374, 379, 383, 388, 392, 397, 402, 407, 412, 417, 422, 427, 432, 437, 442, 448,
            453, 459, 464, 470, 475, 481, 487, 493, 499, 505, 511, 517, 523, 530, 536, 542, 549, 556, 562, 569, 576,
            583, 590, 597, 604, 612, 619, 626, 634, 642, 649, 657, 665, 673, 681, 690, 698, 706, 715, 723, 732, 741,
            750, 759, 768, 777, 787, 796, 806, 816, 825, 835, 845, 856, 866, 876, 887, 898, 909, 920, 931, 942, 953,
            965, 976, 988,
        ],
    ),
];

const POWERS_OF_TWO: &str = "POWERSOF2";

#[derive(Debug, Clone, Copy)]
pub(super) enum Granularity {
    /// These numbers, multiplied by any power of ten.
    Decades(&'static [u16]),
    PowersOfTwo,
}

/// Checks that a value can be rounded.
pub(super) fn check(value: RawBsonRef<'_>) -> Result<()> {
    let found = match Number::of(value).map(Number::as_f64) {
        Some(number) if number >= 0.0 && number.is_finite() => return Ok(()),
        Some(number) => format!("{number:?}"),
        None => type_name(value).to_owned(),
    };
    Err(Error::new(
        ErrorCode::RequestFailed,
        format!(
            "'granularity' of stage '$bucketAuto' needs finite numbers that are not negative, but 'groupBy' is {found}; filter out such documents"
        ),
    ))
}

impl Granularity {
    pub(super) fn named(name: &str) -> Result<Self> {
        match SERIES.iter().find(|(known, _)| *known == name) {
            Some((_, series)) => Ok(Self::Decades(series)),
            None if name == POWERS_OF_TWO => Ok(Self::PowersOfTwo),
            None => Err(Error::invalid(format!(
                "'granularity' of stage '$bucketAuto' must be one of {} or {POWERS_OF_TWO}",
                SERIES.map(|(name, _)| name).join(", ")
            ))),
        }
    }

    /// The smallest member that is greater than a checked value. Zero is returned unchanged.
    pub(super) fn above(self, value: &RawBson) -> RawBson {
        match (self, positive(value)) {
            (_, None) => value.clone(),
            (Self::PowersOfTwo, Some(number)) => power_of_two(logarithm(number).0 + 1),
            (Self::Decades(series), Some(number)) => {
                let number = number.as_f64();
                let found = members_near(series, number).find(|member| *member > number);
                RawBson::Double(found.unwrap_or(f64::INFINITY))
            }
        }
    }

    /// The largest member that is less than a checked value. Zero is returned unchanged.
    pub(super) fn below(self, value: &RawBson) -> RawBson {
        match (self, positive(value)) {
            (_, None) => value.clone(),
            (Self::PowersOfTwo, Some(number)) => {
                let (exponent, is_exact) = logarithm(number);
                power_of_two(exponent - i32::from(is_exact))
            }
            (Self::Decades(series), Some(number)) => {
                let number = number.as_f64();
                let smaller = members_near(series, number).take_while(|member| *member < number);
                RawBson::Double(smaller.last().unwrap_or(0.0))
            }
        }
    }
}

fn positive(value: &RawBson) -> Option<Number> {
    Number::of(value.as_raw_bson_ref()).filter(|number| number.as_f64() > 0.0)
}

/// The members of five decades around `number`, in ascending order.
fn members_near(series: &[u16], number: f64) -> impl Iterator<Item = f64> {
    let digits = series.first().map_or(0, |first| first.ilog10() as i32);
    let decade = libm::log10(number).floor() as i32 - digits;
    (decade - 2..=decade + 2).flat_map(move |exponent| {
        // Repeated multiplication or division rounds as MongoDB does.
        let step = |scale: f64, _| {
            if exponent < 0 { scale / 10.0 } else { scale * 10.0 }
        };
        let scale = (0..exponent.abs()).fold(1.0, step);
        series.iter().map(move |member| f64::from(*member) * scale)
    })
}

/// The integer part of the binary logarithm of a positive number, and whether the number is a power of two.
fn logarithm(number: Number) -> (i32, bool) {
    match number {
        Number::Integer(value) => (value.ilog2() as i32, value.count_ones() == 1),
        Number::Double(value) => {
            let (fraction, exponent) = libm::frexp(value);
            (exponent - 1, fraction == 0.5)
        }
    }
}

fn power_of_two(exponent: i32) -> RawBson {
    match exponent {
        0..=62 => integer_result(1 << exponent, true),
        _ => RawBson::Double(libm::ldexp(1.0, exponent)),
    }
}
