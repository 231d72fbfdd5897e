//! A broker whose session layer is an unmodified `QuickFIX`, in a process of its own.

use std::fmt::Write as _;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::{fs, thread};

use super::fix::{demands_reset, record, request};
use super::{PAUSE, Pace, Shared};
use crate::Failure;
use crate::hosts::leader_candidates;
use crate::market::{FIX_PORT, QUICKFIX, SERVICE};
use crate::records::{Message, now};
use crate::script::step_of;

const PIPE: &str = include_str!("pipe.py");
const DICTIONARY: &str = include_str!("../../../../docs/connecting/quickfix/FIX44-Rialto.xml");

pub(super) fn run(shared: &Shared, python: &Path) -> Result<(), Failure> {
    let (directory, port) = (shared.site.directory.join("quickfix"), QUICKFIX.port);
    fs::create_dir(&directory)?;
    fs::write(directory.join("dictionary.xml"), DICTIONARY)?;
    let mut settings = format!(
        "[DEFAULT]\nConnectionType=initiator\nReconnectInterval=1\nHeartBtInt=2\nLogonTimeout=3\n\
         NonStopSession=Y\nStartTime=00:00:00\nEndTime=00:00:00\nFileStorePath=.\nFileLogPath=.\n\
         DataDictionary=dictionary.xml\n\
         [SESSION]\nBeginString=FIX.4.4\nSenderCompID={port}\nTargetCompID=RIALTO\n"
    );
    for (index, at) in leader_candidates(SERVICE, FIX_PORT).iter().enumerate() {
        // The keys of the first address have no number.
        let number = if index == 0 { String::new() } else { index.to_string() };
        writeln!(settings, "SocketConnectHost{number}={}", at.ip())?;
        writeln!(settings, "SocketConnectPort{number}={}", at.port())?;
    }
    fs::write(directory.join("settings"), settings)?;
    let mut command = Command::new(python);
    command.args(["-c", PIPE, "settings"]).current_dir(directory);
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    let (mut input, output) = child.stdin.take().zip(child.stdout.take()).ok_or("no pipes")?;
    let mut password = shared.secret(port);
    writeln!(input, "{password}")?;
    let (say, lines) = channel();
    thread::spawn(move || BufReader::new(output).lines().try_for_each(|line| say.send(line).ok()));

    let (mut pace, mut is_on) = (Pace::new(shared, QUICKFIX), false);
    loop {
        if password != shared.secret(port) {
            password = shared.secret(port);
            writeln!(input, "password {password}")?;
        }
        for step in if is_on { pace.due(shared) } else { Vec::new() } {
            let (kind, fields) = request(&step);
            shared.log(QUICKFIX.name, format_args!("> 35={kind}|{fields}"));
            shared.records().fix.entry(port).or_default().sent.insert(step.number, (now(), step));
            input.write_all(format!("{kind} {fields}\n").as_bytes())?;
        }
        let line = match lines.recv_timeout(PAUSE) {
            Ok(line) => line?,
            Err(RecvTimeoutError::Timeout) => continue,
            Err(RecvTimeoutError::Disconnected) => {
                return Err(format!("QuickFIX, {}", child.wait()?).into());
            }
        };
        shared.log(QUICKFIX.name, &line);
        let (word, text) = line.split_once(' ').unwrap_or_default();
        let message = Message { at: now(), text: text.to_owned() };
        match word {
            "on" | "off" => is_on = word == "on",
            "again" => {
                let step = step_of(message.get(790)).or_else(|| step_of(message.get(11)));
                shared.records().fix.entry(port).or_default().resent.extend(step);
            }
            _ if ["0", "1", "2", "4"].contains(&message.get(35)) => {}
            _ => {
                if demands_reset(&message) {
                    writeln!(input, "reset")?;
                }
                pace.is_answered = true;
                record(shared, QUICKFIX, message);
            }
        }
    }
}
