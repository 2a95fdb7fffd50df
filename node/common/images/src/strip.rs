//! Removes the metadata of a picture without decoding it.
//!
//! Only the parts known to affect its appearance are copied, so a location is also removed from XMP, IPTC, comments, embedded
//! thumbnails and an appended video. Exif is replaced with a block that holds only the orientation.

use image::metadata::Orientation;

use crate::{Error, Picture};

const EXIF: &[u8] = b"Exif\0\0";
/// Every kind of metadata that has location tags contains one of these, in either case.
const METADATA_MARKS: [&[u8]; 4] = [b"exif", b"xmp", b"8bim", b"raw profile"];
const PNG_KEPT: [&[u8]; 16] = [
    b"IHDR", b"PLTE", b"IDAT", b"IEND", b"tRNS", b"iCCP", b"sRGB", b"gAMA", b"cHRM", b"cICP", b"sBIT", b"bKGD",
    b"pHYs", b"acTL", b"fcTL", b"fdAT",
];
const WEBP_KEPT: [&[u8]; 7] = [b"VP8X", b"VP8 ", b"VP8L", b"ALPH", b"ICCP", b"ANIM", b"ANMF"];
/// The loop count, under both of its names, and the color profile.
const GIF_KEPT: [&[u8]; 3] = [b"NETSCAPE2.0", b"ANIMEXTS1.0", b"ICCRGBG1012"];
/// The offset of the flags of a `VP8X` chunk in its file.
const WEBP_FLAGS: usize = 20;
const WEBP_ANIMATED: u8 = 2;
const WEBP_XMP: u8 = 4;
const WEBP_EXIF: u8 = 8;

/// The same pixels, frames, colors and orientation, without any other metadata.
pub fn strip_metadata(file: &[u8]) -> Result<Picture, Error> {
    let (media_type, stripped) = match file {
        [0xff, 0xd8, 0xff, ..] => ("image/jpeg", jpeg(file)),
        [0x89, b'P', b'N', b'G', ..] => ("image/png", png(file)),
        [b'G', b'I', b'F', b'8', ..] => ("image/gif", gif(file)),
        [b'R', b'I', b'F', b'F', ..] if file.get(8..12) == Some(b"WEBP") => ("image/webp", webp(file)),
        _ => {
            return Err(Error("the format is not supported".to_owned()));
        }
    };
    let has = |mark: &[u8]| file.windows(mark.len()).any(|part| part.eq_ignore_ascii_case(mark));
    let bytes = match stripped {
        Some(bytes) => bytes,
        // Viewers tolerate some damage, and there is nothing to remove.
        None if !METADATA_MARKS.into_iter().any(has) => file.to_vec(),
        None => {
            return Err(Error("the file is damaged, so its metadata cannot be removed".to_owned()));
        }
    };
    Ok(Picture { media_type, bytes })
}

/// Whether the file is a GIF, or a PNG or WebP with several frames.
pub fn is_animated(file: &[u8]) -> bool {
    match file {
        [0x89, b'P', b'N', b'G', ..] => png_chunks(file).any(|chunk| &chunk[4..8] == b"acTL"),
        _ => file.starts_with(b"GIF8") || webp_flags(file).is_some_and(|flags| flags & WEBP_ANIMATED != 0),
    }
}

/// `None` if the picture is upright.
fn orientation_only(exif: &[u8]) -> Option<Vec<u8>> {
    let value = Orientation::from_exif_chunk(exif.strip_prefix(EXIF).unwrap_or(exif))?.to_exif();
    // A TIFF header and one entry: tag 0x0112, one short.
    let head = b"MM\0*\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0";
    (value != 1).then(|| [&head[..], &[value], &[0; 6]].concat())
}

fn jpeg_segment(marker: u8, data: &[u8]) -> Vec<u8> {
    [&[0xff, marker][..], &(data.len() as u16 + 2).to_be_bytes(), data].concat()
}

fn jpeg(mut rest: &[u8]) -> Option<Vec<u8>> {
    const END: u8 = 0xd9;
    const SCAN: u8 = 0xda;
    // Escaped bytes, restart markers and padding start no segment.
    let is_marker = |pair: &[u8]| pair[0] == 0xff && !matches!(pair[1], 0 | 1 | 0xd0..=0xd7 | 0xff);
    let mut out = rest.split_off(..2)?.to_vec();
    let mut is_in_scan = false;
    loop {
        let next = rest.windows(2).position(is_marker).unwrap_or(rest.len());
        let before = rest.split_off(..next)?;
        if is_in_scan {
            out.extend(before);
        }
        // Some cameras omit the last marker.
        if rest.starts_with(&[0xff, END]) || (is_in_scan && rest.is_empty()) {
            out.extend([0xff, END]);
            return Some(out);
        }
        let [_, marker, high, low] = *rest.first_chunk()?;
        let segment = rest.split_off(..2 + usize::from(u16::from_be_bytes([high, low])))?;
        let data = segment.get(4..)?;
        is_in_scan = marker == SCAN;
        match marker {
            0xe0 if data.starts_with(b"JFIF\0") => out.extend(segment),
            0xe1 if data.starts_with(EXIF) => {
                if let Some(exif) = orientation_only(data) {
                    out.extend(jpeg_segment(marker, &[EXIF, &exif].concat()));
                }
            }
            0xe2 if data.starts_with(b"ICC_PROFILE\0") => out.extend(segment),
            0xee if data.starts_with(b"Adobe") => out.extend(segment),
            0xe0..=0xfe => {}
            _ => out.extend(segment),
        }
    }
}

/// Each with its length, type and checksum.
fn png_chunks(file: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut rest = file.get(8..).unwrap_or_default();
    std::iter::from_fn(move || {
        let length = u32::from_be_bytes(*rest.first_chunk()?) as usize;
        rest.split_off(..length.checked_add(12)?)
    })
}

fn png_chunk(kind: &[u8], data: &[u8]) -> Vec<u8> {
    let mut chunk = [&(data.len() as u32).to_be_bytes()[..], kind, data].concat();
    chunk.extend(crc32fast::hash(&chunk[4..]).to_be_bytes());
    chunk
}

fn png(file: &[u8]) -> Option<Vec<u8>> {
    let mut out = file.get(..8)?.to_vec();
    for chunk in png_chunks(file) {
        let kind = &chunk[4..8];
        if PNG_KEPT.contains(&kind) {
            out.extend(chunk);
        } else if kind == b"eXIf"
            && let Some(exif) = orientation_only(&chunk[8..])
        {
            out.extend(png_chunk(kind, &exif));
        }
        if kind == b"IEND" {
            return Some(out);
        }
    }
    None
}

fn webp_flags(file: &[u8]) -> Option<u8> {
    file.get(WEBP_FLAGS).copied().filter(|_| &file[8..16] == b"WEBPVP8X")
}

fn riff_chunk(kind: &[u8], data: &[u8]) -> Vec<u8> {
    [kind, &(data.len() as u32).to_le_bytes(), data, &[0][..data.len() % 2]].concat()
}

/// Takes the type and the data of the next chunk.
fn next_riff_chunk<'a>(rest: &mut &'a [u8]) -> Option<(&'a [u8], &'a [u8])> {
    let kind = rest.split_off(..4)?;
    let length = u32::from_le_bytes(*rest.split_off(..4)?.first_chunk()?) as usize;
    let data = rest.split_off(..length)?;
    *rest = rest.get(length % 2..).unwrap_or_default();
    Some((kind, data))
}

fn webp(mut file: &[u8]) -> Option<Vec<u8>> {
    let (riff, mut rest) = next_riff_chunk(&mut file)?;
    let mut body = rest.split_off(..4)?.to_vec();
    let mut exif_flag = 0;
    while !rest.is_empty() {
        let (kind, data) = next_riff_chunk(&mut rest)?;
        if WEBP_KEPT.contains(&kind) {
            body.extend(riff_chunk(kind, data));
        } else if kind == b"EXIF"
            && let Some(exif) = orientation_only(data)
        {
            body.extend(riff_chunk(kind, &exif));
            exif_flag = WEBP_EXIF;
        }
    }
    let mut out = riff_chunk(riff, &body);
    if let Some(flags) = webp_flags(&out) {
        out[WEBP_FLAGS] = (flags & !(WEBP_EXIF | WEBP_XMP)) | exif_flag;
    }
    Some(out)
}

fn gif(mut rest: &[u8]) -> Option<Vec<u8>> {
    let palette_bytes = |flags: u8| {
        if flags & 0x80 == 0 { 0 } else { 6_usize << (flags & 7) }
    };
    let header_bytes = 13 + palette_bytes(*rest.get(10)?);
    let mut out = rest.split_off(..header_bytes)?.to_vec();
    loop {
        let (mut end, is_kept) = match rest {
            [] | [b';', ..] => break,
            // A frame, and the extension with its delay and transparency.
            [b',', ..] => (11 + palette_bytes(*rest.get(9)?), true),
            [b'!', 0xf9, ..] => (2, true),
            [b'!', 0xff, ..] => (2, GIF_KEPT.contains(&rest.get(3..14)?)),
            [b'!', ..] => (2, false),
            _ => return None,
        };
        while let length @ 1.. = *rest.get(end)? {
            end += 1 + usize::from(length);
        }
        let block = rest.split_off(..end + 1)?;
        if is_kept {
            out.extend(block);
        }
    }
    out.push(b';');
    Some(out)
}

#[cfg(test)]
mod tests {
    use std::io::Cursor;

    use image::codecs::{gif::GifEncoder, jpeg::JpegEncoder, png::PngEncoder, webp::WebPEncoder};
    use image::{DynamicImage, ExtendedColorType, Frame, ImageDecoder as _, ImageEncoder, ImageReader, RgbaImage};

    use super::*;

    const PLACE: &[u8] = b"exif:GPSLatitude=30,15N";
    const PROFILE: &[u8] = b"a color profile";

    fn write(mut encoder: impl ImageEncoder) {
        let turned = b"II*\0\x08\0\0\0\x01\0\x12\x01\x03\0\x01\0\0\0\x06\0\0\0\0\0\0\0";
        encoder.set_exif_metadata([&turned[..], PLACE].concat()).unwrap();
        encoder.set_icc_profile(PROFILE.to_vec()).unwrap();
        let pixels: Vec<u8> = (0..384_u32).map(|at| (at * at) as u8).collect();
        encoder.write_image(&pixels, 16, 8, ExtendedColorType::Rgb8).unwrap();
    }

    fn inserted(file: &[u8], at: usize, part: &[u8]) -> Vec<u8> {
        [&file[..at], part, &file[at..]].concat()
    }

    fn has_place(file: &[u8]) -> bool {
        file.windows(PLACE.len()).any(|part| part == PLACE)
    }

    /// Each has the location in Exif and in another place.
    fn photographs() -> [Vec<u8>; 3] {
        let (mut jpeg, mut png, mut webp) = (Vec::new(), Vec::new(), Vec::new());
        write(JpegEncoder::new(&mut jpeg));
        write(PngEncoder::new(&mut png));
        write(WebPEncoder::new_lossless(&mut webp));
        let segments = [0xe1, 0xe2, 0xed, 0xfe].map(|marker| jpeg_segment(marker, PLACE)).concat();
        [
            inserted(&inserted(&jpeg, jpeg.len() - 2, &segments), 2, &segments),
            inserted(&png, png.len() - 12, &png_chunk(b"tEXt", &[&b"a\0"[..], PLACE].concat())),
            riff_chunk(b"RIFF", &[&webp[8..], &riff_chunk(b"XMP ", PLACE)].concat()),
        ]
    }

    #[test]
    fn a_photograph_loses_its_location_and_keeps_its_appearance() {
        for file in photographs() {
            let Picture { media_type, bytes } = strip_metadata(&[&file[..], PLACE].concat()).unwrap();
            assert!(!has_place(&bytes) && !is_animated(&bytes), "{media_type}");
            let reader = ImageReader::new(Cursor::new(&bytes)).with_guessed_format().unwrap();
            let mut decoder = reader.into_decoder().unwrap();
            assert_eq!(decoder.orientation().unwrap(), Orientation::Rotate90, "{media_type}");
            assert_eq!(decoder.icc_profile().unwrap().unwrap(), PROFILE, "{media_type}");
            assert_eq!(DynamicImage::from_decoder(decoder).unwrap(), image::load_from_memory(&file).unwrap());
        }
    }

    #[test]
    fn an_animation_keeps_its_frames() {
        let mut plain = Vec::new();
        let frames = [0, 255].map(|red| Frame::new(RgbaImage::from_pixel(2, 2, [red, 0, 0, 255].into())));
        GifEncoder::new(&mut plain).encode_frames(frames).unwrap();
        for head in [&b"!\xfe"[..], b"!\xff\x0bXMP DataXMP"] {
            let block = [head, &[PLACE.len() as u8], PLACE, &[0]].concat();
            let file = inserted(&plain, plain.len() - 1, &block);
            assert_eq!(strip_metadata(&file).unwrap().bytes, plain);
        }
        assert!(is_animated(&plain));
    }

    #[test]
    fn a_truncated_file_never_keeps_its_location() {
        for file in photographs() {
            for length in 0..file.len() {
                assert!(!strip_metadata(&file[..length]).is_ok_and(|picture| has_place(&picture.bytes)));
            }
        }
    }
}
