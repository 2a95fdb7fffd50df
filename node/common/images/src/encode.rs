//! Encodes sRGB pixels. A result has no metadata, and so not the place where it was taken.

use std::borrow::Cow;

use image::codecs::jpeg::JpegEncoder;
use image::{DynamicImage, ExtendedColorType};
use png::{BitDepth, ColorType, DeflateCompression, Filter};

use crate::Error;
use crate::color::is_gray;
use crate::palette::Indexed;

/// More data is compressed with less effort, because it would occupy the thread for seconds.
const THOROUGH_BYTES_MAX: usize = 16 << 20;

fn failed(format: &str, why: impl std::fmt::Display) -> Error {
    Error(format!("cannot encode the result as {format}: {why}; ask for a smaller size"))
}

/// Transparent areas become white.
pub(crate) fn jpeg(pixels: &DynamicImage, quality: u8) -> Result<Vec<u8>, Error> {
    let on_white = |pixel: &[u8; 4]| {
        let alpha = u32::from(pixel[3]);
        [0, 1, 2].map(|at| ((u32::from(pixel[at]) * alpha + 255 * (255 - alpha)) / 255) as u8)
    };
    let opaque: Cow<'_, [u8]> = match pixels.color().has_alpha() {
        true => pixels.as_bytes().as_chunks::<4>().0.iter().flat_map(on_white).collect(),
        false => pixels.as_bytes().into(),
    };
    let mut bytes = Vec::new();
    JpegEncoder::new_with_quality(&mut bytes, quality)
        .encode(&opaque, pixels.width(), pixels.height(), ExtendedColorType::Rgb8)
        .map_err(|error| failed("JPEG", error))?;
    Ok(bytes)
}

pub(crate) fn webp(pixels: &DynamicImage, quality: u8) -> Result<Vec<u8>, Error> {
    let encoder = match pixels.color().has_alpha() {
        true => webp::Encoder::from_rgba,
        false => webp::Encoder::from_rgb,
    };
    encoder(pixels.as_bytes(), pixels.width(), pixels.height())
        .encode_simple(false, quality.into())
        .map(|encoded| encoded.to_vec())
        .map_err(|error| failed("WebP", format!("{error:?}")))
}

/// Without loss, unless the number of `colors` is limited.
pub(crate) fn png(pixels: &DynamicImage, colors: Option<usize>) -> Result<Vec<u8>, Error> {
    let has_alpha = pixels.color().has_alpha();
    let is_gray = !has_alpha && is_gray(pixels.as_bytes(), 3);
    let indexed = match colors {
        Some(count) => Some(Indexed::approximate(pixels, count)),
        None => Indexed::exact(pixels).filter(|exact| !is_gray || exact.colors.len() <= 16),
    };
    let mut bytes = Vec::new();
    let mut encoder = png::Encoder::new(&mut bytes, pixels.width(), pixels.height());
    let (color, data): (_, Cow<'_, [u8]>) = match indexed {
        Some(indexed) => {
            let depth = match indexed.colors.len() {
                ..=2 => BitDepth::One,
                3..=4 => BitDepth::Two,
                5..=16 => BitDepth::Four,
                _ => BitDepth::Eight,
            };
            let colors = || indexed.colors.iter();
            encoder.set_depth(depth);
            encoder.set_filter(Filter::NoFilter);
            encoder.set_palette(Vec::from_iter(colors().flat_map(|color| &color[..3]).copied()));
            if has_alpha {
                encoder.set_trns(Vec::from_iter(colors().map(|color| color[3])));
            }
            (ColorType::Indexed, indexed.packed(pixels.width(), depth as usize).into())
        }
        None if is_gray => (ColorType::Grayscale, pixels.as_bytes().iter().step_by(3).copied().collect()),
        None if has_alpha => (ColorType::Rgba, pixels.as_bytes().into()),
        None => (ColorType::Rgb, pixels.as_bytes().into()),
    };
    encoder.set_color(color);
    let level = if data.len() <= THOROUGH_BYTES_MAX { 6 } else { 2 };
    encoder.set_deflate_compression(DeflateCompression::Level(level));
    let written = encoder.write_header().and_then(|mut writer| {
        writer.write_image_data(&data)?;
        writer.finish()
    });
    written.map_err(|error| failed("PNG", error))?;
    Ok(bytes)
}
