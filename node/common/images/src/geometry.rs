//! The size that a step gives a picture.

/// A width and a height.
pub(crate) type Size = (u32, u32);

pub(crate) fn area((width, height): Size) -> u64 {
    u64::from(width) * u64::from(height)
}

/// The part of a picture to keep. Each field has a value for the x axis and one for the y axis.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Crop {
    sides: [Option<u32>; 2],
    /// 0 is the start, 1 the center and 2 the end.
    pub(crate) gravity: [u32; 2],
    /// From the edge that `gravity` names. It has no effect at the center.
    pub(crate) offset: [u32; 2],
}

impl Crop {
    pub(crate) fn centered(width: u32, height: u32) -> Self {
        Self { sides: [Some(width), Some(height)], gravity: [1, 1], offset: [0, 0] }
    }

    /// Reads a size, which may be followed by `xDXxDY`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (size, offset) = match text.rsplitn(3, 'x').collect::<Vec<_>>()[..] {
            [y, x, size] => (size, [pixels(x)?, pixels(y)?]),
            _ => (text, [0, 0]),
        };
        Some(Self { sides: sides(size)?.into(), gravity: [0, 0], offset })
    }

    /// The first pixel that is kept of `side` pixels, and how many are kept. `None` if the offset leaves none.
    pub(crate) fn along(self, axis: usize, side: u32) -> Option<(u32, u32)> {
        let gravity = self.gravity[axis];
        let offset = if gravity == 1 { 0 } else { self.offset[axis] };
        let room = side.checked_sub(offset).filter(|room| *room > 0)?;
        let kept = self.sides[axis].unwrap_or(room).min(room);
        let first = match gravity {
            0 => offset,
            1 => (room - kept) / 2,
            _ => room - kept,
        };
        Some((first, kept))
    }
}

/// How a picture is scaled. A missing side does not constrain it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Scale {
    /// The largest size within the sides.
    Fit(Option<u32>, Option<u32>, Direction),
    /// The smallest size that covers the sides.
    Cover(u32, u32, Direction),
    /// Like [`Self::Fit`] without enlarging, for the long and the short side.
    FitEdges(Option<u32>, Option<u32>),
    /// Like [`Self::Cover`] without enlarging, for the long and the short side.
    CoverEdges(u32, u32),
    Stretch(u32, u32),
    /// Of the width and of the height.
    Percent(u32, u32),
    /// The largest size with at most this many pixels.
    Area(u32),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Direction {
    Any,
    Shrink,
    Enlarge,
}

fn number(text: &str) -> Option<u32> {
    text.parse().ok().filter(|number| *number > 0 && !text.starts_with('+'))
}

/// Rounds a fraction, which apps get when they compute a size from the width of the screen.
fn pixels(text: &str) -> Option<u32> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, "0"));
    if fraction.is_empty() || !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    whole.parse::<u32>().ok()?.checked_add(u32::from(fraction >= "5"))
}

/// A number of pixels. Zero or nothing leaves the side open.
pub(crate) fn optional_side(text: &str) -> Option<Option<u32>> {
    match text {
        "" | "0" => Some(None),
        _ => pixels(text).filter(|side| *side > 0 && !text.starts_with('+')).map(Some),
    }
}

/// `WxH`, `Wx` or `xH`.
fn sides(text: &str) -> Option<(Option<u32>, Option<u32>)> {
    let (width, height) = text.split_once('x')?;
    Some((optional_side(width)?, optional_side(height)?)).filter(|sides| *sides != (None, None))
}

impl Scale {
    /// Reads the argument of `thumbnail`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let both = |text| sides(text).and_then(|(width, height)| width.zip(height));
        if let Some(text) = text.strip_prefix('!') {
            return Some(match (text.strip_suffix('r'), text.strip_suffix('p'), text.strip_suffix("px")) {
                (Some(text), ..) => both(text).map(|(width, height)| Self::Cover(width, height, Direction::Any))?,
                (_, Some(text), _) => match text.strip_prefix('x') {
                    Some(height) => Self::Percent(100, number(height)?),
                    None => Self::Percent(number(text)?, number(text)?),
                },
                (.., width) => Self::Percent(number(width?)?, 100),
            });
        }
        let fit = |text, direction| sides(text).map(|(width, height)| Self::Fit(width, height, direction));
        match text.split_at_checked(text.len().checked_sub(1)?)? {
            (text, "@") => number(text).map(Self::Area),
            (text, "!") => both(text).map(|(width, height)| Self::Stretch(width, height)),
            (text, ">") => fit(text, Direction::Shrink),
            (text, "<") => fit(text, Direction::Enlarge),
            _ => fit(text, Direction::Any),
        }
    }

    pub(crate) fn apply(self, size: Size) -> Size {
        let (width, height) = (f64::from(size.0), f64::from(size.1));
        let ratio = |side: Option<u32>, of: f64| side.map_or(f64::INFINITY, |side| f64::from(side) / of);
        let (factor, direction) = match self {
            Self::Fit(w, h, direction) => (ratio(w, width).min(ratio(h, height)), direction),
            Self::Cover(w, h, direction) => ((f64::from(w) / width).max(f64::from(h) / height), direction),
            Self::FitEdges(long, short) => {
                (ratio(long, width.max(height)).min(ratio(short, width.min(height))), Direction::Shrink)
            }
            Self::CoverEdges(long, short) => {
                ((f64::from(long) / width.max(height)).max(f64::from(short) / width.min(height)), Direction::Shrink)
            }
            Self::Stretch(w, h) => return (w, h),
            Self::Percent(w, h) => {
                return (side(width * f64::from(w) / 100.0), side(height * f64::from(h) / 100.0));
            }
            Self::Area(pixels) => {
                let factor = (f64::from(pixels) / (width * height)).sqrt();
                return (side((width * factor).floor()), side((height * factor).floor()));
            }
        };
        let factor = match direction {
            Direction::Any => factor,
            Direction::Shrink => factor.min(1.0),
            Direction::Enlarge => factor.max(1.0),
        };
        (side(width * factor), side(height * factor))
    }
}

#[allow(clippy::cast_sign_loss, reason = "lengths are positive")]
fn side(length: f64) -> u32 {
    (length.round() as u32).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_form_gives_its_size() {
        for (text, size) in [
            ("200x", (200, 150)),
            ("200x0", (200, 150)),
            ("187.5x", (188, 141)),
            ("200.49x99.99!", (200, 100)),
            ("x300", (400, 300)),
            ("200x200", (200, 150)),
            ("1600x1600", (1600, 1200)),
            ("1600x1600>", (800, 600)),
            ("200x200<", (800, 600)),
            ("!200x200r", (267, 200)),
            ("200x200!", (200, 200)),
            ("!50p", (400, 300)),
            ("!50px", (400, 600)),
            ("!x50p", (800, 300)),
            ("120000@", (400, 300)),
            ("1x", (1, 1)),
        ] {
            assert_eq!(Scale::parse(text).unwrap().apply((800, 600)), size, "{text}");
        }
        for text in
            ["", "x", "200", "0x", "-1x", "1.x", "1.5e3x", "4294967295.5x", "!200xr", "200x!", "!", "9999999999x", "图"]
        {
            assert_eq!(Scale::parse(text), None, "{text}");
        }
    }
}
