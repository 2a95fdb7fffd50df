//! Represents a picture by at most 256 colors, for small PNG files.

use std::collections::HashMap;

use color_quant::NeuQuant;
use image::DynamicImage;

/// The quantizer learns from about this many pixels, and from at least one in 30.
const SAMPLES: usize = 200_000;
/// A longer run of equal pixels is part of a plain area.
const PLAIN_RUN_PIXELS: usize = 8;

pub(crate) struct Indexed {
    /// RGBA.
    pub(crate) colors: Vec<[u8; 4]>,
    /// One for each pixel.
    pub(crate) indexes: Vec<u8>,
}

/// Each run of equal pixels, as its color and its length.
fn runs(pixels: &DynamicImage) -> impl Iterator<Item = ([u8; 4], usize)> {
    let channels = pixels.color().channel_count().into();
    let mut pixels = pixels.as_bytes().chunks_exact(channels).peekable();
    std::iter::from_fn(move || {
        let pixel = pixels.next()?;
        let more = std::iter::from_fn(|| pixels.next_if_eq(&pixel)).count();
        let alpha = pixel.get(3).copied().unwrap_or(u8::MAX);
        Some(([pixel[0], pixel[1], pixel[2], alpha], 1 + more))
    })
}

impl Indexed {
    /// `None` if the picture has more than 256 colors.
    pub(crate) fn exact(pixels: &DynamicImage) -> Option<Self> {
        let (mut colors, mut indexes, mut known) = (Vec::new(), Vec::new(), HashMap::new());
        for (color, length) in runs(pixels) {
            let index = *known.entry(color).or_insert_with(|| {
                colors.push(color);
                colors.len() - 1
            });
            indexes.resize(indexes.len() + length, u8::try_from(index).ok()?);
        }
        Some(Self { colors, indexes })
    }

    /// The closest picture with `count` colors, from 64 to 256.
    pub(crate) fn approximate(pixels: &DynamicImage, count: usize) -> Self {
        // One sample of each run, so that a plain background does not displace the colors of small details.
        let samples: Vec<_> = runs(pixels).map(|(color, _)| color).collect();
        let interval = (samples.len() / SAMPLES).clamp(1, 30);
        let samples = samples.repeat(SAMPLES.div_ceil(4 * samples.len()));
        let quantizer = NeuQuant::new(interval as i32, count, samples.as_flattened());
        let mut colors: Vec<_> = (0..count).filter_map(|index| quantizer.lookup(index)).collect();
        // The longest run of an entry gives it its exact color, so that white stays white and a transparent area invisible.
        let mut longest = vec![PLAIN_RUN_PIXELS; count];
        let mut indexes = Vec::new();
        for (color, length) in runs(pixels) {
            let index = quantizer.index_of(&color);
            if length > longest[index] {
                (colors[index], longest[index]) = (color, length);
            }
            indexes.resize(indexes.len() + length, index as u8);
        }
        Self { colors, indexes }
    }

    /// The indexes with `bits` bits each, in rows that start at a byte.
    pub(crate) fn packed(&self, width: u32, bits: usize) -> Vec<u8> {
        let byte = |group: &[u8]| {
            let placed = group.iter().zip(1_usize..).map(|(index, place)| index << (8 - bits * place));
            placed.sum::<u8>()
        };
        let rows = self.indexes.chunks(width as usize);
        rows.flat_map(|row| row.chunks(8 / bits).map(byte)).collect()
    }
}
