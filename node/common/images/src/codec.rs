//! Decodes and encodes pictures. A result keeps only the color profile of its source, and so not the place where it was taken.

use std::io::Cursor;

use image::codecs::jpeg::JpegEncoder;
use image::codecs::png::PngEncoder;
use image::metadata::Orientation;
use image::{DynamicImage, ImageDecoder, ImageEncoder, ImageFormat, ImageReader, Limits, RgbImage};
use zune_core::bytestream::ZCursor;
use zune_core::colorspace::ColorSpace;
use zune_core::options::DecoderOptions;
use zune_jpeg::{JpegDecoder, JpegScale};

use crate::geometry::Size;
use crate::recipe::Format;
use crate::{Error, PIXELS_MAX, Picture};

/// Enough for [`PIXELS_MAX`] with four channels of eight bits.
const DECODED_BYTES_MAX: u64 = 256 << 20;
/// A larger profile would be most of a thumbnail.
const PROFILE_BYTES_MAX: usize = 16 << 10;

/// An upright picture with three or four channels of eight bits.
pub(crate) struct Decoded {
    /// It may be smaller than `size`.
    pub(crate) pixels: DynamicImage,
    pub(crate) size: Size,
    pub(crate) format: Format,
    pub(crate) profile: Option<Vec<u8>>,
}

fn damaged(error: impl std::fmt::Display) -> Error {
    Error(format!(
        "cannot decode the picture: {:.200}",
        error.to_string()
    ))
}

fn upright((width, height): Size, orientation: Orientation) -> Size {
    use Orientation::{Rotate90, Rotate90FlipH, Rotate270, Rotate270FlipH};
    match orientation {
        Rotate90 | Rotate270 | Rotate90FlipH | Rotate270FlipH => (height, width),
        _ => (width, height),
    }
}

/// `needed` gives the least size that the first step needs of a picture with a given size.
pub(crate) fn decode(bytes: &[u8], needed: impl Fn(Size) -> Size) -> Result<Decoded, Error> {
    let source = image::guess_format(bytes)
        .ok()
        .filter(ImageFormat::reading_enabled);
    let source = source.ok_or_else(|| {
        Error(
            "the file is not a JPEG, PNG, WebP or GIF picture; remove the image steps from its URL"
                .to_owned(),
        )
    })?;
    let mut reader = ImageReader::with_format(Cursor::new(bytes), source);
    let mut limits = Limits::default();
    limits.max_alloc = Some(DECODED_BYTES_MAX);
    reader.limits(limits);
    let mut decoder = reader.into_decoder().map_err(damaged)?;
    let (width, height) = decoder.dimensions();
    if u64::from(width) * u64::from(height) > PIXELS_MAX
        || decoder.total_bytes() > DECODED_BYTES_MAX
    {
        return Err(Error(format!(
            "the picture has {width}x{height} pixels; the limit is {PIXELS_MAX} pixels and {} MiB; upload a smaller one",
            DECODED_BYTES_MAX >> 20
        )));
    }
    let orientation = decoder.orientation().unwrap_or(Orientation::NoTransforms);
    let is_usable = |profile: &Vec<u8>| {
        profile.len() <= PROFILE_BYTES_MAX && profile.get(16..20) == Some(b"RGB ")
    };
    let profile = decoder.icc_profile().ok().flatten().filter(is_usable);
    let size = upright((width, height), orientation);
    let reduced = (source == ImageFormat::Jpeg)
        .then(|| reduced_jpeg(bytes, (width, height), upright(needed(size), orientation)));
    let pixels = match reduced.flatten() {
        Some(pixels) => pixels.into(),
        None => DynamicImage::from_decoder(decoder).map_err(damaged)?,
    };
    let mut pixels: DynamicImage = match pixels.color().has_alpha() {
        true => pixels.into_rgba8().into(),
        false => pixels.into_rgb8().into(),
    };
    pixels.apply_orientation(orientation);
    let format = match source {
        ImageFormat::Jpeg => Format::Jpeg,
        ImageFormat::WebP => Format::Webp,
        _ => Format::Png,
    };
    Ok(Decoded {
        pixels,
        size,
        format,
        profile,
    })
}

/// Decodes a JPEG at a fraction of its size, which skips most of the work. `None` if that is too small or not possible.
fn reduced_jpeg(bytes: &[u8], (width, height): Size, needed: Size) -> Option<RgbImage> {
    let scales = [
        (8, JpegScale::Eighth),
        (4, JpegScale::Quarter),
        (2, JpegScale::Half),
    ];
    let (_, scale) = scales
        .into_iter()
        .find(|(divisor, _)| width / divisor >= needed.0 && height / divisor >= needed.1)?;
    let options = DecoderOptions::default()
        .set_max_width(width as usize)
        .set_max_height(height as usize);
    let options = options
        .jpeg_set_out_colorspace(ColorSpace::RGB)
        .jpeg_set_scale(scale);
    let mut decoder = JpegDecoder::new_with_options(ZCursor::new(bytes), options);
    let pixels = decoder.decode().ok()?;
    let (width, height) = decoder.scaled_dimensions(scale)?;
    let is_rgb = pixels.len() == 3 * width * height;
    RgbImage::from_raw(width as u32, height as u32, pixels).filter(|_| is_rgb)
}

pub(crate) fn encode(
    pixels: DynamicImage,
    (format, quality): (Format, u8),
    profile: Option<Vec<u8>>,
) -> Result<Picture, Error> {
    let mut bytes = Vec::new();
    let (media_type, written) = match format {
        Format::Jpeg => (
            "image/jpeg",
            write(
                JpegEncoder::new_with_quality(&mut bytes, quality),
                &on_white(pixels),
                profile,
            ),
        ),
        Format::Png => (
            "image/png",
            write(PngEncoder::new(&mut bytes), &pixels, profile),
        ),
        Format::Webp => {
            let encoder = if pixels.color().has_alpha() {
                webp::Encoder::from_rgba
            } else {
                webp::Encoder::from_rgb
            };
            let encoded = encoder(pixels.as_bytes(), pixels.width(), pixels.height())
                .encode_simple(false, quality.into());
            (
                "image/webp",
                encoded
                    .map(|encoded| bytes = encoded.to_vec())
                    .map_err(|error| format!("{error:?}")),
            )
        }
    };
    written.map_err(|why| {
        Error(format!(
            "cannot encode the result as {media_type}: {why}; ask for a smaller size"
        ))
    })?;
    Ok(Picture { media_type, bytes })
}

fn write(
    mut encoder: impl ImageEncoder,
    pixels: &DynamicImage,
    profile: Option<Vec<u8>>,
) -> Result<(), String> {
    profile
        .map(|profile| encoder.set_icc_profile(profile))
        .transpose()
        .map_err(|error| error.to_string())?;
    let written = encoder.write_image(
        pixels.as_bytes(),
        pixels.width(),
        pixels.height(),
        pixels.color().into(),
    );
    written.map_err(|error| error.to_string())
}

/// JPEG has no transparency.
fn on_white(pixels: DynamicImage) -> DynamicImage {
    let DynamicImage::ImageRgba8(pixels) = pixels else {
        return pixels;
    };
    let opaque = RgbImage::from_fn(pixels.width(), pixels.height(), |x, y| {
        let [red, green, blue, alpha] = pixels.get_pixel(x, y).0.map(u32::from);
        [red, green, blue]
            .map(|value| ((value * alpha + 255 * (255 - alpha)) / 255) as u8)
            .into()
    });
    opaque.into()
}
