//! The result of a replay, for people and as JSON.

use std::fmt::Write as _;

use rialto_console::format;
use serde_json::{Map, Value, json};

use crate::cursor::Cursor;
use crate::record::Format;
use crate::repairs::Repair;
use crate::session::{Answers, SELF_MATCH};
use crate::units::clock;
use crate::verify::{Tally, Verifier};

/// Both forms, made together.
#[derive(Debug)]
pub(crate) struct Summary {
    pub(crate) text: String,
    pub(crate) json: Value,
    /// Whether `--verify` found the node to differ from the record.
    pub(crate) has_failed: bool,
}

impl Summary {
    pub(crate) fn of(cursor: &Cursor<'_>, answers: &Answers, verifier: Option<&Verifier>) -> Self {
        let out = &cursor.converter.out;
        let ((from, to), (trades, shares)) = (cursor.span, answers.with_others);
        let json = json!({
            "format": cursor.record.format.name(),
            "complete": cursor.is_complete(),
            "messages": cursor.played,
            "date": cursor.record.date.map(|date| date.to_string()),
            "from": clock(from),
            "to": clock(to),
            "visible_executions": out.executions[0],
            "hidden_executions": out.executions[1],
            "trades": answers.trades,
            "trades_with_others": trades,
            "shares_with_others": shares,
            "mended": {},
            "rejected": {},
        });
        let end = if cursor.is_complete() { "" } else { ", then stopped" };
        let messages = format::count(cursor.played);
        let from = cursor.record.moment(from, clock);
        let to = clock(to);
        let text = format!("played {messages} messages, {from} to {to}{end}\n");
        let mut summary = Self { text, json, has_failed: false };
        summary.line(answers.trades, "trades between recorded orders");
        summary.line(
            trades,
            &format!("trades with other participants, {} shares", format::count(shares)),
        );
        for (&code, &count) in &answers.rejected {
            let (key, words) = match code {
                SELF_MATCH => {
                    ("self_match".to_owned(), "canceled by self-match prevention".to_owned())
                }
                _ => (format!("0x{code:02X}"), format!("rejected with 0x{code:02X}")),
            };
            summary.line(count, &format!("orders {words}: {}", remedy(code)));
            summary.json["rejected"][key] = count.into();
        }
        summary.text += if out.repairs.0.is_empty() { "repaired nothing\n" } else { "repaired\n" };
        for (repair, &(count, first)) in &out.repairs.0 {
            let (key, words) = repair.names();
            let unit = cursor.record.format.unit();
            let favours = repair.favours();
            let number = first.number;
            let bias = match favours {
                "user" => "; in your favour",
                "record" => "; against you",
                _ => "",
            };
            summary.line(count, &format!("{words}{bias} (first: {unit} {number})"));
            summary.json["mended"][key] =
                json!({"count": count, "first": cursor.record.describe(first), "favours": favours});
        }
        if out.repairs.0.contains_key(&Repair::Earlier) {
            let remedy = look_ahead_remedy(cursor.record.format);
            let _infallible = writeln!(
                summary.text,
                "look-ahead in your favour: of the older orders, the book shows just those that \
                 the record will touch later; {remedy}"
            );
            summary.json["mended"][Repair::Earlier.names().0]["remedy"] = remedy.into();
        }
        if out.repairs.0.contains_key(&Repair::Stale) {
            summary.text += "these messages lack cancels: name LOBSTER's orderbook file of the \
                same levels too\n";
        }
        if let Some(verifier) = verifier {
            summary.verified(cursor, verifier);
        }
        summary
    }

    pub(crate) fn line(&mut self, count: u64, words: &str) {
        let _infallible = writeln!(self.text, "{:>11}  {words}", format::count(count));
    }

    fn tally(&mut self, Tally { equal, all }: Tally, words: &str) -> Value {
        let share = (equal * 10_000).checked_div(all);
        let share = share.map(|share| format!(" ({}.{:02} %)", share / 100, share % 100));
        self.line(
            equal,
            &format!("of {} {words}{}", format::count(all), share.unwrap_or_default()),
        );
        json!({"equal": equal, "all": all})
    }

    fn verified(&mut self, cursor: &Cursor<'_>, verifier: &Verifier) {
        self.text += "verified\n";
        // Out of all recorded executions, those that could not be sent included.
        let [visible, hidden] = [0, 1].map(|at| Tally {
            all: cursor.converter.out.executions[at],
            equal: verifier.executions[at],
        });
        let mut json = Map::new();
        for (key, tally, words) in [
            (
                "visible_executions",
                visible,
                "visible executions hit the recorded order, price and size",
            ),
            ("hidden_executions", hidden, "hidden executions have the recorded price and size"),
            ("quotes", verifier.quotes, "changes of the best bid and offer equal the messages'"),
            ("resting_orders", verifier.resting, "orders that rest at the end have their place"),
        ] {
            json.insert(key.to_owned(), self.tally(tally, words));
        }
        self.json["volume"] =
            self.tally(verifier.volume, "shares of the unmended record traded at their price");
        self.line(verifier.extra_volume, "further shares traded at the node");
        self.json["volume"]["extra"] = verifier.extra_volume.into();
        let mut books = Vec::new();
        for comparison in &verifier.comparisons {
            let file = comparison.file.path.display().to_string();
            let levels = comparison.file.levels();
            let mut tally = self.tally(
                comparison.changes,
                &format!("changes of {levels}-level books equal {file}"),
            );
            if comparison.extra > 0 {
                self.line(comparison.extra, "changes at the node are not in that file");
            }
            (tally["file"], tally["levels"]) = (file.into(), levels.into());
            tally["extra"] = comparison.extra.into();
            books.push(tally);
        }
        let [trades, orders] = verifier.surplus;
        self.line(trades, "trades at the node are not in the record");
        self.line(orders, "orders at the node are not in the record");
        self.json["not_in_record"] = json!({"trades": trades, "orders": orders});
        let first = verifier.first_difference.map(|place| cursor.record.describe(place));
        if let Some(first) = &first {
            let _infallible = writeln!(self.text, "the node first differs at {first}");
        }
        self.has_failed = !verifier.has_passed();
        json.extend([
            ("books".to_owned(), books.into()),
            ("first_difference".to_owned(), first.into()),
            ("passed".to_owned(), (!self.has_failed).into()),
        ]);
        self.json["verified"] = json.into();
    }
}

/// How to get a record whose earlier orders need not be inferred.
pub(crate) const fn look_ahead_remedy(format: Format) -> &'static str {
    match format {
        Format::Lobster => "name LOBSTER's orderbook file of the same levels too",
        _ => "use a record that begins with a snapshot or with the day, and --from",
    }
}

/// The setting that a market needs for a replay, by the reject code that shows its lack.
const fn remedy(code: u16) -> &'static str {
    match code {
        SELF_MATCH => "the replay's firm needs self_match = \"none\"",
        0x07 | 0x2D | 0x2E => "the instrument was not trading",
        0x0F => "the firm needs a higher open_orders_max",
        0x13 => "the instrument needs lot_size = 1",
        0x1D => "the instrument needs a finer tick",
        0x20 => "the account needs more cash or shares",
        0x28 | 0x29 => "the port needs a higher message rate, or the replay a lower --speed",
        _ => "see the codes in docs/connecting/order-entry.md",
    }
}
