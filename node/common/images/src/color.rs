//! Converts pixels to sRGB, which viewers assume for a picture without a color profile.
//!
//! A profile that is damaged, or is for other channels than the picture has, is ignored, as it is by browsers.

use std::sync::Arc;

use image::{DynamicImage, RgbImage, RgbaImage};
use moxcms::{ColorProfile, DataColorSpace, Layout, TransferCharacteristics, Transform8BitExecutor, TransformOptions};

use crate::Error;
use crate::raster::{Channels, Raster};
use crate::source::damaged;

/// A profile whose darkest color is lighter than middle gray is not stretched further.
const BLACK_POINT_MAX: f64 = 0.18;

/// The result has three or four channels of eight bits.
pub(crate) fn to_srgb(raster: Raster, profile: Option<&[u8]>) -> Result<DynamicImage, Error> {
    let Raster { mut bytes, size: (width, height), channels } = raster;
    let profile = profile.and_then(|bytes| ColorProfile::new_from_slice(bytes).ok());
    let transform = |space, from, to| -> Option<Arc<Transform8BitExecutor>> {
        let profile = profile.as_ref().filter(|own| own.color_space == space)?;
        let (srgb, options) = (ColorProfile::new_srgb(), TransformOptions::default());
        profile.create_transform_8bit(from, &srgb, to, options).ok()
    };
    let layout = match channels {
        Channels::Rgb => Layout::Rgb,
        Channels::Rgba | Channels::InvertedCmyk => Layout::Rgba,
    };
    if channels == Channels::InvertedCmyk {
        bytes = from_cmyk(bytes, transform(DataColorSpace::Cmyk, layout, Layout::Rgb).as_deref())?;
    } else if let Some(transform) = transform(DataColorSpace::Rgb, layout, layout) {
        let mut converted = vec![0; width as usize * channels.count()];
        for row in bytes.chunks_exact_mut(converted.len()) {
            transform.transform(row, &mut converted).map_err(damaged)?;
            row.copy_from_slice(&converted);
        }
    } else if let Some(transform) = transform(DataColorSpace::Gray, Layout::Gray, Layout::Rgb)
        && is_gray(&bytes, channels.count())
    {
        let (shades, mut colors) = (Vec::from_iter(0..=u8::MAX), [[0; 3]; 256]);
        transform.transform(&shades, colors.as_flattened_mut()).map_err(damaged)?;
        for pixel in bytes.chunks_exact_mut(channels.count()) {
            let color = colors[usize::from(pixel[0])];
            pixel[..3].copy_from_slice(&color);
        }
    }
    let pixels = match channels {
        Channels::Rgba => RgbaImage::from_raw(width, height, bytes).map(Into::into),
        _ => RgbImage::from_raw(width, height, bytes).map(Into::into),
    };
    pixels.ok_or_else(|| damaged("its pixels do not match its header"))
}

pub(crate) fn is_gray(bytes: &[u8], channels: usize) -> bool {
    bytes.chunks_exact(channels).all(|pixel| pixel[0] == pixel[1] && pixel[1] == pixel[2])
}

fn from_cmyk(mut inks: Vec<u8>, transform: Option<&Transform8BitExecutor>) -> Result<Vec<u8>, Error> {
    let Some(transform) = transform else {
        let mixed = |pixel: &[u8; 4]| [0, 1, 2].map(|ink| (u16::from(pixel[ink]) * u16::from(pixel[3]) / 255) as u8);
        return Ok(inks.as_chunks::<4>().0.iter().flat_map(mixed).collect());
    };
    for ink in &mut inks {
        *ink = !*ink;
    }
    let mut colors = vec![0; inks.len() / 4 * 3];
    transform.transform(&inks, &mut colors).map_err(damaged)?;
    let mut darkest = [0; 3];
    transform.transform(&[u8::MAX; 4], &mut darkest).map_err(damaged)?;
    let tables = darkest.map(black_point_table);
    for (value, table) in colors.iter_mut().zip(tables.iter().cycle()) {
        *value = table[usize::from(*value)];
    }
    Ok(colors)
}

/// Black point compensation, which moxcms lacks: full ink becomes the black of a screen instead of dark gray.
fn black_point_table(darkest: u8) -> [u8; 256] {
    let curve = TransferCharacteristics::Srgb;
    let linear = |value: u8| curve.linearize(f64::from(value) / 255.0);
    let black = linear(darkest).min(BLACK_POINT_MAX);
    std::array::from_fn(|value| {
        let stretched = (linear(value as u8) - black).max(0.0) / (1.0 - black);
        (255.0 * curve.gamma(stretched)).round() as u8
    })
}
