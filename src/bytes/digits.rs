//! The decimal digits of a double, by Florian Loitsch's Grisu2 algorithm. They parse back to the same double, and are
//! nearly always the shortest that do.
//!
//! For about one double in a thousand a shorter form exists, and Redis prints the longer one: 1e23 becomes
//! `99999999999999990000000`. An algorithm that is always shortest, like the standard library's, would differ from
//! Redis.
//!
//! The interval of numbers that parse to the double is scaled by a power of ten, so that its upper bound has a binary
//! exponent from -60 to -32. Digits are then generated from that bound until the result lies within the interval.

/// Powers of ten from 10^-348 in steps of 10^8, as normalized 64-bit fractions, rounded to nearest.
#[rustfmt::skip]
const POWERS: [u64; 87] = [
    0xfa8fd5a0081c0288, 0xbaaee17fa23ebf76, 0x8b16fb203055ac76, 0xcf42894a5dce35ea,
    0x9a6bb0aa55653b2d, 0xe61acf033d1a45df, 0xab70fe17c79ac6ca, 0xff77b1fcbebcdc4f,
    0xbe5691ef416bd60c, 0x8dd01fad907ffc3c, 0xd3515c2831559a83, 0x9d71ac8fada6c9b5,
    0xea9c227723ee8bcb, 0xaecc49914078536d, 0x823c12795db6ce57, 0xc21094364dfb5637,
    0x9096ea6f3848984f, 0xd77485cb25823ac7, 0xa086cfcd97bf97f4, 0xef340a98172aace5,
    0xb23867fb2a35b28e, 0x84c8d4dfd2c63f3b, 0xc5dd44271ad3cdba, 0x936b9fcebb25c996,
    0xdbac6c247d62a584, 0xa3ab66580d5fdaf6, 0xf3e2f893dec3f126, 0xb5b5ada8aaff80b8,
    0x87625f056c7c4a8b, 0xc9bcff6034c13053, 0x964e858c91ba2655, 0xdff9772470297ebd,
    0xa6dfbd9fb8e5b88f, 0xf8a95fcf88747d94, 0xb94470938fa89bcf, 0x8a08f0f8bf0f156b,
    0xcdb02555653131b6, 0x993fe2c6d07b7fac, 0xe45c10c42a2b3b06, 0xaa242499697392d3,
    0xfd87b5f28300ca0e, 0xbce5086492111aeb, 0x8cbccc096f5088cc, 0xd1b71758e219652c,
    0x9c40000000000000, 0xe8d4a51000000000, 0xad78ebc5ac620000, 0x813f3978f8940984,
    0xc097ce7bc90715b3, 0x8f7e32ce7bea5c70, 0xd5d238a4abe98068, 0x9f4f2726179a2245,
    0xed63a231d4c4fb27, 0xb0de65388cc8ada8, 0x83c7088e1aab65db, 0xc45d1df942711d9a,
    0x924d692ca61be758, 0xda01ee641a708dea, 0xa26da3999aef774a, 0xf209787bb47d6b85,
    0xb454e4a179dd1877, 0x865b86925b9bc5c2, 0xc83553c5c8965d3d, 0x952ab45cfa97a0b3,
    0xde469fbd99a05fe3, 0xa59bc234db398c25, 0xf6c69a72a3989f5c, 0xb7dcbf5354e9bece,
    0x88fcf317f22241e2, 0xcc20ce9bd35c78a5, 0x98165af37b2153df, 0xe2a0b5dc971f303a,
    0xa8d9d1535ce3b396, 0xfb9b7cd9a4a7443c, 0xbb764c4ca7a44410, 0x8bab8eefb6409c1a,
    0xd01fef10a657842c, 0x9b10a4e5e9913129, 0xe7109bfba19c0c9d, 0xac2820d9623bf429,
    0x80444b5e7aa7cf85, 0xbf21e44003acdd2d, 0x8e679c2f5e44ff8f, 0xd433179d9c8cb841,
    0x9e19db92b4e31ba9, 0xeb96bf6ebadf77d9, 0xaf87023b9bf0ee6b,
];
const FIRST: i32 = -348;
const STEP: i32 = 8;

/// The maximum number of digits of a double.
const MAX_DIGITS: usize = 18;

/// `fraction` × 2^`exponent`.
#[derive(Clone, Copy)]
struct Binary {
    fraction: u64,
    exponent: i32,
}

impl Binary {
    fn normal(self) -> Self {
        let shift = self.fraction.leading_zeros();
        Binary { fraction: self.fraction << shift, exponent: self.exponent - shift as i32 }
    }

    /// The product's upper half, rounded.
    fn times(self, other: Self) -> Self {
        let product = self.fraction as u128 * other.fraction as u128 + (1 << 63);
        Binary { fraction: (product >> 64) as u64, exponent: self.exponent + other.exponent + 64 }
    }
}

/// The binary exponent of a power of ten in the table.
fn binary_exponent(power: i32) -> i32 {
    ((power * 217_706) >> 16) - 63
}

/// The power of ten that scales a normalized number's exponent to between -60 and -32, and its decimal exponent. If two
/// qualify, the choice can affect the digits, so this picks the same one as Redis.
fn scale(exponent: i32) -> (Binary, i32) {
    let near = (-(exponent + POWERS.len() as i32) as f64 * std::f64::consts::LOG10_2) as i32;
    let mut index = (near - FIRST) / STEP;
    loop {
        let power = FIRST + STEP * index;
        match exponent + binary_exponent(power) + 64 {
            ..=-61 => index += 1,
            -31.. => index -= 1,
            _ => return (Binary { fraction: POWERS[index as usize], exponent: binary_exponent(power) }, power),
        }
    }
}

/// `digits` × 10^`power` as a fraction with its highest bit set and a binary exponent. The fraction is off by at most
/// four units. `digits` must not be zero. Returns `None` if the power is beyond the table.
#[inline]
pub(super) fn approximate(digits: u64, power: i32) -> Option<(u64, i32)> {
    const SMALL_POWERS: [u32; STEP as usize] = [1, 10, 100, 1_000, 10_000, 100_000, 1_000_000, 10_000_000];
    let offset = usize::try_from(power - FIRST).ok()?;
    let (index, rest) = (offset / STEP as usize, offset % STEP as usize);
    let large = Binary { fraction: *POWERS.get(index)?, exponent: binary_exponent(power - rest as i32) };
    let small = Binary { fraction: SMALL_POWERS[rest].into(), exponent: 0 }.normal();
    let product = Binary { fraction: digits, exponent: 0 }.normal().times(small).normal().times(large).normal();
    Some((product.fraction, product.exponent))
}

/// The digits of a number.
pub(super) struct Digits {
    text: [u8; MAX_DIGITS],
    count: usize,
    /// The power of ten of the first digit.
    pub(super) exponent: i32,
}

impl Digits {
    /// The digits of a finite, positive number.
    pub(super) fn of(value: f64) -> Self {
        let bits = value.to_bits();
        let (fraction, exponent) = (bits & ((1 << 52) - 1), (bits >> 52) as i32 & 0x7FF);
        let value = match exponent {
            0 => Binary { fraction, exponent: -1074 },
            _ => Binary { fraction: fraction | 1 << 52, exponent: exponent - 1075 },
        };
        // The bounds are halfway to the neighbouring doubles. At a power of two, the lower neighbour is closer.
        let upper = Binary { fraction: 2 * value.fraction + 1, exponent: value.exponent - 1 }.normal();
        let nearer = 1 + (value.fraction == 1 << 52) as i32;
        let lower = (value.fraction << nearer) - 1;
        let lower = Binary { fraction: lower << (value.exponent - nearer - upper.exponent), exponent: upper.exponent };

        let (ten, power) = scale(upper.exponent);
        let (value, upper, lower) = (value.normal().times(ten), upper.times(ten), lower.times(ten));
        // Narrow the interval by one unit, because the products are rounded.
        let top = upper.fraction - 1;
        let mut digits = Digits { text: [0; MAX_DIGITS], count: 0, exponent: 0 };
        let last = digits.generate(top, -upper.exponent as u32, top - value.fraction, top - (lower.fraction + 1));
        digits.exponent = last - power + digits.count as i32 - 1;
        digits
    }

    pub(super) fn text(&self) -> &[u8] {
        &self.text[..self.count]
    }

    #[inline(always)]
    fn push(&mut self, digit: u64) {
        if digit > 0 || self.count > 0 {
            self.text[self.count] = b'0' + digit as u8;
            self.count += 1;
        }
    }

    /// Generates digits from the upper bound `top`, which has `point` fractional bits, until the remainder is within
    /// `width`. Returns the power of ten of the last digit. The number itself is `distance` below `top`.
    fn generate(&mut self, top: u64, point: u32, distance: u64, mut width: u64) -> i32 {
        let one = 1u64 << point;
        // The point is at bit 32 or higher, and 32-bit division is much faster.
        let (mut whole, mut rest) = ((top >> point) as u32, top & (one - 1));
        let (mut unit, mut highest) = (1, 0);
        while unit <= whole / 10 {
            (unit, highest) = (unit * 10, highest + 1);
        }
        for power in (0..highest + 1).rev() {
            let digit = whole / unit;
            self.push(digit.into());
            whole -= digit * unit;
            let left = (u64::from(whole) << point) + rest;
            if left <= width {
                self.round_last_digit(width, left, u64::from(unit) << point, distance);
                return power;
            }
            unit /= 10;
        }
        let (mut power, mut distance) = (0, distance);
        loop {
            (rest, width, distance) = (rest * 10, width * 10, distance.wrapping_mul(10));
            power -= 1;
            self.push(rest >> point);
            rest &= one - 1;
            if rest < width {
                self.round_last_digit(width, rest, one, distance);
                return power;
            }
        }
    }

    /// Decrements the last digit, whose value is `unit`, while that gets closer to the number and stays within the
    /// interval.
    fn round_last_digit(&mut self, width: u64, mut left: u64, unit: u64, distance: u64) {
        while left < distance
            && width - left >= unit
            && (left + unit < distance || distance - left > left + unit - distance)
        {
            self.text[self.count - 1] -= 1;
            left += unit;
        }
    }
}
