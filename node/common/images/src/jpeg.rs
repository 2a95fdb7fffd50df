//! Decodes no more of a JPEG than a thumbnail needs: a fraction of its size, or a part of it.

use image::metadata::Orientation;
use zune_core::bytestream::ZCursor;
use zune_core::colorspace::ColorSpace;
use zune_core::options::DecoderOptions;
use zune_jpeg::{JpegDecoder, JpegScale, ScanlineReadStatus};

use crate::geometry::{Size, area};
use crate::plan::Pass;
use crate::raster::{Channels, Raster};
use crate::source::damaged;
use crate::{Error, PIXELS_MAX};

/// The vendor's limit. It bounds the time of a decoder.
const SOURCE_PIXELS_MAX: u64 = 250_000_000;
/// What the decoder may hold for a picture above [`PIXELS_MAX`]: about a fifth of the budget on a machine of 2 GiB.
const MEMORY_BYTES_MAX: u64 = 320 << 20;
/// The sum of the luminance table in annex K of the JPEG standard, which is quality 50.
const STANDARD_TABLE_SUM: f64 = 3688.0;

#[derive(Clone, Copy)]
enum Method {
    Reduced(JpegScale),
    Whole,
    /// Row by row at full size, keeping only the pixels of the crop.
    Part,
}

/// In order of preference.
const METHODS: [Method; 8] = [
    Method::Reduced(JpegScale::Eighth),
    Method::Reduced(JpegScale::Quarter),
    Method::Reduced(JpegScale::ThreeEighths),
    Method::Reduced(JpegScale::Half),
    Method::Whole,
    Method::Part,
    Method::Reduced(JpegScale::FiveEighths),
    Method::Reduced(JpegScale::ThreeQuarters),
];

type Decoder<'a> = JpegDecoder<ZCursor<&'a [u8]>>;

pub(crate) struct Jpeg<'a> {
    bytes: &'a [u8],
    header: Decoder<'a>,
    pub(crate) size: Size,
    /// The quality with which it was saved, estimated on the scale of libjpeg.
    pub(crate) quality: Option<u8>,
    channels: Channels,
    /// A file with several scans needs these at any scale. Zero for other files.
    coefficient_bytes: u64,
}

fn decoder(bytes: &[u8], channels: Channels, scale: Option<JpegScale>) -> Decoder<'_> {
    let options = DecoderOptions::default()
        .set_strict_mode(false)
        .set_max_width(u16::MAX.into())
        .set_max_height(u16::MAX.into())
        .jpeg_set_scale(scale)
        .jpeg_set_out_colorspace(match channels {
            Channels::InvertedCmyk => ColorSpace::CMYK,
            _ => ColorSpace::RGB,
        });
    JpegDecoder::new_with_options(ZCursor::new(bytes), options)
}

fn factor(scale: JpegScale) -> f64 {
    scale.numerator() as f64 / scale.denominator() as f64
}

fn quality_of(table: &[u16; 64]) -> u8 {
    let ratio = table.iter().copied().map(f64::from).sum::<f64>() / STANDARD_TABLE_SUM;
    let quality = if ratio <= 1.0 { 100.0 - 50.0 * ratio } else { 50.0 / ratio };
    quality.round() as u8
}

impl<'a> Jpeg<'a> {
    pub(crate) fn open(bytes: &'a [u8]) -> Result<Self, Error> {
        let mut header = decoder(bytes, Channels::Rgb, None);
        header.decode_headers().map_err(damaged)?;
        let (width, height) = header.dimensions().unwrap_or_default();
        let size = (width as u32, height as u32);
        if area(size) > SOURCE_PIXELS_MAX {
            return Err(Error(format!(
                "the picture has {width}x{height} pixels; the limit for JPEG is {SOURCE_PIXELS_MAX}; upload a smaller one"
            )));
        }
        let tables = header.raw_output().quantization_tables().unwrap_or_default();
        let planes = header.raw_output().layout();
        let samples = planes.map_or(4 * area(size), |planes| planes.iter().map(|plane| plane.byte_size as u64).sum());
        Ok(Self {
            bytes,
            size,
            quality: tables.first().map(|table| quality_of(&table.values)),
            channels: match header.input_colorspace() {
                Some(ColorSpace::CMYK | ColorSpace::YCCK) => Channels::InvertedCmyk,
                _ => Channels::Rgb,
            },
            coefficient_bytes: match header.buffers_all_coefficients() {
                Some(false) => 0,
                _ => 2 * samples,
            },
            header,
        })
    }

    pub(crate) fn orientation(&self) -> Option<Orientation> {
        Orientation::from_exif_chunk(self.header.exif()?)
    }

    pub(crate) fn profile(&self) -> Option<Vec<u8>> {
        self.header.icc_profile()
    }

    /// Decodes at least what `pass` needs, and makes `pass` relative to that.
    pub(crate) fn decode(&self, pass: &mut Pass) -> Result<Raster, Error> {
        let usable = |method| Some((method, self.size_by(method, *pass)?));
        let (method, size) = METHODS.into_iter().find_map(usable).ok_or_else(|| self.too_large())?;
        let decode = |scale| decoder(self.bytes, self.channels, scale).decode().map_err(damaged);
        let bytes = match method {
            Method::Reduced(scale) => {
                for span in pass {
                    span.start *= factor(scale);
                    span.length *= factor(scale);
                }
                decode(Some(scale))?
            }
            Method::Whole => decode(None)?,
            Method::Part => self.part(pass)?,
        };
        if bytes.len() != area(size) as usize * self.channels.count() {
            return Err(damaged("its pixels do not match its header"));
        }
        Ok(Raster { bytes, size, channels: self.channels })
    }

    /// The size that `method` decodes. `None` if that is too coarse for `pass` or needs too much memory.
    fn size_by(&self, method: Method, pass: Pass) -> Option<Size> {
        let is_small = area(self.size) <= PIXELS_MAX;
        match method {
            Method::Reduced(scale) => {
                let (width, height) = self.header.scaled_dimensions(scale)?;
                let size = (width as u32, height as u32);
                let is_sharp = pass.iter().all(|span| span.length * factor(scale) >= f64::from(span.pixels));
                // The decoder holds each sample with 16 bits, and again with 8.
                let bytes = self.coefficient_bytes + 3 * area(size) * self.channels.count() as u64;
                (is_sharp && (is_small || bytes <= MEMORY_BYTES_MAX)).then_some(size)
            }
            Method::Whole => is_small.then_some(self.size),
            Method::Part => {
                let size = (pass[0].bounds(self.size.0).1, pass[1].bounds(self.size.1).1);
                (self.coefficient_bytes == 0 && area(size) <= PIXELS_MAX).then_some(size)
            }
        }
    }

    fn too_large(&self) -> Error {
        let (kind, remedy) = match self.coefficient_bytes {
            0 => ("JPEG", "ask for a smaller result"),
            _ => ("progressive or multi-scan JPEG", "upload a baseline JPEG, or a smaller picture"),
        };
        let ((width, height), mib) = (self.size, MEMORY_BYTES_MAX >> 20);
        Error(format!(
            "the {kind} has {width}x{height} pixels, and these image steps would decode more than the limit of {PIXELS_MAX} pixels or {mib} MiB; {remedy}"
        ))
    }

    fn part(&self, [x, y]: &mut Pass) -> Result<Vec<u8>, Error> {
        let ((left, width), (top, height)) = (x.bounds(self.size.0), y.bounds(self.size.1));
        x.start -= f64::from(left);
        y.start -= f64::from(top);
        let bytes = |pixels: u32| pixels as usize * self.channels.count();
        let mut decoder = decoder(self.bytes, self.channels, None);
        let mut rows = decoder.scanline_output();
        let mut row = vec![0; bytes(self.size.0)];
        let mut kept = Vec::with_capacity(bytes(width) * height as usize);
        for number in 0..top + height {
            let status = rows.read_scanlines(&mut row, bytes(self.size.0));
            if status.map_err(damaged)? != (ScanlineReadStatus::RowsProcessed { rows: 1 }) {
                return Err(damaged("the file is incomplete"));
            }
            if number >= top {
                kept.extend_from_slice(&row[bytes(left)..bytes(left + width)]);
            }
        }
        Ok(kept)
    }
}
