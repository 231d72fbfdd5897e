//! The screen of `rialto top` with a real node behind it.

use std::process::Command;

use ratatui::Terminal;
use ratatui::backend::TestBackend;
use ratatui::crossterm::event::{KeyCode, KeyEvent};
use rialto::config::venue::Program;
use rialto::counters::COUNTERS_FILE;
use rialto_harness::{Venue, VenuePlan, eventually, rialto, succeeds};
use rialto_top::health::Watcher;
use rialto_top::market::Market;
use rialto_top::screen::{Model, Theme, ViewState, draw};

use crate::{start, trade};

/// The node as `rialto top` sees it, once it has seen the trade.
fn model(venue: &Venue) -> Model {
    let market = Market::follow(&venue.logs(1)).unwrap();
    eventually("both sessions and the trade are seen", || {
        let now = market.now();
        now.activity.sessions().filter(|session| session.traffic.executed == 1).count() == 2
    });
    let mut model = Model::new(venue.logs(1), Watcher::new(venue.logs(1)), market);
    model.refresh();
    model
}

/// The lines of a terminal of this size.
fn lines(model: &Model, view: &mut ViewState, (width, height): (u16, u16)) -> Vec<String> {
    let mut terminal = Terminal::new(TestBackend::new(width, height)).unwrap();
    terminal.draw(|frame| draw(frame, model, view)).unwrap();
    let cells = terminal.backend().buffer().content();
    let line = |cells: &[ratatui::buffer::Cell]| {
        let line: String = cells.iter().map(ratatui::buffer::Cell::symbol).collect();
        line.trim_end().to_owned()
    };
    cells.chunks(width.into()).map(line).collect()
}

/// The words of the first line that begins with `word`.
fn row(lines: &[String], word: &str) -> Vec<String> {
    let line = lines.iter().find(|line| line.split_whitespace().next() == Some(word));
    let line = line.unwrap_or_else(|| panic!("no line begins with {word}:\n{}", lines.join("\n")));
    line.split_whitespace().map(str::to_owned).collect()
}

#[test]
fn a_small_terminal_shows_one_view_at_a_time() {
    let venue = start();
    let _stay = trade(&venue);
    let model = model(&venue);
    let mut view = ViewState::new(Theme::TEXT);
    let press = |view: &mut ViewState, key| assert!(!view.press(KeyEvent::from(key)));
    let all = lines(&model, &mut view, (80, 24));
    assert!(
        all[0].starts_with("node 1  standalone  up ") && all[0].ends_with("  ready"),
        "{}",
        all[0]
    );
    // The market has three ports, and the venue's programs have the others.
    assert_eq!(row(&all, "sessions")[..5], ["sessions", "up", "2", "of", "17"]);
    assert!(all[23].contains("q quit"), "{}", all[23]);

    press(&mut view, KeyCode::Char('4'));
    let books = lines(&model, &mut view, (80, 24));
    // 40 of the 100 shares are still for sale.
    assert_eq!(row(&books, "ACME")[..7], ["ACME", "-", "25.0000", "25.0000", "1", "60", "2"]);
    press(&mut view, KeyCode::Tab);
    let sessions = lines(&model, &mut view, (80, 24));
    assert_eq!(row(&sessions, "BETA01")[1..4], ["BETA", "up", "since"]);
    assert!(view.press(KeyEvent::from(KeyCode::Char('q'))));
}

#[test]
fn a_large_terminal_shows_everything() {
    let venue = start();
    let _stay = trade(&venue);
    let all = lines(&model(&venue), &mut ViewState::new(Theme::TEXT), (200, 50)).join("\n");
    for part in
        ["Traffic", "Latency", "Cluster", "Duty cycles", "Queues", "Network", "Books", "Sessions"]
    {
        assert!(all.contains(part), "{part} is missing:\n{all}");
    }
    assert!(all.contains("GLOBX") && all.contains("ALFA01"), "{all}");
}

#[test]
fn orders_make_bars_of_rate_and_latency_and_stages_have_the_names_of_the_page() {
    let venue = start();
    let [_seller, mut buyer] = trade(&venue);
    let mut model = model(&venue);
    let mut refresh = || {
        model.refresh();
        lines(&model, &mut ViewState::new(Theme::TEXT), (80, 24))
    };
    eventually("both graphs have a bar", || {
        buyer.buys(1, "ACME", "24.00");
        refresh().iter().any(|line| line.matches("#|0").count() == 2)
    });
    eventually("both figures forget the orders", || {
        let heading = refresh().remove(3);
        heading.starts_with("0 orders/s") && heading.contains("- median")
    });
    let screen = refresh().join("\n");
    let page = include_str!("../../../api/page/app/panels/system/stages.js");
    let names = page.split("name: '").skip(1).filter_map(|rest| rest.split('\'').next());
    assert_eq!(names.filter(|name| screen.contains(&format!("  {name}  "))).count(), 7, "{screen}");
}

#[test]
fn the_view_of_latency_has_the_time_of_a_write_and_its_commands() {
    for durability in ["disk", "memory"] {
        let plan = VenuePlan::new(1).only(&[]);
        let venue = Venue::start(&plan.settings(&format!("logs.durability = '{durability}'")));
        let mut model = model_without_trade(&venue);
        let mut view = ViewState::new(Theme::TEXT);
        view.press(KeyEvent::from(KeyCode::Char('2')));
        eventually("the panel describes the writes", || {
            model.refresh();
            let screen = lines(&model, &mut view, (80, 24));
            if screen.iter().any(|line| line.contains("orders do not wait for the disk")) {
                return durability == "memory";
            }
            assert_eq!(durability, "disk");
            assert!(row(&screen, "Disk").join(" ").ends_with("time max commands writes/s full"));
            let write = row(&screen, "a");
            ["us", "ms"].contains(&write[3].as_str()) && write[6] != "0"
        });
    }
}

#[test]
fn a_reader_that_falls_behind_is_marked_in_the_overview() {
    rialto_harness::keep_users_deadlines();
    let venue = Venue::start(&VenuePlan::new(1).only(&[Program::Api]));
    let mut model = model_without_trade(&venue);
    let mut shows = |readers: &str| {
        eventually(readers, || {
            model.refresh();
            let screen = lines(&model, &mut ViewState::new(Theme::TEXT), (80, 24));
            row(&screen, "Readers").join(" ").ends_with(readers)
        });
    };
    shows("api api_books snapshots");
    venue.hold_back(Program::Api, || shows("api ! api_books ! snapshots"));
}

#[test]
fn the_heading_names_a_closed_market_and_a_lost_host() {
    let mut venue = Venue::start(&VenuePlan::new(3).only(&[]));
    let mut model = model_without_trade(&venue);
    let mut shows = |words: &str| {
        eventually(words, || {
            model.refresh();
            lines(&model, &mut ViewState::new(Theme::TEXT), (80, 24))[0].contains(words)
        });
    };
    venue.operate(&["day-end"]);
    shows("market closed");
    venue.kill(3);
    shows("! host 3 does not answer");
}

#[test]
fn any_size_and_any_key_are_survived() {
    let venue = start();
    let model = model_without_trade(&venue);
    let mut view = ViewState::new(Theme::TEXT);
    for size in [(1, 1), (3, 3), (20, 5), (79, 23), (150, 44), (300, 100)] {
        for key in ['1', '2', '3', '4', '5', '6', '7', '8', 's', 'p', 'x'] {
            assert!(!view.press(KeyEvent::from(KeyCode::Char(key))));
            view.press(KeyEvent::from(KeyCode::PageDown));
            lines(&model, &mut view, size);
        }
    }
}

fn model_without_trade(venue: &Venue) -> Model {
    let market = Market::follow(&venue.logs(1)).unwrap();
    Model::new(venue.logs(1), Watcher::new(venue.logs(1)), market)
}

#[test]
fn without_a_terminal_everything_is_printed_once() {
    let venue = start();
    let _stay = trade(&venue);
    let mut top = Command::new(env!("CARGO_BIN_EXE_rialto-top"));
    let output = top.arg(venue.logs(1)).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.success() && text.starts_with("node 1  standalone"), "{text}");
    assert!(text.contains("ACME") && text.is_ascii(), "{text}");

    let mut top = Command::new(env!("CARGO_BIN_EXE_rialto-top"));
    let output = top.arg(&*venue.folder).output().unwrap();
    let error = String::from_utf8(output.stderr).unwrap();
    assert!(!output.status.success() && error.contains("no counters here"), "{error}");
}

#[test]
fn no_number_in_the_counters_of_a_stopped_node_causes_a_panic() {
    let mut venue = start();
    venue.stop(1);
    let path = venue.logs(1).join(COUNTERS_FILE);
    let whole = std::fs::read(&path).unwrap();
    for byte in [0, 0xFF] {
        let mut forged = whole.clone();
        // The node, its process and its start; then the value of each counter.
        forged[16..40].fill(byte);
        forged.chunks_mut(64).skip(1).for_each(|line| line[..8].fill(byte));
        std::fs::write(&path, forged).unwrap();
        succeeds(Command::new(env!("CARGO_BIN_EXE_rialto-top")).arg(venue.logs(1)));
        succeeds(rialto().arg("stat").arg(venue.logs(1)));
    }
}
