//! The cases of the FIX session protocol, one by one.

use super::*;

#[test]
fn a_first_message_that_is_no_proper_logon_gets_no_answer() {
    in_both_versions(|scenario| {
        for (fields, words) in [
            ("35=0|34=1", "not a Logon"),
            ("!35=A|34=1|49=ALFA|56=OTHER|52=NOW|98=0|108=30", "CompID"),
            ("!35=A|34=1|49=ALFA|56=RIALTO|52=20010101-00:00:00|98=0|108=30", "clock"),
            ("!35=A|49=ALFA|56=RIALTO|52=NOW|98=0|108=30", "tag 34"),
        ] {
            let frame = scenario.frame(fields);
            let checked =
                scenario.identity().check_logon(&Inbound::parse(&frame).unwrap(), scenario.now);
            assert!(checked.as_ref().unwrap_err().contains(words), "{checked:?}");
        }
    });
}

#[test]
fn a_logon_with_unsupported_terms_is_told_why_and_resets_nothing() {
    in_both_versions(|scenario| {
        scenario.log_on().send("35=D|34=2|11=a").gets(&["35=8|34=2"]);
        for (number, (fields, words)) in (3..).zip([
            ("34=1|98=0|108=30|141=Y|925=SESAME", "NewPassword(925)"),
            ("34=1|98=1|108=30|141=Y", "EncryptMethod(98)"),
            ("34=1|98=0|108=3601|141=Y", "HeartBtInt(108)"),
            ("34=1|98=0|108=-1|141=Y", "HeartBtInt(108)"),
            ("34=3|98=0|108=30|141=Y", "must have MsgSeqNum 1"),
            ("34=2|98=0|108=30", "too low, expecting 3"),
            ("34=3|98=0|108=30|789=99", "NextExpectedMsgSeqNum(789)"),
        ]) {
            scenario.connect(&format!("35=A|{fields}")).gets(&[&format!("35=5|34={number}")]);
            scenario.ends_because(words);
        }
        scenario.connect("35=A|34=3|98=0|108=30").gets(&["35=A|34=10"]);
        scenario.send("35=2|34=4|7=2|16=2").gets(&["35=8|34=2|43=Y|11=a"]);
    });
}

#[test]
fn the_answer_to_a_logon_bounds_the_heartbeat_and_reverses_sub_ids() {
    in_both_versions(|scenario| {
        let version = if scenario.version == Version::Fix44 { "" } else { "9" };
        for asked in [0, 300, 3_600] {
            scenario.connect(&format!("35=A|34=1|50=DESK|98=0|108={asked}|141=Y"));
            scenario
                .gets(&[&format!("35=A|49=RIALTO|56=ALFA|57=DESK|108=300|1137={version}|1128=")]);
        }
        scenario.send("35=D|34=2|11=a").gets(&[&format!("35=8|57=DESK|1128={version}")]);
    });
}

#[test]
fn a_logon_with_reset_inside_a_session_begins_both_sequences_anew() {
    in_both_versions(|scenario| {
        scenario.log_on().send("35=D|34=2|11=a").send("35=A|34=3|98=0|108=30");
        scenario.send("35=A|34=1|98=0|108=30|141=Y");
        scenario.gets(&["35=8|34=2", "35=3|34=3|45=3|373=99", "35=A|34=1|141=Y"]);
        scenario.send("35=1|34=2|112=t").gets(&["35=0|34=2|112=t"]);
        scenario.send("35=2|34=3|7=1|16=0").gets(&["35=4|34=1|36=3"]);
        scenario.send("35=5|34=4").gets(&["35=5|34=3"]).ends_because("the broker logged out");
    });
}

#[test]
fn next_expected_numbers_replace_resend_requests() {
    in_both_versions(|scenario| {
        scenario.log_on().send("35=D|34=2|11=a").gets(&["35=8|34=2"]);
        // The broker lacks that report, and the gateway lacks the broker's message 3.
        scenario.connect("35=A|34=4|98=0|108=30|789=2");
        scenario.gets(&["35=A|34=3|789=3", "35=8|34=2|43=Y|11=a", "35=4|34=3|123=Y|36=4"]);
        scenario.send("35=D|34=3|43=Y|122=NOW|11=b").send("35=D|34=5|11=c");
        scenario.gets(&["35=8|34=4|11=b", "35=8|34=5|11=c"]);
        scenario.connect("35=A|34=6|98=0|108=30|789=6").gets(&["35=A|34=6|789=7"]);
    });
}

#[test]
fn messages_above_a_gap_wait_until_it_is_filled() {
    in_both_versions(|scenario| {
        scenario.connect("35=A|34=3|98=0|108=30").gets(&["35=A|34=1", "35=2|34=2|7=1|16=0"]);
        scenario.send("35=D|34=4|11=b").send("35=1|34=5|112=t").gets(&[]);
        // Both sides have a gap.
        scenario.send("35=2|34=6|7=1|16=0").gets(&["35=4|34=1|36=3"]);
        scenario.send("35=4|34=1|43=Y|123=Y|36=2").send("35=D|34=2|43=Y|122=NOW|11=a");
        scenario.gets(&["35=8|11=a", "35=8|11=b", "35=0|112=t"]);
        scenario.send("35=D|34=4|43=Y|122=NOW|11=b").send("35=D|34=7|11=c").gets(&["35=8|11=c"]);
        scenario.send("35=0|34=9").gets(&["35=2|7=8|16=0"]);
        // A Logout is answered whatever its number.
        scenario.send("35=5|34=20").gets(&["35=5"]).ends_because("logged out");
    });
}

#[test]
fn a_gap_that_stays_is_requested_again_and_then_ends_the_session() {
    in_both_versions(|scenario| {
        scenario.log_on().send("35=0|34=3").gets(&["35=2|7=2"]);
        scenario.wait(10, true).gets(&["35=2|7=2"]).wait(10, true).gets(&["35=2|7=2"]);
        scenario.wait(10, true).gets(&["35=5"]).ends_because("MsgSeqNum 2 was not resent");
    });
}

#[test]
fn the_messages_above_a_gap_take_bounded_memory() {
    let mut scenario = Scenario::new(Version::Fix44);
    let long = "x".repeat(100_000);
    scenario.log_on();
    for number in 3..103 {
        scenario.send(&format!("35=D|34={number}|11=a|58={long}"));
    }
    scenario.gets(&["35=2|7=2|16=0"]).send("35=0|34=2");
    let held = scenario.output().len();
    assert_eq!(held, HELD_BYTES_MAX.div_ceil(long.len()));
    scenario.wait(10, true).gets(&[&format!("35=2|7={}", 3 + held)]);
}

#[test]
fn sequence_resets_only_go_forward() {
    in_both_versions(|scenario| {
        scenario.log_on().send("35=4|34=2|123=Y|36=20").send("35=1|34=20|112=a").gets(&["112=a"]);
        scenario.send("35=4|34=0|36=21").send("35=4|34=0|123=N|36=50").send("35=1|34=50|112=b");
        scenario.gets(&["112=b"]).send("35=4|34=0|36=50").gets(&["35=3|45=0|372=4|373=5"]);
        scenario.send("35=4|34=51|123=Y|36=51").gets(&["35=3|45=51|371=36|373=5"]);
        scenario.send(&format!("35=4|34=0|36={}", u64::MAX)).gets(&["35=3|371=36|373=6"]);
        scenario.send("35=4|34=1|43=Y|123=Y|36=99").send("35=1|34=52|112=c").gets(&["112=c"]);
        scenario.send("35=4|34=1|123=Y|36=99").gets(&["35=5"]).ends_because("too low");
    });
}

#[test]
fn a_resend_repeats_reports_and_fills_the_rest() {
    in_both_versions(|scenario| {
        scenario.log_on().send("35=D|34=2|11=a").send("35=1|34=3|112=t");
        let now = scenario.now;
        for kind in ["W", "X", "Y", "y", "h"] {
            scenario.protocol().send(&OutboundMessage::new(MsgType::new(kind).unwrap()), now);
        }
        scenario.send("35=D|34=4|11=b").send("35=D|34=5|11=c").send("35=1|34=6|112=t").output();
        scenario.wait(1, true).send("35=2|34=7|7=1|16=0").gets(&[
            "35=4|34=1|43=Y|123=Y|36=2",
            "35=8|34=2|43=Y|11=a|122=20260101-00:00:00.000|52=20260101-00:00:01.000",
            "35=4|34=3|36=9",
            "35=8|34=9|11=b",
            "35=8|34=10|11=c",
            "35=4|34=11|36=12",
        ]);
        scenario.send("35=2|34=8|7=4|16=9").gets(&["35=4|34=4|36=9", "35=8|34=9"]);
        scenario.send("35=2|34=9|7=99|16=0").gets(&["35=3|371=7|373=5"]);
    });
}

#[test]
fn faulty_messages_are_rejected_and_use_their_numbers() {
    in_both_versions(|scenario| {
        scenario.log_on();
        for (number, (fields, reject)) in (2..).zip([
            ("35=0|34=N|4999=a", "371=4999|373=0"),
            ("35=0|34=N|0=a", "371=0|373=0"),
            ("35=0|34=N|-1=a", "371=-1|373=0"),
            ("!35=0|34=N|49=ALFA|52=NOW", "371=56|373=1"),
            ("35=1|34=N", "371=112|373=1"),
            ("35=D|34=N|43=Y|11=a", "371=122|373=1"),
            ("35=0|34=N|55=ACME", "371=55|373=2"),
            ("!35=0|34=N|49=ALFA|56=|52=NOW", "371=56|373=4"),
            ("35=2|34=N|7=x|16=0", "371=7|373=6"),
            ("!35=0|34=N|49=ALFA|56=RIALTO|52=noon", "371=52|373=6"),
            ("35=1|34=N|112=a|112=b", "371=112|373=13"),
            ("!35=D|11=a|34=N|49=ALFA|56=RIALTO|52=NOW", "371=34|372=D|373=14"),
            ("35=D|34=N|115=CLIENT|116=|144=CHI|11=a", "128=CLIENT|129=|145=CHI|371=116|373=4"),
        ]) {
            scenario.send(&fields.replace("34=N", &format!("34={number}")));
            scenario.gets(&[&format!("35=3|45={number}|{reject}")]);
        }
        // A faulty duplicate uses no number, and a Reject gets no answer.
        scenario.send("35=D|34=2|43=Y|11=a").gets(&["35=3|45=2|371=122"]);
        scenario.send("35=3|34=15|45=1").send("35=D|34=16|11=a").gets(&["35=8"]);
    });
}

#[test]
fn a_foreign_or_untimely_message_ends_the_session() {
    in_both_versions(|scenario| {
        for (fields, reason) in [
            ("!35=D|34=2|49=BETA|56=RIALTO|52=NOW|11=a", 9),
            ("!35=D|34=2|49=ALFA|56=OTHER|52=NOW|11=a", 9),
            ("!35=D|34=2|49=ALFA|56=RIALTO|52=20251231-23:57:59|11=a", 10),
            ("!35=D|34=2|49=ALFA|56=RIALTO|52=20260101-00:03:00|11=a", 10),
            ("35=D|34=1|43=Y|122=20260101-00:01:00|11=a", 10),
        ] {
            scenario.log_on().send(fields).gets(&[&format!("35=3|373={reason}"), "35=5"]);
            scenario.send("35=D|34=3|11=b").send("35=5|34=4").gets(&[]);
            assert!(scenario.protocol().is_closed());
        }
        let other =
            Scenario { now: scenario.now, ..Scenario::new(Version::Fix44) }.frame("35=0|34=2");
        let other = String::from_utf8(other).unwrap().replace("FIX.4.4", "FIX.4.1");
        scenario.log_on().send_frame(other.as_bytes()).gets(&["35=5"]).ends_because("BeginString");
        scenario.log_on().send("35=0").gets(&["35=5"]).ends_because("MsgSeqNum(34) is missing");
    });
}

#[test]
fn silence_gets_heartbeats_a_test_request_and_then_the_end() {
    in_both_versions(|scenario| {
        scenario.log_on().wait(29, true).gets(&[]).wait(1, true).gets(&["35=0|112="]);
        scenario
            .wait(5, true)
            .gets(&[])
            .wait(1, true)
            .gets(&["35=1|112=3"])
            .send("35=0|34=2|112=3");
        // While the gateway does not read, the broker is not to blame.
        scenario.wait(90, false).gets(&["35=0"; 3]);
        scenario.wait(36, true).gets(&["35=0", "35=1"]).wait(35, true).gets(&[]);
        assert!(scenario.protocol().is_active());
        scenario.wait(1, true).gets(&[]).ends_because("no answer to a TestRequest");
    });
}

#[test]
fn a_failing_journal_sends_nothing_and_loses_no_numbers() {
    in_both_versions(|scenario| {
        scenario.log_on().send("35=D|34=2|11=a").gets(&["35=8|34=2"]);
        scenario.store.is_broken.set(true);
        scenario.send("35=1|34=3|112=t").gets(&[]).ends_because("cannot write the journal");
        scenario.connect("35=A|34=1|98=0|108=30|141=Y").gets(&[]).ends_because("journal");
        scenario.store.is_broken.set(false);
        scenario.connect("35=A|34=4|98=0|108=30").gets(&["35=A|34=3|141="]);
        // A report that cannot be read is not passed off as a gap.
        scenario.store.is_broken.set(true);
        scenario.send("35=2|34=5|7=2|16=0").store.is_broken.set(false);
        scenario.gets(&["35=5"]).ends_because("cannot read its journal");
    });
}

#[test]
fn an_answer_that_is_too_long_is_replaced_and_holds_up_nothing() {
    let mut scenario = Scenario::new(Version::Fix44);
    let (mut long, now) = (OutboundMessage::new(MsgType::ExecutionReport), scenario.now);
    scenario.log_on().protocol().send(long.push_str(58, &"x".repeat(BODY_BYTES_MAX)), now);
    scenario.send("35=D|34=2|11=a").gets(&["35=j|34=2|372=8", "35=8|34=3|11=a"]);
}
