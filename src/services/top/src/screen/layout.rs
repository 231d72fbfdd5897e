//! Where the parts of the screen are, and how they become text where there is no terminal.

use ratatui::Frame;
use ratatui::layout::{Constraint, Layout, Rect};
use ratatui::text::{Line, Span as Words};
use ratatui::widgets::Paragraph;
use rialto_runtime::agent::real_time;

use super::table::Grid;
use super::{Look, Picture, Theme, View, panels};
use crate::format::span;

/// From this size on the first view has every part of the node.
const LARGE: (u16, u16) = (150, 40);
/// Lines of the errors below the other parts.
const ERRORS_HEIGHT: u16 = 7;

/// Draws a picture of the node.
pub fn draw(frame: &mut Frame<'_>, picture: &Picture, look: &mut Look) {
    let areas = Layout::vertical([
        Constraint::Length(1),
        Constraint::Length(1),
        Constraint::Fill(1),
        Constraint::Length(1),
    ]);
    let [head, tabs, body, keys] = areas.areas(frame.area());
    frame.render_widget(Paragraph::new(state(picture, look.theme)), head);
    frame.render_widget(Paragraph::new(views(look)), tabs);
    let (theme, by_traffic) = (look.theme, look.by_traffic);
    match look.view {
        View::All if body.width >= LARGE.0 && body.height >= LARGE.1 => {
            draw_large(frame, picture, (theme, by_traffic), body);
        }
        View::All => draw_small(frame, picture, theme, body),
        View::Queues => {
            let (threads, queues) = (panels::threads(picture), panels::queues(picture));
            let height = threads.height().min(body.height / 2);
            let areas = Layout::vertical([Constraint::Length(height), Constraint::Fill(1)]);
            let [above, below] = areas.areas(body);
            threads.draw(frame, above, theme, &mut 0);
            queues.draw(frame, below, theme, &mut look.first);
        }
        view => panel(view, picture, by_traffic).draw(frame, body, theme, &mut look.first),
    }
    frame.render_widget(Paragraph::new(Line::styled(KEYS, Theme::faint())), keys);
}

const KEYS: &str = "q quit  1-8 Tab view  arrows PgUp PgDn scroll  s sort  p pause";

fn panel(view: View, picture: &Picture, by_traffic: bool) -> Grid {
    match view {
        View::All => panels::traffic(picture),
        View::Latency => panels::latency(picture),
        View::Queues => panels::queues(picture),
        View::Books => panels::books(picture, by_traffic),
        View::Sessions => panels::sessions(picture, by_traffic),
        View::Cluster => panels::cluster(picture),
        View::Network => panels::network(picture),
        View::Errors => panels::errors(picture),
    }
}

/// The state of the node: who it is, what it does, and what is missing.
fn state(picture: &Picture, theme: Theme) -> Line<'static> {
    let Some(seen) = &picture.span else { return Line::styled("no counters", theme.alarm()) };
    let now = &seen.now;
    let role = match (now.has("replica.term"), now.get("replica.leads"), now.get("replica.leader"))
    {
        (false, ..) => "alone".to_owned(),
        (true, 0, 0) => "without a leader".to_owned(),
        (true, 0, leader) => format!("follows host {leader}"),
        (true, term, _) => format!("leads term {term}"),
    };
    let age = span(real_time().since(now.started));
    let mut words = vec![Words::raw(format!("node {}  {role}  up {age}  ", now.node))];
    let findings = [&picture.findings.broken[..], &picture.findings.missing].concat();
    words.push(match &findings[..] {
        [] => Words::raw("ready"),
        [finding] => Words::styled(format!("! {finding}"), theme.alarm()),
        [finding, more @ ..] => {
            Words::styled(format!("! {finding} (and {} more)", more.len()), theme.alarm())
        }
    });
    Line::from(words)
}

fn views(look: &Look) -> Line<'static> {
    let mut words = Vec::new();
    for (place, view) in View::ALL.iter().enumerate() {
        let name = format!("{} {}", place + 1, view.name());
        let is_chosen = *view == look.view;
        words.push(if is_chosen { Words::styled(name, Theme::chosen()) } else { Words::raw(name) });
        words.push(Words::raw("  "));
    }
    if look.is_paused {
        words.push(Words::styled("paused", look.theme.alarm()));
    }
    Line::from(words)
}

/// Two columns and the errors.
fn draw_small(frame: &mut Frame<'_>, picture: &Picture, theme: Theme, body: Rect) {
    let (traffic, latency) = (panels::traffic(picture), panels::latency(picture));
    let upper = Constraint::Length(traffic.height().max(latency.height()));
    let areas = Layout::vertical([upper, Constraint::Fill(2), Constraint::Fill(1)]);
    let [above, middle, below] = areas.areas(body);
    let halves = Layout::horizontal([Constraint::Fill(1); 2]).spacing(2);
    let [[left, right], [queues, other]] = [above, middle].map(|area| halves.areas(area));
    let is_in_cluster = picture.span.as_ref().is_some_and(|span| span.now.has("replica.term"));
    let last = if is_in_cluster { panels::cluster(picture) } else { panels::network(picture) };
    for (grid, area) in [
        (traffic, left),
        (latency, right),
        (panels::queues(picture), queues),
        (last, other),
        (panels::errors(picture), below),
    ] {
        grid.draw(frame, area, theme, &mut 0);
    }
}

/// Every part of the node.
fn draw_large(
    frame: &mut Frame<'_>,
    picture: &Picture,
    (theme, by_traffic): (Theme, bool),
    body: Rect,
) {
    let first = [panels::traffic(picture), panels::latency(picture), panels::cluster(picture)];
    let second = [panels::threads(picture), panels::queues(picture), panels::network(picture)];
    let height = |grids: &[Grid]| grids.iter().map(Grid::height).max().unwrap_or(0);
    let areas = Layout::vertical([
        Constraint::Length(height(&first)),
        Constraint::Length(height(&second).min(body.height / 4)),
        Constraint::Fill(1),
        Constraint::Length(ERRORS_HEIGHT),
    ]);
    let [above, middle, market, below] = areas.areas(body);
    let thirds = Layout::horizontal([Constraint::Fill(1); 3]).spacing(3);
    for (grids, area) in [(first, above), (second, middle)] {
        for (grid, area) in grids.iter().zip(thirds.areas::<3>(area)) {
            grid.draw(frame, area, theme, &mut 0);
        }
    }
    let halves = Layout::horizontal([Constraint::Fill(1); 2]).spacing(3);
    let [books, sessions] = halves.areas(market);
    panels::books(picture, by_traffic).draw(frame, books, theme, &mut 0);
    panels::sessions(picture, by_traffic).draw(frame, sessions, theme, &mut 0);
    panels::errors(picture).draw(frame, below, theme, &mut 0);
}

/// Everything as text, for a file or another program.
#[must_use]
pub fn as_text(picture: &Picture) -> String {
    let mut text = state(picture, Theme::TEXT).to_string();
    text.push('\n');
    let grids = [
        panels::traffic(picture),
        panels::latency(picture),
        panels::threads(picture),
        panels::queues(picture),
        panels::books(picture, true),
        panels::sessions(picture, true),
        panels::cluster(picture),
        panels::network(picture),
        panels::errors(picture),
    ];
    for grid in grids {
        text.push('\n');
        text.push_str(&grid.text());
    }
    text
}
