//! Tests plans against the events of a real engine: no change is made twice, additions and
//! impossible changes are found, and an interrupted application is completed.

use std::path::Path;

use rialto_engine::{
    Capacity, CommandFrames, Engine, FrameList, IndexSeed, MEMORY_SEGMENT_BYTES, VERSION_MAX,
};
use rialto_protocol::types::command::{ActivateVersion, Command, DayEnd, DayStart};
use rialto_protocol::types::event::Event;
use rialto_protocol::types::{AccountId, SessionId, Suspension, Symbol};

use super::*;

mod listing;
mod merge;

const EXAMPLE: &str = include_str!("../../../../../hwconfig/market-small.toml");
const KEY: ClusterKey = ClusterKey::new([1; 32]);

fn market(text: &str) -> Market {
    Market::parse(Path::new("market.toml"), text).unwrap()
}

/// The example with the first occurrence of each `from` replaced by its `to`.
fn changed(changes: &[(&str, &str)]) -> Market {
    let mut text = EXAMPLE.to_owned();
    for (from, to) in changes {
        assert!(text.contains(from), "{from}");
        text = text.replacen(from, to, 1);
    }
    market(&text)
}

/// An engine, and the definitions in its event log.
struct World {
    engine: Engine,
    commands: CommandFrames,
    now: Nanos,
    defined: Defined,
}

impl World {
    fn new() -> Self {
        let limits = Capacity::SMALL.limits(MEMORY_SEGMENT_BYTES);
        let engine = Engine::new(&limits, IndexSeed::new([0; IndexSeed::BYTES]));
        let commands = CommandFrames::new();
        let defined = Defined::default();
        let mut world = Self { engine, commands, now: Nanos::ZERO, defined };
        let header = CommandHeader::internal::<ActivateVersion>(Nanos::ZERO);
        let newest =
            ActivateVersion { header, version: VERSION_MAX, ..ActivateVersion::new_zeroed() };
        world.give(&[limits.lines().to_vec(), newest.lines().to_vec()]);
        world
    }

    fn with(market: &Market) -> Self {
        let mut world = Self::new();
        world.apply(&plan(market, &world.defined));
        world
    }

    fn give(&mut self, commands: &[Vec<Line>]) {
        for command in commands {
            self.commands.push_lines(command);
            self.now = Nanos(self.now.0 + 1);
            let (header, payload) = self.commands.seal(self.now);
            let mut events = FrameList::default();
            self.engine.apply(&header, &payload, &mut events).unwrap();
            for (_, record) in events.records() {
                let event = Event::parse(record).unwrap();
                assert!(!matches!(event, Event::Refused(_)), "{event:?}");
                self.defined.learn(&event);
            }
        }
    }

    fn apply(&mut self, plan: &Plan) {
        self.give(&commands(plan));
    }
}

#[test]
fn schedules_and_price_bands_follow_the_file() {
    const SCHEDULE: &str = "[[schedule]]\nopen = \"09:30:00\"\nclose = \"16:00:00\"\n\n[[account]]";
    let mut world = World::with(&changed(&[]));
    let both = changed(&[("band_bps = 0", "band_bps = 500"), ("[[account]]", SCHEDULE)]);
    let first = plan(&both, &world.defined);
    assert_eq!(
        shown(&first),
        [
            "~ price band of ACME: 0 bps, auctions of 60000 ms -> 500 bps, auctions of 60000 ms",
            "+ schedule of the venue: 09:30:00, 16:00:00",
        ]
    );
    world.apply(&first);
    assert!(plan(&both, &world.defined).changes().is_empty());

    let later = [
        ("band_bps = 0", "band_bps = 500"),
        ("[[account]]", SCHEDULE),
        ("16:00:00\"\n\n[[account]]", "17:00:00\"\n\n[[account]]"),
    ];
    let second = plan(&changed(&later), &world.defined);
    let change = "~ schedule of the venue: 09:30:00, 16:00:00 -> 09:30:00, 17:00:00";
    assert_eq!(shown(&second), [change]);
    world.apply(&second);
    let third = plan(&changed(&[]), &world.defined);
    assert_eq!(
        shown(&third),
        [
            "~ price band of ACME: 500 bps, auctions of 60000 ms -> 0 bps, auctions of 60000 ms",
            "- schedule of the venue: 09:30:00, 17:00:00 -> none, from the next day on",
        ]
    );
    world.apply(&third);
    assert_eq!(shown(&plan(&changed(&[]), &world.defined)), [""; 0]);
}

#[test]
fn market_file_changes_only_its_own_cause_of_a_suspension() {
    let approved = changed(&[]);
    let suspended = changed(&[("status = \"approved\"", "status = \"suspended\"")]);
    let mut world = World::with(&approved);
    let account = approved.accounts[0].account;
    let by_compliance = |is_on| {
        [AccountUpdate::of_suspension(Suspension::Compliance(account), is_on).lines().to_vec()]
    };
    let causes = |world: &World| world.defined.account(account).unwrap().causes().to_string();
    world.give(&by_compliance(true));
    let same = plan(&approved, &world.defined);
    assert_eq!(shown(&same), [""; 0]);
    assert_eq!(same.suspensions(), [format!("suspension of account {account}: compliance")]);

    let stricter = plan(&suspended, &world.defined);
    assert_eq!(shown(&stricter), [format!("~ account {account}: approved -> suspended")]);
    world.apply(&stricter);
    assert_eq!(causes(&world), "market file, compliance");
    world.apply(&plan(&approved, &world.defined));
    assert_eq!(causes(&world), "compliance");
    world.give(&by_compliance(false));
    assert_eq!(world.defined.account(account).unwrap().status, AccountStatus::Approved.byte());
}

fn plan(market: &Market, defined: &Defined) -> Plan {
    Plan::between(market, defined).unwrap_or_else(|errors| panic!("{errors:?}"))
}

fn commands(plan: &Plan) -> Vec<Vec<Line>> {
    plan.commands(&KEY, &PortSecrets::generate(plan.port_names()).unwrap())
}

fn shown(plan: &Plan) -> Vec<String> {
    plan.changes().iter().map(ToString::to_string).collect()
}

#[test]
fn an_applied_market_needs_no_change_now_or_on_another_day() {
    let example = market(EXAMPLE);
    let mut world = World::with(&example);
    assert_eq!(shown(&plan(&example, &world.defined)), [""; 0]);
    let day = DayStart {
        header: CommandHeader::internal::<DayStart>(Nanos(1)),
        date: 20_261_122,
        session: SessionId::new("2611220001").unwrap(),
        ..DayStart::new_zeroed()
    };
    world.give(&[day.lines().to_vec()]);
    let plan = plan(&example, &world.defined);
    assert_eq!((shown(&plan), plan.unmentioned()), (vec![], 0));
}

#[test]
fn new_things_are_defined_once_and_before_their_use() {
    let text = format!(
        "{EXAMPLE}{}",
        r#"
        [[currency]]
        code = "EUR"
        cash_decimals = 2
        [[firm]]
        code = "GAMA"
        [[instrument]]
        symbol = "HOOLI"
        currency = "EUR"
        price_decimals = 2
        tick_size = "0.05"
        reference_price = "3.00"
        [[account]]
        number = 3001
        firm = "GAMA"
        status = "pending"
        cash = { EUR = "12.50" }
        shares = { HOOLI = 7 }
        [[port]]
        name = "gama01"
        firm = "GAMA"
        kind = "order_entry"
        default_account = 3001
        "#
    );
    let wider = market(&text);
    let mut world = World::with(&market(EXAMPLE));
    let first = plan(&wider, &world.defined);
    assert_eq!(
        shown(&first),
        [
            "+ currency EUR, 2 decimals",
            "+ firm GAMA",
            "+ instrument HOOLI in EUR, ticks of 0.05",
            "+ account 3001 of GAMA, pending",
            "+ port GAMA01 of GAMA, order_entry",
            "+ opening balance of account 3001: 12.50 EUR",
            "+ opening balance of account 3001: 7 HOOLI",
        ]
    );
    let names: Vec<_> = first.port_names().map(|name| name.to_string()).collect();
    assert_eq!(names, ["GAMA01"]);
    world.apply(&first);
    assert_eq!(shown(&plan(&wider, &world.defined)), [""; 0]);
    let narrower = plan(&market(EXAMPLE), &world.defined);
    let stays = ["currency EUR", "firm GAMA", "instrument HOOLI", "account 3001", "port GAMA01"];
    assert_eq!((shown(&narrower), narrower.unmentioned()), (vec![], 5));
    assert_eq!(narrower.passed_over(), stays);
}

#[test]
fn an_accounts_status_and_short_sales_can_change() {
    let mut world = World::with(&market(EXAMPLE));
    let changed = changed(&[
        ("status = \"approved\"", "status = \"suspended\""),
        ("short_allowed = false\ngroup_id", "short_allowed = true\ngroup_id"),
    ]);
    let plan_of_it = plan(&changed, &world.defined);
    let expected = "~ account 1001: approved -> suspended, may sell short";
    assert_eq!(shown(&plan_of_it), [expected]);
    world.apply(&plan_of_it);
    assert_eq!(shown(&plan(&changed, &world.defined)), [""; 0]);
}

#[test]
fn fees_follow_the_file_and_missing_ones_are_removed() {
    let mut world = World::with(&market(EXAMPLE));
    let changed = changed(&[
        ("account = 9001 ", "account = 1001 "),
        ("taker_bp = \"0.30\"  ", "taker_bp = \"0.35\"  "),
        ("[[fee]]\nfirm = \"BETA\"", "[[fee]]\nsymbol = \"ACME\""),
    ]);
    let plan_of_it = plan(&changed, &world.defined);
    assert_eq!(
        shown(&plan_of_it),
        [
            "~ fees of everyone: maker -0.20 bp, taker 0.30 bp to account 9001 -> maker -0.20 bp, \
             taker 0.35 bp to account 1001",
            "~ fees of everyone in ACME: none -> maker -0.25 bp, taker 0.30 bp",
            "- fees of BETA: maker -0.25 bp, taker 0.30 bp -> those of everyone",
        ]
    );
    world.apply(&plan_of_it);
    assert_eq!(shown(&plan(&changed, &world.defined)), [""; 0]);
}

#[test]
fn limits_follow_the_file_and_missing_ones_are_lifted() {
    let mut world = World::with(&market(EXAMPLE));
    let changed = changed(&[
        ("order_quantity_max = 100000", "order_quantity_max = 5000"),
        ("collar_bp = 1000 ", "# collar_bp = 1000 "),
        ("gross_exposure_max = \"50000000.00\"", "gross_exposure_max = \"70000000.00\""),
        ("restricted = true", "restricted = false"),
    ]);
    let plan_of_it = plan(&changed, &world.defined);
    assert_eq!(
        shown(&plan_of_it),
        [
            "~ limit of everyone: order_quantity_max: 100000 -> 5000",
            "~ limit of everyone: gross_exposure_max: 50000000.0000 USD -> 70000000.0000 USD",
            "~ limit of BETA in INITECH: restricted: true -> false",
            "- limit of everyone: collar_bp: 1000 -> none",
        ]
    );
    world.apply(&plan_of_it);
    assert_eq!(shown(&plan(&changed, &world.defined)), [""; 0]);
}

#[test]
fn errors_name_every_difference_that_cannot_change() {
    let world = World::with(&market(EXAMPLE));
    let other = changed(&[
        ("cash_decimals = 4", "cash_decimals = 5"),
        ("open_orders_max = 0", "open_orders_max = 7"),
        ("price_decimals = 4", "price_decimals = 3"),
        ("group_id = 0", "group_id = 3"),
        ("disconnect = \"cancel\"", "disconnect = \"keep\""),
        ("grace_ms = 10000", "grace_ms = 500"),
        ("name = \"BETA01\"\nfirm = \"BETA\"", "name = \"BETA01\"\nfirm = \"ALFA\""),
        ("default_account = 2001", "default_account = 1001"),
    ]);
    let errors = Plan::between(&other, &world.defined).unwrap_err();
    let errors: Vec<_> = errors.iter().map(ToString::to_string).collect();
    let expected = [
        "currency[0].cash_decimals = 5: is 4",
        "firm[0].open_orders_max = 7: is 512",
        "instrument[0].price_decimals = 3: is 4",
        "account[0].group_id = 3: is 0",
        "port[0].disconnect = keep: is cancel",
        "port[0].grace_ms = 500: is 10000",
        "port[1].firm = \"ALFA\": is \"BETA\"",
        "port[1].default_account = 1001: is 2001",
    ];
    let expected =
        expected.map(|said| format!("market.toml: {said} in the log, and cannot be changed"));
    assert_eq!(errors, expected);
}

#[test]
fn a_firm_can_get_self_match_prevention_but_never_lose_it() {
    let preventing = changed(&[("self_match = \"none\"", "self_match = \"account\"")]);
    let without = World::with(&market(EXAMPLE));
    let changes = plan(&preventing, &without.defined).changes().len();
    assert_eq!(changes, 1);
    let errors = Plan::between(&market(EXAMPLE), &World::with(&preventing).defined).unwrap_err();
    let expected =
        "market.toml: firm[0].self_match = none: is account in the log, and cannot be changed";
    assert_eq!(errors.iter().map(ToString::to_string).collect::<Vec<_>>(), [expected]);
}

#[test]
fn an_interrupted_application_is_completed_by_the_next() {
    let example = market(EXAMPLE);
    let all = commands(&plan(&example, &Defined::default()));
    for done in 0..=all.len() {
        let mut world = World::new();
        world.give(&all[..done]);
        let rest = plan(&example, &world.defined);
        assert_eq!(rest.changes().len(), all.len() - done);
        world.apply(&rest);
        assert_eq!(shown(&plan(&example, &world.defined)), [""; 0]);
        let cash = world.engine.order_manager().wallet.balances();
        assert_eq!(cash.iter().map(|balance| balance.total).max(), Some(10_000_000_000));
    }
}

#[test]
fn an_account_in_use_gets_no_opening_balance() {
    let example = market(EXAMPLE);
    let is_transfer =
        |command: &Vec<Line>| matches!(Command::parse(command), Ok(Command::Transfer(_)));
    let mut all = commands(&plan(&example, &Defined::default()));
    all.retain(|command| !is_transfer(command));
    let mut world = World::new();
    world.give(&all);
    assert_eq!(plan(&example, &world.defined).changes().len(), 10);
    let deposit = Transfer {
        header: CommandHeader::internal::<Transfer>(Nanos(1)),
        reference: 77,
        amount: 5,
        asset: Symbol::new("ACME").unwrap(),
        account: AccountId(1001),
        asset_kind: AssetKind::Shares.byte(),
        ..Transfer::new_zeroed()
    };
    world.give(&[deposit.lines().to_vec()]);
    let left = shown(&plan(&example, &world.defined));
    assert_eq!(left.len(), 6);
    assert!(left[..4].iter().all(|change| change.contains("of account 2001")), "{left:?}");
    assert!(left[4].contains("of account 9002"), "{left:?}");
    assert!(left[5].contains("of account 5001"), "{left:?}");
}

/// Starts or ends a trading day.
fn day(world: &mut World, opens: bool) {
    let command = if opens {
        let session = SessionId::new("2611220001").unwrap();
        let header = CommandHeader::internal::<DayStart>(Nanos(1));
        DayStart { header, date: 20_261_122, session, ..DayStart::new_zeroed() }.lines().to_vec()
    } else {
        let header = CommandHeader::internal::<DayEnd>(Nanos(1));
        DayEnd { header, ..DayEnd::new_zeroed() }.lines().to_vec()
    };
    world.give(&[command]);
}

/// The changes that a plan makes now, and those that wait until the day has ended.
fn split_by_day(plan: &Plan) -> (Vec<String>, Vec<String>) {
    let (wait, now): (Vec<_>, Vec<_>) =
        plan.changes().iter().partition(|change| change.waits_for_day_end());
    let text = |changes: Vec<&Change>| changes.iter().map(ToString::to_string).collect();
    (text(now), text(wait))
}

#[test]
fn a_ban_on_short_sales_applies_at_once_and_other_terms_after_the_day() {
    let allowed = changed(&[("short_allowed = false\nband", "short_allowed = true\nband")]);
    let mut world = World::with(&allowed);
    day(&mut world, true);
    let banned = changed(&[
        ("display_symbol = \"Acme Corp\"", "display_symbol = \"Acme\""),
        ("symbol = \"GLOBX\"", "symbol = \"GLB.A\"\nrenamed_from = \"GLOBX\"\nband_bps = 700"),
        (
            "tick_size = \"0.01\"\nreference_price = \"7.15\"",
            "tick_size = \"0.05\"\nreference_price = \"7.15\"",
        ),
        ("GLOBX = 10000", "\"GLB.A\" = 10000"),
        ("GLOBX = 10000", "\"GLB.A\" = 10000"),
    ]);
    let plan_of_it = plan(&banned, &world.defined);
    let (now, waits) = split_by_day(&plan_of_it);
    assert_eq!(
        now,
        ["~ instrument ACME: display_symbol \"Acme Corp\" -> \"Acme\", short_allowed true -> \
             false"]
    );
    assert_eq!(
        waits,
        [
            "~ instrument GLOBX: symbol GLOBX -> GLB.A",
            "~ instrument INITECH: tick_size 0.0100 -> 0.0500",
            "~ price band of GLB.A: 0 bps, auctions of 60000 ms -> 700 bps, auctions of 60000 ms",
        ]
    );
    let commands = commands(&plan_of_it);
    let is_now = plan_of_it.changes().iter().map(|change| !change.waits_for_day_end());
    let first =
        commands.into_iter().zip(is_now).filter_map(|(command, now)| now.then_some(command));
    world.give(&first.collect::<Vec<_>>());
    day(&mut world, false);
    let rest = plan(&banned, &world.defined);
    assert_eq!(split_by_day(&rest), (waits, vec![]));
    world.apply(&rest);
    assert_eq!(shown(&plan(&banned, &world.defined)), [""; 0]);
    assert_eq!(plan(&banned, &world.defined).passed_over(), [""; 0]);
}

#[test]
fn a_split_happens_once_and_needs_the_prices_after_it() {
    const SPLIT: &str = "band_bps = 0 \nsplits = { 2026-11-21 = \"2:1\" }";
    let mut world = World::with(&market(EXAMPLE));
    let careless = changed(&[("band_bps = 0 ", SPLIT)]);
    let errors = Plan::between(&careless, &world.defined).unwrap_err();
    assert_eq!(
        errors[0].to_string(),
        "market.toml: instrument[0].reference_price = 25.0000: is the price before the split 2:1 \
         of 2026-11-21: give the price after it"
    );
    let split = changed(&[("band_bps = 0 ", SPLIT), ("\"25.00\"", "\"12.50\"")]);
    let plan_of_it = plan(&split, &world.defined);
    let line = "~ instrument ACME: split 2:1 of 2026-11-21, when the first day from then on starts";
    assert_eq!(shown(&plan_of_it), [line]);
    world.apply(&plan_of_it);
    assert_eq!(shown(&plan(&split, &world.defined)), [""; 0]);
    let line = "- instrument ACME: the waiting split of 2026-11-21";
    assert_eq!(shown(&plan(&market(EXAMPLE), &world.defined)), [line]);
    day(&mut world, true);
    let manager = world.engine.order_manager();
    let shares =
        manager.wallet.balances().iter().map(|balance| balance.total).filter(|&n| n == 20_000);
    assert_eq!(shares.count(), 2, "both accounts have twice as many");
    assert_eq!(shown(&plan(&split, &world.defined)), [""; 0]);
    // A new exchange with that file begins after the split.
    let new = World::with(&split);
    assert_eq!(shown(&plan(&split, &new.defined)), [""; 0]);
    let errors = Plan::between(&market(EXAMPLE), &world.defined).unwrap_err();
    let error = errors[0].to_string();
    assert!(error.contains("splits = (none): the log has a split of 20261121"), "{error}");
}

#[test]
fn a_new_opening_balance_of_a_used_account_is_listed_not_paid() {
    let mut world = World::with(&market(EXAMPLE));
    day(&mut world, true);
    let richer = changed(&[("cash = { USD = \"1000000.00\" }", "cash = { USD = \"2000000.00\" }")]);
    let plan_of_it = plan(&richer, &world.defined);
    assert_eq!(shown(&plan_of_it), [""; 0]);
    assert_eq!(
        plan_of_it.passed_over(),
        ["opening balance of account 1001: 2000000.0000 USD: the account is already open; use \
          `rialto market deposit`"]
    );
}

#[test]
fn opening_balances_in_deleted_segments_are_not_paid_again() {
    let mut world = World::with(&market(EXAMPLE));
    let mut late = Defined::late();
    std::mem::swap(&mut world.defined, &mut late);
    // The start of a day repeats all definitions, but not the opening balances.
    day(&mut world, true);
    let plan = plan(&market(EXAMPLE), &world.defined);
    assert_eq!((shown(&plan), plan.unmentioned()), (vec![], 0));
}

#[test]
fn the_time_zone_follows_the_file() {
    let mut world = World::with(&market(EXAMPLE));
    let there = market(&format!("time_zone = \"America/New_York\"\n{EXAMPLE}"));
    let plan_of_it = plan(&there, &world.defined);
    assert_eq!(shown(&plan_of_it), ["~ time zone from the next day on: UTC -> America/New_York"]);
    world.apply(&plan_of_it);
    assert_eq!(shown(&plan(&there, &world.defined)), [""; 0]);
    assert_eq!(world.defined.zone().unwrap().name(), "America/New_York");
}

#[test]
fn a_limit_does_not_become_0_in_the_file_or_at_the_desk() {
    let zero = || changed(&[("open_orders_max = 1000 ", "open_orders_max = 0 ")]);
    let world = World::with(&changed(&[]));
    let refusal = Plan::between(&zero(), &world.defined).unwrap_err()[0].to_string();
    assert!(refusal.contains("open_orders_max") && refusal.contains("means no limit"), "{refusal}");
    assert!(plan(&zero(), &World::with(&zero()).defined).changes().is_empty());
    let at_desk = |table| Market::limits_within(&world.defined, table);
    let (text, limit) = &at_desk("order_quantity_max = none").unwrap()[0];
    assert!(limit.value == 0 && text.ends_with("-> none"), "{text}");
    let refusal = at_desk("order_quantity_max = 0").unwrap_err().to_string();
    assert!(
        refusal.contains("order_quantity_max") && refusal.contains("write `none`"),
        "{refusal}"
    );
}

#[test]
fn a_firms_open_orders_rise_after_the_day() {
    let with =
        |most: &str| changed(&[("open_orders_max = 0 ", &format!("open_orders_max = {most} "))]);
    let mut world = World::with(&with("10"));
    day(&mut world, true);
    let (now, waits) = split_by_day(&plan(&with("20"), &world.defined));
    assert!(now.is_empty() && waits == ["~ firm ALFA: open_orders_max 10 -> 20"], "{waits:?}");
    day(&mut world, false);
    world.apply(&plan(&with("20"), &world.defined));
    assert!(Plan::between(&with("10"), &world.defined).is_err());
}

#[test]
fn the_split_of_a_share_that_follows_its_close_names_no_price() {
    let follows = "reference_price = \"7.15\"\nreference = 'previous_close'";
    let with =
        |more: &str| changed(&[("reference_price = \"7.15\"", &format!("{follows}\n{more}"))]);
    let (mut world, split) = (World::with(&with("")), with("splits = { 2026-12-01 = '2:1' }"));
    world.apply(&plan(&split, &world.defined));
    assert_eq!(world.engine.order_manager().actions().next().unwrap().1.reference_price.0, 0);
    assert!(plan(&split, &world.defined).changes().is_empty());
}
