//! `rialto client`: a broker's side of an order-entry port, for people and scripts.

mod action;
mod exchange;
mod orders;
mod requests;
mod script;
mod show;
mod terminal;

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use rialto_admin::{secret_in, units};
use rialto_client::{Addresses, ClientError, Credentials, Protocol, SessionClient};
use rialto_console::eprintln;
use rialto_control_plane::signals;
use rialto_protocol::types::SessionId;
use rialto_protocol::wire::inquiry;

use self::action::{Action, Limit, Order};
use self::script::Input;
use self::terminal::Terminal;
use crate::CliError;

/// How long to wait for a connection and for the answer to the login.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(10);
/// The environment variable for the secret, which other users cannot see in the list of processes.
const SECRET_VARIABLE: &str = "RIALTO_SECRET";

/// Arguments of `rialto client`.
#[derive(Debug, clap::Args)]
#[command(after_help = format!("Orders:\n  {}\n\n{EXAMPLES}", action::GRAMMAR))]
pub struct Args {
    /// The exchange's order-entry address, or that of each host. The client follows the leader and
    /// sends unanswered requests again.
    #[arg(long, value_name = "HOST:PORT,...")]
    connect: Addresses,
    /// The protocol: SoupBinTCP over TCP, or UFO over UDP with the exchange's UFO address.
    #[arg(long, value_name = "PROTOCOL", default_value = "soup")]
    protocol: ProtocolArg,
    /// The port to log in as.
    #[arg(long, value_name = "NAME")]
    user: String,
    /// The port's secret, for a test venue: other users of this host can read it here. Without it
    /// and --secrets, the variable `RIALTO_SECRET` is read.
    #[arg(long)]
    secret: Option<String>,
    /// The file with the port's secret, as `rialto run --secrets` wrote it.
    #[arg(long, value_name = "FILE", conflicts_with = "secret")]
    secrets: Option<PathBuf>,
    /// The session to log in to; without it, the current one.
    #[arg(long, value_name = "ID", value_parser = parse_session)]
    session: Option<SessionId>,
    /// The first message to repeat, 0 = none. Orders before it cannot be replaced.
    #[arg(long, default_value_t = 1)]
    sequence: u64,
    /// The reference of the first new order; by default the next unused one.
    #[arg(long, value_name = "NUMBER")]
    first_ref: Option<u32>,
    /// Number of decimals of prices on the wire; by default the instrument's, which the exchange
    /// tells.
    #[arg(long, value_parser = units::decimals())]
    decimals: Option<u8>,
    /// With orders as arguments: log out after this long without a message from the exchange.
    #[arg(long, value_name = "MILLISECONDS", default_value_t = 500)]
    wait_ms: u64,
    /// Print each message as a JSON object; prices are then integers.
    #[arg(long)]
    json: bool,
    /// Orders, one per argument; without any, orders are read from standard input, one per line.
    #[arg(value_name = "ORDER")]
    orders: Vec<String>,
}

/// The protocol of the session.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum ProtocolArg {
    /// SoupBinTCP.
    Soup,
    /// UFO. Requests without an answer are sent again.
    Ufo,
}

impl From<ProtocolArg> for Protocol {
    fn from(argument: ProtocolArg) -> Self {
        match argument {
            ProtocolArg::Soup => Self::Soup,
            ProtocolArg::Ufo => Self::Ufo,
        }
    }
}

const EXAMPLES: &str = "\
Examples:\n  \
export RIALTO_SECRET=K2M5Q8T0XZ\n  \
rialto client --connect 10.9.0.1:9001 --user BRKR01 \"buy 100 ACME 10.50\" \"cancel 1\"\n  \
rialto client --connect 10.9.0.1:9001 --user BRKR01 replace 1 60 10.55\n  \
rialto client --connect 10.9.0.1:9001 --user BRKR01 sell 100 ACME market\n  \
rialto client --connect 10.9.0.1:9001 --user BRKR01          then type orders, end with quit\n\n\
After a lost connection, continue with the session and the sequence printed last:\n  \
rialto client --connect 10.9.0.1:9001 --user BRKR01 --session 2611220001 --sequence 17\n\n\
The syntax of a file on standard input is checked whole before its first order is sent. A pipe \
stops at its first bad line, and a terminal goes on.\n\n\
The exit status is 1 if the exchange refused or ignored an order or request, if a script has a bad \
line, or if the session ends before the script.";

fn parse_session(text: &str) -> Result<SessionId, String> {
    SessionId::new(text).ok_or_else(|| "a session id has up to ten letters or digits".to_owned())
}

/// Runs the client until its orders are done, its input ends, or it is told to stop.
///
/// # Errors
/// The connection failed, the exchange refused an order, or an order cannot be parsed.
pub fn run(args: &Args) -> Result<(), CliError> {
    let stop = signals::stop()?;
    let given = given_actions(args)?;
    let input = if given.is_empty() {
        Input::standard(args.decimals).map_err(|why| refused_file(&why))?
    } else {
        Input::Arguments(given.clone())
    };
    let client = log_in(args, &given)?;
    Terminal::new(client, args, io::stdout()).run(&input, &stop)
}

fn log_in(args: &Args, given: &[Action]) -> Result<SessionClient, CliError> {
    let credentials = credentials(args)?;
    let login = |session| {
        SessionClient::login_at_leader(
            args.protocol.into(),
            &args.connect,
            credentials,
            session,
            args.sequence,
            LOGIN_TIMEOUT,
        )
    };
    match (login(args.session.unwrap_or(SessionId::BLANK)), args.session) {
        // Without an order to enter, the ended day can be read.
        (Err(ClientError::RefusedBecause(reason, words)), None) if given.is_empty() => {
            let Some(ended) = inquiry::ended_session(&words) else {
                return Err(ClientError::RefusedBecause(reason, words).into());
            };
            eprintln!("{words}");
            Ok(login(ended)?)
        }
        (result, _) => Ok(result?),
    }
}

fn credentials(args: &Args) -> Result<Credentials, CliError> {
    let from_environment = || std::env::var(SECRET_VARIABLE).ok();
    let from_file = args.secrets.as_ref().map(|path| secret_in(path, &args.user));
    let given = args.secret.clone().or(from_file.transpose()?);
    let secret = given.or_else(from_environment).ok_or_else(|| {
        invalid(format!(
            "no secret: name its file with --secrets, or set the variable {SECRET_VARIABLE}"
        ))
    })?;
    Credentials::new(&args.user, &secret).ok_or_else(|| {
        invalid("--user has at most 6 characters and the secret 10, all plain ASCII".to_owned())
    })
}

/// The orders on the command line, read before anything is sent. One order may be given without
/// quotes.
fn given_actions(args: &Args) -> Result<Vec<Action>, CliError> {
    // The shell has removed the quotes around a symbol such as "BRK A".
    let quote =
        |word: &String| if word.contains(' ') { format!("\"{word}\"") } else { word.clone() };
    let joined = [args.orders.iter().map(quote).collect::<Vec<_>>().join(" ")];
    let is_order = |order: &String| order.contains(' ') || action::parse(order).is_ok();
    let quoted = args.orders.iter().any(|order| order.contains(' ')) && is_order(&args.orders[0]);
    let orders = if quoted || args.orders.is_empty() { args.orders.as_slice() } else { &joined };
    orders.iter().map(|order| read_action(order, args.decimals).map_err(invalid)).collect()
}

/// Parses a request, and checks its price against the option `--decimals`.
fn read_action(text: &str, decimals: Option<u8>) -> Result<Action, String> {
    let action = action::parse(text).map_err(|error| error.to_string())?;
    if let (Some(limit), Some(decimals)) = (limit_of(&action), decimals) {
        limit.with(decimals).map_err(|error| error.to_string())?;
    }
    Ok(action)
}

const fn limit_of(action: &Action) -> Option<Limit> {
    match action {
        Action::Enter(Order { limit, .. }) | Action::Replace { limit, .. } => *limit,
        _ => None,
    }
}

/// The error for a bad line in the file on standard input.
fn refused_file(why: &str) -> CliError {
    invalid(format!("standard input: nothing was sent: {why}"))
}

fn invalid(message: String) -> CliError {
    CliError::Io(io::Error::new(io::ErrorKind::InvalidInput, message))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::io::{Read as _, Write as _};
    use std::net::{SocketAddr, TcpListener, TcpStream};
    use std::thread;

    use clap::Parser;
    use rialto_protocol::types::{ClOrdId, DisconnectPolicy, Symbol};
    use rialto_protocol::wire::inquiry::{Answer, Question};
    use rialto_protocol::wire::ouch::{AccountAnswer, Inbound, Rejected};
    use rialto_protocol::wire::soup;
    use rialto_protocol::wire::soup::{LoginAccepted, Packet};
    use rialto_runtime::agent::StopFlag;
    use zerocopy::IntoBytes as _;

    use super::*;

    #[derive(Debug, Parser)]
    struct Command {
        #[command(flatten)]
        args: Args,
    }

    fn args(address: SocketAddr, more: &[&str]) -> Args {
        let address = address.to_string();
        let first = ["client", "--connect", &address, "--user", "BRKR01", "--secret", "S"];
        let has_wait = more.iter().any(|word| word.starts_with("--wait-ms"));
        let wait = (!has_wait).then_some(&"--wait-ms=50");
        Command::try_parse_from(first.iter().chain(wait).chain(more)).unwrap().args
    }

    /// The exchange's end of a session, in which ACME has prices with two decimals.
    struct Fake {
        stream: TcpStream,
        unread: Vec<u8>,
        /// The sequence of the next message to the client.
        next: u32,
    }

    impl Fake {
        /// Accepts a client, whose next message has the sequence `next`.
        fn accept(listener: &TcpListener, next: u32) -> Self {
            let (mut stream, _) = listener.accept().unwrap();
            stream.read_exact(&mut [0; 49]).unwrap();
            let session = SessionId::new("2611220001").unwrap();
            stream.write_all(&LoginAccepted { session, sequence: next.into() }.emit()).unwrap();
            Self { stream, unread: Vec::new(), next }
        }

        fn says(&mut self, packet: Packet<'_>) {
            let mut bytes = [0; 200];
            let size = packet.emit(&mut bytes).unwrap();
            self.next += u32::from(matches!(packet, Packet::SequencedData(_)));
            self.stream.write_all(&bytes[..size]).unwrap();
        }

        fn rejects(&mut self, number: u32) {
            let rejected = Rejected {
                kind: Rejected::KIND,
                timestamp: 0.into(),
                user_ref_num: number.into(),
                reason: 0x17.into(),
                cl_ord_id: ClOrdId::BLANK,
            };
            self.says(Packet::SequencedData(rejected.as_bytes()));
        }

        /// Returns the next message from the client, and answers questions before it. `None` at the
        /// end.
        fn hears(&mut self) -> Option<Vec<u8>> {
            loop {
                let unread = std::mem::take(&mut self.unread);
                if let Some((packet, size)) = soup::parse(&unread, 1_000).unwrap() {
                    self.unread = unread[size..].to_vec();
                    match packet {
                        Packet::UnsequencedData(message) => return Some(message.to_vec()),
                        Packet::LogoutRequest => return None,
                        Packet::Debug(text) => self.answers(Question::parse(text).unwrap()),
                        _ => {}
                    }
                    continue;
                }
                self.unread = unread;
                let mut bytes = [0; 500];
                let count = self.stream.read(&mut bytes).unwrap();
                if count == 0 {
                    return None;
                }
                self.unread.extend_from_slice(&bytes[..count]);
            }
        }

        fn answers(&mut self, question: Question) {
            let (next, orders, grace_ms) = (self.next, DisconnectPolicy::Cancel, 10_000);
            let answer = match question {
                Question::Refusal | Question::Version => return,
                Question::Session => Answer::Session { next, orders, grace_ms, login: None },
                Question::Instrument(symbol) => {
                    Answer::Instrument { symbol, price_decimals: Some(2) }
                }
            };
            self.says(Packet::Debug(answer.to_string().as_bytes()));
        }
    }

    /// Runs the client with these arguments against `exchange`; returns its output and its result.
    fn run(
        more: &[&str],
        exchange: impl FnOnce(TcpListener) + Send + 'static,
    ) -> (String, Result<(), CliError>) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let args = args(listener.local_addr().unwrap(), more);
        let exchange = thread::spawn(move || exchange(listener));
        let given = given_actions(&args).unwrap();
        let client = log_in(&args, &given).unwrap();
        let mut out = Vec::new();
        let input = Input::Arguments(given);
        let ended = Terminal::new(client, &args, &mut out).run(&input, &StopFlag::default());
        exchange.join().unwrap();
        (String::from_utf8(out).unwrap(), ended)
    }

    #[test]
    fn orders_continue_the_references_and_have_the_instruments_decimals() {
        let (said, ended) = run(&["buy 100 ACME 10.50", "replace 7 60"], |listener| {
            let mut exchange = Fake::accept(&listener, 1);
            exchange.rejects(41);
            let enter = exchange.hears().unwrap();
            let Ok(Inbound::Enter(enter, _)) = Inbound::parse(&enter) else { panic!("no order") };
            assert_eq!((enter.user_ref_num.get(), enter.price.get()), (42, 1_050));
            assert_eq!(enter.symbol, Symbol::new("ACME").unwrap());
            exchange.rejects(42);
            assert_eq!(exchange.hears(), None);
        });
        let expected = "logged in to session 2611220001, next message 1\n\
                        1 00:00:00.000000000 rejected  ref 41 (0x17 InvalidSymbol)\n\
                        enter ref 42\n\
                        2 00:00:00.000000000 rejected  ref 42 (0x17 InvalidSymbol)\n\
                        replace ref 7: not sent, no order has this reference\n\
                        logged out of session 2611220001, next message 3\n";
        assert_eq!(said, expected);
        assert_matches!(ended, Err(CliError::NotDone { failed: 2, made: 2 }));
    }

    #[test]
    fn the_error_has_the_exchanges_reason_for_ending_the_session() {
        let (_, ended) = run(&["--wait-ms=60000", "buy 100 ACME 10.50"], |listener| {
            let mut exchange = Fake::accept(&listener, 1);
            exchange.hears().unwrap();
            exchange.says(Packet::Debug(b"the firm is stopped"));
            exchange.stream.shutdown(std::net::Shutdown::Write).unwrap();
            let _may_be_reset = io::copy(&mut exchange.stream, &mut io::sink());
        });
        let error = ended.unwrap_err().to_string();
        assert_eq!(error, "the exchange closed the connection: the firm is stopped");
    }

    #[test]
    fn a_continued_session_asks_for_the_next_reference_and_finds_ignored_orders() {
        let (said, ended) = run(&["--sequence=9", "buy 100 ACME 10.5"], |listener| {
            let mut exchange = Fake::accept(&listener, 9);
            for next in [7, 8] {
                assert!(matches!(
                    Inbound::parse(&exchange.hears().unwrap()),
                    Ok(Inbound::AccountQuery(_))
                ));
                let answer = AccountAnswer {
                    kind: AccountAnswer::KIND,
                    timestamp: 0.into(),
                    next_user_ref_num: next.into(),
                };
                exchange.says(Packet::SequencedData(answer.as_bytes()));
                if next == 7 {
                    // Ignores the order, as if its number had been used on another connection.
                    let enter = exchange.hears().unwrap();
                    let Ok(Inbound::Enter(enter, _)) = Inbound::parse(&enter) else { panic!() };
                    assert_eq!(enter.user_ref_num.get(), 7);
                }
            }
            assert_eq!(exchange.hears(), None);
        });
        assert!(said.contains("enter ref 7: ignored"), "{said}");
        assert_matches!(ended, Err(CliError::NotDone { failed: 1, made: 1 }));
    }

    #[test]
    fn after_a_failover_only_the_unanswered_requests_are_sent_again() {
        let [old, new] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let list = [&old, &new].map(|it| it.local_addr().unwrap().to_string()).join(",");
        let mut args = args(old.local_addr().unwrap(), &["buy 1 ACME 10", "buy 2 ACME 10"]);
        args.connect = list.parse().unwrap();
        let cluster = thread::spawn(move || {
            let mut leader = Fake::accept(&old, 1);
            leader.hears().unwrap();
            let second = leader.hears().unwrap();
            drop(old);
            drop(leader);
            // The old leader has carried out the first order, but has not answered it.
            let mut leader = Fake::accept(&new, 1);
            leader.rejects(1);
            assert_eq!(leader.hears(), Some(second));
            leader.rejects(2);
            // A query follows if the answer was late.
            while let Some(message) = leader.hears() {
                assert_matches!(Inbound::parse(&message), Ok(Inbound::AccountQuery(_)));
                let answer = AccountAnswer {
                    kind: AccountAnswer::KIND,
                    timestamp: 0.into(),
                    next_user_ref_num: 3.into(),
                };
                leader.says(Packet::SequencedData(answer.as_bytes()));
            }
        });
        let given = given_actions(&args).unwrap();
        let client = log_in(&args, &given).unwrap();
        let mut out = Vec::new();
        let input = Input::Arguments(given);
        let ended = Terminal::new(client, &args, &mut out).run(&input, &StopFlag::default());
        cluster.join().unwrap();
        let said = String::from_utf8(out).unwrap();
        assert!(said.contains("logged in again, next message 2; requests sent again: 1"), "{said}");
        assert_matches!(ended, Err(CliError::NotDone { failed: 2, made: 2 }));
    }

    #[test]
    fn an_order_with_too_many_decimals_is_not_sent() {
        let (_, ended) = run(&["buy 1 ACME 10", "buy 100 ACME 10.505"], |listener| {
            // The client asks questions only, and disconnects without a logout.
            assert_eq!(Fake::accept(&listener, 1).hears(), None);
        });
        let error = ended.unwrap_err().to_string();
        assert_eq!(error, "ACME: 10.505 is not a price with 2 decimals");
    }

    #[test]
    fn one_order_needs_no_quotes_and_several_do() {
        let address = "127.0.0.1:1".parse().unwrap();
        let one = given_actions(&args(address, &["sell", "5", "ACME", "market"])).unwrap();
        assert_eq!(one.len(), 1);
        let two = given_actions(&args(address, &["sell 5 ACME 1", "cancel 1"])).unwrap();
        assert_eq!(two.len(), 2);
        let error = given_actions(&args(address, &["hold"])).unwrap_err();
        assert!(error.to_string().contains("cancel REF"));
        let typed = args(address, &["--decimals=2", "buy 1 ACME 10.505"]);
        let error = given_actions(&typed).unwrap_err();
        assert!(error.to_string().contains("not a price with 2 decimals"));
    }
}
