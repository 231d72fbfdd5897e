//! The demo for people: the rows of its status display, the line on its page, and its summary. It
//! prints nothing.

use std::iter::repeat_n;
use std::path::Path;
use std::time::Duration;

use rialto_console::format::{count, time};
use rialto_console::graph::Series;
use rialto_console::terminal::{self, BLUE, GOLD, GREEN, LINE, MICRO, ORANGE, cut, width};
use rialto_traders::Tally;

use super::Args;
use super::backend::Backend;
use super::place::Place;
use super::report::{FeedResult, NodeTime, Outcome, Totals};

/// The figures and texts of the display.
pub(super) struct Status {
    pub(super) phase: Phase,
    pub(super) link: Option<String>,
    /// The command with which a guest trades.
    pub(super) command: Option<String>,
    style: Style,
    backend: Backend,
    setting: String,
    durability: &'static Sentence,
    /// Whether threads spin, as a sentence.
    spinning: Option<String>,
    /// Whether threads should spin, but lack the cores.
    lacks_cores: bool,
    elapsed: Duration,
    /// One value for each second; latencies are in nanoseconds.
    orders: Series,
    trades: Series,
    median: Series,
    p99: Series,
    /// The node's times in the last second.
    node: NodeTime,
    /// In the order of [`TOTALS`].
    totals: [u64; 5],
}

#[derive(Clone, Copy)]
pub(super) enum Phase {
    Starting,
    Live,
    Ending,
}

/// A row of the terminal.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum Row {
    /// A line, which is cut at the edge of the screen.
    Line(String),
    /// The terminal wraps it, so that it can be clicked or copied as one.
    Whole(String),
    /// The rest of the row above.
    Continued,
}

impl Row {
    pub(super) const EMPTY: Self = Self::Line(String::new());
}

/// A sentence for 80 columns, and one for 40.
struct Sentence {
    long: &'static str,
    short: &'static str,
}

const IN_MEMORY: Sentence = Sentence {
    long: "Durability is \"memory\": unlike a venue's default, no order waits for a disk.",
    short: "Durability \"memory\": no disk is awaited.",
};
const ON_DISK: Sentence = Sentence {
    long: "Durability is \"disk\": each order waits for the disk.",
    short: "Durability \"disk\".",
};

const TOTALS: [&str; 5] = ["Orders", "Trades", "Rejected", "Feed messages", "Feed gaps"];
const DOT: &str = "\u{25cf}";
/// Columns between two graphs.
const GAP: usize = 2;
/// The least size for two graphs side by side with their headings, and the rows for four.
const TWO_GRAPHS: (usize, usize) = (64, 6);
const FOUR_GRAPHS: usize = 20;
/// The most columns that a median and a p99 take after their title.
const LATENCIES_COLUMNS: usize = 29;

impl Status {
    pub(super) fn new(args: &Args, place: &Place) -> Self {
        let brokers = counted(args.brokers, "broker");
        let symbols = counted(args.symbols, "symbol");
        Self {
            phase: Phase::Starting,
            link: None,
            command: None,
            style: Style {
                is_screen: terminal::is_screen(),
                has_colours: terminal::has_colours(),
                is_unicode: terminal::is_unicode(),
            },
            backend: args.backend,
            setting: format!("{brokers}, {symbols}, {}", args.backend.device()),
            durability: if args.on_disk { &ON_DISK } else { &IN_MEMORY },
            spinning: place.spinning(),
            lacks_cores: args.backend == Backend::Memif && place.cores().is_none(),
            elapsed: Duration::ZERO,
            orders: Series::default(),
            trades: Series::default(),
            median: Series::default(),
            p99: Series::default(),
            node: NodeTime::default(),
            totals: [0; 5],
        }
    }

    /// Adds the second that `totals` is about to end to the graphs.
    pub(super) fn add_second(&mut self, totals: &Totals, node: NodeTime) {
        self.node = node;
        self.orders.push(totals.second.counts.orders);
        self.trades.push(totals.second.counts.executions);
        self.median.push(totals.second.latencies.nanos(500));
        self.p99.push(totals.second.latencies.nanos(990));
    }

    pub(super) fn set_totals(&mut self, elapsed: Duration, totals: &Totals, feed: FeedResult) {
        let all = &totals.run.counts;
        self.totals = [all.orders, all.executions, all.rejected_in_all(), feed.sequence, feed.gaps];
        self.elapsed = elapsed;
    }

    /// Describes the measured setting, for output that is no display.
    pub(super) fn setting_lines(&self) -> Vec<String> {
        let network = format!("{}. {}", self.setting, self.backend.caveat());
        [network, self.durability.long.to_owned()]
            .into_iter()
            .chain(self.spinning.clone())
            .collect()
    }

    /// The line that the page shows above the market: the last second's times, and what they mean.
    pub(super) fn notice(&self) -> String {
        let style = Style { is_screen: false, has_colours: false, is_unicode: true };
        let mut sentences = Vec::new();
        if let Some(median @ 1..) = self.median.last()
            && self.node.median_ns > 0
        {
            sentences.push(format!(
                "Last second's medians: a broker's round trip {}, in the node {}.",
                style.time(median),
                style.time(self.node.median_ns)
            ));
        }
        sentences.push(format!("{}. {}", self.backend.device(), self.backend.caveat()));
        sentences.push(self.durability.long.to_owned());
        sentences.extend(self.spinning.clone().filter(|_| self.lacks_cores));
        sentences.join(" ")
    }

    /// All rows of a terminal. A small one loses the command, the totals, and last the link.
    pub(super) fn rows(
        &self,
        (columns, height): (usize, usize),
        warning: Option<&str>,
    ) -> Vec<Row> {
        let style = self.style;
        let rule = Row::Line(style.dim(&if style.is_unicode { LINE } else { "-" }.repeat(columns)));
        let whole = |caption: String, text: String| {
            let more = repeat_n(Row::Continued, width(&text).saturating_sub(1) / columns);
            [Row::Line(caption), Row::Whole(text)].into_iter().chain(more).collect::<Vec<_>>()
        };
        let link = self.link.as_ref().map(|link| {
            whole("The exchange in your browser".to_owned(), style.paint("4", Some(BLUE), link))
        });
        let command = self
            .command
            .as_ref()
            .map(|command| whole("To trade from another terminal".to_owned(), style.dim(command)));
        let warning =
            warning.map(|line| style.paint("1", Some(ORANGE), &format!("! {}", message(line))));
        let notice = warning.map_or_else(|| rule.clone(), Row::Line);
        let mut free = height;
        // Takes room for these rows, if this many more are left for the figures.
        let mut take = |rows: Vec<Row>, more: usize| {
            let rows = if rows.len() + more <= free { rows } else { Vec::new() };
            free -= rows.len();
            rows
        };
        let link = take(link.unwrap_or_default(), 0);
        let title = take(vec![self.title(columns)], 0);
        let [gap, notice, keys, rule] =
            [Row::EMPTY, notice, self.last_row(columns), rule].map(|row| take(vec![row], 2));
        let node = take(vec![self.node_row(columns)], 2);
        let caveat = fitting(self.backend.caveat(), self.backend.short_caveat(), columns);
        let caveat = take(vec![Row::Line(style.dim(caveat))], 2);
        let durability = fitting(self.durability.long, self.durability.short, columns);
        let durability = take(vec![Row::Line(style.dim(durability))], 2);
        let totals = take(self.total_rows(columns), TWO_GRAPHS.1);
        let command = command.map(|rows| [vec![Row::EMPTY], rows].concat());
        let command = take(command.unwrap_or_default(), TWO_GRAPHS.1);
        let mut figures = self.figures(columns, free);
        figures.resize(free, Row::EMPTY);
        [title, caveat, durability, rule, link, gap, figures, node, totals, command, notice, keys]
            .concat()
    }

    fn title(&self, columns: usize) -> Row {
        let style = self.style;
        let (phase, colour) = match self.phase {
            Phase::Starting => ("Starting", GOLD),
            Phase::Live => ("Live", GREEN),
            Phase::Ending => ("Ending", GOLD),
        };
        let dot = style.paint("1", Some(colour), if style.is_unicode { DOT } else { "*" });
        let right = format!("  {dot} {phase}  {}", style.dim(&clock(self.elapsed)));
        let room = columns.saturating_sub(width(&right));
        let left = if width(&self.heading()) <= room { self.heading() } else { self.name() };
        Row::Line(padded(&left, room) + &right)
    }

    fn name(&self) -> String {
        self.style.paint("1", Some(GOLD), "Rialto demo")
    }

    fn heading(&self) -> String {
        format!("{}   {}", self.name(), self.style.dim(&self.setting))
    }

    /// The key that ends the demo, and whether threads spin.
    fn last_row(&self, columns: usize) -> Row {
        let style = self.style;
        let keys = format!("{} {}", style.bold("Ctrl-C"), style.dim("ends the demo"));
        let room = columns.saturating_sub(width(&keys) + GAP);
        let short = if self.lacks_cores { "Nothing spins." } else { "" };
        let spinning = fitting(self.spinning.as_deref().unwrap_or_default(), short, room);
        let left = columns.saturating_sub(width(spinning)).max(width(&keys) + GAP);
        Row::Line(padded(&keys, left) + &style.dim(spinning))
    }

    fn node_row(&self, columns: usize) -> Row {
        let median = self.latency(Some(self.node.median_ns), "median");
        let p99 = self.latency(Some(self.node.p99_ns), "p99");
        let room = columns.saturating_sub(LATENCIES_COLUMNS);
        let title = fitting("In the node, from order in to answer out", "In the node", room);
        Row::Line(format!("{title} {median}   {p99}"))
    }

    fn figure(&self, value: Option<&str>, name: &str) -> String {
        format!("{} {}", self.style.bold(value.unwrap_or("-")), self.style.dim(name))
    }

    /// A time in nanoseconds, which is 0 in a second without orders.
    fn latency(&self, nanos: Option<u64>, name: &str) -> String {
        let text = nanos.filter(|nanos| *nanos > 0).map(|nanos| self.style.time(nanos));
        self.figure(text.as_deref(), name)
    }

    /// The figures of the last second, and as many graphs as fit.
    fn figures(&self, columns: usize, height: usize) -> Vec<Row> {
        let style = self.style;
        let rate = |series: &Series, name| self.figure(series.last().map(count).as_deref(), name);
        let latency = |series: &Series, name| self.latency(series.last(), name);
        let half = columns.saturating_sub(GAP) / 2;
        let pair = |left: &str, right: &str| Row::Line(padded(left, half + GAP) + right);
        let graphs = |rates: &Series, latencies: &Series, height| {
            let left = rates.graph((half, height), count, style.is_unicode);
            let right =
                latencies.graph((half, height), |nanos| style.time(nanos), style.is_unicode);
            let paint = |(bars, axis): &(String, String), colour| {
                style.paint("0", Some(colour), bars) + &style.dim(axis)
            };
            let rows = left.iter().zip(&right);
            rows.map(|(left, right)| pair(&paint(left, BLUE), &paint(right, GOLD))).collect()
        };
        let orders = rate(&self.orders, "orders/s");
        let trades = rate(&self.trades, "trades/s");
        let median = latency(&self.median, "median");
        let p99 = latency(&self.p99, "p99");
        let rates = format!("{orders}   {trades}");
        let latencies = format!("{median}   {p99}");
        let titles = pair("Order rate", "Round trip of a broker's order");
        if columns < TWO_GRAPHS.0 || height < TWO_GRAPHS.1 {
            vec![Row::Line(rates), Row::Line(format!("Round trip  {latencies}"))]
        } else if height < FOUR_GRAPHS {
            let graphs = graphs(&self.orders, &self.median, height - 2);
            [vec![titles, pair(&rates, &latencies)], graphs].concat()
        } else {
            let lower = (height - 4) / 2;
            [
                vec![titles, pair(&orders, &median)],
                graphs(&self.orders, &self.median, height - 4 - lower),
                vec![Row::EMPTY, pair(&trades, &p99)],
                graphs(&self.trades, &self.p99, lower),
            ]
            .concat()
        }
    }

    fn total_rows(&self, columns: usize) -> Vec<Row> {
        let cell = (columns / TOTALS.len()).max(15);
        let row = |cells: [String; 5]| {
            Row::Line(cells.iter().take(columns / cell).map(|text| padded(text, cell)).collect())
        };
        let values = self.totals.map(|total| self.style.bold(&count(total)));
        vec![Row::EMPTY, row(TOTALS.map(|name| self.style.dim(name))), row(values)]
    }

    /// The summary, which stays on the terminal after the demo.
    pub(super) fn summary(&self, outcome: &Outcome, dir: &Path) -> String {
        let style = self.style;
        let Outcome { node, feed, books_equal, .. } = *outcome;
        let Tally { counts, latencies } = &outcome.brokers;
        let [node_median, node_p99] =
            [node.median_ns, node.p99_ns].map(|nanos| style.bold(&style.time(nanos)));
        let [orders, trades, messages] =
            [counts.orders, counts.executions, feed.messages].map(|all| style.bold(&count(all)));
        let [accepted, rejected, recovered] =
            [counts.accepted, counts.rejected_in_all(), feed.recovered].map(count);
        let [median, p99, p999] =
            [500, 990, 999].map(|share| style.bold(&style.time(latencies.nanos(share))));
        let symbols = counted(counts.traded.len() as u64, "symbol");
        let gaps = counted(feed.gaps, "gap");
        let (colour, verdict) =
            if books_equal { (GREEN, "equal") } else { (ORANGE, "differ from") };
        let verdict = style.paint("1", Some(colour), verdict);
        let rate = count(counts.orders / self.elapsed.as_secs().max(1));
        let rows = [
            ("Traded for", format!("{} at {rate} orders/s", clock(self.elapsed))),
            ("Orders", format!("{orders} sent, {accepted} accepted, {rejected} rejected")),
            ("Trades", format!("{trades} in {symbols}")),
            ("Round trip", format!("{median} median, {p99} p99, {p999} p99.9")),
            ("In the node", format!("{node_median} median, {node_p99} p99")),
            ("Feed", format!("{messages} messages ({recovered} fetched to catch up), {gaps}")),
            ("Order books", format!("those rebuilt from the feed {verdict} the exchange's")),
            ("Logs", dir.display().to_string()),
        ];
        let rows =
            rows.map(|(name, text)| format!("  {}{text}\n", style.dim(&format!("{name:13}"))));
        let notes = [self.backend.caveat(), self.durability.long]
            .into_iter()
            .chain(self.spinning.as_deref());
        let notes: Vec<_> = notes.map(|note| style.dim(note)).collect();
        format!("\n{}\n{}\n\n{}", self.heading(), notes.join("\n"), rows.concat())
    }
}

#[derive(Clone, Copy)]
struct Style {
    is_screen: bool,
    has_colours: bool,
    is_unicode: bool,
}

impl Style {
    /// `attribute` is a parameter of the escape sequence SGR: 1 is bold, 2 dim, 4 underlined.
    fn paint(self, attribute: &str, colour: Option<u8>, text: &str) -> String {
        match colour.filter(|_| self.has_colours) {
            _ if !self.is_screen => text.to_owned(),
            Some(colour) => format!("\x1b[{attribute};38;5;{colour}m{text}\x1b[0m"),
            None => format!("\x1b[{attribute}m{text}\x1b[0m"),
        }
    }

    fn bold(self, text: &str) -> String {
        self.paint("1", None, text)
    }

    fn dim(self, text: &str) -> String {
        self.paint("2", None, text)
    }

    fn time(self, nanos: u64) -> String {
        time(nanos).replace('u', if self.is_unicode { MICRO } else { "u" })
    }
}

/// A line of standard error without its beginning: time, level and source, or the program.
fn message(line: &str) -> &str {
    line.split_once(": ").map_or(line, |(_, message)| message)
}

/// The `long` text if it fits into these columns, and otherwise the `short` one.
fn fitting<'a>(long: &'a str, short: &'a str, columns: usize) -> &'a str {
    if width(long) <= columns { long } else { short }
}

fn padded(text: &str, columns: usize) -> String {
    format!("{}\x1b[0m{}", cut(text, columns), " ".repeat(columns.saturating_sub(width(text))))
}

fn counted(number: u64, noun: &str) -> String {
    format!("{} {noun}{}", count(number), if number == 1 { "" } else { "s" })
}

fn clock(elapsed: Duration) -> String {
    let seconds = elapsed.as_secs();
    format!("{}:{:02}:{:02}", seconds / 3_600, seconds / 60 % 60, seconds % 60)
}
