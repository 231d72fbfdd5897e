//! Lays out the panels on a terminal, or as plain text without a terminal.

use ratatui::Frame;
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::text::{Line, Span as TextSpan};
use ratatui::widgets::Paragraph;
use rialto_control_plane::Role;
use rialto_runtime::agent::real_time;

use super::table::Table;
use super::{Model, Theme, View, ViewState, panels};
use crate::format::duration;

/// The smallest size, in columns and rows, at which the overview shows every panel.
const LARGE: (u16, u16) = (150, 40);
/// Rows of the errors panel at the bottom.
const ERRORS_HEIGHT: u16 = 7;

/// Draws the screen.
pub fn draw(frame: &mut Frame<'_>, model: &Model, ui: &mut ViewState) {
    let areas = Layout::vertical([
        Constraint::Length(1),
        Constraint::Length(1),
        Constraint::Fill(1),
        Constraint::Length(1),
    ]);
    let [head, tabs, body, keys] = areas.areas(frame.area());
    frame.render_widget(Paragraph::new(status_line(model, ui.theme)), head);
    frame.render_widget(Paragraph::new(tab_bar(ui)), tabs);
    let (theme, by_traffic) = (ui.theme, ui.by_traffic);
    match ui.view {
        View::All if body.width >= LARGE.0 && body.height >= LARGE.1 => {
            draw_large(frame, model, (theme, by_traffic), body);
        }
        View::All => draw_small(frame, model, theme, body),
        View::Queues => {
            let (threads, queues) = (panels::threads(model), panels::queues(model));
            let height = threads.height().min(body.height / 2);
            let areas = Layout::vertical([Constraint::Length(height), Constraint::Fill(1)]);
            let [above, below] = areas.areas(body);
            threads.draw(frame, above, theme, &mut 0);
            queues.draw(frame, below, theme, &mut ui.offset);
        }
        view => panel(view, model, by_traffic).draw(frame, body, theme, &mut ui.offset),
    }
    frame.render_widget(Paragraph::new(Line::styled(KEYS, Theme::dim())), keys);
}

const KEYS: &str = "q quit  1-8 Tab view  arrows PgUp PgDn scroll  s sort  p pause";

fn panel(view: View, model: &Model, by_traffic: bool) -> Table {
    match view {
        View::All => panels::traffic(model),
        View::Latency => panels::latency(model),
        View::Queues => panels::queues(model),
        View::Books => panels::books(model, by_traffic),
        View::Sessions => panels::sessions(model, by_traffic),
        View::Cluster => panels::cluster(model),
        View::Network => panels::network(model),
        View::Errors => panels::errors(model),
    }
}

/// The status line: the node's id, role, uptime and health.
fn status_line(model: &Model, theme: Theme) -> Line<'static> {
    let Some(span) = &model.span else { return Line::styled("no counters", theme.alarm()) };
    let now = &span.now;
    let role = match now.role() {
        Role::Alone => "standalone".to_owned(),
        Role::Follower { leader: None } | Role::Down => "no leader".to_owned(),
        Role::Follower { leader: Some(leader) } => format!("follower of host {leader}"),
        Role::Leader { term, .. } => format!("leader in term {term}"),
    };
    let uptime = duration(real_time().since(now.started));
    let mut spans = vec![TextSpan::raw(format!("node {}  {role}  up {uptime}  ", now.node))];
    let findings = [&model.findings.broken[..], &model.findings.missing].concat();
    spans.push(match &findings[..] {
        [] => TextSpan::raw("ready"),
        [finding] => TextSpan::styled(format!("! {finding}"), theme.alarm()),
        [finding, more @ ..] => {
            TextSpan::styled(format!("! {finding} (and {} more)", more.len()), theme.alarm())
        }
    });
    Line::from(spans)
}

fn tab_bar(ui: &ViewState) -> Line<'static> {
    let mut spans = Vec::new();
    for (index, view) in View::ALL.iter().enumerate() {
        let name = format!("{} {}", index + 1, view.name());
        let is_selected = *view == ui.view;
        spans.push(if is_selected {
            TextSpan::styled(name, Theme::selected())
        } else {
            TextSpan::raw(name)
        });
        spans.push(TextSpan::raw("  "));
    }
    if ui.is_paused {
        spans.push(TextSpan::styled("paused", ui.theme.alarm()));
    }
    Line::from(spans)
}

/// Two columns and the errors.
fn draw_small(frame: &mut Frame<'_>, model: &Model, theme: Theme, body: Rect) {
    let (traffic, latency) = (panels::traffic(model), panels::latency(model));
    let upper = Constraint::Length(traffic.height().max(latency.height()));
    let areas = Layout::vertical([upper, Constraint::Fill(2), Constraint::Fill(1)]);
    let [above, middle, below] = areas.areas(body);
    let halves = Layout::horizontal([Constraint::Fill(1); 2]).spacing(2);
    let [[left, right], [queues, other]] = [above, middle].map(|area| halves.areas(area));
    let is_in_cluster = model.span.as_ref().is_some_and(|span| span.now.has("replica.term"));
    let last = if is_in_cluster { panels::cluster(model) } else { panels::network(model) };
    for (table, area) in [
        (traffic, left),
        (latency, right),
        (panels::queues(model), queues),
        (last, other),
        (panels::errors(model), below),
    ] {
        table.draw(frame, area, theme, &mut 0);
    }
}

/// Every panel.
fn draw_large(
    frame: &mut Frame<'_>,
    model: &Model,
    (theme, by_traffic): (Theme, bool),
    body: Rect,
) {
    let first = [panels::traffic(model), panels::latency(model), panels::cluster(model)];
    let second = [panels::threads(model), panels::queues(model), panels::network(model)];
    let height = |tables: &[Table]| tables.iter().map(Table::height).max().unwrap_or(0);
    let areas = Layout::vertical([
        Constraint::Length(height(&first)),
        Constraint::Length(height(&second).min(body.height / 4)),
        Constraint::Fill(1),
        Constraint::Length(ERRORS_HEIGHT),
    ]);
    let [above, middle, market, below] = areas.areas(body);
    let thirds = Layout::horizontal([Constraint::Fill(1); 3]).spacing(3);
    for (tables, area) in [(first, above), (second, middle)] {
        for (table, area) in tables.iter().zip(thirds.areas::<3>(area)) {
            table.draw(frame, area, theme, &mut 0);
        }
    }
    let halves = Layout::horizontal([Constraint::Fill(1); 2]).spacing(3);
    let [books, sessions] = halves.areas(market);
    panels::books(model, by_traffic).draw(frame, books, theme, &mut 0);
    panels::sessions(model, by_traffic).draw(frame, sessions, theme, &mut 0);
    panels::errors(model).draw(frame, below, theme, &mut 0);
}

/// All panels as text, for a file or another program.
#[must_use]
pub fn as_text(model: &Model) -> String {
    let mut text = status_line(model, Theme::TEXT).to_string();
    text.push('\n');
    let tables = [
        panels::traffic(model),
        panels::latency(model),
        panels::threads(model),
        panels::queues(model),
        panels::books(model, true),
        panels::sessions(model, true),
        panels::cluster(model),
        panels::network(model),
        panels::errors(model),
    ];
    for table in tables {
        text.push('\n');
        text.push_str(&table.text());
    }
    text
}
