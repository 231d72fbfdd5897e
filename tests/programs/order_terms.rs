//! Names every place that does not handle a term of an order.
//!
//! The terms are the fields of the commands that enter orders, and the accessors of their reserved
//! bytes, so a new term is included by itself. The code of each place must name the term, or the
//! table here must list it as left out. Whether a place handles it correctly is for its own tests.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use rialto::types::command::{Identity, NewOrder, Replace};
use rialto::types::layout::{Form, Layout as _, subfields};

/// Pegs, discretion, routing and other options that only OUCH 5.0 can express.
const OUCH_5_ONLY: &str = "discretion_price discretion_price_type discretion_peg_offset price_type \
                           peg_offset random_reserves route handling locate_broker shares_located \
                           trade_now";

/// A place, its files or folders in `src`, and the terms that it deliberately leaves out.
const PLACES: &[(&str, &str, &[&str])] = &[
    ("OUCH 5.0", "protocol/wire/ouch/convert/mod.rs", &[]),
    (
        "OUCH 4.2 orders",
        "protocol/wire/ouch42/inbound.rs",
        &[
            OUCH_5_ONLY,
            "account bbo_weight group_id max_floor orig_user_ref_num self_match user_ref_idx",
        ],
    ),
    (
        "OUCH 4.2 answers",
        "protocol/wire/ouch42/convert.rs",
        &[OUCH_5_ONLY, "account customer_type group_id max_floor self_match user_ref_idx"],
    ),
    (
        "the engine's checks",
        "engine/order_manager/admission/checks.rs",
        &["bbo_weight customer_type orig_user_ref_num route"],
    ),
    (
        "the checks of terms, and the fast path",
        "engine/order_manager/admission/terms.rs",
        &[
            "account bbo_weight capacity cl_ord_id customer_type firm group_id locate_broker",
            "orig_user_ref_num price self_match shares_located symbol user_ref_idx user_ref_num",
        ],
    ),
    ("Accepted", "engine/orders/trading.rs", &["orig_user_ref_num"]),
    ("Replaced", "engine/orders/replacing.rs", &["bbo_weight customer_type"]),
    (
        "the engine's snapshot",
        "engine/snapshot/orders.rs",
        &[
            OUCH_5_ONLY,
            "bbo_weight cl_ord_id customer_type expire_time_s intermarket_sweep max_floor",
            "min_quantity orig_user_ref_num post_only symbol time_in_force",
        ],
    ),
    ("the archive", "services/shared/day_archive/src/extract/orders.rs", &[]),
    ("the reporter", "services/shared/reports/src/extract/orders.rs", &[]),
    (
        "the broker's ledger",
        "services/shared/broker/src/ledger",
        &[
            OUCH_5_ONLY,
            "bbo_weight capacity cl_ord_id customer_type display expire_time_s group_id",
            "intermarket_sweep max_floor orig_user_ref_num post_only self_match",
        ],
    ),
    (
        "FIX",
        "services/fix/src services/shared/broker/src/terms.rs",
        &[OUCH_5_ONLY, "bbo_weight customer_type group_id intermarket_sweep orig_user_ref_num"],
    ),
    (
        "REST",
        "services/api/src/rest services/shared/broker/src/terms.rs",
        &[
            OUCH_5_ONLY,
            "bbo_weight capacity cross_type customer_type display expire_time_s group_id",
            "intermarket_sweep max_floor orig_user_ref_num self_match user_ref_idx user_ref_num",
        ],
    ),
    (
        "rialto client",
        "tools/cli/client client/strategy/terms.rs",
        &["bbo_weight capacity cross_type customer_type group_id route"],
    ),
];

#[test]
fn every_place_handles_every_term_or_lists_it_as_left_out() {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let commands = code(&source.join("protocol/types/command"));
    let fields = [NewOrder::FIELDS, Replace::FIELDS, Identity::FIELDS].concat().into_iter();
    let fields = fields.filter(|field| field.form != Form::Reserved).map(|field| field.name);
    let mut terms: BTreeSet<_> = fields.collect();
    for record in ["NewOrder", "Replace", "Identity"] {
        for rest in commands.split(&format!("\nimpl {record} {{")).skip(1) {
            let methods = rest.split("\n}").next().unwrap().lines();
            terms.extend(
                methods.filter_map(|line| line.split_once("(&self)")?.0.rsplit(' ').next()),
            );
        }
    }
    terms.extend(["NewOrder", "Replace"].into_iter().flat_map(subfields).map(|field| field.name));
    // The client order id travels beside the order, in a line and an event of its own.
    assert!(terms.remove("header") && terms.remove("id"));

    // They decide what becomes of the original of a Replace, and are no terms of an order.
    assert!(terms.remove("keeps_original") && terms.remove("keeps_place"));

    let mut missing = Vec::new();
    for (place, path, left_out) in PLACES {
        let code: String = path.split(' ').map(|path| code(&source.join(path))).collect();
        let mut known: BTreeSet<_> =
            code.split(|c: char| !c.is_alphanumeric() && c != '_').collect();
        for term in left_out.iter().flat_map(|terms| terms.split(' ')) {
            assert!(terms.contains(term), "{place} leaves out {term}, which is not a term");
            known.insert(term);
        }
        missing.extend(terms.difference(&known).map(|term| format!("{term}: {place}, src/{path}")));
    }
    assert!(missing.is_empty(), "handle these, or list them as left out:\n{}", missing.join("\n"));
}

/// The Rust code of a file or folder, without comments and tests.
fn code(path: &Path) -> String {
    if path.is_dir() {
        let paths = fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path());
        let is_code =
            |path: &Path| path.is_dir() || path.extension().is_some_and(|end| end == "rs");
        let paths = paths.filter(|path| is_code(path) && path.file_stem().unwrap() != "tests");
        return paths.map(|path| code(&path)).collect();
    }
    let text = fs::read_to_string(path).unwrap_or_else(|e| panic!("{}: {e}", path.display()));
    let lines = text.lines().take_while(|line| *line != "mod tests {");
    lines.flat_map(|line| [line.split("//").next().unwrap(), "\n"]).collect()
}
