//! Plots as SVG files: the percentiles of distributions, and the memory of programs. A plot names
//! the machine. All coordinates are integers.

use std::fmt::Write as _;

use super::distribution::Distributions;

const WIDTH: u64 = 720;
const HEIGHT: u64 = 420;
const LEFT: u64 = 80;
const TOP: u64 = 60;
const BOTTOM: u64 = HEIGHT - 60;
const RIGHT: u64 = WIDTH - 30;
const STEPS_PER_OCTAVE: u64 = 1_000;

/// Colors that people with any color vision can tell apart, by Okabe and Ito.
const COLORS: [&str; 7] =
    ["#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9", "#000000"];
/// Steps of the percentile plot in each power of ten of the remaining share.
const STEPS_PER_DECADE: u64 = 20;
const DECADES: u64 = 5;
const PERCENTS: [&str; 6] = ["0 %", "90 %", "99 %", "99.9 %", "99.99 %", "99.999 %"];

/// A plot that is being drawn.
struct Drawing {
    text: String,
    /// The time at which its axis begins, a power of 2.
    least: u64,
    /// The height of the time axis, in thousandths of an octave.
    octaves: u64,
}

impl Drawing {
    /// Draws the frame, the titles and the time axis, which reaches from `least` to `longest`
    /// nanoseconds.
    fn begin(title: &str, host: &str, least: u64, longest: u64) -> Self {
        Self::with_labels(title, host, least, longest, label)
    }

    /// As [`Drawing::begin`], for another unit.
    fn with_labels(
        title: &str,
        host: &str,
        least: u64,
        longest: u64,
        label: fn(u64) -> String,
    ) -> Self {
        let text = format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{WIDTH}\" height=\"{HEIGHT}\" \
             font-family=\"sans-serif\" font-size=\"12\">\n\
             <rect width=\"{WIDTH}\" height=\"{HEIGHT}\" fill=\"white\"/>\n\
             <text x=\"{LEFT}\" y=\"24\" font-size=\"15\">{}</text>\n\
             <text x=\"{LEFT}\" y=\"42\" fill=\"gray\">{}</text>\n",
            escaped(title),
            escaped(host)
        );
        let octaves = octave(longest, least).max(STEPS_PER_OCTAVE);
        let mut drawing = Self { text, least, octaves };
        for step in 0..=drawing.octaves / STEPS_PER_OCTAVE {
            let nanos = least << step;
            let at = drawing.y(nanos);
            let label = label(nanos);
            drawing.line(format_args!(
                "<path d=\"M{LEFT} {at}H{RIGHT}\" stroke=\"#ddd\"/>\
                 <text x=\"{}\" y=\"{}\" text-anchor=\"end\">{label}</text>",
                LEFT - 6,
                at + 4
            ));
        }
        drawing
    }

    fn line(&mut self, command: std::fmt::Arguments<'_>) {
        let _infallible = writeln!(self.text, "{command}");
    }

    fn y(&self, nanos: u64) -> u64 {
        BOTTOM - (BOTTOM - TOP) * octave(nanos, self.least).min(self.octaves) / self.octaves
    }

    /// Marks a place on the other axis.
    fn mark(&mut self, at: u64, label: &str) {
        self.line(format_args!(
            "<path d=\"M{at} {BOTTOM}v5\" stroke=\"black\"/>\
             <text x=\"{at}\" y=\"{}\" text-anchor=\"middle\">{label}</text>",
            BOTTOM + 20
        ));
    }

    /// Draws a line through points of the other axis and of times, and its name.
    fn series(&mut self, name: &str, color: &str, label: (u64, u64), points: &[(u64, u64)]) {
        let points = points.iter().map(|&(x, nanos)| format!("{x},{}", self.y(nanos)));
        let path = points.collect::<Vec<_>>().join(" ");
        let (x, y) = label;
        self.line(format_args!(
            "<polyline points=\"{path}\" fill=\"none\" stroke=\"{color}\" stroke-width=\"2\"/>\
             <text x=\"{x}\" y=\"{y}\" fill=\"{color}\">{}</text>",
            escaped(name)
        ));
    }

    fn end(mut self, axis: &str) -> String {
        self.line(format_args!(
            "<text x=\"{}\" y=\"{}\" text-anchor=\"middle\">{axis}</text>",
            u64::midpoint(LEFT, RIGHT),
            HEIGHT - 14
        ));
        self.text + "</svg>\n"
    }
}

/// Plots the memory of programs in KiB, with a value for each hundredth of a day.
pub(crate) fn memory(programs: &[(&str, &[u64])], title: &str, host: &str) -> String {
    let most = programs.iter().flat_map(|(_, kib)| kib.iter().copied()).max().unwrap_or(0);
    let label = |kib| format!("{} MiB", kib >> 10);
    let mut drawing = Drawing::with_labels(title, host, 1_024, most.next_power_of_two(), label);
    let x = |percent: u64| LEFT + (RIGHT - LEFT) * percent / 100;
    for percent in (0..=100).step_by(10) {
        drawing.mark(x(percent), &format!("{percent} %"));
    }
    for (place, ((name, kib), color)) in (0..).zip(programs.iter().zip(COLORS.into_iter().cycle()))
    {
        let points: Vec<_> = (0..).map(x).zip(kib.iter().copied()).collect();
        let label = (x(2 + 11 * place), drawing.y(kib.last().copied().unwrap_or(0)) - 4);
        drawing.series(name, color, label, &points);
    }
    drawing.end("share of the day's orders")
}

/// Plots the time of each percentile. The axis has as much space for the last 10 % as for the 9 %
/// before the last 1 %, and so on.
pub(crate) fn percentiles(distributions: &Distributions, title: &str, host: &str) -> String {
    let filled = || distributions.iter().filter(|(_, distribution)| !distribution.is_empty());
    let least = filled().map(|(_, distribution)| distribution.at(0.0)).min().unwrap_or(0);
    let longest = filled().map(|(_, distribution)| distribution.max()).max().unwrap_or(0);
    let mut drawing = Drawing::begin(title, host, 1 << least.max(1).ilog2(), longest);
    let steps = DECADES * STEPS_PER_DECADE;
    let x = |step: u64| LEFT + (RIGHT - LEFT) * step / steps;
    for (decade, percent) in (0..).zip(PERCENTS) {
        drawing.mark(x(decade * STEPS_PER_DECADE), percent);
    }
    let colors = COLORS.into_iter().cycle();
    for (place, ((name, distribution), color)) in (0..).zip(filled().zip(colors)) {
        // Beyond the last measured value, a line would only pretend to know more.
        let known = (0..=steps).take_while(|&step| step == 0 || distribution.reaches(left(step)));
        let points: Vec<_> =
            known.map(|step| (x(step), distribution.at_left(left(step)))).collect();
        drawing.series(name, color, (LEFT + 10, TOP + 14 + 15 * place), &points);
    }
    drawing.end("share of all times that were not longer")
}

/// The share of times beyond a step of the percentile plot, in parts of 10^9.
fn left(step: u64) -> u64 {
    /// 10^(-n/20) for n from 0 to 19, in parts of 10^9.
    const FRACTIONS: [u64; 20] = [
        1_000_000_000,
        891_250_938,
        794_328_235,
        707_945_784,
        630_957_344,
        562_341_325,
        501_187_234,
        446_683_592,
        398_107_171,
        354_813_389,
        316_227_766,
        281_838_293,
        251_188_643,
        223_872_114,
        199_526_231,
        177_827_941,
        158_489_319,
        141_253_754,
        125_892_541,
        112_201_845,
    ];
    let fraction = FRACTIONS[usize::try_from(step % STEPS_PER_DECADE).expect("below 20")];
    (0..step / STEPS_PER_DECADE).fold(fraction, |left, _| left / 10)
}

/// The height of a time on the axis, in thousandths of an octave above `least`.
fn octave(nanos: u64, least: u64) -> u64 {
    let nanos = nanos.max(least);
    let whole = u64::from((nanos / least).ilog2());
    let base = least << whole;
    whole * STEPS_PER_OCTAVE + (nanos - base) * STEPS_PER_OCTAVE / base
}

/// The label of a power of 2.
fn label(nanos: u64) -> String {
    match nanos {
        0..1_024 => format!("{nanos} ns"),
        1_024..1_048_576 => format!("{} us", nanos >> 10),
        _ => format!("{} ms", nanos >> 20),
    }
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

#[cfg(test)]
mod tests {
    use super::super::distribution::Distribution;
    use super::*;

    #[test]
    fn a_plot_has_a_line_for_each_program_and_names_the_machine() {
        let text = memory(&[("node", &[1_024, 4_096]), ("api", &[2_048])], "a & b", "a <host>");
        assert!(text.starts_with("<svg ") && text.ends_with("</svg>\n"));
        assert!(text.contains("a &amp; b") && text.contains("a &lt;host&gt;"));
        for label in [">50 %<", ">node<", ">api<", ">4 MiB<"] {
            assert!(text.contains(label), "{label}");
        }
        assert_eq!(text.matches("<polyline points=\"").count(), 2);
    }

    #[test]
    fn a_doubled_time_is_an_octave_higher() {
        assert_eq!([0, 1_024, 2_048, 1_536].map(|time| octave(time, 1_024)), [0, 0, 1_000, 500]);
        let height = |step: u64| octave(step * 5_000, 64);
        assert!((1..1_000).all(|step| height(step) >= height(step - 1)));
        assert_eq!([64, 4_096, 2 << 20].map(label), ["64 ns", "4 us", "2 ms"]);
    }

    #[test]
    fn percentiles_are_drawn_as_far_as_they_were_measured() {
        let times: Vec<_> = (1..=1_000).map(|step| step * 1_000).collect();
        let distributions = vec![
            ("wire".to_owned(), Distribution::of(&times)),
            ("nothing".to_owned(), Distribution::default()),
        ];
        let text = percentiles(&distributions, "latency", "a host");
        assert!(text.contains(">wire<") && !text.contains(">nothing<"), "{text}");
        let points = text.split("points=\"").nth(1).unwrap().split('"').next().unwrap();
        // A thousand values know the 99.9th percentile: three decades.
        assert_eq!(points.split(' ').count(), 3 * 20 + 1, "{points}");
    }
}
