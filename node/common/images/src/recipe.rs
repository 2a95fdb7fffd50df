//! Reads the steps in a query.

use crate::Error;
use crate::geometry::{Crop, Direction, Scale, optional_side};

const STEPS_MAX: usize = 8;
/// The vendor's other operations. A URL with one of them must not serve the original as if it had been applied.
const OTHERS: [&str; 7] = ["watermark", "imageInfo", "imageAve", "imageSlim", "exif", "ci-process", "roundPic"];

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Format {
    Jpeg,
    Png,
    Webp,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Step {
    Scale(Scale),
    Crop(Crop),
    /// Keeps at most this long and short side, at the center.
    CropEdges(u32, u32),
    /// Quarter turns, clockwise.
    Rotate(u32),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Quality {
    Exact(u8),
    /// A percentage of the source's quality.
    Relative(u8),
    /// The source's quality, or this if it is higher.
    AtLeast(u8),
}

impl Quality {
    /// The quality of the result, given that of the source.
    pub(crate) fn given(self, source: u8) -> u8 {
        match self {
            Self::Exact(quality) => quality,
            Self::Relative(percent) => (u16::from(source) * u16::from(percent) / 100).max(1) as u8,
            Self::AtLeast(quality) => quality.max(source),
        }
    }
}

/// What to do with a picture.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Recipe {
    pub(crate) steps: Vec<Step>,
    pub(crate) format: Option<Format>,
    pub(crate) quality: Option<Quality>,
    ignores_errors: bool,
    /// The message about the first invalid value. With `ignore-error`, rendering fails with it instead of parsing.
    pub(crate) invalid: Option<String>,
}

fn unsupported(name: &str) -> Error {
    Error(format!(
        "the image step `{name:.40}` is not supported; use thumbnail, crop, cut, gravity, rotate, format or quality of imageMogr2, or imageView2"
    ))
}

fn operation(text: &str) -> &str {
    text.split(['/', '=', '|']).next().unwrap_or_default()
}

impl Recipe {
    /// The recipe among the decoded `parameters` of a query, if they have one.
    pub fn find<T: AsRef<str>>(parameters: impl Iterator<Item = T>) -> Result<Option<Self>, Error> {
        let mut found = None;
        for parameter in parameters {
            let parameter = parameter.as_ref().trim_end_matches('=');
            let name = operation(parameter);
            if !matches!(name, "imageMogr2" | "imageView2") && !OTHERS.contains(&name) {
                continue;
            }
            let recipe = found.get_or_insert(Self {
                steps: Vec::new(),
                format: None,
                quality: None,
                ignores_errors: false,
                invalid: None,
            });
            for part in parameter.split('|') {
                let words = part.split('/').skip(1).filter(|word| !word.is_empty());
                match operation(part) {
                    "imageMogr2" => recipe.add_mogrify(words)?,
                    "imageView2" => recipe.add_view(words)?,
                    other => return Err(unsupported(other)),
                }
            }
            if recipe.steps.len() > STEPS_MAX {
                return Err(Error(format!("the URL has {} image steps; the limit is {STEPS_MAX}", recipe.steps.len())));
            }
        }
        match found {
            Some(Self { invalid: Some(message), ignores_errors: false, .. }) => Err(Error(message)),
            found => Ok(found),
        }
    }

    /// Whether the query has `ignore-error/1`, which asks for the original if [`Self::render`] fails.
    pub fn ignores_errors(&self) -> bool {
        self.ignores_errors
    }

    /// Passes `parsed` on, and records an error if it is `None`.
    fn require<T>(&mut self, parsed: Option<T>, (name, value): (&str, &str), expected: &str) -> Option<T> {
        if parsed.is_none() && self.invalid.is_none() {
            self.invalid = Some(format!("the image step `{name}` has the value `{value:.40}`; expected {expected}"));
        }
        parsed
    }

    fn add_mogrify<'a>(&mut self, mut words: impl Iterator<Item = &'a str>) -> Result<(), Error> {
        let (first, mut gravity) = (self.steps.len(), None);
        while let Some(name) = words.next() {
            // Both always happen.
            if matches!(name, "auto-orient" | "strip") {
                continue;
            }
            let value = words.next().unwrap_or_default();
            let (step, expected) = match name {
                "thumbnail" => (Scale::parse(value).map(Step::Scale), "a size such as 200x, 200x200 or !50p"),
                "crop" | "cut" => {
                    (Crop::parse(value).map(Step::Crop), "a size such as 200x200, or 200x200x10x10 with offsets")
                }
                "rotate" => {
                    let degrees = value.parse::<u32>().ok().filter(|degrees| degrees % 90 == 0);
                    (degrees.map(|degrees| Step::Rotate(degrees / 90 % 4)), "0, 90, 180 or 270")
                }
                "gravity" => {
                    let expected = "center, or a direction such as northwest";
                    gravity = self.require(gravity_of(value), (name, value), expected);
                    continue;
                }
                _ => {
                    self.set_output(name, value)?;
                    continue;
                }
            };
            let step = self.require(step, (name, value), expected);
            self.steps.extend(step);
        }
        // `gravity` may stand before or after `crop`.
        for step in &mut self.steps[first..] {
            if let Step::Crop(crop) = step {
                crop.gravity = gravity.unwrap_or_default();
            }
        }
        Ok(())
    }

    fn add_view<'a>(&mut self, mut words: impl Iterator<Item = &'a str>) -> Result<(), Error> {
        let (mode, mut width, mut height) = (words.next().unwrap_or_default(), None, None);
        let number = mode.parse::<u8>().ok().filter(|number| *number <= 5);
        let mode = self.require(number, ("imageView2", mode), "a mode from 0 to 5");
        while let Some(name) = words.next() {
            let value = words.next().unwrap_or_default();
            let mut pixels = || {
                let side = optional_side(value).filter(|_| !value.is_empty());
                self.require(side, (name, value), "a number of pixels")?
            };
            match name {
                "w" => width = pixels(),
                "h" => height = pixels(),
                _ => self.set_output(name, value)?,
            }
        }
        let (Some(mode), Some(either)) = (mode, width.or(height)) else {
            return Ok(());
        };
        let (w, h) = (width.unwrap_or(either), height.unwrap_or(either));
        let (scale, crop) = match mode {
            0 => (Scale::FitEdges(width, height), None),
            1 => (Scale::Cover(w, h, Direction::Any), Some(Step::Crop(Crop::centered(w, h)))),
            2 => (Scale::Fit(width, height, Direction::Shrink), None),
            3 => (Scale::Cover(w, h, Direction::Shrink), None),
            4 => (Scale::CoverEdges(w, h), None),
            _ => (Scale::CoverEdges(w, h), Some(Step::CropEdges(w, h))),
        };
        self.steps.push(Step::Scale(scale));
        self.steps.extend(crop);
        Ok(())
    }

    fn set_output(&mut self, name: &str, value: &str) -> Result<(), Error> {
        let mut percent = || {
            let number = value.trim_end_matches('!').parse::<u8>().ok();
            let number = number.filter(|number| (1..=100).contains(number));
            self.require(number, (name, value), "a number from 1 to 100")
        };
        match name {
            "quality" | "q" => self.quality = percent().map(Quality::Exact),
            "rquality" | "rq" => self.quality = percent().map(Quality::Relative),
            "lquality" | "lq" => self.quality = percent().map(Quality::AtLeast),
            "format" => {
                let format = match value.to_ascii_lowercase().as_str() {
                    "jpg" | "jpeg" => Some(Format::Jpeg),
                    "png" => Some(Format::Png),
                    "webp" => Some(Format::Webp),
                    _ => None,
                };
                self.format = self.require(format, (name, value), "jpg, png or webp");
            }
            "ignore-error" => {
                let switch = matches!(value, "0" | "1").then_some(value == "1");
                self.ignores_errors = self.require(switch, (name, value), "0 or 1") == Some(true);
            }
            // It changes only the order in which a browser draws the pixels.
            "interlace" => {}
            _ => return Err(unsupported(name)),
        }
        Ok(())
    }
}

fn gravity_of(name: &str) -> Option<[u32; 2]> {
    let names = ["northwest", "north", "northeast", "west", "center", "east", "southwest", "south", "southeast"];
    let place = names.iter().position(|one| one.eq_ignore_ascii_case(name))? as u32;
    Some([place % 3, place / 3])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn find(query: &str) -> Result<Option<Recipe>, Error> {
        Recipe::find(query.split('&'))
    }

    #[test]
    fn other_parameters_are_no_recipe_and_spellings_are_equal() {
        assert_eq!(find("sign=a&t=1&imageMogr2x=1"), Ok(None));
        let recipe =
            find("sign=a&imageMogr2/auto-orient/thumbnail/!200x200r/gravity/Center/crop/200x200/format/WEBP/").unwrap();
        assert_eq!(recipe, find("imageView2/1/w/200|imageMogr2/format/webp").unwrap());
        assert_eq!(recipe, find("imageMogr2/thumbnail/!200x200r/crop/200x200/gravity/center/format/webp=").unwrap());
    }

    #[test]
    fn what_is_not_supported_is_named() {
        for (query, name) in [
            ("imageMogr2/thumbnail/200x/blur/8x5", "`blur`"),
            ("imageView2/2/w/10|watermark/2/text/a", "`watermark`"),
            ("imageInfo", "`imageInfo`"),
            ("imageMogr2/format/avif", "`avif`"),
            ("imageMogr2/rotate/45", "`45`"),
            ("imageMogr2/thumbnail", "`thumbnail`"),
            ("imageView2/6/w/10", "`6`"),
            ("imageMogr2/cut/1x2x3", "`1x2x3`"),
            ("imageMogr2/ignore-error/yes", "`yes`"),
            ("imageMogr2/ignore-error/1/rotate/45/blur/8x5", "`blur`"),
            ("imageView2/2/q/101", "`101`"),
            (&format!("imageMogr2{}", "/rotate/90".repeat(9)), "limit is 8"),
        ] {
            assert!(find(query).unwrap_err().0.contains(name), "{query}");
        }
    }
}
