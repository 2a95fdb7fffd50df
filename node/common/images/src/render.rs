//! Applies a recipe to a picture, and chooses an encoding that keeps a thumbnail within the size of its source.

use fast_image_resize::ResizeAlg;
use image::{DynamicImage, GenericImageView as _, ImageFormat};

use crate::geometry::{Size, area};
use crate::plan::Plan;
use crate::recipe::{Format, Quality};
use crate::source::Source;
use crate::{Error, Picture, RESULT_PIXELS_MAX, Recipe, color, encode};

const QUALITY: u8 = 85;
/// Tried in turn while a result is larger than its source.
const LOWER_QUALITIES: [u8; 3] = [75, 65, 55];
/// Below this size, saving bytes is worth no loss of quality.
const SMALL_BYTES: usize = 4 << 10;
/// The vendor's limit.
const SIDE_MAX: u32 = 50_000;
/// The limit of the format.
const WEBP_SIDE_MAX: u32 = 16_383;

impl Recipe {
    /// Makes the result from the content of a file. Of an animation it takes the first frame.
    pub fn render(&self, source: &[u8]) -> Result<Picture, Error> {
        if let Some(message) = &self.invalid {
            return Err(Error(message.clone()));
        }
        let source_bytes = source.len();
        let source = Source::open(source)?;
        let own_format = match source.format {
            ImageFormat::Jpeg => Format::Jpeg,
            ImageFormat::WebP => Format::Webp,
            _ => Format::Png,
        };
        let format = self.format.unwrap_or(own_format);
        let plan = Plan::new(source.size, source.orientation, &self.steps)?;
        for pass in plan.passes() {
            check_size(plan.size_of(pass), format)?;
        }
        let pixels = draw(&source, &plan, ResizeAlg::default())?;
        let may_grow = format != own_format
            || area(pixels.dimensions()) > area(source.size)
            || self.quality == Some(Quality::Exact(100));
        let bytes_max = if may_grow { usize::MAX } else { source_bytes.max(SMALL_BYTES) };
        let lossy = |encode: fn(&DynamicImage, u8) -> Result<Vec<u8>, Error>| {
            let Some(quality) = self.quality else {
                let lower = LOWER_QUALITIES.iter().map(|lower| encode(&pixels, *lower));
                return first_within(bytes_max, encode(&pixels, QUALITY)?, lower);
            };
            let own = source.jpeg.as_ref().and_then(|jpeg| jpeg.quality);
            encode(&pixels, quality.given(own.unwrap_or(QUALITY)))
        };
        let (media_type, bytes) = match format {
            Format::Jpeg => ("image/jpeg", lossy(encode::jpeg)?),
            Format::Webp => ("image/webp", lossy(encode::webp)?),
            Format::Png => ("image/png", png_within(bytes_max, pixels, &source, &plan)?),
        };
        Ok(Picture { media_type, bytes })
    }
}

fn check_size((width, height): Size, format: Format) -> Result<(), Error> {
    let side_max = if format == Format::Webp { WEBP_SIDE_MAX } else { SIDE_MAX };
    if area((width, height)) <= RESULT_PIXELS_MAX && width.max(height) <= side_max {
        return Ok(());
    }
    Err(Error(format!(
        "the result would have {width}x{height} pixels; the limit is {RESULT_PIXELS_MAX}, and {side_max} a side in this format; add a smaller `thumbnail` step"
    )))
}

fn draw(source: &Source<'_>, plan: &Plan, algorithm: ResizeAlg) -> Result<DynamicImage, Error> {
    let mut passes = plan.passes();
    let mut raster = source.decode(&mut passes[0])?;
    for pass in passes {
        raster = raster.apply(pass, algorithm)?;
    }
    let mut pixels = color::to_srgb(raster, source.profile.as_deref())?;
    pixels.apply_orientation(plan.orientation());
    Ok(pixels)
}

/// The first encoding that has at most `bytes_max`, or else the smallest.
fn first_within(
    bytes_max: usize,
    mut best: Vec<u8>,
    mut others: impl Iterator<Item = Result<Vec<u8>, Error>>,
) -> Result<Vec<u8>, Error> {
    while best.len() > bytes_max
        && let Some(other) = others.next()
    {
        best = std::cmp::min_by_key(best, other?, Vec::len);
    }
    Ok(best)
}

/// Scaling blends neighboring pixels into new colors, which compress badly. A picture that was not scaled loses nothing.
fn png_within(bytes_max: usize, pixels: DynamicImage, source: &Source<'_>, plan: &Plan) -> Result<Vec<u8>, Error> {
    let exact = encode::png(&pixels, None)?;
    if !plan.passes()[0].iter().any(|span| span.shrinks()) {
        return Ok(exact);
    }
    let reduced = [256, 64].into_iter().map(move |colors| encode::png(&pixels, Some(colors)));
    let unblended = std::iter::once_with(|| encode::png(&draw(source, plan, ResizeAlg::Nearest)?, None));
    match source.has_few_colors() {
        true => first_within(bytes_max, exact, reduced.chain(unblended)),
        false => first_within(bytes_max, exact, reduced.take(1)),
    }
}

#[cfg(test)]
mod tests;
