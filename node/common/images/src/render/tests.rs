//! Tests of the sizes, colors and limits of rendered thumbnails.

use std::assert_matches;
use std::io::Cursor;

use image::codecs::jpeg::JpegEncoder;
use image::codecs::png::PngEncoder;
use image::{GrayImage, ImageEncoder as _, RgbImage, RgbaImage};
use moxcms::ColorProfile;

use super::*;

fn file(picture: impl Into<DynamicImage>, format: ImageFormat) -> Vec<u8> {
    let mut bytes = Cursor::new(Vec::new());
    picture.into().write_to(&mut bytes, format).unwrap();
    bytes.into_inner()
}

fn encoded(query: &str, source: &[u8]) -> Result<Vec<u8>, Error> {
    Ok(Recipe::find([query].into_iter())?.unwrap().render(source)?.bytes)
}

fn render(query: &str, source: &[u8]) -> Result<DynamicImage, Error> {
    Ok(image::load_from_memory(&encoded(query, source)?).unwrap())
}

fn noise(x: u32, y: u32) -> u8 {
    ((x * 7919 + y * 104_729).wrapping_pow(3).wrapping_mul(2_654_435_761) >> 24) as u8
}

fn marker(jpeg: &[u8], kind: u8) -> usize {
    jpeg.windows(2).position(|two| two == [0xff, kind]).unwrap()
}

/// Changes the kind and the size of the frame in the header.
fn with_frame(jpeg: &[u8], kind: u8, (width, height): (u16, u16)) -> Vec<u8> {
    let (mut jpeg, frame) = (jpeg.to_vec(), marker(jpeg, 0xc0));
    jpeg[frame + 1] = kind;
    jpeg[frame + 5..frame + 9].copy_from_slice([height, width].map(u16::to_be_bytes).as_flattened());
    jpeg
}

/// A JPEG whose left half is dark. It repeats one encoded row of blocks between restart markers.
fn large_jpeg(width: u16, height: u16) -> Vec<u8> {
    let shade = |x, _| [if x < u32::from(width / 2) { 40 } else { 200 }].into();
    let strip = file(GrayImage::from_fn(width.into(), 8, shade), ImageFormat::Jpeg);
    let strip = with_frame(&strip, 0xc0, (width, height));
    let (header, scan) = strip[..strip.len() - 2].split_at(marker(&strip, 0xda));
    let mut jpeg = [header, &[0xff, 0xdd, 0, 4], &width.div_ceil(8).to_be_bytes(), scan].concat();
    for row in 0..height.div_ceil(8) - 1 {
        jpeg.extend([0xff, 0xd0 + (row % 8) as u8]);
        jpeg.extend(&scan[2 + usize::from(scan[3])..]);
    }
    jpeg.extend([0xff, 0xd9]);
    jpeg
}

#[track_caller]
fn assert_color(picture: &DynamicImage, (x, y): (u32, u32), expected: [u8; 3]) {
    let pixel = picture.get_pixel(x, y).0;
    assert!((0..3).all(|at| pixel[at].abs_diff(expected[at]) <= 3), "{pixel:?} is not {expected:?}");
}

#[test]
fn steps_apply_in_order() {
    let halves = RgbImage::from_fn(160, 80, |x, _| if x < 80 { [255, 0, 0] } else { [0, 0, 255] }.into());
    for format in [ImageFormat::Jpeg, ImageFormat::Png, ImageFormat::WebP, ImageFormat::Gif] {
        let source = file(halves.clone(), format);
        let right = render("imageMogr2/thumbnail/20x/gravity/east/crop/5x50", &source).unwrap();
        assert_eq!(right.dimensions(), (5, 10));
        assert_matches!(right.get_pixel(3, 5).0, [0..40, 0..40, 215..=255, 255], "{format:?}");
        let turned = render("imageView2/0/w/40|imageMogr2/rotate/90", &source).unwrap();
        assert_eq!(turned.dimensions(), (20, 40));
        assert_matches!(turned.get_pixel(10, 3).0, [215..=255, 0..40, 0..40, 255], "{format:?}");
    }
}

#[test]
fn transparency_is_kept_or_becomes_white() {
    let source = file(RgbaImage::new(8, 8), ImageFormat::Png);
    for (format, expected) in [("png", 0), ("webp", 0), ("jpg", 255)] {
        let pixel = render(&format!("imageView2/2/w/4/format/{format}"), &source).unwrap().get_pixel(1, 1);
        assert_eq!(pixel[3], expected, "{format}");
        assert!(expected == 0 || pixel[0] > 250);
    }
}

#[test]
fn sizes_are_refused_before_pixels_are_read_and_damage_is_an_error() {
    let source = file(RgbImage::new(8, 8), ImageFormat::Jpeg);
    let huge = with_frame(&source, 0xc0, (20000, 20000));
    let baseline = with_frame(&source, 0xc0, (16320, 12240));
    let progressive = with_frame(&source, 0xc2, (16320, 12240));
    let line = file(GrayImage::new(1_000_001, 1), ImageFormat::Png);
    for (query, source, why) in [
        ("imageMogr2/thumbnail/4x", &huge[..], "20000x20000"),
        ("imageMogr2/thumbnail/4x", &line, "1000000 a side"),
        ("imageMogr2/thumbnail/4x", &progressive, "progressive"),
        ("imageMogr2/cut/4x4", &progressive, "progressive"),
        ("imageMogr2/quality/70", &baseline, "result would have 16320x12240"),
        ("imageMogr2/thumbnail/16000x10!", &baseline, "320 MiB"),
        ("imageMogr2/thumbnail/1x17000!/format/webp", &source, "16383 a side"),
        ("imageMogr2/cut/4x4x8x0", &source, "outside the picture of 8x8"),
        ("imageMogr2/rotate/45/ignore-error/1", &source, "`45`"),
        ("imageMogr2/strip", b"\0\0\0\x18ftypheic\0\0\0\0mif1heic", "HEIC"),
        ("imageMogr2/strip", b"\0\0\0\x18ftypmif1\0\0\0\0mif1avif", "AVIF"),
        ("imageMogr2/thumbnail/5001x", &source, "5001x5001"),
        ("imageMogr2/thumbnail/4x", &source[..20], "cannot decode"),
        ("imageMogr2/thumbnail/4x", b"<svg/>", "not a JPEG"),
    ] {
        let Error(message) = render(query, source).unwrap_err();
        assert!(message.contains(why), "{why}: {message}");
    }
}

#[test]
fn a_jpeg_of_200_megapixels_is_decoded_at_an_eighth_or_in_part() {
    let jpeg = large_jpeg(16320, 12240);
    let source = Source::open(&jpeg).unwrap();
    for (query, decoded) in [("imageView2/2/w/40", (2040, 1530)), ("imageMogr2/cut/40x30x8140x10", (40, 30))] {
        let steps = Recipe::find([query].into_iter()).unwrap().unwrap().steps;
        let mut pass = Plan::new(source.size, source.orientation, &steps).unwrap().passes()[0];
        let raster = source.decode(&mut pass).unwrap();
        assert_eq!(raster.size, decoded);
        let result = color::to_srgb(raster.apply(pass, ResizeAlg::Nearest).unwrap(), None).unwrap();
        assert_eq!(result.dimensions(), (40, 30));
        assert_color(&result, (19, 29), [40; 3]);
        assert_color(&result, (20, 29), [200; 3]);
    }
}

#[test]
fn steps_give_their_sizes_in_one_pass_within_the_limits() {
    for (query, source, expected) in [
        ("imageView2/1/w/750/h/750", (1080, 26000), (750, 750)),
        ("imageView2/2/w/750/h/0", (1080, 26000), (750, 18056)),
        ("imageView2/1/w/0/h/200", (16382, 3628), (200, 200)),
        ("imageMogr2/quality/70", (5712, 4284), (5712, 4284)),
        ("imageView2/4/w/300/h/200", (1000, 500), (400, 200)),
        ("imageView2/4/w/300/h/100", (500, 1000), (150, 300)),
        ("imageView2/5/w/300/h/200", (1000, 500), (300, 200)),
        ("imageView2/5/w/300/h/200", (500, 1000), (200, 300)),
        ("imageView2/5/w/300", (500, 1000), (300, 300)),
        ("imageMogr2/cut/300x300x10x10", (500, 200), (300, 190)),
    ] {
        let steps = Recipe::find([query].into_iter()).unwrap().unwrap().steps;
        let plan = Plan::new(source, image::metadata::Orientation::NoTransforms, &steps).unwrap();
        let sizes = plan.passes().into_iter().map(|pass| plan.size_of(pass));
        assert_eq!(Vec::from_iter(sizes), [expected], "{query}");
        assert_eq!(check_size(expected, Format::Jpeg), Ok(()));
    }
}

#[test]
fn joined_steps_equal_separate_ones() {
    let picture = RgbImage::from_fn(40, 30, |x, y| [x as u8, y as u8, noise(x, y)].into());
    let source = file(picture, ImageFormat::Png);
    for steps in [
        &["rotate/90", "cut/20x25x3x5", "rotate/180", "cut/9x7x2x1/gravity/southeast"][..],
        &["thumbnail/4x", "thumbnail/40x"],
    ] {
        let steps = Vec::from_iter(steps.iter().map(|step| format!("imageMogr2/{step}")));
        let separate = steps.iter().fold(source.clone(), |file, step| encoded(step, &file).unwrap());
        assert_eq!(encoded(&steps.join("|"), &source).unwrap(), separate);
    }
}

#[test]
fn colors_are_converted_to_srgb_in_every_format() {
    let p3 = ColorProfile::new_display_p3().encode().unwrap();
    let linear = ColorProfile::new_gray_with_gamma(1.0).encode().unwrap();
    for (profile, stored, expected) in [
        (&p3[..], [200, 100, 50], [215, 93, 31]),
        (&p3[..100], [200, 100, 50], [200, 100, 50]),
        (&linear, [128; 3], [188; 3]),
        (&linear, [200, 100, 50], [200, 100, 50]),
    ] {
        let mut source = Vec::new();
        let mut encoder = PngEncoder::new(&mut source);
        encoder.set_icc_profile(profile.to_vec()).unwrap();
        RgbImage::from_pixel(16, 16, stored.into()).write_with_encoder(encoder).unwrap();
        for format in ["jpg", "png", "webp"] {
            let result = render(&format!("imageView2/2/w/8/format/{format}"), &source);
            assert_color(&result.unwrap(), (4, 4), expected);
        }
    }
}

#[test]
fn quality_follows_that_of_the_source() {
    let mut source = Vec::new();
    let picture = RgbImage::from_fn(128, 128, |x, y| [noise(x, y); 3].into());
    picture.write_with_encoder(JpegEncoder::new_with_quality(&mut source, 60)).unwrap();
    for (step, expected) in
        [("rquality/80", 48), ("lquality/50", 60), ("lquality/70", 70), ("quality/90", 90), ("thumbnail/32x", 85)]
    {
        let result = encoded(&format!("imageMogr2/{step}"), &source).unwrap();
        let quality = Source::open(&result).unwrap().jpeg.unwrap().quality;
        assert_eq!(quality, Some(expected), "{step}");
    }
    assert!(encoded("imageView2/2/w/120", &source).unwrap().len() <= source.len());
}

#[test]
fn a_thumbnail_of_a_palette_png_is_no_larger_and_keeps_plain_areas() {
    for colors in [2, 14, 250] {
        let picture = RgbaImage::from_fn(301, 200, |x, y| {
            let index = u32::from(noise(x, y) % colors);
            match y {
                0..20 => [0; 4],
                20..40 => [255; 4],
                _ => [noise(index, 1), noise(index, 2), noise(index, 3), 255],
            }
            .into()
        });
        let source = encode::png(&picture.into(), None).unwrap();
        let result = encoded("imageMogr2/thumbnail/200x", &source).unwrap();
        assert!(result.len() <= source.len(), "{colors} colors");
        let result = image::load_from_memory(&result).unwrap();
        assert_eq!([5, 20].map(|y| result.get_pixel(9, y).0), [[0; 4], [255; 4]]);
    }
}
