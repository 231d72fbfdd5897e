//! The program's profit and position over the record's time, as SVG.

use std::fmt::Write as _;

use super::account::money;
use crate::units::clock;

/// The area of each of the two curves, in pixels.
const LEFT: i128 = 110;
const WIDTH: i128 = 640;
const HEIGHT: i128 = 170;

#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    pub(super) time: u64,
    pub(super) profit: i128,
    /// The value of all positions; short ones are negative.
    pub(super) exposure: i128,
}

pub(super) fn svg(samples: &[Sample]) -> String {
    let profit = curve(samples, "Profit after fees", 34, |sample| sample.profit);
    let exposure = curve(samples, "Value of the position", 274, |sample| sample.exposure);
    format!(
        "<svg xmlns='http://www.w3.org/2000/svg' width='790' height='480' font-size='12' \
         font-family='sans-serif'>\n<rect width='100%' height='100%' fill='white'/>\n\
         {profit}{exposure}</svg>\n"
    )
}

fn curve(samples: &[Sample], title: &str, top: i128, value: fn(&Sample) -> i128) -> String {
    let [first, last] = [samples.first(), samples.last()].map(|it| it.map_or(0, |it| it.time));
    let (low, high) =
        samples.iter().map(value).fold((0, 100), |(low, high), it| (it.min(low), it.max(high)));
    // Grid lines at 1, 2 or 5 times a power of ten, from a cent on.
    let mut steps = (2..).flat_map(|power| [1, 2, 5].map(|digit| digit * 10_i128.pow(power)));
    let step = steps.find(|step| step * 5 >= high - low).unwrap_or(1);
    let low = low.div_euclid(step);
    let high = (high + step - 1) / step;
    let x = |time: u64| LEFT + WIDTH * i128::from(time - first) / i128::from(last - first).max(1);
    let y = |value: i128| top + HEIGHT * (high * step - value) / ((high - low) * step);
    let label = |x, y, anchor, text: &str| {
        format!("<text x='{x}' y='{y}' text-anchor='{anchor}'>{text}</text>\n")
    };
    let mut svg = label(LEFT, top - 12, "start", title);
    for line in low..=high {
        let at = y(line * step);
        let colour = if line == 0 { "#888" } else { "#ddd" };
        let _infallible = writeln!(svg, "<path d='M{LEFT} {at}h{WIDTH}' stroke='{colour}'/>");
        svg += &label(LEFT - 8, at + 4, "end", &money(line * step));
    }
    for time in (0..=4).map(|quarter| first + (last - first) * quarter / 4) {
        svg += &label(x(time), top + HEIGHT + 18, "middle", &clock(time));
    }
    let points: Vec<_> =
        samples.iter().map(|it| format!("{},{}", x(it.time), y(value(it)))).collect();
    svg + &format!("<polyline fill='none' stroke='#0072b2' points='{}'/>\n", points.join(" "))
}
