//! Writes rows of the audit into the log as a desk does, to set up the states that only a crash,
//! the passing of time or a migration leaves.

use rialto::agent::real_time;
use rialto_control_plane::registry::{Table, Write};
use rialto_protocol::types::Line;
use rialto_text::hex;
use serde_json::{Value, json};

use crate::site::StaffedVenue;

/// A row of an action, made at this moment.
pub(crate) fn row(number: u64, event: &str, person: &str) -> Value {
    json!({
        "time": real_time().0, "action": number, "event": event, "person": person, "step": 0,
        "request": 0, "subject": "", "text": "", "data": "",
    })
}

/// The rows that the audit on host 1 has for an action.
pub(crate) fn rows_of(site: &StaffedVenue, number: u64) -> Vec<Value> {
    let audit = site.audit(1);
    let rows = audit["rows"].as_array().unwrap().iter();
    rows.filter(|row| row["action"] == number).cloned().collect()
}

/// Commits rows of an action that has `after` rows already.
pub(crate) fn commit(site: &StaffedVenue, host: u32, after: usize, rows: &[Value]) {
    let batch = json!({"after": after, "entries": rows}).to_string();
    let part = json!({"batch": real_time().0, "offset": 0, "is_last": true, "json": batch});
    site.writer(host).write(&Write::note(Table::AUDIT, "", &part)).unwrap();
}

/// Commits what a desk does between the approval of a proposed action and the sending of its
/// command.
pub(crate) fn announce(site: &StaffedVenue, host: u32, action: &Value, request: u64) {
    let number = action["number"].as_u64().unwrap();
    let approved = row(number, "approved", "admin2");
    let mut sent = row(number, "sent", "desk");
    sent["step"] = json!(1);
    sent["request"] = json!(request);
    commit(site, host, 1, &[approved, sent]);
}

/// The command of an action that has one command of one line.
pub(crate) fn command_of(action: &Value) -> [Line; 1] {
    let digits = action["steps"][0]["lines"][0].as_str().unwrap();
    [Line(hex::decode_array(digits).unwrap())]
}
