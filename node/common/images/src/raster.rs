//! Decoded pixels, and how they are cropped and scaled.

use fast_image_resize::images::{TypedImage, TypedImageRef};
use fast_image_resize::pixels::{U8x3, U8x4};
use fast_image_resize::{PixelTrait, ResizeAlg, ResizeOptions, Resizer};

use crate::geometry::{Size, area};
use crate::plan::{Pass, Span};
use crate::{Error, PIXELS_MAX};

/// Positions are rounded to this fraction of a pixel, so that their sums are exact and stay within the picture.
const PRECISION: f64 = 1.0 / 1024.0;

/// The channels of a pixel, of eight bits each.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Channels {
    Rgb,
    Rgba,
    /// As JPEG files store it: 255 is no ink.
    InvertedCmyk,
}

impl Channels {
    pub(crate) fn count(self) -> usize {
        if self == Self::Rgb { 3 } else { 4 }
    }
}

pub(crate) struct Raster {
    pub(crate) bytes: Vec<u8>,
    pub(crate) size: Size,
    pub(crate) channels: Channels,
}

impl Raster {
    pub(crate) fn apply(mut self, [x, y]: Pass, algorithm: ResizeAlg) -> Result<Self, Error> {
        let (columns, rows) = (x.bounds(self.size.0), y.bounds(self.size.1));
        self.crop(columns, rows);
        let size = (x.pixels, y.pixels);
        let ((left, width), (top, height)) = (within(x, columns), within(y, rows));
        if size == self.size && (width, height) == (size.0.into(), size.1.into()) {
            return Ok(self);
        }
        let options = ResizeOptions::new()
            .resize_alg(algorithm)
            .use_alpha(self.channels == Channels::Rgba)
            .crop(left, top, width, height);
        let bytes = match self.channels {
            // The height is scaled first, into a buffer of this size.
            _ if area((self.size.0, size.1)) > PIXELS_MAX => None,
            Channels::Rgb => self.resized::<U8x3>(size, &options),
            Channels::Rgba | Channels::InvertedCmyk => self.resized::<U8x4>(size, &options),
        };
        let bytes = bytes.ok_or_else(|| {
            Error(format!("cannot scale the picture to {}x{} pixels; keep its proportions", size.0, size.1))
        })?;
        Ok(Self { bytes, size, channels: self.channels })
    }

    fn crop(&mut self, (left, width): (u32, u32), (top, height): (u32, u32)) {
        if (width, height) == self.size {
            return;
        }
        let bytes = |pixels: u32| pixels as usize * self.channels.count();
        let (stride, skipped, kept) = (bytes(self.size.0), bytes(left), bytes(width));
        for row in 0..height as usize {
            let from = (top as usize + row) * stride + skipped;
            self.bytes.copy_within(from..from + kept, row * kept);
        }
        self.bytes.truncate(height as usize * kept);
        self.size = (width, height);
    }

    fn resized<P: PixelTrait>(&self, size: Size, options: &ResizeOptions) -> Option<Vec<u8>> {
        let source = TypedImageRef::<P>::from_buffer(self.size.0, self.size.1, &self.bytes).ok()?;
        let mut bytes = vec![0; area(size) as usize * P::size()];
        let mut target = TypedImage::<P>::from_buffer(size.0, size.1, &mut bytes).ok()?;
        Resizer::new().resize_typed(&source, &mut target, options).ok()?;
        Some(bytes)
    }
}

/// The start and length of `span` relative to its bounds.
fn within(span: Span, (first, count): (u32, u32)) -> (f64, f64) {
    let rounded = |position: f64| (position / PRECISION).round() * PRECISION;
    let count = f64::from(count);
    let start = rounded(span.start - f64::from(first)).min(count - PRECISION);
    (start, rounded(span.length).clamp(PRECISION, count - start))
}
