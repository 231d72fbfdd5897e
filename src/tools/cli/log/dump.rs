//! `rialto log dump`: prints the committed records as lines for people. For programs there is
//! [`export`](super::export).

use std::io::{self, BufWriter, Write};
use std::path::PathBuf;

use rialto_event_store::LogRecord;
use rialto_event_store::fields::{Content, Field, Value};

use super::filter::{FilterArgs, select};
use crate::CliError;

/// Arguments of `rialto log dump`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    rialto log dump /var/lib/rialto/commands\n  \
    rialto log dump /var/lib/rialto/events --from 1000 --symbol ACME --kind Executed\n\n\
    Text is quoted, with \\\" for a quote, \\\\ for a backslash and \\x and two digits for an \
    unprintable byte. An absent text, which consists of zeroes, is printed as `none`.")]
pub(super) struct Args {
    /// The log's directory, which contains its segments.
    directory: PathBuf,
    #[command(flatten)]
    filter: FilterArgs,
    /// Leave out `Tick` and `TimePassed` records.
    #[arg(long)]
    quiet: bool,
}

/// Prints the records.
pub(super) fn run(args: &Args) -> Result<(), CliError> {
    let mut out = BufWriter::new(io::stdout().lock());
    select(&args.directory, &args.filter, &mut |record, content| {
        if !(args.quiet && passes_time(content)) {
            write(record, content, &mut out)?;
        }
        Ok(())
    })?;
    Ok(out.flush()?)
}

fn passes_time(content: &Content<'_>) -> bool {
    matches!(content.name(), "Tick" | "TimePassed")
}

fn write(record: &LogRecord<'_>, content: &Content<'_>, out: &mut impl Write) -> io::Result<()> {
    let LogRecord { header, sequence, position, .. } = record;
    write!(out, "{sequence} {} {position} {}", header.time, content.name())?;
    let mut written = Ok(());
    let mut before = " { ";
    let mut show = |field: Field<'_>| {
        let value = field.value();
        if value != Value::Silent && !content.explains(&field) && written.is_ok() {
            written = write!(out, "{before}{}: {value}", field.name);
            before = ", ";
        }
    };
    content.fields(&mut show);
    content.subfields().filter(|field| field.number() != 0).for_each(show);
    written?;
    writeln!(out, " }}")
}

#[cfg(test)]
mod tests {
    use rialto_event_store::LogKind;
    use rialto_protocol::types::command::{Identity, NewOrder};
    use rialto_protocol::types::{
        ClOrdId, ClientOrderId, Conditions, FrameChain, FrameHeader, Line, Nanos, PortId, Position,
        Price, Record as _, Symbol,
    };
    use zerocopy::FromZeros as _;

    use super::*;

    #[test]
    fn participant_text_cannot_imitate_another_field() {
        let mut order = NewOrder::new_zeroed();
        order.header.kind = NewOrder::KIND;
        order.header.lines = NewOrder::LINES;
        order.header.port = PortId(3);
        order.price = Price(250_000);
        order.symbol = Symbol::new("ACME").unwrap();
        order.side = b'B';
        order.cl_ord_id = ClOrdId::new("\", reserved: 1").unwrap();
        let header = FrameHeader { time: Nanos(5), ..frame() };
        let record = LogRecord {
            header: &header,
            sequence: 7,
            position: Position(128),
            lines: order.lines(),
        };
        let mut out = Vec::new();
        write(&record, &Content::new(LogKind::Commands, record.lines), &mut out).unwrap();
        let text = String::from_utf8(out).unwrap();
        assert!(
            text.starts_with("7 0.000000005 128 NewOrder { form_error: 0, port: 3, "),
            "{text}"
        );
        assert!(text.contains(r#"price: 250000, discretion_price: 0, symbol: "ACME", "#), "{text}");
        assert!(text.contains(r#", side: "B", time_in_force: none, "#), "{text}");
        assert!(text.contains(r#", cl_ord_id: "\", reserved: 1", group_id: 0, "#), "{text}");
        assert!(text.ends_with("trade_now: none, client_order_id: none }\n"), "{text}");
    }

    #[test]
    fn a_stop_order_has_named_fields_and_unknown_bytes_stay_visible() {
        let shown = |lines: &[Line]| {
            let record =
                LogRecord { header: &frame(), sequence: 7, position: Position(128), lines };
            let mut out = Vec::new();
            write(&record, &Content::new(LogKind::Commands, lines), &mut out).unwrap();
            String::from_utf8(out).unwrap()
        };
        let conditions =
            Conditions { stop: Price(240_000), last_date: 20_270_302, ..Conditions::NONE };
        let mut lines = [Line::ZERO, Line::ZERO, Identity::line(ClientOrderId::NONE, conditions)];
        lines[0].0[..2].copy_from_slice(&[NewOrder::KIND, 3]);
        assert!(shown(&lines).ends_with("id: none, stop_price: 240000, last_date: 20270302 }\n"));
        lines[2].0[63] = 0xAB;
        assert!(shown(&lines).contains("00ab, stop_price: 240000"));
    }

    fn frame() -> FrameHeader {
        let cause = rialto_protocol::types::Cause { index: 1, term: 1, time: Nanos::ZERO };
        FrameChain::empty(1 << 20).seal(rialto_protocol::types::FrameKind::Normal, cause, 0, &[])
    }
}
