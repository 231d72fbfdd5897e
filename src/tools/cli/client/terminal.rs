//! The session of `rialto client`: turns lines into messages, and prints the messages of the
//! exchange.
//!
//! An order is sent only if its reference number is unused and the decimals of its price are known.
//! The command fails if the exchange did not carry out every request.

use std::collections::HashMap;
use std::io::{ErrorKind, Write};
use std::sync::mpsc::{Receiver, RecvTimeoutError, TryRecvError};
use std::time::{Duration, Instant};

use rialto_client::{ClientError, SessionClient};
use rialto_console::eprintln;
use rialto_protocol::types::{
    ClientOrderId, Conditions, DisconnectPolicy, Nanos, Price, Quantity, Side, Symbol, UserRefNum,
};
use rialto_protocol::wire::ouch::{
    AccountQuery, Cancel, ENTER_BYTES_MAX, Enter, EntrySwitch, MassCancel, Modify, Options,
    Outbound, PRICE_DECIMALS_BYTES, Replace, emit_enter_of, emit_enter_with, emit_replace_with,
};
use rialto_runtime::agent::StopFlag;

use super::action::{Action, Limit, Order};
use super::exchange::{Decimals, Disconnect, Exchange, Item};
use super::orders::{Orders, own_options};
use super::requests::{Request, Requests, Sent};
use super::script::{self, Input, Line};
use super::{Args, ProtocolArg, invalid, refused_file, show};
use crate::CliError;

/// Replay is taken as complete after this silence, if the exchange does not tell the length of the
/// stream.
const REPLAY_QUIET: Duration = Duration::from_millis(300);
/// How long to wait for a message before polling the keyboard again.
const TURN: Duration = Duration::from_millis(20);
/// Timeout of an account query.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
/// An account query over UDP is repeated after this time, because datagrams can be lost.
const REPEAT_INTERVAL: Duration = Duration::from_secs(1);
/// After this time without an answer the client finds out whether the exchange ignored a request.
const SILENCE: Duration = Duration::from_secs(1);
/// If standard output is closed, the client ends when no line has arrived for this time.
const LAST_LINES: Duration = Duration::from_millis(300);
/// After the session's end, a pipe that has not ended within this time counts as still open.
const PIPE_END: Duration = Duration::from_secs(2);
/// Decimals of prices, if neither the user nor the exchange tells their number.
const DECIMALS: u8 = 4;

/// The prices of an order on the wire.
struct Prices {
    price: Price,
    stop: Price,
    /// Whether they were assumed to have [`DECIMALS`].
    is_assumed: bool,
}

pub(super) struct Terminal<'a, W> {
    exchange: Exchange,
    args: &'a Args,
    out: W,
    /// Standard output is a pipe that its reader has closed.
    is_unread: bool,
    /// The stream is complete.
    is_over: bool,
    /// The number of the next message to print.
    next: u64,
    /// Messages from this number on are new; those before it were replayed.
    live_from: Option<u64>,
    orders: Orders,
    requests: Requests,
    /// When the last request was made.
    asked_at: Instant,
    /// The number of the next order, once it is known.
    next_ref: Option<UserRefNum>,
    /// Orders without an answer whose prices were assumed to have [`DECIMALS`].
    assumed: HashMap<UserRefNum, Symbol>,
    /// An account query that the user did not ask for has no answer yet.
    is_asking: bool,
    /// The exchange's time of day, and the local time at which it was received.
    clock: Option<(u64, Instant)>,
}

impl<'a, W: Write> Terminal<'a, W> {
    pub(super) fn new(client: SessionClient, args: &'a Args, out: W) -> Self {
        Self {
            next: client.next_sequence(),
            exchange: Exchange::new(client),
            args,
            out,
            is_unread: false,
            is_over: false,
            live_from: None,
            orders: Orders::default(),
            requests: Requests::default(),
            asked_at: Instant::now(),
            next_ref: args.first_ref.map(UserRefNum),
            assumed: HashMap::new(),
            is_asking: false,
            clock: None,
        }
    }

    pub(super) fn run(mut self, input: &Input, stop: &StopFlag) -> Result<(), CliError> {
        let session = self.exchange.client.session();
        self.print_note(&format!("logged in to session {session}, next message {}", self.next))?;
        let traded = self.trade(input, stop);
        let bad_line = traded.map_err(|error| self.exchange.with_reason(error))?;
        self.warn_of_open_orders()?;
        self.print_note(&format!("logged out of session {session}, next message {}", self.next))?;
        if !self.is_over {
            self.exchange.client.logout()?;
        }
        if let Some(why) = bad_line {
            return Err(invalid(format!("standard input: no later line was sent: {why}")));
        }
        // A person at a terminal has seen the refusals. Scripts need the exit status.
        let is_person = matches!(input, Input::Terminal);
        let Requests { made, failed, .. } = self.requests;
        if failed == 0 || is_person { Ok(()) } else { Err(CliError::NotDone { failed, made }) }
    }

    /// Sends all requests and awaits their answers. Returns the error of the line at which a script
    /// has stopped.
    fn trade(&mut self, input: &Input, stop: &StopFlag) -> Result<Option<String>, CliError> {
        self.catch_up(stop)?;
        let bad_line = match input {
            Input::Arguments(given) => {
                self.prove(given)?;
                for &action in given {
                    if let Err(reason) = self.act(action)? {
                        self.refuse(&reason)?;
                    }
                }
                None
            }
            Input::File(lines) => {
                self.check_prices(lines)?;
                self.converse(&script::queued(lines), false, stop)?
            }
            Input::Pipe => self.converse(&script::arriving(self.args.decimals), false, stop)?,
            Input::Terminal => self.converse(&script::arriving(self.args.decimals), true, stop)?,
        };
        self.listen(Duration::from_millis(self.args.wait_ms), stop)?;
        self.settle()?;
        Ok(bad_line)
    }

    /// Prints the replayed messages.
    fn catch_up(&mut self, stop: &StopFlag) -> Result<(), CliError> {
        let (Some(end), _) = self.exchange.session() else {
            return self.listen(REPLAY_QUIET, stop);
        };
        self.live_from = Some(end);
        while !stop.is_set() && !self.is_over && self.next < end {
            self.hear(TURN)?;
        }
        Ok(())
    }

    /// Handles typed lines and incoming messages until the input or the session ends. A script
    /// also ends at a line that cannot be read or sent, whose error is returned: later lines may
    /// depend on that line.
    fn converse(
        &mut self,
        lines: &Receiver<Result<Line, String>>,
        is_person: bool,
        stop: &StopFlag,
    ) -> Result<Option<String>, CliError> {
        let mut heard_at = Instant::now();
        while !stop.is_set() && !self.is_over {
            match lines.try_recv() {
                Ok(Err(why)) if is_person => self.refuse(&why)?,
                Ok(Err(why)) => return Ok(Some(why)),
                Ok(Ok(line)) if line.action == Action::Quit => return Ok(None),
                Ok(Ok(line)) => {
                    heard_at = Instant::now();
                    match self.act(line.action)? {
                        Ok(()) => {}
                        Err(why) if is_person => self.refuse(&why)?,
                        Err(why) => return Ok(Some(format!("line {}: {why}", line.number))),
                    }
                    // A file always has a next line, and its answers must not wait for its end.
                    self.listen(Duration::ZERO, stop)?;
                }
                Err(TryRecvError::Disconnected) => return Ok(None),
                Err(TryRecvError::Empty) if self.is_unread && heard_at.elapsed() > LAST_LINES => {
                    break;
                }
                Err(TryRecvError::Empty) => {
                    self.hear(TURN)?;
                    if !self.requests.are_answered() && self.asked_at.elapsed() > SILENCE {
                        self.settle()?;
                    }
                }
            }
        }
        if self.is_over && !is_person {
            match lines.recv_timeout(PIPE_END) {
                Ok(Err(why)) => return Ok(Some(why)),
                Ok(Ok(Line { text, action, .. })) if action != Action::Quit => {
                    self.refuse(&format!("the session has ended: not sent from {text:?} on"))?;
                }
                // The writer of the pipe may send further lines, and must learn that nobody reads.
                Err(RecvTimeoutError::Timeout) => {
                    return Ok(Some("the session has ended before the input".to_owned()));
                }
                Ok(Ok(_)) | Err(RecvTimeoutError::Disconnected) => {}
            }
        }
        Ok(None)
    }

    /// Prints messages until none has arrived for `quiet`.
    fn listen(&mut self, quiet: Duration, stop: &StopFlag) -> Result<(), CliError> {
        while !stop.is_set() && !self.is_over && self.hear(quiet)? {}
        Ok(())
    }

    /// Prints the next message; returns false if none arrived within `wait`.
    fn hear(&mut self, wait: Duration) -> Result<bool, CliError> {
        match self.exchange.next(wait)? {
            // A failover is no silence of the exchange: answers may still follow.
            None => return Ok(self.exchange.client.is_resuming() && !wait.is_zero()),
            Some(Item::Failed(error)) => return Err(error.into()),
            Some(Item::EndOfSession) => {
                self.is_over = true;
                self.print_note("end of session")?;
            }
            Some(Item::Resumed) => self.send_again()?,
            Some(Item::Message { sequence, message }) => {
                self.next = sequence + 1;
                self.take(sequence, &message)?;
            }
        }
        Ok(true)
    }

    /// Sends the unanswered requests to the new leader, which ignores those that were carried out.
    fn send_again(&mut self) -> Result<(), CliError> {
        for sent in self.requests.unanswered() {
            self.exchange.send(&sent.message)?;
        }
        if self.is_asking {
            self.exchange.send(&account_query())?;
        }
        self.asked_at = Instant::now();
        let count = self.requests.unanswered().len();
        self.print_note(&format!(
            "logged in again, next message {}; requests sent again: {count}",
            self.next
        ))
    }

    fn take(&mut self, sequence: u64, message: &[u8]) -> Result<(), CliError> {
        self.orders.learn(message);
        let message = match Outbound::parse(message) {
            Ok(message) => message,
            Err(error) => return self.print(&format!("{sequence} {error}")),
        };
        if let Outbound::Accepted(accepted, _) = &message
            && let Some(symbol) = self.assumed.remove(&UserRefNum(accepted.user_ref_num.get()))
        {
            self.exchange.learn_price_decimals(symbol, DECIMALS);
        }
        if self.live_from.is_some_and(|live| sequence >= live)
            && let Some(timestamp) = show::timestamp(&message)
        {
            self.clock = Some((timestamp, Instant::now()));
        }
        if let Outbound::AccountAnswer(answer, _) = &message
            && self.is_asking
            && !self.requests.has_query()
        {
            self.is_asking = false;
            let next = answer.next_user_ref_num.get();
            if self.args.first_ref.is_none() {
                self.next_ref = Some(UserRefNum(next));
            }
            return self.print_note(&format!("message {sequence}: next ref {next}"));
        }
        if own_options(&message).is_some() {
            self.requests.hear(&message);
        }
        let line = if self.args.json {
            show::json(sequence, &message).to_string()
        } else {
            let decimals = self.decimals_in(&message);
            show::text(sequence, &message, decimals)
        };
        self.print(&line)
    }

    /// Decimals of the prices in a message, to show them.
    fn decimals_in(&mut self, message: &Outbound<'_>) -> u8 {
        let order = |number: u32| self.orders.get(UserRefNum(number)).map(|order| order.symbol);
        let symbol = match message {
            Outbound::Accepted(m, _) => Some(m.symbol),
            Outbound::Replaced(m, _) => Some(m.symbol),
            Outbound::Executed(m, _) => order(m.user_ref_num.get()),
            Outbound::AiqCanceled(m, _) => order(m.user_ref_num.get()),
            Outbound::TradeCorrection(m, _) => order(m.user_ref_num.get()),
            _ => None,
        };
        match symbol.map(|symbol| self.decimals_of(symbol)) {
            Some(Decimals::Known(decimals)) => decimals,
            _ => self.args.decimals.unwrap_or(DECIMALS),
        }
    }

    fn decimals_of(&mut self, symbol: Symbol) -> Decimals {
        match self.args.decimals {
            Some(decimals) => Decimals::Known(decimals),
            None => self.exchange.price_decimals(symbol),
        }
    }

    /// The price on the wire, and whether its number of decimals is assumed: then the order must
    /// state it, so that the exchange can refuse the order instead of reading another price.
    fn price(
        &mut self,
        symbol: Symbol,
        side: Option<Side>,
        limit: Limit,
    ) -> Result<(Price, bool), String> {
        let is_ufo = matches!(self.args.protocol, ProtocolArg::Ufo);
        let (decimals, is_assumed) = match (self.decimals_of(symbol), side) {
            (Decimals::Known(decimals), _) => (decimals, false),
            // The exchange will reject the order. These prices are never worse than the typed one.
            (Decimals::NoInstrument, Some(side)) => {
                return Ok((if side.is_buy() { Price(1) } else { Price::MAX }, false));
            }
            (Decimals::Untold, _) if self.is_over || self.exchange.has_ended() => {
                return Err("the session has ended: not sent".to_owned());
            }
            (Decimals::Untold, Some(_)) if is_ufo => (DECIMALS, true),
            _ => {
                return Err(format!(
                    "the exchange does not say how many decimals prices of {symbol} have: give \
                     --decimals"
                ));
            }
        };
        let price = limit.with(decimals).map_err(|error| format!("{symbol}: {error}"))?;
        Ok((price, is_assumed))
    }

    /// Checks the prices of all orders before the first one is sent.
    fn prove(&mut self, given: &[Action]) -> Result<(), CliError> {
        for action in given {
            if let Action::Enter(Order { symbol, side, limit: Some(limit), .. }) = *action {
                self.price(symbol, Some(side), limit).map_err(invalid)?;
            }
        }
        Ok(())
    }

    /// Checks the limits and stop prices of all new orders in a file before the first one is sent.
    fn check_prices(&mut self, lines: &[Line]) -> Result<(), CliError> {
        for Line { number, action, .. } in lines {
            if let Action::Enter(order) = action
                && let Err(why) = self.prices(order)
            {
                return Err(refused_file(&format!("line {number}: {why}")));
            }
        }
        Ok(())
    }

    /// Sends the request of an action, or returns the reason why it cannot be sent.
    fn act(&mut self, action: Action) -> Result<Result<(), String>, CliError> {
        if action == Action::Quit {
            return Ok(Ok(()));
        }
        let sent = match self.request(action)? {
            Ok(sent) => sent,
            Err(reason) => return Ok(Err(reason)),
        };
        self.exchange.send(&sent.message)?;
        self.requests.add(sent);
        self.asked_at = Instant::now();
        Ok(Ok(()))
    }

    /// Counts and reports a request that the client does not send.
    fn refuse(&mut self, reason: &impl ToString) -> Result<(), CliError> {
        self.requests.add_failed();
        self.print_note(&reason.to_string())
    }

    fn prices(&mut self, order: &Order) -> Result<Prices, String> {
        // Without a side no decimals are assumed, which an order with conditions could not state.
        let side = (order.stop.is_none() && order.last_date == 0).then_some(order.side);
        let (price, is_assumed) = match order.limit {
            Some(limit) => self.price(order.symbol, side, limit)?,
            None => (Price::MARKET, false),
        };
        let stop = match order.stop {
            Some(stop) => self.price(order.symbol, side, stop)?.0,
            None => Price(0),
        };
        Ok(Prices { price, stop, is_assumed })
    }

    fn enter(&mut self, order: &Order) -> Result<Result<Sent, String>, CliError> {
        let &Order { side, quantity, symbol, last_date, time_in_force, .. } = order;
        let Prices { price, stop, is_assumed } = match self.prices(order) {
            Ok(prices) => prices,
            Err(reason) => return Ok(Err(reason)),
        };
        let number = self.take_ref()?;
        self.print_note(&format!("enter ref {number}{}", shown(order.options.client_order_id)))?;
        let mut enter = Enter::new(number, side, quantity, symbol, price, time_in_force);
        enter.display = if order.hidden { b'N' } else { b'Y' };
        if last_date != 0 {
            enter.time_in_force = Conditions::GOOD_TILL_CANCELED;
        }
        let message = if is_assumed {
            self.assumed.insert(number, symbol);
            emitted::<{ ENTER_BYTES_MAX + PRICE_DECIMALS_BYTES }>(|out| {
                emit_enter_of(&enter, &order.options, DECIMALS, out)
            })
        } else {
            let conditions = Conditions { stop, last_date, ..Conditions::NONE };
            emitted(|out| emit_enter_with(&enter, &order.options, conditions, out))
        };
        Ok(Ok(Sent { request: Request::Enter(number), message }))
    }

    fn replace(
        &mut self,
        original: UserRefNum,
        quantity: Quantity,
        limit: Option<Limit>,
        client_order_id: ClientOrderId,
    ) -> Result<Result<Sent, String>, CliError> {
        self.await_answers()?;
        let Some(order) = self.orders.get(original).copied() else {
            let why = match self.args.sequence {
                1 => "no order has this reference",
                _ => "the order's terms are not known; log in with --sequence 1",
            };
            return Ok(Err(format!("replace ref {original}: not sent, {why}")));
        };
        let price = match limit.map(|limit| self.price(order.symbol, None, limit)) {
            None => order.price,
            Some(Ok((price, _))) => price,
            Some(Err(reason)) => return Ok(Err(reason)),
        };
        let now = if order.terms.expires_at.is_some() { self.exchange_time()? } else { 0 };
        let number = self.take_ref()?;
        let id = shown(client_order_id);
        self.print_note(&format!("replace ref {original} by ref {number}{id}"))?;
        let mut replace = Replace::new(original, number, quantity, price);
        let options =
            Options { client_order_id, ..order.terms.repeat_in(&mut replace, Nanos(now)) };
        let message = match order.terms.conditions {
            Conditions::NONE => emitted(|out| replace.emit(&options, out)),
            conditions => emitted(|out| emit_replace_with(&replace, &options, conditions, out)),
        };
        Ok(Ok(Sent { request: Request::Replace { original, number }, message }))
    }

    /// The request of an action, or the reason why it cannot be sent.
    fn request(&mut self, action: Action) -> Result<Result<Sent, String>, CliError> {
        let no_options = &Options::default();
        let sent = match action {
            Action::Quit => return Ok(Err("no request".to_owned())),
            Action::Enter(order) => return self.enter(&order),
            Action::Replace { order, quantity, limit, client_order_id } => {
                return self.replace(order, quantity, limit, client_order_id);
            }
            Action::Cancel { order, quantity } => {
                self.print_note(&format!("cancel ref {order} down to {quantity}"))?;
                let message = emitted(|out| Cancel::new(order, quantity).emit(no_options, out));
                Sent { request: Request::Cancel { order, quantity }, message }
            }
            Action::Modify { order, side, quantity } => {
                self.print_note(&format!("modify ref {order}"))?;
                let modify = Modify::new(order, side, quantity);
                let message = emitted(|out| modify.emit(no_options, out));
                Sent { request: Request::Modify(order), message }
            }
            Action::CancelAll { symbol, firm } => {
                let number = self.take_ref()?;
                self.print_note(&format!("cancel all, ref {number}"))?;
                let of = if firm { MassCancel::of_all_ports } else { MassCancel::new };
                let message = emitted(|out| of(number, symbol).emit(no_options, out));
                Sent { request: Request::OfFirm(number), message }
            }
            Action::SwitchEntry { enables, firm } => {
                let number = self.take_ref()?;
                self.print_note(&format!("switch order entry, ref {number}"))?;
                let of = if firm { EntrySwitch::of_all_ports } else { EntrySwitch::new };
                let message = emitted(|out| of(number, enables).emit(no_options, out));
                Sent { request: Request::OfFirm(number), message }
            }
            Action::Query => Sent { request: Request::Query, message: account_query() },
        };
        Ok(Ok(sent))
    }

    /// The number of the next order. The exchange ignores an order whose number is not above all
    /// earlier ones.
    fn take_ref(&mut self) -> Result<UserRefNum, CliError> {
        if self.next_ref.is_none() {
            let used = self.orders.last_ref;
            // Numbers only rise: the last one in the stream is the highest, if the stream was read
            // to its end.
            let is_known = self.args.sequence == 1 || used.is_some();
            if self.live_from.is_some() && is_known {
                self.next_ref = Some(used.map_or(UserRefNum(1), above));
            } else {
                self.query_account()?;
            }
        }
        match self.next_ref {
            Some(number) if number.0 != 0 => {
                self.next_ref = Some(above(number));
                Ok(number)
            }
            _ => Err(invalid("the port has no reference left for another order".to_owned())),
        }
    }

    /// The exchange's time of day, in nanoseconds since its midnight.
    fn exchange_time(&mut self) -> Result<u64, CliError> {
        if self.clock.is_none() {
            // The answer to the query is a new message.
            self.live_from = self.live_from.or(Some(self.next));
            self.query_account()?;
        }
        let (time, at) = self.clock.unwrap_or((0, Instant::now()));
        Ok(time + u64::try_from(at.elapsed().as_nanos()).unwrap_or(0))
    }

    /// Sends an account query and reads the stream up to its answer. By then the exchange has
    /// processed all earlier requests.
    fn query_account(&mut self) -> Result<(), CliError> {
        let is_lossy = matches!(self.args.protocol, ProtocolArg::Ufo);
        let mut deadline = Instant::now() + ANSWER_TIMEOUT;
        self.is_asking = true;
        self.send_query()?;
        let mut repeat_at = Instant::now() + REPEAT_INTERVAL;
        while self.is_asking && !self.is_over {
            let now = Instant::now();
            if self.exchange.client.is_resuming() {
                // The failover has a timeout of its own, and ends by sending the query again.
                deadline = now + ANSWER_TIMEOUT;
                repeat_at = now + REPEAT_INTERVAL;
            } else if now >= deadline {
                let what = "answer to an account query";
                return Err(ClientError::Timeout { what, after: ANSWER_TIMEOUT }.into());
            } else if is_lossy && now >= repeat_at {
                repeat_at = now + REPEAT_INTERVAL;
                self.send_query()?;
            }
            self.hear(TURN)?;
        }
        Ok(())
    }

    /// Sends an account query. Over UDP the unanswered requests go before it in the same datagram,
    /// so that a lost request is carried out, and is not taken for an ignored one.
    fn send_query(&mut self) -> Result<(), ClientError> {
        if matches!(self.args.protocol, ProtocolArg::Ufo) {
            let unanswered = self.requests.unanswered().iter();
            // A second query would get a second answer. Other duplicates have no effect.
            for sent in unanswered.filter(|sent| sent.request != Request::Query) {
                self.exchange.queue(&sent.message)?;
            }
        }
        self.exchange.send(&account_query())
    }

    /// Waits for the answers to all requests.
    fn await_answers(&mut self) -> Result<(), CliError> {
        while !self.requests.are_answered() && self.asked_at.elapsed() < SILENCE && !self.is_over {
            self.hear(TURN)?;
        }
        self.settle()
    }

    /// Reports the requests that the exchange has ignored.
    fn settle(&mut self) -> Result<(), CliError> {
        if self.requests.are_answered() {
            return Ok(());
        }
        self.query_account()?;
        for ignored in self.requests.end(&self.orders) {
            self.print_note(if self.is_over { "a request was not answered" } else { &ignored })?;
        }
        Ok(())
    }

    /// Warns if the exchange will cancel open orders after the logout.
    fn warn_of_open_orders(&mut self) -> Result<(), CliError> {
        let open = self.orders.open();
        if open == 0 || self.is_over {
            return Ok(());
        }
        let orders = if open == 1 {
            "1 order is open".to_owned()
        } else {
            format!("{open} orders are open")
        };
        match self.exchange.session().1 {
            Some(Disconnect { orders: DisconnectPolicy::Keep, .. }) => Ok(()),
            Some(Disconnect { grace, .. }) => self.print_note(&format!(
                "{orders}: the exchange cancels open orders {grace:?} after the logout, unless \
                     the port logs in again"
            )),
            None => self.print_note(&format!(
                "{orders}: the exchange may cancel open orders after the logout, if the port is \
                 defined so"
            )),
        }
    }

    /// Prints a note of the client itself; with `--json` it goes to standard error.
    fn print_note(&mut self, text: &str) -> Result<(), CliError> {
        if self.args.json {
            eprintln!("{text}");
            return Ok(());
        }
        self.print(text)
    }

    /// Prints a line. A closed pipe does not stop the client: its requests are still carried out.
    fn print(&mut self, line: &str) -> Result<(), CliError> {
        if self.is_unread {
            return Ok(());
        }
        match writeln!(self.out, "{line}").and_then(|()| self.out.flush()) {
            Err(error) if error.kind() == ErrorKind::BrokenPipe => {
                self.is_unread = true;
                Ok(())
            }
            written => Ok(written?),
        }
    }
}

/// The message that `emit` writes into a buffer of `N` bytes.
fn emitted<const N: usize>(emit: impl FnOnce(&mut [u8; N]) -> usize) -> Vec<u8> {
    let mut message = [0; N];
    let size = emit(&mut message);
    message[..size].to_vec()
}

fn account_query() -> Vec<u8> {
    emitted(|out| AccountQuery::emit(&Options::default(), out))
}

/// The next number; 0 if there is none.
fn above(number: UserRefNum) -> UserRefNum {
    UserRefNum(number.0.checked_add(1).unwrap_or(0))
}

/// The client order id as shown after an order's reference; empty if there is none.
fn shown(id: ClientOrderId) -> String {
    if id.is_none() { String::new() } else { format!(" id {id}") }
}
