//! `rialto bench page`: writes measured figures into the tables of a Markdown page.
//!
//! A table takes part if it has a column `key`. A key names a run, then a name in its `figures` or
//! else a path through its JSON object, joined by dots. Figures go into the column `figure`, and
//! into each column whose heading ends with the rest of a key, such as `.p50_us` in backticks.
#![expect(clippy::float_arithmetic, reason = "figures for people")]

use std::fs;
use std::path::{Path, PathBuf};

use rialto_console::println;
use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::error::BenchError;
use crate::harness::figures::Figure;

/// Arguments of `rialto bench page`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto bench all --json > all.json\n  \
    rialto bench page all.json performance.md\n  \
    rialto bench headline --json > run.json\n  \
    rialto bench page run.json performance.md --run headline\n\n\
    A table gets figures if it has a column `key`, with keys such as `engine.a.engine_ns`, and a \
    column `figure`. A column whose heading ends with the rest of a key, such as `.engine_ns`, gets \
    medians, except in cells with `-`. Figures of benches that did not run stay as they are. \
    docs/reference/performance.md is such a page.")]
pub(crate) struct Args {
    /// What `rialto bench all --json` printed; with `--run`, what a single bench or
    /// `rialto cluster drill --json` printed.
    #[arg(value_name = "RESULT")]
    result: PathBuf,
    /// The page to change.
    #[arg(value_name = "PAGE")]
    page: PathBuf,
    /// Write the result of a single bench into the rows whose keys begin with this name.
    #[arg(long, value_name = "NAME")]
    run: Option<String>,
}

/// The text of a cell whose bench was skipped or has failed.
const NOT_MEASURED: &str = "not measured";

/// Writes the figures into the page.
pub(crate) fn run(args: &Args) -> Result<(), BenchError> {
    let read = |path: &Path| fs::read_to_string(path).map_err(BenchError::file(path));
    let text = read(&args.result)?;
    let page = read(&args.page)?;
    let result: Value = serde_json::from_str(&text)
        .map_err(|source| BenchError::NoResult { path: args.result.clone(), source })?;
    let result = if let Some(run) = &args.run { json!({ run: result }) } else { result };
    let (page, count) = filled(&page, &result)?;
    if let (Some(run), 0) = (&args.run, count) {
        return Err(BenchError::NoRun { page: args.page.clone(), run: run.clone() });
    }
    // The page is renamed into place, so that no half of it remains if the disk is full.
    let new = args.page.with_extension("md.new");
    fs::write(&new, page).map_err(BenchError::file(&new))?;
    fs::rename(&new, &args.page).map_err(BenchError::file(&args.page))?;
    println!("{}: {count} figures", args.page.display());
    Ok(())
}

/// The page with the figures of a result, and how many these are.
fn filled(page: &str, result: &Value) -> Result<(String, usize), BenchError> {
    let mut lines = Vec::new();
    let mut count = 0;
    let mut headings = Vec::new();
    for line in page.split('\n') {
        let mut cells: Vec<_> = line.split('|').map(str::to_owned).collect();
        let texts: Vec<_> = line.split('|').map(str::trim).collect();
        if !line.starts_with('|') {
            headings.clear();
        } else if texts.contains(&"key") {
            headings = texts;
        } else if let Some((_, key)) = headings.iter().zip(texts).find(|(of, _)| **of == "key")
            && !key.trim_matches([':', '-', '`']).is_empty()
        {
            for (heading, cell) in headings.iter().zip(&mut cells) {
                if let Some(rest) = rest_of_key(heading, cell)
                    && let key = [key.trim_matches('`'), rest].concat()
                    && let Some(text) = figure_of(result, &key, rest.is_empty())?
                {
                    *cell = format!(" {text} ");
                    count += 1;
                }
            }
        }
        lines.push(cells.join("|"));
    }
    Ok((lines.join("\n"), count))
}

/// The column's suffix to the key of a row; none if this cell takes no figure.
fn rest_of_key<'a>(heading: &'a str, cell: &str) -> Option<&'a str> {
    if heading == "figure" {
        return Some("");
    }
    let (_, rest) = heading.strip_suffix('`')?.rsplit_once('`')?;
    (rest.starts_with('.') && cell.trim() != "-").then_some(rest)
}

/// The text for a key; none if its bench did not run, or not this part of it.
fn figure_of<'a>(
    result: &'a Value,
    key: &str,
    with_range: bool,
) -> Result<Option<String>, BenchError> {
    let missing = || BenchError::NoFigure { key: key.to_owned() };
    let (bench, name) = key.split_once('.').ok_or_else(missing)?;
    let Some(bench) = result.get(bench) else { return Ok(None) };
    if bench.get("skipped").or(bench.get("failed")).is_some() {
        return Ok(Some(NOT_MEASURED.to_owned()));
    }
    if name.split_once('.').is_some_and(|(part, _)| bench.get(part) == Some(&Value::Null)) {
        return Ok(None);
    }
    let step = |value: &'a Value, step: &str| match value {
        Value::Array(items) => items.get(step.parse::<usize>().ok()?),
        _ => value.get(step),
    };
    let figure = bench.get("figures").and_then(|figures| figures.get(name));
    let value = figure.or_else(|| name.split('.').try_fold(bench, step)).ok_or_else(missing)?;
    let unit = Unit::of(name);
    if let Ok(figure) = Figure::deserialize(value) {
        let [value, low, high] = [figure.value, figure.low, figure.high].map(|at| unit.text(at));
        let text =
            if low == high || !with_range { value } else { format!("{value} ({low} to {high})") };
        return Ok(Some(text));
    }
    match value {
        Value::String(text) => Ok(Some(text.replace('|', "/"))),
        value => value.as_f64().map(|value| Some(unit.text(value))).ok_or_else(missing),
    }
}

/// The unit of a number, which the end of its name gives.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Unit {
    /// A time, with the nanoseconds of one.
    Time(f64),
    /// Bytes, with the number in one.
    Bytes(f64),
    PerSecond,
    /// Bytes in a second, with the number in one.
    BytesPerSecond(f64),
    /// A ratio or a count.
    Number,
}

impl Unit {
    /// The unit of a name such as `order_ns.p50`: of the last part that has one.
    fn of(name: &str) -> Self {
        let units = name.rsplit('.').filter_map(|part| {
            // A figure "per order" has the unit of the part before `per_`.
            let (counted, each) = part.rsplit_once("per_").unwrap_or((part, ""));
            let is_rate = each == "s" || each == "second";
            Some(match counted.trim_end_matches('_').rsplit('_').next()? {
                "mb" if is_rate => Self::BytesPerSecond(1e6),
                "mib" if is_rate => Self::BytesPerSecond(1_048_576.0),
                _ if is_rate => Self::PerSecond,
                "ns" => Self::Time(1.0),
                "us" => Self::Time(1e3),
                "ms" => Self::Time(1e6),
                "s" | "seconds" => Self::Time(1e9),
                "bytes" => Self::Bytes(1.0),
                "kib" => Self::Bytes(1_024.0),
                "gb" => Self::Bytes(1e9),
                _ => return None,
            })
        });
        { units }.next().unwrap_or(Self::Number)
    }

    fn text(self, value: f64) -> String {
        match self {
            Self::Time(one) => {
                scaled(value * one, &[(1e9, " s"), (1e6, " ms"), (1e3, " us"), (1.0, " ns")])
            }
            Self::Bytes(one) => {
                scaled(value * one, &[(1e9, " GB"), (1e6, " MB"), (1e3, " KB"), (1.0, " bytes")])
            }
            Self::BytesPerSecond(one) => Self::Bytes(one).text(value) + "/s",
            Self::PerSecond => scaled(value, &[(1e6, " million/s"), (1.0, "/s")]),
            Self::Number => scaled(value, &[(1e6, " million"), (1.0, "")]),
        }
    }
}

/// The value with three digits, in the largest of the units that is not larger.
fn scaled(value: f64, units: &[(f64, &str)]) -> String {
    let digits = if value == 0.0 { 0.0 } else { value.abs().log10().floor() - 2.0 };
    let step = 10_f64.powf(digits);
    let value = (value / step).round() * step;
    let unit = units.iter().find(|(size, _)| value.abs() >= *size).or(units.last());
    let &(size, name) = unit.unwrap_or(&(1.0, ""));
    let value = value / size;
    let decimals = if value.abs() < 10.0 { 2 } else { usize::from(value.abs() < 100.0) };
    let text = format!("{value:.decimals$}");
    let text = match text.split_at_checked(text.len().saturating_sub(3)) {
        Some((thousands, rest)) if decimals == 0 && !thousands.is_empty() => {
            format!("{thousands},{rest}")
        }
        _ if text.contains('.') => text.trim_end_matches('0').trim_end_matches('.').to_owned(),
        _ => text,
    };
    text + name
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::all::BENCHES;

    fn result() -> Value {
        let figure = |value, low, high| Figure { low, high, ..Figure::lower([value]) };
        json!({
            "engine": {
                "figures": { "a.engine_ns": figure(506.857, 497.255, 514.737) },
                "host": { "kernel": "6.1 | real" },
                "recorded": null,
            },
            "store": { "figures": { "restart_ms": Figure::lower([1_334.2]) } },
            "commit": { "order_ns": { "three_nodes": { "p50": 110_777 } } },
            "api": { "watchers": [{ "memory_each": 5_410 }] },
            "fix": { "skipped": "rialto-fix is not built" },
        })
    }

    #[test]
    fn figures_get_into_the_tables_that_have_keys() {
        let page = "# Speed\r\n\
            \n| what | key | figure | goal |\n|---|---|---|---|\n\
            | engine | `engine.a.engine_ns` | 1 ns | 120 ns |\n\
            | restart | `store.restart_ms` | | 1 s |\n\
            | order | `commit.order_ns.three_nodes.p50` | x | |\n\
            | memory | `api.watchers.0.memory_each` | x | |\n\
            | system | `engine.host.kernel` | x | |\n\
            | FIX | `fix.ratio` | 3.8 | 3 |\n\
            | book | `feed.read_ns` | 7 ns | |\n\
            \n| by hand | figure |\n|---|---|\n| disk | 7 |\n";
        let (filled, count) = filled(page, &result()).unwrap();
        assert_eq!(count, 6);
        let expected = "# Speed\r\n\
            \n| what | key | figure | goal |\n|---|---|---|---|\n\
            | engine | `engine.a.engine_ns` | 507 ns (497 ns to 515 ns) | 120 ns |\n\
            | restart | `store.restart_ms` | 1.33 s | 1 s |\n\
            | order | `commit.order_ns.three_nodes.p50` | 111 us | |\n\
            | memory | `api.watchers.0.memory_each` | 5,410 | |\n\
            | system | `engine.host.kernel` | 6.1 / real | |\n\
            | FIX | `fix.ratio` | not measured | 3 |\n\
            | book | `feed.read_ns` | 7 ns | |\n\
            \n| by hand | figure |\n|---|---|\n| disk | 7 |\n";
        assert_eq!(filled, expected);
    }

    #[test]
    fn a_heading_completes_the_keys_of_its_column() {
        let page = |cells| {
            format!("| key | time `.engine_ns` | `.slab_ns` | `note` |\n| `engine.a` {cells} 1 |")
        };
        assert_eq!(filled(&page("| | - |"), &result()).unwrap(), (page("| 507 ns | - |"), 1));
    }

    #[test]
    fn the_figure_of_a_part_that_did_not_run_stays() {
        let page = "| key | figure |\n|---|---|\n| `engine.recorded.engine_ns` | 9 ns |\n";
        assert_eq!(filled(page, &result()).unwrap(), (page.to_owned(), 0));
    }

    #[test]
    fn a_key_that_no_result_has_is_named() {
        let page = "| key | figure |\n|---|---|\n| `engine.b.engine_ns` | |\n";
        let error = filled(page, &result()).unwrap_err().to_string();
        assert!(error.contains("engine.b.engine_ns"), "{error}");
    }

    #[test]
    fn the_keys_of_the_documentation_name_benches_whose_commands_it_has() {
        let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/performance.md");
        let page = fs::read_to_string(page).unwrap();
        let (tables, runs) = page.split_once("\n## Runs\n").unwrap();
        let cells = tables.lines().flat_map(|line| line.split('|').skip(1).take(2));
        let keys = cells.filter_map(|cell| cell.trim().strip_prefix('`')?.strip_suffix('`'));
        for run in keys.filter_map(|key| key.split('.').next()) {
            let bench = run.split('-').next().unwrap();
            assert!(BENCHES.contains(&bench) || ["day", "history"].contains(&bench), "{run}");
            if bench == "cluster" {
                assert!(runs.contains(&format!("`{run}` is `rialto cluster drill ")), "{run}");
                continue;
            }
            let row = runs.lines().find(|row| row.contains(&format!("` | `{run}` |")));
            assert!(row.is_some_and(|row| row.starts_with(&format!("| `{bench}"))), "{run}");
        }
        let skipped = BENCHES.iter().map(|&bench| (bench, json!({ "skipped": "" })));
        let (_, count) = filled(tables, &skipped.collect()).unwrap();
        assert!(count > 50, "{count} figures");
    }

    #[test]
    fn numbers_are_short_and_have_their_unit() {
        for (name, value, text) in [
            ("p50_ns", 999.6, "1 us"),
            ("p50_ns", 1_062.0, "1.06 us"),
            ("a.p50_us", 13.3, "13.3 us"),
            ("gap_ms.p50", 313.0, "313 ms"),
            ("reads.per_second", 40_178.0, "40,200/s"),
            ("append_per_s", 30_884_557.0, "30.9 million/s"),
            ("memory_peak_kib", 353_128.0, "362 MB"),
            ("session_bytes", 66_027.0, "66 KB"),
            ("bytes_per_order", 227.1, "227 bytes"),
            ("day_event_gb", 186.0, "186 GB"),
            ("day_event_mb_per_s", 286.0, "286 MB/s"),
            ("p999_over_p50", 4.764, "4.76"),
            ("ratio", 1.1, "1.1"),
            ("orders", 123_456.0, "123,000"),
            ("lost", 0.0, "0"),
        ] {
            assert_eq!(Unit::of(name).text(value), text, "{name} {value}");
        }
    }
}
