//! The checks of the market file, of the API's firm and the reported firms, and of the corporate
//! actions that wait.

use std::path::Path;

use rialto_admin::market::{FRACTIONS_REMEDY, waiting_actions};
use rialto_config::market::{Defined, Market, Outline};
use rialto_config::venue::Program;
use rialto_config::{AccessRules, Config};
use rialto_control_plane::market::{api_port, base, calendar};
use rialto_node::checks::{Finding, Level, Question};
use rialto_protocol::types::{FirmCode, PortName, SelfMatchKey};

/// Tables and actions that are named.
const NAMED_MAX: usize = 5;

const APPLY: &str = "apply the file, or renew it with `rialto market export --output FILE`";
const RENEW: &str = "the market was changed elsewhere, and `apply` does not undo that: renew the \
    file with `rialto market export --output FILE`";
const REPAIR: &str = "correct the file, or renew it with `rialto market export --output FILE`";

/// Nothing if the log cannot be read, which other checks tell.
pub(super) fn findings(config: &Config, node_file: &Path, defined: &Defined) -> Vec<Finding> {
    let Ok(calendar) = calendar(config) else { return Vec::new() };
    let mut all = Vec::new();
    let mut add = |check, text, remedy: Option<_>| {
        let level = remedy.map_or(Level::Ok, |_| Level::Warning);
        all.push(Finding { check, question: Question::Host, level, text, remedy });
    };
    let path = node_file.with_file_name("market.toml");
    if config.venue().is_some() && defined.has_ports() && path.exists() {
        let log = Outline::of(defined, calendar);
        match Market::load(&path) {
            Ok(market) => {
                let names = some(&market.outline().differences(&log));
                if !names.is_empty() {
                    let text = format!("{} differs from the log in {names}", path.display());
                    add("market", text, Some(file_remedy(config, &path, market, &log)));
                }
            }
            Err(error) => add("market", error.to_string(), Some(REPAIR)),
        }
    }
    let reported = config.venue().and_then(|venue| venue.reported_firms.as_ref());
    let exists = |code: &str| FirmCode::new(code).is_some_and(|firm| defined.has_firm(firm));
    let unknown: Vec<_> = reported.into_iter().flatten().filter(|code| !exists(code)).collect();
    if !unknown.is_empty() && defined.has_ports() {
        let text = format!("reporter.firms names no firm of the market: {}", some(&unknown));
        add("firms", text, Some("name the API's firm there, and restart the node"));
    }
    if let Some(Ok(actions)) = defined.has_actions().then(|| waiting_actions(config)) {
        let (sound, failing): (Vec<_>, Vec<_>) =
            actions.iter().partition(|it| it.problem.is_none());
        let (sound, lossy): (Vec<_>, Vec<_>) = sound.into_iter().partition(|it| it.loss.is_none());
        let remedy = "fix that or revoke the action, or else the instrument opens halted";
        for (actions, remedy) in
            [(sound, None), (lossy, Some(FRACTIONS_REMEDY)), (failing, Some(remedy))]
        {
            if !actions.is_empty() {
                add("actions", some(&actions), remedy);
            }
        }
    }
    // No warning, because a venue of one person cannot do otherwise.
    if config.venue().is_some_and(|it| it.runs(Program::Desk) && !it.desk.four_eyes_keys) {
        let text = "one person alone can give out a key that trades; desk.four_eyes_keys = true \
                    asks for a second";
        add("staff", text.to_owned(), None);
    }
    all.extend(api_firm(config, defined));
    all
}

/// The remedy for a market file that differs from the log. It names `apply` only if that would
/// change something.
fn file_remedy(config: &Config, path: &Path, market: Market, log: &Outline) -> &'static str {
    // As in `apply`: without a base, every difference counts as a change of the file.
    let Ok(Some(base)) = base(config, path) else { return APPLY };
    match market.merged(base, log) {
        Ok((merged, _)) if !merged.outline().differences(log).is_empty() => APPLY,
        Ok(_) | Err(_) => RENEW,
    }
}

/// Warns if a broker can reach the accounts of the API's customers, or if a customer can trade with
/// itself.
fn api_firm(config: &Config, defined: &Defined) -> Option<Finding> {
    let port = api_port(config)?;
    let firm = defined.firm_of(port)?;
    let code = firm.code;
    let warning = |text, remedy| Finding {
        check: "customers",
        question: Question::Host,
        level: Level::Warning,
        text,
        remedy: Some(remedy),
    };
    let locked = locked_ports(config);
    // The access file does not apply to an operator's port.
    let can_log_in = |other: &PortName| defined.is_admin_port(*other) || !locked.contains(other);
    let others: Vec<_> =
        defined.ports_of(code).filter(|other| *other != port).filter(can_log_in).collect();
    if !others.is_empty() {
        return Some(warning(
            format!("other ports of {code} reach the API's customers: {}", some(&others)),
            "follow \"Giving the API its own firm\" in docs/reference/companions.md",
        ));
    }
    (firm.self_match_key == SelfMatchKey::None.byte()).then(|| {
        warning(
            format!("a customer of the API's firm {code} can trade with itself"),
            "give the firm self_match = \"account\", and apply the market file between two days",
        )
    })
}

/// The ports that the access file gives no network, and to which the FIX gateway does not log in.
fn locked_ports(config: &Config) -> Vec<PortName> {
    let file = config.service().and_then(|service| service.order_entry.access_file.as_ref());
    let Some(Ok(rules)) = file.map(|path| AccessRules::load(path)) else { return Vec::new() };
    let has_fix_session = |port: &PortName| {
        let mut sessions = config.venue().into_iter().flat_map(|venue| &venue.fix.sessions);
        sessions.any(|session| session.port.eq_ignore_ascii_case(&port.text()))
    };
    let without_networks = rules.ports.into_iter().filter(|(_, networks)| networks.is_empty());
    without_networks.map(|(port, _)| port).filter(|port| !has_fix_session(port)).collect()
}

pub(super) fn some(items: &[impl ToString]) -> String {
    let more = (items.len() > NAMED_MAX).then(|| format!("{} more", items.len() - NAMED_MAX));
    items.iter().take(NAMED_MAX).map(ToString::to_string).chain(more).collect::<Vec<_>>().join("; ")
}
