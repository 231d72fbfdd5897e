//! Lays out the panels on a terminal, or as plain text without a terminal.

use ratatui::Frame;
use ratatui::layout::Constraint::{Fill, Length};
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::text::{Line, Span as TextSpan};
use rialto_console::terminal::{GOLD, GREEN};
use rialto_control_plane::Role;
use rialto_protocol::types::Nanos;
use rialto_runtime::agent::real_time;

use super::graphs::Figure::{self, Median, Orders, P99, Trades};
use super::panels::Names;
use super::table::Table;
use super::{Model, Theme, View, ViewState, panels};
use crate::format::{clock, count, duration};
use crate::reading::Reading;

/// The least columns for two, three and four panels side by side.
const TWO_PANELS: u16 = 64;
const THREE_PANELS: u16 = 116;
const FOUR_PANELS: u16 = 150;
/// The least rows of an overview that also has the market, and of one with every panel.
const WITH_MARKET: u16 = 30;
const WITH_ALL: u16 = 37;
/// Rows that the overview keeps for graphs and readers, and the most that it gives a table.
const BESIDE_TABLES: u16 = 7;
const TABLE_MAX: u16 = 11;
/// Columns between two panels.
const GAP: u16 = 3;

/// Draws the screen.
pub fn draw(frame: &mut Frame<'_>, model: &Model, ui: &mut ViewState) {
    let areas = Layout::vertical([Length(1), Length(1), Length(1), Fill(1), Length(1), Length(1)]);
    let [head, tabs, rule, body, notice, keys] = areas.areas(frame.area());
    let theme = ui.theme;
    let width = usize::from(head.width);
    frame.render_widget(status_line(model, theme, width), head);
    frame.render_widget(tab_bar(model, ui, width), tabs);
    frame.render_widget(theme.rule(width), rule);
    frame.render_widget(notice_line(model, ui, width), notice);
    frame.render_widget(key_line(ui), keys);
    let mut canvas = Canvas { frame, model, theme };
    let (table, area) = match ui.view {
        View::All => return canvas.overview(body, ui.by_traffic),
        View::Latency => {
            let table = panels::latency(model, Names::Page);
            let disk = panels::disk(model);
            let heights = [Fill(1), Length(table.height()), Length(1), Length(disk.height())];
            let [graphs, stages, note, below] = stack(body, heights);
            canvas.graphs(graphs, &[&[Median], &[P99]]);
            canvas.tables(below, &[disk]);
            let orders = model.span.as_ref().map(|span| span.now.get("latency.software.orders"));
            let text = format!("{} orders measured since the start", count(orders.unwrap_or(0)));
            frame.render_widget(Line::styled(text, Theme::dim()), note);
            (table, stages)
        }
        View::Queues => {
            let threads = panels::threads(model);
            let height = threads.height().min(body.height / 2);
            let [above, middle, below] = stack(body, [Length(height), Fill(1), Length(2)]);
            canvas.tables(above, &[threads]);
            panels::readers(model).draw_across(frame, below, theme);
            (panels::queues(model), middle)
        }
        View::Books => (panels::books(model, ui.by_traffic), body),
        View::Sessions => (panels::sessions(model, ui.by_traffic), body),
        View::Cluster => (panels::cluster(model), body),
        View::Network => {
            let totals = panels::network(model, Names::Page);
            let each = panels::connections(model);
            let height = totals.height().min(body.height / 2);
            let areas = stack(body, [Length(height), Fill(1)]);
            // Both scroll, each up to its end.
            let mut offsets = [ui.offset; 2];
            for ((table, area), offset) in [totals, each].iter().zip(areas).zip(&mut offsets) {
                table.draw(frame, area, theme, offset);
            }
            ui.offset = offsets[0].max(offsets[1]);
            return;
        }
        View::Errors => (panels::errors(model), body),
    };
    table.draw(frame, area, theme, &mut ui.offset);
}

struct Canvas<'a, 'b> {
    frame: &'a mut Frame<'b>,
    model: &'a Model,
    theme: Theme,
}

impl Canvas<'_, '_> {
    /// The graphs, and as many panels as fit. Graphs and market take the rows that are left.
    fn overview(&mut self, body: Rect, by_traffic: bool) {
        let model = self.model;
        let is_wide = body.width >= THREE_PANELS;
        let mut first = vec![panels::traffic(model), panels::latency(model, Names::Page)];
        first.extend(is_wide.then(|| panels::readers(model)));
        let mut bands = vec![first];
        if body.height >= WITH_ALL && body.width >= FOUR_PANELS {
            let network = panels::network(model, Names::Page);
            let threads = panels::threads(model);
            let queues = panels::queues(model);
            bands.push(vec![threads, queues, network, panels::cluster(model)]);
        }
        let highest = |band: &Vec<Table>| band.iter().map(Table::height).max().unwrap_or(0);
        let most = body.height.saturating_sub(BESIDE_TABLES).min(TABLE_MAX);
        bands.retain(|_| most > 1);
        let mut heights = vec![Fill(3)];
        heights.extend(bands.iter().map(|band| Length(highest(band).min(most))));
        if body.height >= WITH_MARKET {
            let mut market = vec![panels::books(model, by_traffic)];
            market.extend(is_wide.then(|| panels::sessions(model, by_traffic)));
            bands.push(market);
            heights.push(Fill(4));
        }
        heights.extend((!is_wide).then_some(Length(2)));
        let areas = Layout::vertical(heights).spacing(1).split(body);
        if is_wide {
            self.graphs(areas[0], &[&[Orders, Trades], &[Median], &[P99]]);
        } else {
            self.graphs(areas[0], &[&[Orders, Trades], &[Median, P99]]);
            panels::readers(model).draw_across(self.frame, areas[bands.len() + 1], self.theme);
        }
        for (band, area) in bands.iter().zip(&areas[1..]) {
            self.tables(*area, band);
        }
    }

    fn graphs(&mut self, area: Rect, graphs: &[&[Figure]]) {
        for (figures, area) in graphs.iter().zip(side_by_side(area, graphs.len())) {
            self.model.history.draw(self.frame, area, self.theme, figures);
        }
    }

    fn tables(&mut self, area: Rect, tables: &[Table]) {
        for (table, area) in tables.iter().zip(side_by_side(area, tables.len())) {
            table.draw(self.frame, area, self.theme, &mut 0);
        }
    }
}

fn stack<const N: usize>(area: Rect, heights: [Constraint; N]) -> [Rect; N] {
    Layout::vertical(heights).spacing(1).areas(area)
}

/// Equal areas for this many panels; only one on a narrow terminal.
fn side_by_side(area: Rect, panels: usize) -> Vec<Rect> {
    let panels = if area.width < TWO_PANELS { 1 } else { panels };
    Layout::horizontal(vec![Fill(1); panels]).spacing(GAP).split(area).to_vec()
}

/// The status line: the node's id, role and uptime, and at the right edge its health.
fn status_line(model: &Model, theme: Theme, width: usize) -> Line<'static> {
    let Some(span) = &model.span else { return Line::styled("no counters", theme.alarm()) };
    let now = &span.now;
    let role = match now.role() {
        Role::Alone => "standalone".to_owned(),
        Role::Follower { leader: None } | Role::Down => "no leader".to_owned(),
        Role::Follower { leader: Some(leader) } => format!("follower of host {leader}"),
        Role::Leader { term, .. } => format!("leader in term {term}"),
    };
    let uptime = duration(real_time().since(now.started));
    let mut spans = vec![
        TextSpan::styled(format!("node {}", now.node), theme.coloured(GOLD).patch(Theme::title())),
        TextSpan::raw(format!("  {role}  ")),
        TextSpan::styled(format!("up {uptime}  "), Theme::dim()),
    ];
    let findings = [&model.findings.broken[..], &model.findings.missing].concat();
    if findings.is_empty() && width > 0 {
        spans.extend(caution(now, theme));
    }
    spans.push(match &findings[..] {
        [] => TextSpan::styled("ready", theme.coloured(GREEN).patch(Theme::title())),
        [finding] => TextSpan::styled(format!("! {finding}"), theme.alarm()),
        [finding, more @ ..] => {
            TextSpan::styled(format!("! {finding} (and {} more)", more.len()), theme.alarm())
        }
    });
    let spare = width.saturating_sub(spans.iter().map(TextSpan::width).sum());
    spans.insert(spans.len() - 1, TextSpan::raw(" ".repeat(spare)));
    Line::from(spans)
}

/// The worst news about a node that is ready.
fn caution(now: &Reading, theme: Theme) -> Option<TextSpan<'static>> {
    if let Some(host) = panels::silent_hosts(now).next() {
        Some(TextSpan::styled(format!("! host {host} does not answer  "), theme.alarm()))
    } else if now.get("health.troubles") > 0 {
        Some(TextSpan::styled("! unfit: run rialto doctor  ", theme.alarm()))
    } else {
        let is_closed = now.get("health.checked_s") > 0 && now.get("health.day_open") == 0;
        is_closed.then(|| TextSpan::styled("market closed  ", theme.coloured(GOLD)))
    }
}

/// The tabs. One with an alarm is marked, as the overview of a small terminal lacks its panel.
/// The network's is not: a healthy venue also rejects logins and retransmits.
fn tab_bar(model: &Model, ui: &ViewState, width: usize) -> Line<'static> {
    let wanted: usize = View::ALL.iter().map(|view| view.name().len() + "1   ".len()).sum();
    let mut line = Line::default();
    for (index, view) in View::ALL.into_iter().enumerate() {
        let has_alarm = match view {
            View::Queues => panels::queues(model).has_alarm() || panels::readers(model).has_alarm(),
            View::Latency => panels::disk(model).has_alarm(),
            View::Cluster => panels::cluster(model).has_alarm(),
            _ => false,
        };
        line.push_span(TextSpan::styled((index + 1).to_string(), Theme::dim()));
        if view == ui.view {
            line.extend([" ".into(), TextSpan::styled(view.name(), ui.theme.selected())]);
        } else if wanted <= width + 2 {
            line.push_span(format!(" {}", view.name()));
        }
        line.push_span(TextSpan::styled(if has_alarm { "! " } else { "  " }, ui.theme.alarm()));
    }
    line
}

/// The line above the keys, which has the node's newest warning or error.
fn notice_line(model: &Model, ui: &ViewState, width: usize) -> Line<'static> {
    let newest = model.errors.first().filter(|_| ui.view == View::All);
    let text = newest
        .map(|error| format!("{} {} {} ", clock(Nanos(error.last_ns)), error.level, error.message));
    let text = TextSpan::styled(text.unwrap_or_default(), ui.theme.coloured(GOLD));
    Line::from(vec![text, ui.theme.rule(width)])
}

fn key_line(ui: &ViewState) -> Line<'static> {
    let keys = [
        ("q", "quit"),
        ("1-8 Tab", "view"),
        ("arrows PgUp PgDn", "scroll"),
        ("s", "sort"),
        ("p", "pause"),
    ];
    let keys = keys.into_iter().flat_map(|(key, action)| {
        [TextSpan::raw(key), TextSpan::styled(format!(" {action}   "), Theme::dim())]
    });
    let paused = ui.is_paused.then(|| TextSpan::styled("paused   ", ui.theme.alarm()));
    paused.into_iter().chain(keys).collect()
}

/// All panels as text, for a file or another program.
#[must_use]
pub fn as_text(model: &Model) -> String {
    let mut text = status_line(model, Theme::TEXT, 0).to_string();
    text.push('\n');
    let tables = [
        panels::traffic(model),
        panels::latency(model, Names::Counters),
        panels::disk(model),
        panels::threads(model),
        panels::queues(model),
        panels::readers(model),
        panels::books(model, true),
        panels::sessions(model, true),
        panels::cluster(model),
        panels::network(model, Names::Counters),
        panels::connections(model),
        panels::errors(model),
    ];
    for table in tables {
        text.push('\n');
        text.push_str(&table.text());
    }
    text
}
