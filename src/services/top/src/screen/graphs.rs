//! The graphs of order rate and latency, with one sample for each refresh.

use std::time::Instant;

use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::text::{Line, Span as TextSpan};
use ratatui::widgets::Paragraph;
use rialto_console::graph::Series;
use rialto_console::terminal::{BLUE, GOLD};

use super::Theme;
use crate::format::{count, time};
use crate::market::State;
use crate::reading::Span;

/// The figures in the top bar of the web page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Figure {
    Orders,
    Trades,
    Median,
    P99,
}

/// The samples since `rialto top` started.
#[derive(Debug, Default)]
pub(super) struct History {
    /// Both are indexed by [`Figure`]. An unknown value has no bar.
    series: [Series; 4],
    latest: [Option<u64>; 4],
    /// The day's orders and trades at the last sample, if the whole log had been read.
    totals: Option<(Instant, [u64; 2])>,
}

impl History {
    pub(super) fn sample(&mut self, span: Option<&Span>, market: &State) {
        let now = market.lacks.is_none().then(|| (Instant::now(), market.activity.totals()));
        let before = std::mem::replace(&mut self.totals, now);
        let rate = |index: usize| {
            let ((start, before), (end, now)) = before.zip(now)?;
            let increase = u128::from(now[index].checked_sub(before[index])?);
            let micros = end.duration_since(start).as_micros().max(1);
            u64::try_from((increase * 1_000_000 + micros / 2) / micros).ok()
        };
        let reading = span.map(|span| &span.now).filter(|reading| reading.is_running);
        let latency = |name| reading.map(|reading| reading.get(name)).filter(|nanos| *nanos > 0);
        self.latest =
            [rate(0), rate(1), latency("latency.recent.p50_ns"), latency("latency.recent.p99_ns")];
        for (series, value) in self.series.iter_mut().zip(self.latest) {
            series.push(value.unwrap_or(0));
        }
    }

    /// Draws the graph of the first figure, below the latest values of all.
    pub(super) fn draw(&self, frame: &mut Frame<'_>, area: Rect, theme: Theme, figures: &[Figure]) {
        let heading = figures.iter().flat_map(|figure| {
            let (name, format, _) = figure.style();
            let value = self.latest[*figure as usize].map_or_else(|| "-".to_owned(), format);
            let name = TextSpan::styled(format!(" {name}   "), Theme::dim());
            [TextSpan::styled(theme.unit(&value), Theme::title()), name]
        });
        let mut lines = vec![heading.collect::<Line<'_>>()];
        let (_, format, colour) = figures[0].style();
        let size = (area.width.into(), area.height.saturating_sub(1).into());
        let label = |value| theme.unit(&format(value));
        for (bars, axis) in self.series[figures[0] as usize].graph(size, label, theme.is_unicode())
        {
            let bars = TextSpan::styled(bars, theme.coloured(colour));
            lines.push(Line::from(vec![bars, TextSpan::styled(axis, Theme::dim())]));
        }
        frame.render_widget(Paragraph::new(lines), area);
    }
}

impl Figure {
    /// Name, format and colour.
    fn style(self) -> (&'static str, fn(u64) -> String, u8) {
        match self {
            Self::Orders => ("orders/s", count, BLUE),
            Self::Trades => ("trades/s", count, BLUE),
            Self::Median => ("median latency", time, GOLD),
            Self::P99 => ("p99", time, GOLD),
        }
    }
}
