//! Plots as SVG files. A plot names the machine. It has no background, and its colors are legible
//! on a light and on a dark page.
#![expect(clippy::float_arithmetic, reason = "coordinates")]

use std::error::Error;
use std::ops::Range;

use plotters::coord::Shift;
use plotters::element::DashedPathElement;
use plotters::prelude::*;
use rialto_console::format::count;

use super::distribution::{Distribution, Distributions};
use super::figures::{Figure, float};

/// Colors that people with any color vision can tell apart, after Okabe and Ito.
pub(crate) const COLORS: [RGBColor; 7] = [
    RGBColor(0x1f, 0x8a, 0xd6),
    RGBColor(0xd5, 0x5e, 0x00),
    RGBColor(0x00, 0x9e, 0x73),
    RGBColor(0xcc, 0x79, 0xa7),
    RGBColor(0xe6, 0x9f, 0x00),
    RGBColor(0x56, 0xb4, 0xe9),
    INK,
];
/// The color of text and axes.
const INK: RGBColor = RGBColor(0x76, 0x7d, 0x86);
const PIXELS: (u32, u32) = (860, 420);
/// A curve with at most this many points shows each of them.
const MARKS_MAX: usize = 20;
/// The percentile plot ends at this many nines: 99.999 %.
const NINES_MAX: u32 = 5;
const STEPS_PER_NINE: u32 = 20;

/// Panels side by side, with the same axes. The vertical axis is logarithmic.
pub(crate) struct Plot<'a> {
    pub(crate) title: &'a str,
    pub(crate) host: &'a str,
    pub(crate) x_name: &'a str,
    /// The horizontal axis reaches from 0 to this value.
    pub(crate) x_max: f64,
    pub(crate) x_label: fn(f64) -> String,
    pub(crate) y_label: fn(f64) -> String,
    /// The first one has the legend.
    pub(crate) panels: Vec<Panel>,
}

pub(crate) struct Panel {
    pub(crate) caption: &'static str,
    pub(crate) curves: Vec<Curve>,
}

pub(crate) struct Curve {
    pub(crate) name: String,
    pub(crate) color: RGBColor,
    pub(crate) is_dashed: bool,
    pub(crate) points: Vec<(f64, f64)>,
}

impl Curve {
    /// The curve at `place` in its plot. When the colors are used up, dashed lines repeat them.
    fn numbered(place: usize, name: &str, points: Vec<(f64, f64)>) -> Self {
        let color = COLORS[place % COLORS.len()];
        Self { name: name.to_owned(), color, is_dashed: place >= COLORS.len(), points }
    }
}

impl<'a> Plot<'a> {
    /// A plot of times by percentile, for curves from [`percentile_points`].
    pub(crate) fn by_percentile(title: &'a str, host: &'a str, curves: Vec<Curve>) -> Self {
        Self {
            title,
            host,
            x_name: "percentile",
            x_max: NINES_MAX.into(),
            x_label: |nines| format!("{} %", short(100.0 - 100.0 / 10_f64.powf(nines))),
            y_label: time_label,
            panels: vec![Panel { caption: "", curves }],
        }
    }

    pub(crate) fn svg(&self) -> String {
        let mut text = String::new();
        self.draw(&mut text).expect("drawing into a string cannot fail");
        text
    }

    fn draw(&self, text: &mut String) -> Result<(), Box<dyn Error>> {
        let page = SVGBackend::with_string(text, PIXELS).into_drawing_area();
        let below_title = page.margin(6, 6, 0, 0).titled(self.title, font(22))?;
        let below_host = below_title.titled(self.host, font(14))?;
        let areas = below_host.split_evenly((1, self.panels.len()));
        for (place, (area, panel)) in areas.iter().zip(&self.panels).enumerate() {
            self.draw_panel(area, panel, place == 0)?;
        }
        Ok(page.present()?)
    }

    fn draw_panel(
        &self,
        area: &DrawingArea<SVGBackend<'_>, Shift>,
        panel: &Panel,
        has_legend: bool,
    ) -> Result<(), Box<dyn Error>> {
        let mut chart = ChartBuilder::on(area)
            .caption(panel.caption, font(18))
            .margin_right(36)
            .x_label_area_size(44)
            .y_label_area_size(76)
            .build_cartesian_2d(0.0..self.x_max, self.y_range().log_scale())?;
        chart
            .configure_mesh()
            .axis_style(INK)
            .bold_line_style(INK.mix(0.25))
            .max_light_lines(0)
            .label_style(font(16))
            .x_desc(self.x_name)
            .x_labels(6)
            .x_label_formatter(&|x| (self.x_label)(*x))
            .y_label_formatter(&|y| (self.y_label)(*y))
            .draw()?;
        for Curve { name, color, is_dashed, points } in &panel.curves {
            let points = points.iter().map(|&(x, y)| (x, y.max(1.0)));
            if points.len() <= MARKS_MAX {
                chart.draw_series(points.clone().map(|at| Circle::new(at, 3, color.filled())))?;
            }
            let style = color.stroke_width(2);
            let series = if *is_dashed {
                chart.draw_series(DashedLineSeries::new(points, 6, 4, style))?
            } else {
                chart.draw_series(LineSeries::new(points, style))?
            };
            let gap = if *is_dashed { 4 } else { 0 };
            let sample = move |(x, y)| DashedPathElement::new([(x, y), (x + 26, y)], 6, gap, style);
            series.label(name).legend(sample);
        }
        if has_legend {
            chart
                .configure_series_labels()
                .position(SeriesLabelPosition::UpperLeft)
                .legend_area_size(34)
                .label_font(font(16))
                .draw()?;
        }
        Ok(())
    }

    /// Whole powers of ten around all points, and one more at the top for the legend.
    fn y_range(&self) -> Range<f64> {
        let curves = self.panels.iter().flat_map(|panel| &panel.curves);
        let powers = curves.flat_map(|curve| &curve.points).map(|(_, y)| y.max(1.0).log10());
        let lowest = powers.clone().reduce(f64::min).unwrap_or(0.0);
        let highest = powers.reduce(f64::max).unwrap_or(0.0);
        10_f64.powf(lowest.floor())..10_f64.powf(highest.round() + 1.0)
    }
}

/// The median over `rounds` of the time of each percentile. The horizontal axis counts nines, so it
/// has as much space for the first 90 % as for the next 9 %. The curve ends where a round has too
/// few times to know more.
pub(crate) fn percentile_points(rounds: &[&Distribution]) -> Vec<(f64, f64)> {
    let count = rounds.iter().map(|times| times.len()).min().unwrap_or(0);
    let steps = (0..=NINES_MAX * STEPS_PER_NINE).map(f64::from);
    let nines = steps.map(|step| step / f64::from(STEPS_PER_NINE));
    let known = nines.take_while(|nines| 10_f64.powf(*nines).round() <= float(count));
    known.map(|nines| (nines, median_at(rounds, 1.0 - 10_f64.powf(-nines)))).collect()
}

/// The median over `rounds` of the time at a quantile.
pub(crate) fn median_at(rounds: &[&Distribution], quantile: f64) -> f64 {
    Figure::lower(rounds.iter().map(|times| float(times.at(quantile)))).value
}

/// Plots the percentiles of each distribution that has times.
pub(crate) fn percentiles(distributions: &Distributions, title: &str, host: &str) -> String {
    let filled = distributions.iter().filter(|(_, times)| !times.is_empty());
    let curves = filled
        .enumerate()
        .map(|(place, (name, times))| Curve::numbered(place, name, percentile_points(&[times])));
    Plot::by_percentile(title, host, curves.collect()).svg()
}

/// Plots the memory of programs in KiB, with a value for each hundredth of a day.
pub(crate) fn memory(programs: &[(&str, &[u64])], title: &str, host: &str) -> String {
    let curves = programs.iter().enumerate().map(|(place, (name, kib))| {
        let points = (0..).zip(*kib).map(|(percent, kib)| (float(percent), float(kib >> 10)));
        Curve::numbered(place, name, points.collect())
    });
    let plot = Plot {
        title,
        host,
        x_name: "share of the day's orders",
        x_max: 100.0,
        x_label: |percent| format!("{percent:.0} %"),
        y_label: |mib| format!("{} MiB", count_label(mib)),
        panels: vec![Panel { caption: "", curves: curves.collect() }],
    };
    plot.svg()
}

fn font(size: u32) -> TextStyle<'static> {
    ("sans-serif", size).into_font().color(&INK)
}

pub(crate) fn time_label(nanos: f64) -> String {
    let units = [(1e9, "s"), (1e6, "ms"), (1e3, "us")];
    let (size, unit) =
        units.into_iter().find(|(size, _)| nanos.round() >= *size).unwrap_or((1.0, "ns"));
    format!("{} {unit}", short(nanos / size))
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a count on an axis")]
pub(crate) fn count_label(number: f64) -> String {
    count(number.round() as u64)
}

/// Rounds away the error that a power leaves in a round number.
fn short(number: f64) -> f64 {
    (number * 1e4).round() / 1e4
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The texts of a plot.
    fn labels(svg: &str) -> Vec<&str> {
        let texts = svg.split("</text>").filter_map(|part| part.rsplit_once('>'));
        texts.map(|(_, text)| text.trim()).collect()
    }

    #[test]
    fn a_plot_has_a_line_for_each_program_and_names_the_machine() {
        let text = memory(&[("node", &[1_024, 4_096]), ("api", &[2_048])], "a & b", "a <host>");
        assert!(text.starts_with("<svg ") && text.ends_with("</svg>\n"));
        for label in ["a &amp; b", "a &lt;host&gt;", "40 %", "node", "api", "10 MiB"] {
            assert!(labels(&text).contains(&label), "{label} in {:?}", labels(&text));
        }
    }

    #[test]
    fn the_axes_of_percentiles_have_round_labels() {
        let times: Vec<_> = (1..=1_000).map(|step| step * 1_000).collect();
        let distributions = vec![
            ("wire".to_owned(), Distribution::of(&times)),
            ("nothing".to_owned(), Distribution::default()),
        ];
        let text = percentiles(&distributions, "latency", "a host");
        let labels = labels(&text);
        for label in ["wire", "0 %", "90 %", "99.9 %", "99.999 %", "1 us", "100 us", "1 ms"] {
            assert!(labels.contains(&label), "{label} in {labels:?}");
        }
        assert!(!labels.contains(&"nothing"), "{labels:?}");
    }

    #[test]
    fn percentiles_are_the_medians_of_the_rounds_as_far_as_all_were_measured() {
        let fast = Distribution::of(&[100; 1_000]);
        let middle = Distribution::of(&vec![200; 10_000]);
        let slow = Distribution::of(&vec![900; 10_000]);
        let points = percentile_points(&[&slow, &fast, &middle]);
        // A thousand times know the 99.9th percentile: three nines.
        assert_eq!(points.len(), 3 * 20 + 1);
        assert_eq!([points[0], points[60]], [(0.0, 200.0), (3.0, 200.0)]);
    }
}
