//! The command `rialto replay`: its arguments, and the order of its steps.

use std::io::{self, IsTerminal as _};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{self, ExitCode};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{env, fs};

use rialto_client::{Addresses, Credentials};
use rialto_console::format;
use rialto_console::{eprintln, print, println};
use rialto_local::market::{Market, Participant, USER, WEB};
use rialto_local::{Local, Plan, SiteArgs, TURN, credentials, operate, stop_flag};
use serde_json::json;

use crate::cursor::Cursor;
use crate::error::{Error, Result};
use crate::lockstep;
use crate::market::{REPLAY, of_record};
use crate::player::{Player, Speed};
use crate::record::{Record, Symbols, check_compressed};
use crate::session::Session;
use crate::summary::Summary;
use crate::survey::Survey;
use crate::units::{clock, parse_clock};
use crate::users::Users;
use crate::verify::Verifier;

/// Bytes in both logs for a message of the record, generously.
const LOG_BYTES_PER_MESSAGE: u64 = 512;

const USELESS: &str = " that can be entered: it has only trades, or no price is within 0.0001 to \
                       199,999.99 with a size of 1 to 999,999";

/// Arguments of `rialto replay`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto replay AAPL_2012-06-21_34200000_37800000_message_50.csv.gz --speed 10\n  \
    rialto replay 01302020.NASDAQ_ITCH50.gz --symbols AAPL,MSFT --from 09:30 --to 10:00\n  \
    rialto replay mbo.csv mbp10.csv --speed max --verify\n  \
    rialto replay day.mbo.dbn.zst --lockstep --fills fills.csv -- python3 strategy.py\n  \
    rialto replay day.pcap --connect 10.9.0.1:9001 --user ALFA01 --secrets secrets.txt\n\n\
    Without --connect it starts a node with the record's symbols, and prints how to trade on it. \
    An order that is ahead of a recorded one in the queue gets its fill. \
    docs/connecting/replay.md says what a replay cannot show.")]
pub struct Args {
    /// LOBSTER's messages and books, Databento MBO as DBN or CSV, or ITCH 5.0 as binary file or
    /// pcap; plain, gzip or zstd. Several files of one session are merged by time.
    ///
    /// Text may be UTF-8 or UTF-16, with commas, semicolons or tabs, quotes, a title or a header.
    /// Prices have at most four decimals, and symbols eight characters, which become capitals. A
    /// time may go back by at most a second.
    ///
    /// LOBSTER: symbol and date come from the name, `SYMBOL_DATE_...`. The book file has the same
    /// name with orderbook in place of message. Times are New York's.
    ///
    /// Databento: one publisher and one instrument for each symbol. Times are `ts_recv`, in UTC
    /// unless the first row has an offset. Files of consecutive days are one session, in which
    /// 25:00 is 01:00 of the second day.
    ///
    /// ITCH: each message after its length in two bytes, which may be 0; or a capture of one
    /// MoldUDP64 session over IPv4, in which duplicates and other traffic are skipped.
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    #[command(flatten)]
    selection: Selection,
    /// Compare the node's executions and books with the record, and with the vendor's books if
    /// those are among the files. Exit status 1 if they differ.
    ///
    /// Fills and the best bid and offer are compared after each message; every order's place, and
    /// the shares traded at each price, at the end. Trades and orders that the record lacks are a
    /// difference, yours and stale ones too. What a repair leaves out only lowers the percentages.
    ///
    /// A vendor's books are LOBSTER's orderbook file or the first symbol of Databento's MBP, and
    /// exclude --from. Their changes are aligned as diff aligns lines: 99 % must be equal, and the
    /// node may have 1 % more. A book file that has corrected the messages is no independent check.
    #[arg(long)]
    verify: bool,
    /// Print the summary as a JSON object in the last line.
    #[arg(long)]
    json: bool,
    /// Drive the node with this order-entry address, instead of starting one.
    ///
    /// It must list the symbols. Give the replay a port without open orders, a firm without
    /// self-match prevention, and enough cash and shares. The summary counts the orders that tick,
    /// lot or limits reject. The others stay at the end, unless the port cancels on disconnect.
    #[arg(long, value_name = "HOST:PORT", requires = "user")]
    #[arg(conflicts_with_all = ["listen", "port_base", "feed", "dir", "no_page", "stay"])]
    #[arg(conflicts_with = "credentials")]
    connect: Option<Addresses>,
    /// The port to log in as. Its secret is in --secrets, or else in the variable `RIALTO_SECRET`.
    #[arg(long, value_name = "NAME", requires = "connect")]
    user: Option<String>,
    /// The file with the port's secret, as `rialto run --secrets` wrote it.
    #[arg(long, value_name = "FILE", requires = "connect")]
    secrets: Option<PathBuf>,
    #[command(flatten)]
    site: SiteArgs,
    /// After the record, keep the exchange until Ctrl-C [default: on a terminal, without --verify].
    #[arg(long)]
    stay: bool,
    #[command(flatten)]
    lockstep: lockstep::Options,
}

/// Which part of a record is played, and how fast.
#[derive(Clone, Debug, clap::Args)]
pub struct Selection {
    /// A multiple of the record's speed, or max.
    ///
    /// More than a minute of silence before the first order is skipped.
    #[arg(long, value_name = "FACTOR", default_value = "1")]
    speed: Speed,
    /// Start at this time of the record, with the orders that rest then.
    #[arg(long, value_name = "HH:MM[:SS]", value_parser = time)]
    from: Option<u64>,
    /// Run until this time of the record, and play the messages before it.
    ///
    /// If the files end earlier, so does a live replay; lockstep goes on with their last books.
    #[arg(long, value_name = "HH:MM[:SS]", value_parser = time)]
    to: Option<u64>,
    /// Play only these symbols.
    #[arg(long, value_name = "SYMBOL,...", value_delimiter = ',')]
    symbols: Vec<String>,
    /// Wait for a line on standard input before playing, with the book of --from in place.
    #[arg(long)]
    wait: bool,
}

fn time(text: &str) -> Result<u64, &'static str> {
    parse_clock(text).ok_or("a time of day such as 09:30 or 09:30:15.5")
}

impl Selection {
    /// Whether none of the options is given.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        self.speed == Speed::Permille(1_000)
            && self.from.or(self.to).is_none()
            && self.symbols.is_empty()
            && !self.wait
    }

    /// Also returns how long the playing itself took.
    fn play(&self, mut player: Player<'_>) -> Result<(Summary, Duration)> {
        player.prepare(self.from, self.wait)?;
        let start = Instant::now();
        player.play(self.speed)?;
        let (Player { cursor, session, .. }, playing) = (player, start.elapsed());
        let summary = Summary::of(&cursor, &session.answers, session.verifier.as_ref());
        session.close()?;
        Ok((summary, playing))
    }

    /// Checks the whole record, and opens it again for playing.
    fn survey(&self, files: &[PathBuf]) -> Result<(Survey, Record)> {
        let from = self.from.unwrap_or(0);
        if self.to.is_some_and(|to| to <= from) {
            return Err("--to must be later than --from".to_owned().into());
        }
        let open = |symbols| Record::open(files, symbols, self.to);
        let survey = Survey::of(&mut open(Symbols::only(&self.symbols))?, from);
        // Only a survey that read to the end has seen the checksums.
        if survey.is_err() || self.to.is_some() {
            files.iter().try_for_each(|file| check_compressed(file))?;
        }
        let survey = survey?;
        let listed: Vec<_> = survey.listings().map(|(_, listing)| listing.symbol.text()).collect();
        let before = self.to.map_or_default(|to| format!(" before {}", clock(to)));
        if let Some(missing) =
            self.symbols.iter().find(|name| !listed.contains(&name.to_uppercase()))
        {
            return Err(format!("the record has no order of {missing}{before}").into());
        }
        let Some(first) = survey.first.filter(|_| survey.has_orders()) else {
            let why = if survey.first.is_some() { USELESS } else { "" };
            return Err(format!("the record has no order{before}{why}").into());
        };
        if from > survey.end {
            return Err(format!("the record ends at {}, before --from", clock(survey.last)).into());
        }
        let record = open(survey.symbols.clone())?;
        // Refuses the books of another symbol.
        Verifier::new(&survey, record.open_books()?)?;
        let symbols = match &listed[..] {
            [symbol] => symbol.clone(),
            all => format!("{} symbols", format::count(all.len() as u64)),
        };
        let messages = format::count(survey.messages);
        let format = record.format.name();
        println!(
            "{symbols}: {messages} messages of {format}, {} to {}",
            record.moment(first, clock),
            clock(survey.last)
        );
        Ok((survey, record))
    }
}

/// A checked record that `rialto sandbox` plays on its venue.
#[expect(missing_debug_implementations, reason = "a record has open decoders")]
pub struct Playback<'a> {
    /// The record's market, with accounts for the users.
    pub market: Market,
    /// The size that the venue's logs may reach.
    pub log_bytes: u64,
    selection: &'a Selection,
    survey: Survey,
    record: Record,
}

impl<'a> Playback<'a> {
    /// Checks the whole record.
    ///
    /// # Errors
    /// A file has a fault, or nothing of it is selected.
    pub fn open(
        files: &[PathBuf],
        selection: &'a Selection,
        users: &[Participant],
    ) -> Result<Self> {
        let (survey, record) = selection.survey(files)?;
        let market = of_record(&survey, users);
        let log_bytes = log_bytes(&survey);
        Ok(Self { market, log_bytes, selection, survey, record })
    }

    /// Prints `ready`, plays until the record ends or `stop` is set, and prints the summary.
    ///
    /// # Errors
    /// The node does not answer.
    pub fn play(self, local: &Local, order_entry: SocketAddr, stop: &AtomicBool) -> Result<()> {
        let session = Session::open(order_entry, local.login(REPLAY.port)?, &self.survey)?;
        let mut cursor = Cursor::new(self.record, &self.survey, stop);
        cursor.converter.users = Users::in_log(local.events()?);
        print!("{}", self.selection.play(Player::new(cursor, session, Some(local)))?.0.text);
        Ok(())
    }
}

/// The bytes that a node's logs need for a record.
const fn log_bytes(survey: &Survey) -> u64 {
    (survey.actions + survey.resting_max as u64) * LOG_BYTES_PER_MESSAGE
}

/// Plays the record, and prints the summary.
///
/// # Errors
/// A fault in a file, or the node's failure to start or to answer.
pub fn run(args: &Args) -> Result<ExitCode> {
    let started = Instant::now();
    let remote = match &args.connect {
        Some(hosts) => Some((hosts.resolve()?[0], args.login()?)),
        None => None,
    };
    if args.site.listen.is_unspecified() {
        return Err("--listen must be one address of this host".to_owned().into());
    }
    let (survey, record) = args.selection.survey(&args.files)?;
    let verifier = args.verifier(&survey, &record)?;
    let surveyed = started.elapsed();
    let stop = stop_flag()?;
    let mut cursor = Cursor::new(record, &survey, &stop);
    if args.lockstep.lockstep {
        if let Some(from) = args.selection.from {
            cursor.skip_to(from, |_| Ok(()))?;
        }
        let summary = lockstep::run(&args.lockstep, &args.files, cursor, args.selection.to, &stop)?;
        if args.json {
            println!("{}", summary.json);
        } else {
            print!("{}", summary.text);
        }
        return Ok(ExitCode::SUCCESS);
    }
    let (mut local, (address, login)) = match remote {
        Some(remote) => (None, remote),
        None => start(&args.site, &survey).map(|(local, login)| (Some(local), login))?,
    };
    let mut session = Session::open(address, login, &survey)?;
    session.verifier = verifier;
    cursor.converter.users = match &local {
        Some(local) => Users::in_log(local.events()?),
        // A user's order fails the verification in any case.
        None if args.verify => Users::default(),
        None => Users::anywhere(),
    };
    let player = Player::new(cursor, session, local.as_ref());
    let opened = started.elapsed();
    let outcome = args.selection.play(player);
    // If the node has failed, its log says more than the lost connection.
    if let Some(local) = local.as_mut().filter(|_| outcome.is_err()) {
        local.watch(TURN)?;
    }
    let (mut summary, playing) = outcome?;
    if args.json {
        summary.json["milliseconds"] = json!({
            "survey": surveyed.as_millis(),
            "start": opened.saturating_sub(surveyed).as_millis(),
            "play": playing.as_millis(),
        });
        summary.json["memory_kib"] = json!({
            "replay": memory_kib(process::id(), "VmHWM:"),
            "node": local.as_ref().and_then(|local| memory_kib(local.node(), "RssAnon:")),
        });
        println!("{}", summary.json);
    } else {
        print!("{}", summary.text);
    }
    if let Some(mut local) = local {
        let stays = args.stay || io::stdout().is_terminal() && !args.verify;
        if stays && !stop.load(Ordering::Relaxed) {
            eprintln!("the record has ended; the exchange stays open until Ctrl-C");
            while !stop.load(Ordering::Relaxed) {
                local.watch(TURN)?;
            }
        }
        // The end of the session tells a strategy that the record has ended.
        if args.site.credentials.is_some() && !stop.load(Ordering::Relaxed) {
            operate(&local.file(""), &["day-end"])?;
        }
        local.stop()?;
    }
    Ok(if summary.has_failed { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}

impl Args {
    fn login(&self) -> Result<Credentials> {
        let port = self.user.as_deref().unwrap_or_default();
        let missing =
            |_| Error::from("give the port's secret by --secrets or RIALTO_SECRET".to_owned());
        let secret = match &self.secrets {
            Some(file) => rialto_admin::secret_in(file, port)?,
            None => env::var("RIALTO_SECRET").map_err(missing)?,
        };
        credentials(port, &secret)
    }

    fn verifier(&self, survey: &Survey, record: &Record) -> Result<Option<Verifier>> {
        let files = record.open_books()?;
        for file in &files {
            if self.verify && self.selection.from.is_some() {
                return Err(Error::in_file(
                    &file.path,
                    "is compared from its first row on; leave out --from",
                ));
            }
            if !self.verify && !record.is_completed_by(file) {
                let why = "only --verify reads these books: no message file has their name";
                eprintln!("{}: {why}", file.path.display());
            }
        }
        self.verify.then(|| Verifier::new(survey, files)).transpose()
    }
}

/// Starts an exchange for the record. Also returns where and as whom the replay logs in.
fn start(site: &SiteArgs, survey: &Survey) -> Result<(Local, (SocketAddr, Credentials))> {
    let at = site.addresses();
    let market = &of_record(survey, &[USER, WEB]);
    let log_bytes = log_bytes(survey);
    let plan = Plan { site, at, market, log_bytes, companions: &[], tables: "", names: &[] };
    let local = Local::start(&plan)?;
    local.introduce(&at, market, &[USER], &[])?;
    local.write_credentials(site, &at, &[USER], json!({}))?;
    let login = local.login(REPLAY.port)?;
    Ok((local, (at.order_entry.into(), login)))
}

/// A figure of a process's status.
fn memory_kib(process: u32, name: &str) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    status.split_once(name)?.1.split_whitespace().next()?.parse().ok()
}
