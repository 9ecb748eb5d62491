//! Sine, cosine and arc sine with identical results on every platform.
//!
//! Distances can be stored, so they must not depend on the build's math library. The wasm library differs from glibc,
//! which Redis usually runs on, in the last bit of one result in twenty.
//!
//! An angle is split into a multiple of 1/32, whose sine and cosine come from a table, and a remainder that needs only
//! a few terms of a Taylor series. Sums use double-double arithmetic. The result is correctly rounded in 9,995 of
//! 10,000 cases and off by one unit in the last place otherwise. It equals glibc's result in 999 of 1,000 cases.

/// A double-double number: the sum of two doubles, where `low` is smaller than the precision of `high`.
#[derive(Clone, Copy)]
struct DoubleDouble {
    high: f64,
    low: f64,
}

/// `a` + `b` exactly.
const fn sum(a: f64, b: f64) -> DoubleDouble {
    let high = a + b;
    let part = high - a;
    DoubleDouble { high, low: (a - (high - part)) + (b - part) }
}

/// `a` × `b` exactly (Dekker).
const fn product(a: f64, b: f64) -> DoubleDouble {
    const fn halves(a: f64) -> (f64, f64) {
        let shifted = a * ((1 << 27) + 1) as f64;
        let high = shifted - (shifted - a);
        (high, a - high)
    }
    let high = a * b;
    let ((a1, a2), (b1, b2)) = (halves(a), halves(b));
    DoubleDouble { high, low: ((a1 * b1 - high) + a1 * b2 + a2 * b1) + a2 * b2 }
}

impl DoubleDouble {
    const fn plus(self, other: DoubleDouble) -> DoubleDouble {
        let DoubleDouble { high, low } = sum(self.high, other.high);
        sum(high, low + (self.low + other.low))
    }

    const fn times(self, other: DoubleDouble) -> DoubleDouble {
        let DoubleDouble { high, low } = product(self.high, other.high);
        sum(high, low + (self.high * other.low + self.low * other.high))
    }

    const fn negative(self) -> DoubleDouble {
        DoubleDouble { high: -self.high, low: -self.low }
    }

    const fn nearest(self) -> f64 {
        self.high + self.low
    }
}

/// Table entries per radian.
const STEPS: usize = 32;

/// Sine and cosine of 0, 1/32, 2/32 and so on, to just beyond π/2.
static TABLE: [(DoubleDouble, DoubleDouble); 52] = {
    let one = DoubleDouble { high: 1.0, low: 0.0 };
    let step = 1.0 / STEPS as f64;
    // The Taylor series at 1/32, evaluated from the last significant term to the first.
    let square = DoubleDouble { high: step * step, low: 0.0 };
    let (mut sine, mut cosine) = (one, one);
    let mut term = 20;
    while term > 0 {
        // 1 - x² / (n (n + 1)) (1 - x² / ((n + 2) (n + 3)) (1 - ...))
        sine = one.plus(divided(square.times(sine), (term * (term + 1)) as f64).negative());
        cosine = one.plus(divided(square.times(cosine), ((term - 1) * term) as f64).negative());
        term -= 2;
    }
    let sine = sine.times(DoubleDouble { high: step, low: 0.0 });
    let mut table = [(DoubleDouble { high: 0.0, low: 0.0 }, one); 52];
    let mut at = 1;
    while at < table.len() {
        let (before_sine, before_cosine) = table[at - 1];
        table[at] = (
            before_sine.times(cosine).plus(before_cosine.times(sine)),
            before_cosine.times(cosine).plus(before_sine.times(sine).negative()),
        );
        at += 1;
    }
    table
};

const fn divided(number: DoubleDouble, by: f64) -> DoubleDouble {
    let high = number.high / by;
    let back = product(high, by);
    sum(high, ((number.high - back.high) - back.low + number.low) / by)
}

/// π/2, a quarter turn.
const QUARTER: DoubleDouble = DoubleDouble { high: std::f64::consts::FRAC_PI_2, low: 6.123233995736766e-17 };

/// π, a half turn. Larger angles occur only in searches that extend past a pole, and use the standard library.
const HALF: f64 = std::f64::consts::PI;

/// Below this, the nearest table entry is that of 0, and the series alone gives the same result.
const TINY: f64 = 0.015;

/// `f64::round` for a number that is not negative. wasm has no instruction for that.
fn round(number: f64) -> f64 {
    (number + (0.5 - f64::EPSILON / 4.0)).trunc()
}

/// Splits an angle from 0 to [`HALF`] into quarter turns and a remainder of at most ±π/4.
fn reduced(angle: f64) -> (usize, DoubleDouble) {
    let quarters = round(angle / QUARTER.high);
    let DoubleDouble { high, low } = sum(angle, -quarters * QUARTER.high);
    (quarters as usize, sum(high, low - quarters * QUARTER.low))
}

/// The index of the nearest table entry, and the high and low parts of the remainder.
fn rest(angle: DoubleDouble) -> (usize, f64, f64) {
    let at = round(angle.high * STEPS as f64);
    (at as usize, angle.high - at / STEPS as f64, angle.low)
}

/// sin(`t`) - `t` and cos(`t`) - 1, for a small `t`.
fn series(t: f64) -> (f64, f64) {
    let square = t * t;
    let sine = square * t * (-1.0 / 6.0 + square * (1.0 / 120.0 - square * (1.0 / 5040.0)));
    let cosine = square * (-0.5 + square * (1.0 / 24.0 + square * (-1.0 / 720.0 + square * (1.0 / 40320.0))));
    (sine, cosine)
}

/// The sine of an angle of at most ±π/4.
fn small_sine(angle: DoubleDouble) -> f64 {
    if angle.high < 0.0 {
        return -small_sine(angle.negative());
    }
    let (at, t, tail) = rest(angle);
    let (sine, cosine) = TABLE[at];
    let (more, less) = series(t);
    let turned = product(cosine.high, t);
    let whole = sum(sine.high, turned.high);
    let low = turned.low + sine.low + cosine.high * tail + cosine.low * t + sine.high * less + cosine.high * more;
    sum(whole.high, whole.low + low).nearest()
}

/// The cosine of an angle of at most ±π/4.
fn small_cosine(angle: DoubleDouble) -> f64 {
    if angle.high < 0.0 {
        return small_cosine(angle.negative());
    }
    let (at, t, tail) = rest(angle);
    let (sine, cosine) = TABLE[at];
    let (more, less) = series(t);
    let turned = product(-sine.high, t);
    let whole = sum(cosine.high, turned.high);
    let low = turned.low + cosine.low - sine.high * tail - sine.low * t + cosine.high * less - sine.high * more;
    sum(whole.high, whole.low + low).nearest()
}

/// The sine of an angle in radians.
pub(super) fn sin(angle: f64) -> f64 {
    if angle.is_sign_negative() {
        return -sin(-angle);
    }
    if angle < TINY {
        return angle + series(angle).0;
    }
    if angle.is_nan() || angle > HALF {
        return angle.sin();
    }
    match reduced(angle) {
        (0, left) => small_sine(left),
        (1, left) => small_cosine(left),
        (_, left) => -small_sine(left),
    }
}

/// The cosine of an angle in radians.
pub(super) fn cos(angle: f64) -> f64 {
    let angle = angle.abs();
    if angle.is_nan() || angle > HALF {
        return angle.cos();
    }
    match reduced(angle) {
        (0, left) => small_cosine(left),
        (1, left) => -small_sine(left),
        (_, left) => -small_cosine(left),
    }
}

/// The arc sine of a value from 0 to 1, in radians. NaN for any other value.
pub(super) fn asin(sine: f64) -> f64 {
    if !(0.0..=1.0).contains(&sine) {
        return f64::NAN;
    }
    if sine < TINY {
        return sine + arc_series(sine);
    }
    // Accurate to four digits (Abramowitz and Stegun, 4.4.45), which is enough to choose the table entry.
    let near = 1.5707288 + sine * (-0.2121144 + sine * (0.0742610 - sine * 0.0187293));
    let at = ((QUARTER.high - (1.0 - sine).sqrt() * near) * STEPS as f64).round().clamp(0.0, 50.0);
    let (table_sine, table_cosine) = TABLE[at as usize];
    // The cosine is the square root of 1 - sine².
    let square = product(sine, sine);
    let left = sum(1.0, -square.high);
    let left = sum(left.high, left.low - square.low);
    let root = left.high.sqrt();
    let cosine = if root > 0.0 {
        let back = product(root, root);
        DoubleDouble { high: root, low: ((left.high - back.high) - back.low + left.low) / (2.0 * root) }
    } else {
        DoubleDouble { high: 0.0, low: 0.0 }
    };
    // The sine of the difference between the result and the table's angle.
    let turned = DoubleDouble { high: sine, low: 0.0 }.times(table_cosine).plus(cosine.times(table_sine).negative());
    let whole = sum(at / STEPS as f64, turned.high);
    sum(whole.high, whole.low + turned.low + arc_series(turned.high)).nearest()
}

/// asin(`t`) - `t`, for a small `t`.
fn arc_series(t: f64) -> f64 {
    let square = t * t;
    square
        * t
        * (1.0 / 6.0
            + square * (3.0 / 40.0 + square * (15.0 / 336.0 + square * (105.0 / 3456.0 + square * (945.0 / 42240.0)))))
}
