//! Carries out the commands of `clients.txt` with the Rust client. `driver.py` is its twin.

use std::collections::HashMap;
use std::io;
use std::time::Duration;

use rialto::client::{
    ClientError, DropCopy, Event, NewOrder, Order, Replacement, Selection, Settings, Venue,
};
use rialto::types::{
    AccountId, ClientOrderId, MatchNumber, Price, Quantity, Side, Symbol, UserRefNum,
};
use rialto_harness::SOON;

use super::ANSWER;

/// Longer than the round trip of a replay.
const TURN: Duration = Duration::from_millis(1);

/// A command's words after its name: first those in fixed places, then options.
struct Words<'a>(&'a [&'a str]);

impl Words<'_> {
    fn option(&self, name: &str) -> Option<&str> {
        self.0.iter().find_map(|word| word.strip_prefix(name)?.strip_prefix('='))
    }

    fn has(&self, flag: &str) -> bool {
        self.0.contains(&flag)
    }
}

struct Client {
    venue: Venue,
    numbers: HashMap<String, UserRefNum>,
    heard: Vec<String>,
    last_match: MatchNumber,
}

#[derive(Default)]
struct Driver {
    clients: HashMap<String, Client>,
    copies: Option<DropCopy>,
}

pub(super) fn run() {
    let mut driver = Driver::default();
    for line in io::stdin().lines() {
        let line = line.unwrap();
        let words: Vec<_> = line.split(' ').collect();
        match driver.carry_out(words[0], words[1], &Words(&words[2..])) {
            Ok(answer) => println!("{ANSWER}{}", answer.as_deref().unwrap_or("ok")),
            Err(error) => println!("{ANSWER}error: {error}"),
        }
    }
}

type Outcome = Result<Option<String>, ClientError>;

impl Driver {
    fn carry_out(&mut self, name: &str, command: &str, words: &Words<'_>) -> Outcome {
        match command {
            "connect" => {
                let mut settings = Settings::default().user(words.option("user").unwrap_or("USER"));
                if words.has("no_feed") {
                    settings = settings.without_feed();
                }
                let client = Client {
                    venue: Venue::connect_with(&settings)?,
                    numbers: HashMap::new(),
                    heard: Vec::new(),
                    last_match: MatchNumber::NONE,
                };
                self.clients.insert(name.to_owned(), client);
            }
            "watch" => {
                self.copies = Some(DropCopy::connect(&Settings::default().user(words.0[0]))?);
            }
            "fill" => return next_fill(self.copies.as_mut().unwrap(), symbol(words.0[0])),
            "leave" => *self = Self::default(),
            _ => return self.clients.get_mut(name).unwrap().carry_out(command, words),
        }
        Ok(None)
    }
}

fn next_fill(copies: &mut DropCopy, wanted: Symbol) -> Outcome {
    loop {
        let copy = copies.next_copy(SOON)?.unwrap();
        if let Event::Executed(fill) = copy.event
            && let Some(order) = copy.order.filter(|order| order.symbol == wanted)
        {
            let side = char::from(order.side.byte());
            let trade = format!("{side} {} at {}", fill.shares, fill.price);
            return Ok(Some(format!("{} {} {trade}", copy.port, order.account)));
        }
    }
}

impl Client {
    fn carry_out(&mut self, command: &str, words: &Words<'_>) -> Outcome {
        let venue = &mut self.venue;
        let number = || self.numbers[words.0[0]];
        match command {
            "enter" => {
                let number = venue.place(new_order(words))?;
                self.numbers.insert(words.0[0].to_owned(), number);
            }
            "replace" => venue.replace(number(), replacement(words))?,
            "reduce" => venue.reduce(number(), shares(words.0[1]))?,
            "cancel" => venue.cancel_order(number())?,
            "cancel_all" => drop(venue.cancel_all(selection(words))?),
            "adopt" => {
                self.numbers.insert(words.0[0].to_owned(), venue.orders().next().unwrap().number);
            }
            "close" => venue.close()?,
            "match" => return Ok(Some(self.last_match.to_string())),
            "position" => return Ok(Some(venue.position(symbol(words.0[0])).to_string())),
            "orders" => {
                let mut orders: Vec<_> = venue.orders().map(show_order).collect();
                orders.sort();
                return Ok(Some(listed(&orders)));
            }
            "hear" => {
                self.listen()?;
                return Ok(Some(listed(&std::mem::take(&mut self.heard))));
            }
            "level" => {
                self.listen()?;
                let mut levels = self.venue.book(symbol(words.0[0]))?.levels(side(words.0[1]));
                let level = levels.find(|level| level.price == price(words.0[2]));
                return Ok(Some(level.map_or(0, |level| level.shares).to_string()));
            }
            _ => panic!("no command {command}"),
        }
        Ok(None)
    }

    /// Notes the answers to all requests so far.
    fn listen(&mut self) -> Result<(), ClientError> {
        self.venue.wake_after(TURN);
        loop {
            let event = self.venue.next_event()?.unwrap();
            let named = self.numbers.iter().find(|(_, number)| Some(**number) == event.number());
            let name = named.map_or("?", |(name, _)| name);
            self.heard.push(match event {
                Event::Timer => return Ok(()),
                Event::Feed(_) | Event::Other => continue,
                Event::Accepted(it) => {
                    format!("accepted {name} {} at {}", it.shares, show(it.price))
                }
                Event::Replaced { order, .. } => {
                    format!("replaced {name} {} at {}", order.shares, show(order.price))
                }
                Event::Executed(it) => {
                    self.last_match = it.match_number;
                    format!("executed {name} {} at {}", it.shares, it.price)
                }
                Event::Canceled { shares, reason, .. } => {
                    format!("canceled {name} {shares} {}", char::from(reason))
                }
                Event::Rejected { reason, .. } => format!("rejected {name} 0x{reason:02X}"),
                Event::CancelRejected { .. } => format!("cancel-rejected {name}"),
                Event::MassCanceled { .. } => "mass-canceled".to_owned(),
                Event::BrokenTrade { .. } => format!("broken {name}"),
                other => format!("{other:?}"),
            });
        }
    }
}

fn new_order(words: &Words<'_>) -> NewOrder {
    let [_, of_side, count, of_symbol, limit, ..] = *words.0 else { panic!("too few words") };
    let mut order = NewOrder::new(side(of_side), shares(count), symbol(of_symbol), price(limit));
    for word in &words.0[5..] {
        order = match word.split_once('=').unwrap_or((word, "")) {
            ("post_only", _) => order.post_only(),
            ("hidden", _) => order.hidden(),
            ("stop", stop) => order.stop_price(price(stop)),
            ("display", shown) => order.display_shares(shares(shown)),
            ("account", account) => order.account(AccountId(account.parse().unwrap())),
            ("id", id) => order.client_order_id(ClientOrderId::new(id).unwrap()),
            ("good_for", seconds) => order.good_for(Duration::from_secs(seconds.parse().unwrap())),
            _ => panic!("no option {word}"),
        };
    }
    order
}

fn replacement(words: &Words<'_>) -> Replacement {
    let mut new = Replacement::new(shares(words.0[1]), price(words.0[2]));
    if let Some(stop) = words.option("stop") {
        new = new.stop_price(price(stop));
    }
    if let Some(id) = words.option("id") {
        new = new.client_order_id(ClientOrderId::new(id).unwrap());
    }
    new
}

fn selection(words: &Words<'_>) -> Selection {
    let mut selection = Selection::default();
    if let Some(name) = words.option("symbol") {
        selection = selection.symbol(symbol(name));
    }
    if let Some(letter) = words.option("side") {
        selection = selection.side(side(letter));
    }
    selection
}

fn show_order(order: &Order) -> String {
    let side = char::from(order.side.byte());
    let fills =
        order.average_price().map_or_default(|it| format!(" filled {} at {it:.1}", order.filled));
    format!("{side} {} {} at {}{fills}", order.open, order.symbol, show(order.price))
}

fn listed(items: &[String]) -> String {
    if items.is_empty() { "nothing".to_owned() } else { items.join(", ") }
}

fn show(price: Price) -> String {
    if price == Price::MARKET { "market".to_owned() } else { price.to_string() }
}

fn price(word: &str) -> Price {
    if word == "market" { Price::MARKET } else { Price(word.parse().unwrap()) }
}

fn shares(word: &str) -> Quantity {
    Quantity(word.parse().unwrap())
}

fn symbol(word: &str) -> Symbol {
    Symbol::new(word).unwrap()
}

fn side(word: &str) -> Side {
    Side::from_byte(word.as_bytes()[0]).unwrap()
}
