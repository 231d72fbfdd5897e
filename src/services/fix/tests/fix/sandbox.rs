//! A broker's rehearsal in `rialto sandbox`.

use std::net::{Ipv4Addr, SocketAddr};

use rialto_harness::fix::{Message, now};
use rialto_harness::{Port, Running, Scratch, eventually, rialto, run, secret, succeeds, wait_for};

use crate::Broker;

fn enter(broker: &mut Broker, id: &str, side: &str, price: &str) -> Message {
    wait_for("the order is accepted", || {
        let terms = [
            (11, id),
            (55, "GLAS"),
            (54, side),
            (38, "1000"),
            (40, "2"),
            (44, price),
            (60, &now()),
        ];
        broker.send("D", &terms);
        Some(broker.receive()).filter(|report| report.get(150) == "0")
    })
}

#[test]
fn every_version_meets_the_rules_of_a_real_market_and_a_failover() {
    let (folder, claim) = (Scratch::on_disk(), Port::claim());
    let [high, low] = claim.address.port().to_be_bytes();
    let host = Ipv4Addr::new(127, high, low, 1);
    let mut command = rialto();
    command.args(["sandbox", "--rate=0", "--with=short-sales,bands,fees,cancel-on-disconnect"]);
    command.args([format!("--listen={host}"), format!("--feed={host}:9100")]);
    command.arg("--dir").arg(folder.join("venue"));
    let mut sandbox = Running::spawn(&mut command, &folder.join("log")).unwrap();
    sandbox.await_ready().unwrap();
    let secret = |port| secret(&folder.join("venue/secrets"), port).unwrap();
    let fault = |words: &[&str]| {
        let mut command = rialto();
        command.args(["sandbox", "fault", &format!("--connect={host}:9009")]);
        succeeds(command.env("RIALTO_SECRET", secret("OPER01")).args(words));
    };
    let address = SocketAddr::from((host, 9_878));
    let sessions =
        [("FIX", "FIX.4.4"), ("FX42", "FIX.4.2"), ("FX50", "FIXT.1.1"), ("COPY", "FIX.4.4")];
    let [mut fix, mut old, mut new, mut copy] =
        sessions.map(|(port, version)| Broker::log_on_soon(address, version, port, &secret(port)));

    enter(&mut old, "short", "5", "84.00");
    let banded = enter(&mut new, "far", "1", "120.00");
    assert!(banded.get(44).parse::<f64>().unwrap() < 90.0, "{banded:?}");
    let mut fees = rialto();
    fees.args(["report", "fees", "--database"]).arg(folder.join("venue/reporter/report.db"));
    eventually("the taker has paid", || run(&mut fees).1.contains("2.52"));
    enter(&mut fix, "rests", "1", "83.00");
    fault(&["cut", "FIX"]);
    assert_eq!([copy.receive().get(150), copy.receive().get(150)], ["0", "4"]);

    fault(&["failover"]);
    eventually("the connection ends", || new.hear().is_none());
    let logon = wait_for("the gateway serves", || {
        let mut again = Broker::connect(address, "FIXT.1.1", "FX50");
        again.next = new.next;
        again.send_logon(&secret("FX50"), &[]);
        again.hear_any()
    });
    assert!(
        logon.get(35) == "A" && logon.get(34).parse::<u64>().unwrap() > new.expected,
        "{logon:?}"
    );
    sandbox.stop();
}
