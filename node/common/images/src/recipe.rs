//! Reads the steps in a query.

use crate::Error;
use crate::geometry::{Direction, Scale, number, sides};

const STEPS_MAX: usize = 8;
const QUALITY: u8 = 85;
/// The vendor's other operations. A URL with one of them must not serve the original as if it had been applied.
const OTHERS: [&str; 7] = [
    "watermark",
    "imageInfo",
    "imageAve",
    "imageSlim",
    "exif",
    "ci-process",
    "roundPic",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Format {
    Jpeg,
    Png,
    Webp,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Step {
    Scale(Scale),
    /// Keeps at most this width and height, at 0, 1 or 2 halves of the remaining room in each direction.
    Crop(Option<u32>, Option<u32>, (u32, u32)),
    /// Quarter turns, clockwise.
    Rotate(u32),
}

/// What to do with a picture.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Recipe {
    pub(crate) steps: Vec<Step>,
    pub(crate) format: Option<Format>,
    pub(crate) quality: u8,
}

fn unsupported(name: &str) -> Error {
    Error(format!(
        "the image step `{name:.40}` is not supported; use thumbnail, crop, gravity, rotate, format or quality of imageMogr2, or imageView2"
    ))
}

fn wrong(name: &str, value: &str, expected: &str) -> Error {
    Error(format!(
        "the image step `{name}` has the value `{value:.40}`; expected {expected}"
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
                quality: QUALITY,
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
                return Err(Error(format!(
                    "the URL has {} image steps; the limit is {STEPS_MAX}",
                    recipe.steps.len()
                )));
            }
        }
        Ok(found)
    }

    fn add_mogrify<'a>(&mut self, mut words: impl Iterator<Item = &'a str>) -> Result<(), Error> {
        let (first, mut gravity) = (self.steps.len(), (0, 0));
        while let Some(name) = words.next() {
            // Both always happen.
            if matches!(name, "auto-orient" | "strip") {
                continue;
            }
            let value = words.next().unwrap_or_default();
            let refused = |expected| wrong(name, value, expected);
            match name {
                "thumbnail" => {
                    let scale = Scale::parse(value)
                        .ok_or_else(|| refused("a size such as 200x, 200x200 or !50p"))?;
                    self.steps.push(Step::Scale(scale));
                }
                "crop" => {
                    let (width, height) =
                        sides(value).ok_or_else(|| refused("a size such as 200x200"))?;
                    self.steps.push(Step::Crop(width, height, gravity));
                }
                "gravity" => {
                    gravity = gravity_of(value)
                        .ok_or_else(|| refused("center, or a direction such as northwest"))?;
                }
                "rotate" => {
                    let degrees = value
                        .parse::<u32>()
                        .ok()
                        .filter(|degrees| degrees % 90 == 0);
                    self.steps.push(Step::Rotate(
                        degrees.ok_or_else(|| refused("0, 90, 180 or 270"))? / 90 % 4,
                    ));
                }
                _ => self.set_output(name, value)?,
            }
        }
        // `gravity` may stand before or after `crop`.
        for step in &mut self.steps[first..] {
            if let Step::Crop(.., own) = step {
                *own = gravity;
            }
        }
        Ok(())
    }

    fn add_view<'a>(&mut self, mut words: impl Iterator<Item = &'a str>) -> Result<(), Error> {
        let (mode, mut width, mut height) = (words.next().unwrap_or_default(), None, None);
        while let Some(name) = words.next() {
            let value = words.next().unwrap_or_default();
            let pixels = || number(value).ok_or_else(|| wrong(name, value, "a number of pixels"));
            match name {
                "w" => width = Some(pixels()?),
                "h" => height = Some(pixels()?),
                _ => self.set_output(name, value)?,
            }
        }
        if !matches!(mode, "0" | "1" | "2" | "3") {
            return Err(wrong("imageView2", mode, "the mode 0, 1, 2 or 3"));
        }
        let Some(either) = width.or(height) else {
            return Ok(());
        };
        let square = (width.unwrap_or(either), height.unwrap_or(either));
        self.steps.push(Step::Scale(match mode {
            "0" => Scale::FitEdges(width, height),
            "1" => Scale::Cover(square.0, square.1, Direction::Any),
            "2" => Scale::Fit(width, height, Direction::Shrink),
            _ => Scale::Cover(square.0, square.1, Direction::Shrink),
        }));
        if mode == "1" {
            self.steps
                .push(Step::Crop(Some(square.0), Some(square.1), (1, 1)));
        }
        Ok(())
    }

    fn set_output(&mut self, name: &str, value: &str) -> Result<(), Error> {
        match (name, value.to_ascii_lowercase().as_str()) {
            ("format", "jpg" | "jpeg") => self.format = Some(Format::Jpeg),
            ("format", "png") => self.format = Some(Format::Png),
            ("format", "webp") => self.format = Some(Format::Webp),
            ("format", _) => return Err(wrong(name, value, "jpg, png or webp")),
            ("quality" | "q", _) => {
                let quality = value
                    .trim_end_matches('!')
                    .parse()
                    .ok()
                    .filter(|quality| (1..=100).contains(quality));
                self.quality =
                    quality.ok_or_else(|| wrong(name, value, "a number from 1 to 100"))?;
            }
            // It changes only the order in which a browser draws the pixels.
            ("interlace", _) => {}
            _ => return Err(unsupported(name)),
        }
        Ok(())
    }
}

fn gravity_of(name: &str) -> Option<(u32, u32)> {
    let names = [
        "northwest",
        "north",
        "northeast",
        "west",
        "center",
        "east",
        "southwest",
        "south",
        "southeast",
    ];
    let place = names
        .iter()
        .position(|one| one.eq_ignore_ascii_case(name))? as u32;
    Some((place % 3, place / 3))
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
        let recipe = find("sign=a&imageMogr2/auto-orient/thumbnail/!200x200r/gravity/Center/crop/200x200/format/WEBP/").unwrap();
        assert_eq!(
            recipe,
            find("imageView2/1/w/200|imageMogr2/format/webp").unwrap()
        );
        assert_eq!(
            recipe,
            find("imageMogr2/thumbnail/!200x200r/crop/200x200/gravity/center/format/webp=")
                .unwrap()
        );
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
            ("imageView2/5/w/10", "`5`"),
            ("imageView2/2/q/101", "`101`"),
            (
                &format!("imageMogr2{}", "/rotate/90".repeat(9)),
                "limit is 8",
            ),
        ] {
            assert!(find(query).unwrap_err().0.contains(name), "{query}");
        }
    }
}
