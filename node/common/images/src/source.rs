//! Recognizes a picture, reads its header, and decodes it.

use std::io::Cursor;

use image::metadata::Orientation;
use image::{DynamicImage, ImageDecoder, ImageFormat, ImageReader, Limits};

use crate::geometry::{Size, area};
use crate::jpeg::Jpeg;
use crate::plan::Pass;
use crate::raster::{Channels, Raster};
use crate::{Error, PIXELS_MAX};

/// Enough for [`PIXELS_MAX`] with four channels of eight bits.
const DECODED_BYTES_MAX: u64 = 256 << 20;
/// Scaling needs about 60 bytes for each pixel of a side. libpng has the same limit.
const SIDE_MAX: u32 = 1_000_000;

pub(crate) struct Source<'a> {
    bytes: &'a [u8],
    pub(crate) format: ImageFormat,
    /// As stored, before `orientation` is applied. Neither side is zero.
    pub(crate) size: Size,
    pub(crate) orientation: Orientation,
    pub(crate) profile: Option<Vec<u8>>,
    pub(crate) jpeg: Option<Jpeg<'a>>,
}

pub(crate) fn damaged(error: impl std::fmt::Display) -> Error {
    Error(format!("cannot decode the picture: {:.200}", error.to_string()))
}

impl<'a> Source<'a> {
    /// Reads only the header.
    pub(crate) fn open(bytes: &'a [u8]) -> Result<Self, Error> {
        let format = image::guess_format(bytes).ok().filter(ImageFormat::reading_enabled);
        let format = format.ok_or_else(|| unsupported(bytes))?;
        let (size, orientation, profile, jpeg) = if format == ImageFormat::Jpeg {
            let jpeg = Jpeg::open(bytes)?;
            (jpeg.size, jpeg.orientation(), jpeg.profile(), Some(jpeg))
        } else {
            let mut decoder = decoder(bytes, format)?;
            let profile = decoder.icc_profile().ok().flatten();
            (decoder.dimensions(), decoder.orientation().ok(), profile, None)
        };
        if area(size) == 0 {
            return Err(damaged("its header gives no size"));
        }
        let orientation = orientation.unwrap_or(Orientation::NoTransforms);
        Ok(Self { bytes, format, size, orientation, profile, jpeg })
    }

    /// Whether the file has a palette, or at most 16 shades of gray.
    pub(crate) fn has_few_colors(&self) -> bool {
        match self.format {
            // The bit depth and the color type in the header.
            ImageFormat::Png => matches!(self.bytes.get(24..26), Some([_, 3] | [..8, _])),
            other => other == ImageFormat::Gif,
        }
    }

    /// Decodes at least what `pass` needs, and makes `pass` relative to that.
    pub(crate) fn decode(&self, pass: &mut Pass) -> Result<Raster, Error> {
        if let Some(jpeg) = &self.jpeg {
            return jpeg.decode(pass);
        }
        let pixels = DynamicImage::from_decoder(decoder(self.bytes, self.format)?).map_err(damaged)?;
        let (bytes, channels) = match pixels.color().has_alpha() {
            true => (pixels.into_rgba8().into_raw(), Channels::Rgba),
            false => (pixels.into_rgb8().into_raw(), Channels::Rgb),
        };
        Ok(Raster { bytes, size: self.size, channels })
    }
}

fn decoder(bytes: &[u8], format: ImageFormat) -> Result<impl ImageDecoder, Error> {
    let mut reader = ImageReader::with_format(Cursor::new(bytes), format);
    let mut limits = Limits::default();
    limits.max_alloc = Some(DECODED_BYTES_MAX);
    reader.limits(limits);
    let decoder = reader.into_decoder().map_err(damaged)?;
    let (width, height) = decoder.dimensions();
    if area((width, height)) > PIXELS_MAX || width.max(height) > SIDE_MAX || decoder.total_bytes() > DECODED_BYTES_MAX {
        return Err(Error(format!(
            "the picture has {width}x{height} pixels; the limit for PNG, WebP and GIF is {PIXELS_MAX} pixels, {SIDE_MAX} a side and {} MiB when decoded; upload a smaller one, or a JPEG",
            DECODED_BYTES_MAX >> 20
        )));
    }
    Ok(decoder)
}

/// Whether the file starts with an `ftyp` box that lists one of the brands.
fn has_brand(bytes: &[u8], wanted: &[&[u8]]) -> bool {
    let mut words = bytes.chunks(4).skip(1).take(10);
    words.next() == Some(b"ftyp") && words.any(|brand| wanted.contains(&brand))
}

fn is_avif(bytes: &[u8]) -> bool {
    has_brand(bytes, &[b"avif", b"avis"])
}

/// Whether the file is a HEIC picture, as phones take them. It cannot be decoded.
pub fn is_heic(bytes: &[u8]) -> bool {
    has_brand(bytes, &[b"heic", b"heix", b"mif1", b"msf1"]) && !is_avif(bytes)
}

fn unsupported(bytes: &[u8]) -> Error {
    let name = match image::guess_format(bytes) {
        _ if is_avif(bytes) => "AVIF",
        _ if is_heic(bytes) => "HEIC",
        Ok(ImageFormat::Bmp) => "BMP",
        Ok(ImageFormat::Tiff) => "TIFF",
        _ => {
            return Error(
                "the file is not a JPEG, PNG, WebP or GIF picture; remove the image steps from its URL".to_owned(),
            );
        }
    };
    Error(format!("{name} pictures are not supported; upload the picture as a JPEG, PNG, WebP or GIF file"))
}
