//! Reduces the steps of a recipe to the work that they need, from the size of a picture alone.
//!
//! Whatever the order of the steps, a picture is cropped, then scaled, then turned. Pixels that a later step would discard are
//! therefore never computed.

use image::metadata::Orientation;

use crate::Error;
use crate::geometry::{Crop, Size};
use crate::recipe::Step;

/// For each orientation: whether it swaps the axes, and whether it reverses the displayed x and y axes.
const ORIENTATIONS: [(Orientation, bool, [bool; 2]); 8] = [
    (Orientation::NoTransforms, false, [false, false]),
    (Orientation::FlipHorizontal, false, [true, false]),
    (Orientation::FlipVertical, false, [false, true]),
    (Orientation::Rotate180, false, [true, true]),
    (Orientation::Rotate90FlipH, true, [false, false]),
    (Orientation::Rotate90, true, [true, false]),
    (Orientation::Rotate270, true, [false, true]),
    (Orientation::Rotate270FlipH, true, [true, true]),
];

/// Along one axis, the input from `start` to `start + length` becomes `pixels` pixels.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Span {
    pub(crate) start: f64,
    pub(crate) length: f64,
    pub(crate) pixels: u32,
}

impl Span {
    /// The first pixel that the span touches in an input of `side` pixels, and how many it touches.
    pub(crate) fn bounds(self, side: u32) -> (u32, u32) {
        let first = (self.start as u32).min(side - 1);
        let end = ((self.start + self.length).ceil() as u32).clamp(first + 1, side);
        (first, end - first)
    }

    pub(crate) fn shrinks(self) -> bool {
        f64::from(self.pixels) < self.length
    }
}

/// One crop and one scaling, along the x and y axes of the stored picture.
pub(crate) type Pass = [Span; 2];

fn whole((width, height): Size) -> Pass {
    [width, height].map(|pixels| Span { start: 0.0, length: pixels.into(), pixels })
}

pub(crate) struct Plan {
    /// A second pass exists only where a picture is shrunk and then enlarged, which must blur it.
    earlier: Vec<Pass>,
    last: Pass,
    is_swapped: bool,
    is_reversed: [bool; 2],
}

impl Plan {
    pub(crate) fn new(stored: Size, orientation: Orientation, steps: &[Step]) -> Result<Self, Error> {
        let known = ORIENTATIONS.into_iter().find(|row| row.0 == orientation);
        let (_, is_swapped, is_reversed) = known.unwrap_or(ORIENTATIONS[0]);
        let mut plan = Self { earlier: Vec::new(), last: whole(stored), is_swapped, is_reversed };
        for step in steps {
            let size = plan.size_of(plan.last);
            match *step {
                Step::Scale(scale) => plan.scale(scale.apply(size)),
                Step::Crop(crop) => plan.crop(crop)?,
                Step::CropEdges(long, short) if size.0 >= size.1 => {
                    plan.crop(Crop::centered(long, short))?;
                }
                Step::CropEdges(long, short) => plan.crop(Crop::centered(short, long))?,
                Step::Rotate(turns) => (0..turns).for_each(|_| plan.turn()),
            }
        }
        Ok(plan)
    }

    /// Never empty.
    pub(crate) fn passes(&self) -> Vec<Pass> {
        [&self.earlier[..], &[self.last]].concat()
    }

    /// The size after `pass`, as it is displayed.
    pub(crate) fn size_of(&self, [x, y]: Pass) -> Size {
        self.swapped((x.pixels, y.pixels))
    }

    /// What to apply after the last pass.
    pub(crate) fn orientation(&self) -> Orientation {
        let own = (self.is_swapped, self.is_reversed);
        let known = ORIENTATIONS.into_iter().find(|row| (row.1, row.2) == own);
        known.unwrap_or(ORIENTATIONS[0]).0
    }

    fn swapped(&self, (width, height): Size) -> Size {
        if self.is_swapped { (height, width) } else { (width, height) }
    }

    fn scale(&mut self, size: Size) {
        let ((width, height), [x, y]) = (self.swapped(size), self.last);
        if (x.shrinks() && width > x.pixels) || (y.shrinks() && height > y.pixels) {
            self.earlier.push(self.last);
            self.last = whole((x.pixels, y.pixels));
        }
        (self.last[0].pixels, self.last[1].pixels) = (width, height);
    }

    fn crop(&mut self, crop: Crop) -> Result<(), Error> {
        let (width, height) = self.size_of(self.last);
        for axis in 0..2 {
            let span = &mut self.last[axis ^ usize::from(self.is_swapped)];
            let (mut first, pixels) = crop.along(axis, span.pixels).ok_or_else(|| {
                let [x, y] = crop.offset;
                Error(format!(
                    "the image step `cut` starts at {x},{y}, outside the picture of {width}x{height} pixels; use smaller offsets"
                ))
            })?;
            if self.is_reversed[axis] {
                first = span.pixels - first - pixels;
            }
            let unit = span.length / f64::from(span.pixels);
            *span = Span { start: span.start + f64::from(first) * unit, length: f64::from(pixels) * unit, pixels };
        }
        Ok(())
    }

    fn turn(&mut self) {
        self.is_swapped = !self.is_swapped;
        self.is_reversed = [!self.is_reversed[1], self.is_reversed[0]];
    }
}
