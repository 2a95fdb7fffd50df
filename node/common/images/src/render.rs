//! Applies a recipe to a picture.

use fast_image_resize::images::{TypedImage, TypedImageRef};
use fast_image_resize::pixels::{U8x3, U8x4};
use fast_image_resize::{PixelTrait, Resizer};
use image::{DynamicImage, RgbImage, RgbaImage};

use crate::codec::{Decoded, decode, encode};
use crate::geometry::Size;
use crate::recipe::Step;
use crate::{Error, Picture, RESULT_PIXELS_MAX, Recipe};

fn check_size((width, height): Size) -> Result<(), Error> {
    // A long side also costs memory in the other direction, while only one direction is scaled.
    if u64::from(width) * u64::from(height) <= RESULT_PIXELS_MAX && width.max(height) < 1 << 14 {
        return Ok(());
    }
    Err(Error(format!(
        "the result would have {width}x{height} pixels; the limit is {RESULT_PIXELS_MAX}, and 16383 a side; add a smaller `thumbnail` step"
    )))
}

fn resized<P: PixelTrait>(source: &DynamicImage, (width, height): Size) -> Option<Vec<u8>> {
    let source =
        TypedImageRef::<P>::from_buffer(source.width(), source.height(), source.as_bytes()).ok()?;
    let mut bytes = vec![0; width as usize * height as usize * P::size()];
    let mut target = TypedImage::<P>::from_buffer(width, height, &mut bytes).ok()?;
    Resizer::new()
        .resize_typed(&source, &mut target, None)
        .ok()?;
    Some(bytes)
}

fn scaled(pixels: &DynamicImage, size: Size) -> Result<DynamicImage, Error> {
    check_size(size)?;
    // The two directions are scaled one after the other, in either order.
    let between = (u64::from(size.0) * u64::from(pixels.height()))
        .max(u64::from(size.1) * u64::from(pixels.width()));
    let scaled = match pixels.color().has_alpha() {
        _ if between > crate::PIXELS_MAX => None,
        true => resized::<U8x4>(pixels, size)
            .and_then(|bytes| RgbaImage::from_raw(size.0, size.1, bytes))
            .map(Into::into),
        false => resized::<U8x3>(pixels, size)
            .and_then(|bytes| RgbImage::from_raw(size.0, size.1, bytes))
            .map(Into::into),
    };
    scaled.ok_or_else(|| {
        Error(format!(
            "cannot scale the picture to {}x{} pixels; keep its proportions",
            size.0, size.1
        ))
    })
}

impl Recipe {
    /// Makes the result from the content of a file. Of an animation it takes the first frame.
    pub fn render(&self, source: &[u8]) -> Result<Picture, Error> {
        let needed = |size| match self.steps.first() {
            Some(Step::Scale(scale)) => scale.apply(size),
            _ => size,
        };
        let Decoded {
            mut pixels,
            mut size,
            format,
            profile,
        } = decode(source, needed)?;
        for step in &self.steps {
            pixels = match *step {
                Step::Scale(scale) => scaled(&pixels, scale.apply(size))?,
                Step::Crop(width, height, (across, down)) => {
                    let (width, height) = (
                        width.unwrap_or(size.0).min(size.0),
                        height.unwrap_or(size.1).min(size.1),
                    );
                    pixels.crop_imm(
                        (size.0 - width) * across / 2,
                        (size.1 - height) * down / 2,
                        width,
                        height,
                    )
                }
                Step::Rotate(1) => pixels.rotate90(),
                Step::Rotate(2) => pixels.rotate180(),
                Step::Rotate(3) => pixels.rotate270(),
                Step::Rotate(_) => pixels,
            };
            size = (pixels.width(), pixels.height());
        }
        check_size(size)?;
        encode(
            pixels,
            (self.format.unwrap_or(format), self.quality),
            profile,
        )
    }
}

#[cfg(test)]
mod tests {
    use std::io::Cursor;

    use image::{GenericImageView as _, ImageFormat};

    use super::*;

    fn file(picture: impl Into<DynamicImage>, format: ImageFormat) -> Vec<u8> {
        let mut bytes = Cursor::new(Vec::new());
        picture.into().write_to(&mut bytes, format).unwrap();
        bytes.into_inner()
    }

    fn render(query: &str, source: &[u8]) -> Result<DynamicImage, Error> {
        let picture = Recipe::find([query].into_iter())?.unwrap().render(source)?;
        Ok(image::load_from_memory(&picture.bytes).unwrap())
    }

    #[test]
    fn steps_apply_in_order() {
        let halves = RgbImage::from_fn(160, 80, |x, _| {
            if x < 80 { [255, 0, 0] } else { [0, 0, 255] }.into()
        });
        for format in [
            ImageFormat::Jpeg,
            ImageFormat::Png,
            ImageFormat::WebP,
            ImageFormat::Gif,
        ] {
            let source = file(halves.clone(), format);
            let right = render("imageMogr2/thumbnail/20x/gravity/east/crop/5x50", &source).unwrap();
            assert_eq!(right.dimensions(), (5, 10));
            assert!(
                matches!(right.get_pixel(3, 5).0, [0..40, 0..40, 215..=255, 255]),
                "{format:?}"
            );
            let turned = render("imageView2/0/w/40|imageMogr2/rotate/90", &source).unwrap();
            assert_eq!(turned.dimensions(), (20, 40));
            assert!(
                matches!(turned.get_pixel(10, 3).0, [215..=255, 0..40, 0..40, 255]),
                "{format:?}"
            );
        }
    }

    #[test]
    fn transparency_is_kept_or_becomes_white() {
        let source = file(RgbaImage::new(8, 8), ImageFormat::Png);
        for (format, expected) in [("png", 0), ("webp", 0), ("jpg", 255)] {
            let pixel = render(&format!("imageView2/2/w/4/format/{format}"), &source)
                .unwrap()
                .get_pixel(1, 1);
            assert_eq!(pixel[3], expected, "{format}");
            assert!(expected == 0 || pixel[0] > 250);
        }
    }

    #[test]
    fn sizes_are_refused_before_pixels_are_read_and_damage_is_an_error() {
        let source = file(RgbImage::new(8, 8), ImageFormat::Jpeg);
        let mut huge = source.clone();
        let frame = huge
            .windows(2)
            .position(|marker| marker == [0xff, 0xc0])
            .unwrap();
        huge[frame + 5..frame + 9].copy_from_slice(&[0x27, 0x10, 0x27, 0x10]);
        for (query, source, why) in [
            ("imageMogr2/thumbnail/4x", &huge[..], "10000x10000"),
            ("imageMogr2/thumbnail/5000x", &source, "5000x5000"),
            ("imageMogr2/thumbnail/4x", &source[..20], "cannot decode"),
            ("imageMogr2/thumbnail/4x", b"<svg/>", "not a JPEG"),
        ] {
            assert!(render(query, source).unwrap_err().0.contains(why), "{why}");
        }
    }
}
