//! The `rialto log` commands on whole logs: output, errors and exit status.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{BufRead as _, BufReader};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;
use std::process::{Command, Stdio};

use rialto::types::{Price, Symbol};
use serde_json::Value;

use super::venue::{OPENING, OPENING_COMMANDS, STEP, Venue};
use super::{Scratch, commit, new_log};

/// Exit status, standard output and standard error.
type Said = (Option<i32>, String, String);

fn tool(arguments: &[&str], path: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_rialto"));
    // Whether a tool reports its progress depends on the machine's speed.
    command.env("RUST_LOG", "info,rialto_node::startup::progress=off");
    command.arg("log").arg(arguments[0]).arg(path).args(&arguments[1..]);
    command
}

fn log(arguments: &[&str], path: &Path) -> Said {
    let output = tool(arguments, path).output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (output.status.code(), text(output.stdout), text(output.stderr))
}

#[track_caller]
fn succeeds(arguments: &[&str], path: &Path) -> String {
    let (status, said, error) = log(arguments, path);
    assert_eq!((status, &*error), (Some(0), ""), "{arguments:?}: {said}");
    said
}

#[track_caller]
fn fails(arguments: &[&str], path: &Path, status: i32, words: &str) {
    let (found, said, error) = log(arguments, path);
    assert_eq!(found, Some(status), "{arguments:?}: {said}{error}");
    assert!(error.starts_with("rialto: ") && error.contains(words), "{arguments:?}: {error}");
}

fn export(path: &Path, filters: &[&str]) -> Vec<Value> {
    let lines = succeeds(&[&["export"], filters].concat(), path);
    lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// A venue with three rounds, in which one order has a higher price.
fn dearer_venue() -> Venue {
    Venue::with(3, |order| {
        if order.user_ref_num.0 == 6 {
            order.price = Price(260_000);
        }
    })
}

fn sequences(records: &[Value]) -> Vec<u64> {
    records.iter().map(|record| record["sequence"].as_u64().unwrap()).collect()
}

#[test]
fn every_record_is_exported_once_and_in_order() {
    let venue = Venue::with_rounds(3);
    let commands = export(&venue.commands(), &[]);
    let last = OPENING_COMMANDS + 12;
    assert_eq!(sequences(&commands), (1..=last).collect::<Vec<_>>());
    let first = &commands[usize::try_from(OPENING_COMMANDS).unwrap()];
    assert_eq!((&first["record"], &first["index"]), (&"NewOrder".into(), &2.into()));
    assert_eq!(first["time"], OPENING.after(STEP).0);
    assert_eq!((&first["header"]["port"], &first["header"]["epoch"]), (&1.into(), &13.into()));
    let fields = &first["fields"];
    assert_eq!((&fields["symbol"], &fields["price"]), (&"ACME".into(), &250_000.into()));
    assert_eq!((&fields["side"], &fields["cl_ord_id"]), (&"S".into(), &"a \"b\", c".into()));
    assert_eq!((&fields["firm"], fields.get("reserved")), (&Value::Null, None));
    // Exports of the same log are equal byte for byte.
    let again = || succeeds(&["export"], &venue.events());
    assert_eq!(again(), again());
}

#[test]
fn records_are_selected_by_sequence_time_port_and_kind() {
    let venue = Venue::with_rounds(3);
    let commands = venue.commands();
    assert_eq!(sequences(&export(&commands, &["--from", "3", "--to", "5"])), [3, 4, 5]);
    let time = OPENING.after(STEP).0.to_string();
    let frame =
        export(&commands, &["--since", &time, "--until", &(OPENING.0 + 2 * STEP.0).to_string()]);
    assert_eq!(sequences(&frame), [15, 16, 17, 18]);
    assert_eq!(export(&commands, &["--since", "2026-03-02 14:30:00.002"]).len(), 8);
    assert_eq!(sequences(&export(&commands, &["--port", "2"])), [14, 16, 20, 24]);
    let of_kind = export(&commands, &["--kind", "Cancel", "--kind", "DayStart"]);
    assert_eq!(sequences(&of_kind), [12, 18, 22, 26]);
    assert_eq!(
        sequences(&export(&commands, &["--kind", "Cancel", "--from", "20", "--to", "22"])),
        [22]
    );
    // `rialto log dump` accepts the same filters.
    let dumped = succeeds(&["dump", "--kind", "Cancel", "--to", "20"], &commands);
    assert!(
        dumped.starts_with("18 1772461800.001000000 ") && dumped.lines().count() == 1,
        "{dumped}"
    );
    assert!(
        dumped.contains(" Cancel { form_error: 0, port: 1, ") && dumped.ends_with(" }\n"),
        "{dumped}"
    );
}

#[test]
fn records_of_an_instrument_are_found_even_if_they_do_not_contain_its_symbol() {
    let venue = Venue::with_rounds(3);
    // The definition, the transfer, and of each round two orders and the cancel.
    let acme = export(&venue.commands(), &["--symbol", "ACME"]);
    assert_eq!(sequences(&acme), [8, 11, 15, 16, 18, 19, 20, 22, 23, 24, 26]);
    assert_eq!(sequences(&export(&venue.commands(), &["--symbol", "ZETA"])), [9, 17, 21, 25]);
    // This also works if the order was entered before the selected records.
    let later = export(&venue.commands(), &["--symbol", "ACME", "--from", "26"]);
    assert_eq!(sequences(&later), [26]);

    let events = venue.events();
    let kinds = |symbol| -> BTreeMap<String, usize> {
        let mut kinds = BTreeMap::new();
        for event in export(&events, &["--symbol", symbol]) {
            *kinds.entry(event["record"].as_str().unwrap().to_owned()).or_default() += 1;
        }
        kinds
    };
    let (acme, zeta) = (kinds("ACME"), kinds("ZETA"));
    let count = |kinds: &BTreeMap<String, usize>, name| kinds.get(name).copied().unwrap_or(0);
    assert_eq!((count(&acme, "Accepted"), count(&zeta, "Accepted")), (6, 3));
    assert_eq!((count(&acme, "Executed"), count(&zeta, "Executed")), (6, 0));
    assert_eq!((count(&acme, "Canceled"), count(&zeta, "Canceled")), (3, 0));
    assert!(acme.contains_key("InstrumentDefined") && !acme.contains_key("PortWentUp"), "{acme:?}");
}

#[test]
fn records_late_in_a_long_log_are_found() {
    // A round takes half a KiB, so the log has several segments.
    let venue = Venue::with_rounds(4_500);
    for log in [venue.commands(), venue.events()] {
        assert!(log.join("00000002.seg").exists());
        let all = export(&log, &[]);
        let places = [1, all.len() / 2, all.len() - 1];
        for place in places {
            let (sequence, time) =
                (all[place]["sequence"].to_string(), all[place]["time"].to_string());
            let from = export(&log, &["--from", &sequence, "--to", &sequence]);
            assert_eq!(from, &all[place..=place]);
            let since = export(
                &log,
                &[
                    "--since",
                    &time,
                    "--until",
                    &(all[place]["time"].as_u64().unwrap() + 1).to_string(),
                ],
            );
            let of_time = all.iter().filter(|record| record["time"] == all[place]["time"]);
            assert_eq!(since.iter().collect::<Vec<_>>(), of_time.collect::<Vec<_>>());
        }
    }
}

#[test]
fn a_csv_file_has_one_kind_of_record_and_a_directory_has_one_file_for_each() {
    let venue = Venue::with_rounds(3);
    let events = venue.events();
    let table = succeeds(&["export", "--csv", "--kind", "Executed"], &events);
    let (columns, rows) = table.split_once('\n').unwrap();
    assert!(
        columns.starts_with("sequence,time,position,index,term,record,header.flags,"),
        "{columns}"
    );
    assert!(
        columns.contains(",fields.price,fields.notional,") && rows.lines().count() == 6,
        "{table}"
    );
    fails(&["export", "--csv"], &events, 1, "choose it with --kind");
    let out = venue.file("tables");
    succeeds(&["export", "--csv", "--out", out.to_str().unwrap()], &events);
    assert_eq!(fs::read_to_string(out.join("Executed.csv")).unwrap(), table);
    let mut rows = 0;
    for file in fs::read_dir(&out).unwrap() {
        let path = file.unwrap().path();
        assert_eq!(path.extension().unwrap(), "csv");
        assert_eq!(path.metadata().unwrap().mode() & 0o027, 0, "other users can read it");
        rows += fs::read_to_string(path).unwrap().lines().count() - 1;
    }
    assert_eq!(rows, export(&events, &[]).len());
    // Existing files are never overwritten.
    fails(&["export", "--csv", "--out", out.to_str().unwrap()], &events, 1, "tables: File exists");
}

#[test]
fn two_logs_are_equal_or_differ_in_a_named_field() {
    let (one, same) = (Venue::with_rounds(3), Venue::with_rounds(3));
    let dearer = dearer_venue();
    let diff = |one: &Path, other: &Path| log(&["diff", other.to_str().unwrap()], one);
    let (status, said, _) = diff(&one.commands(), &same.commands());
    assert_eq!(status, Some(0));
    assert!(said.starts_with("equal: 4 frames, 26 records, up to position "), "{said}");
    assert_eq!(diff(&one.events(), &same.events()).0, Some(0));

    let (status, said, _) = diff(&one.commands(), &dearer.commands());
    assert_eq!(status, Some(1));
    let price = "NewOrder fields.price: 250000 and 260000";
    assert!(said.contains("sequence 20, byte ") && said.contains(price), "{said}");
    let records = export(&one.commands(), &["--from", "20", "--to", "20"]);
    // Prices are little-endian, so the first differing byte is the lowest one, directly after the
    // header.
    let byte = records[0]["position"].as_u64().unwrap() + 24;
    assert!(said.contains(&format!("byte {byte},")), "{said}");
    let (status, said, _) = diff(&one.events(), &dearer.events());
    assert_eq!(
        (status, said.contains("Accepted fields.price: 250000 and 260000")),
        (Some(1), true),
        "{said}"
    );
}

#[test]
fn a_log_that_is_the_beginning_of_another_is_reported_as_such() {
    let (long, short) = (Venue::with_rounds(3), Venue::with_rounds(2));
    let (long, short) = (long.commands(), short.commands());
    for (one, other) in [(&long, &short), (&short, &long)] {
        let (status, said, _) = log(&["diff", other.to_str().unwrap()], one);
        assert_eq!(status, Some(1));
        let words = format!(
            "{} is the beginning of {}, which continues with sequence 23 at byte ",
            short.display(),
            long.display()
        );
        assert!(said.starts_with(&words), "{said}");
    }
}

#[test]
fn frames_with_different_headers_are_reported() {
    let (one, other) = (Scratch::new(), Scratch::new());
    for (scratch, time) in [(&one, 1_000), (&other, 1_001)] {
        let (mut writer, _) = super::open(&scratch.0).unwrap();
        let (header, payload) = super::next_frame(&writer, 3);
        let mut chain = *writer.chain();
        let cause =
            rialto::types::Cause { index: header.index, term: 1, time: rialto::types::Nanos(time) };
        let header = chain.seal(rialto::types::FrameKind::Normal, cause, 3, &payload);
        writer.append(&header, &payload).unwrap();
        super::commit_all(&mut writer);
    }
    let (status, said, _) = log(&["diff", other.0.to_str().unwrap()], &one.0);
    assert_eq!(status, Some(1));
    assert!(said.contains("sequence 1, byte 104, frame header time: 1000 and 1001"), "{said}");
}

#[test]
fn a_comparison_that_fails_has_its_own_exit_status() {
    let venue = Venue::with_rounds(1);
    let commands = venue.commands();
    fails(&["diff", venue.events().to_str().unwrap()], &commands, 2, "cannot compare a log of");
    fails(&["diff", "/nonexistent"], &commands, 2, "/nonexistent");
}

#[test]
fn a_replay_gives_the_events_in_the_event_log() {
    let venue = Venue::with_rounds(50);
    let said = succeeds(&["replay"], &venue.commands());
    for words in [
        "commands     214 in 51 frames, to 2026-03-02 14:30:00.050000000 UTC",
        ": equal\n",
        " commands/s (",
    ] {
        assert!(said.contains(words), "{words}: {said}");
    }
    let json = |arguments: &[&str]| -> Value {
        let said = succeeds(&[&["replay", "--json"], arguments].concat(), &venue.commands());
        serde_json::from_str(&said).unwrap()
    };
    let (all, alone) = (json(&[]), json(&["--alone"]));
    assert_eq!(
        (&all["commands"], &all["compared_frames"], &all["new_frames"]),
        (&214.into(), &51.into(), &0.into())
    );
    assert_eq!(
        (&alone["events_end"], &alone["compared_frames"]),
        (&all["events_end"], &Value::Null)
    );
    assert_eq!(all["resting_orders"], 50);
    let state = all["state_hash"].as_str().unwrap();
    assert!(
        alone["state_hash"] == state && said.contains(&format!("state        {state}\n")),
        "{said}"
    );
    assert_eq!(
        (&all["confirmed_states"], &all["last_confirmed_command"]),
        (&0.into(), &Value::Null)
    );

    // Replay up to any command, even within a frame. The events are then a part of the event log.
    let mut resting = BTreeSet::new();
    for to in OPENING_COMMANDS..=30 {
        let part = json(&["--to", &to.to_string()]);
        assert_eq!(part["commands"], to);
        resting.insert(part["resting_orders"].as_u64().unwrap());
    }
    assert_eq!(resting, (0..=5).collect());
    assert_eq!(json(&["--to", "1000000"])["commands"], 214);
    // The first command of the opening frame has no events yet.
    assert_eq!(json(&["--to", "1"])["commands"], 1);
}

#[test]
fn a_replay_reports_where_the_event_log_differs() {
    let venue = Venue::with_rounds(3);
    let dearer = dearer_venue();
    let replay = |events: &Venue| {
        log(&["replay", "--events", events.events().to_str().unwrap()], &venue.commands())
    };
    let (status, said, error) = replay(&dearer);
    assert_eq!((status, &*said), (Some(1), ""));
    let words = "the events of commands 19 to 22 differ from the event log at sequence ";
    assert!(error.contains(words), "{error}");
    assert!(error.contains("Accepted fields.price: 250000 and 260000"), "{error}");
    // A shorter event log is only incomplete. A longer one has events of commands that this command
    // log lacks.
    let (status, said, _) = replay(&Venue::with_rounds(2));
    assert_eq!(status, Some(0));
    assert!(said.contains("equal; it ends there, and the replay gave 1 more"), "{said}");
    let (status, _, error) = replay(&Venue::with_rounds(4));
    assert_eq!(status, Some(1));
    assert!(error.contains("after the events of the last command: commands were lost"), "{error}");
}

#[test]
fn a_replay_confirms_the_leaders_state_hashes_or_reports_a_difference() {
    let said = succeeds(&["replay"], &Venue::with_state_hash(0).commands());
    assert!(
        said.contains("\nconfirmed    1 state hashes of the log, the last after command "),
        "{said}"
    );
    let wrong = Venue::with_state_hash(1);
    for arguments in [&["replay"][..], &["replay", "--alone"]] {
        fails(arguments, &wrong.commands(), 1, "the state after command 65538 has the hash ");
    }
}

#[test]
fn a_flipped_bit_in_the_event_log_is_reported_as_damage_not_as_a_difference() {
    let venue = Venue::with_rounds(3);
    let position = export(&venue.events(), &[]).last().unwrap()["position"].as_u64().unwrap();
    let segment = venue.events().join("00000000.seg");
    let file = fs::File::options().write(true).open(segment).unwrap();
    file.write_all_at(&[0x91], position + 30).unwrap();
    fails(&["replay"], &venue.commands(), 1, "is damaged: payload checksum mismatch");
}

#[test]
fn a_replay_changes_no_file() {
    let venue = Venue::with_rounds(3);
    let files = |path: &Path| {
        let mut files: Vec<_> = fs::read_dir(path)
            .unwrap()
            .map(|entry| entry.unwrap().path())
            .map(|path| {
                (fs::read(&path).unwrap(), fs::metadata(&path).unwrap().modified().unwrap(), path)
            })
            .collect();
        files.sort();
        files
    };
    let before = [files(&venue.commands()), files(&venue.events())];
    succeeds(&["replay"], &venue.commands());
    assert!(before == [files(&venue.commands()), files(&venue.events())]);
}

#[test]
fn a_path_without_a_log_or_with_the_wrong_one_is_named() {
    let venue = Venue::with_rounds(1);
    for tool in ["info", "dump", "verify", "export", "replay"] {
        fails(
            &[tool],
            &venue.logs(),
            1,
            "this directory contains logs but is not one: give its subdirectory commands or events",
        );
        fails(&[tool], Path::new("/nonexistent"), 1, "/nonexistent");
        fails(&[tool], Path::new("/proc/self"), 1, "no log here");
    }
    fails(&["replay"], &venue.events(), 1, "a log of events, not of commands");
    let swapped = venue.commands();
    fails(
        &["replay", "--events", swapped.to_str().unwrap()],
        &venue.commands(),
        1,
        "a log of commands, not of events",
    );
}

#[test]
fn an_empty_log_has_no_records_to_print_or_to_check() {
    let scratch = Scratch::new();
    drop(super::open(&scratch.0).unwrap());
    for tool in ["dump", "export", "replay", "verify"] {
        fails(&[tool], &scratch.0, 1, "this log has no records yet");
    }
    fails(&["diff", scratch.0.to_str().unwrap()], &scratch.0, 2, "this log has no records yet");
}

#[test]
fn a_log_without_the_venues_limits_is_not_replayed() {
    let (scratch, mut writer) = new_log();
    commit(&mut writer, 3);
    fails(&["replay"], &scratch.0, 1, "does not begin with the exchange's limits");
}

#[test]
fn filters_without_a_match_are_an_error() {
    let venue = Venue::with_rounds(1);
    let commands = venue.commands();
    for filter in [
        ["--symbol", "NOSUCH"],
        ["--port", "9"],
        ["--from", "1000"],
        ["--until", "1970-01-02"],
        ["--kind", "Halt"],
    ] {
        for tool in ["export", "dump"] {
            let words = "no record of this log matches the filters";
            fails(&[tool, filter[0], filter[1]], &commands, 1, words);
        }
    }
    fails(
        &["export", "--kind", "Executed"],
        &commands,
        1,
        "this log has no records of kind \"Executed\"; its kinds are TermStart, ",
    );
    for wrong in
        [["--since", "yesterday"], ["--symbol", "TOOLONGSYM"], ["--from", "-1"], ["--port", "x"]]
    {
        let (status, _, error) = log(&["export", wrong[0], wrong[1]], &commands);
        assert_eq!(status, Some(2), "{error}");
    }
}

#[test]
fn the_output_of_a_damaged_log_ends_before_the_damage() {
    let venue = Venue::with_rounds(3);
    let commands = venue.commands();
    let whole = succeeds(&["export"], &commands);
    let position =
        export(&commands, &["--from", "20", "--to", "20"])[0]["position"].as_u64().unwrap();
    let segment = fs::File::options().write(true).open(commands.join("00000000.seg")).unwrap();
    // A changed digit of a price. Without the checksum it would go unnoticed.
    segment.write_all_at(&[0x91], position + 24).unwrap();
    for tool in ["export", "dump", "replay"] {
        fails(&[tool], &commands, 1, "from sequence 19 on, is damaged: payload checksum mismatch");
    }
    fails(&["diff", commands.to_str().unwrap()], &commands, 2, "is damaged");
    let (_, said, _) = log(&["export"], &commands);
    assert!(whole.starts_with(&said));
    assert_eq!(said.lines().count(), 18);
}

#[test]
fn a_command_ends_quietly_if_its_output_pipe_is_closed() {
    let venue = Venue::with_rounds(500);
    let commands = venue.commands();
    for arguments in [&["export"][..], &["dump"], &["export", "--csv", "--kind", "NewOrder"]] {
        let mut tool = tool(arguments, &commands);
        let mut tool = tool.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(tool.stdout.take().unwrap()).lines();
        assert!(!lines.next().unwrap().unwrap().is_empty());
        drop(lines);
        let output = tool.wait_with_output().unwrap();
        let error = String::from_utf8(output.stderr).unwrap();
        assert_eq!((output.status.code(), &*error), (Some(0), ""), "{arguments:?}");
    }
}

#[test]
fn a_log_in_use_is_exported_up_to_its_commit_position() {
    let (scratch, mut writer) = new_log();
    commit(&mut writer, 3);
    super::append(&mut writer, 4);
    assert_eq!(sequences(&export(&scratch.0, &[])), [1, 2, 3]);
    super::commit_all(&mut writer);
    assert_eq!(export(&scratch.0, &[]).len(), 7);
    let symbol = Symbol::new("ACME").unwrap();
    fails(&["export", "--symbol", &symbol.to_string()], &scratch.0, 1, "matches the filters");
}
