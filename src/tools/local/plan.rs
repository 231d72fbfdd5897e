//! The companions and the `node.toml` of a local venue.

use std::path::Path;
use std::{env, io};

use rialto_config::venue::Program;
use rialto_console::eprintln;
use rialto_console::help::warn;
use rialto_control_plane::programs::{API, DESK, FIX, METRICS, REPORTER, VENUE};

use super::keys::KEYS;
use super::market::{Market, WEB};
use super::node_config::quoted;
use super::site::{Addresses, SiteArgs, reachable};

/// Both logs keep a segment in use and one in reserve.
pub(super) const SEGMENT_MIB: u64 = 16;
/// The folder with the API server's credentials. It may not read the venue's directory.
pub(super) const WEB_FOLDER: &str = "web";
/// In it, the line that the page shows to everybody.
pub(super) const NOTICE: &str = "notice";

/// The description of a local venue.
#[derive(Debug)]
pub struct Plan<'a> {
    /// The user's options.
    pub site: &'a SiteArgs,
    /// The node's own addresses. They differ from the site's if a proxy stands between.
    pub at: Addresses,
    /// The market with which it begins.
    pub market: &'a Market,
    /// The size that the logs may reach, if it is known.
    pub log_bytes: u64,
    /// The companions to start besides the API server, if they are installed.
    pub companions: &'a [Program],
    /// Their tables in `node.toml`.
    pub tables: &'a str,
    /// Host names of the API server.
    pub names: &'a [String],
}

impl Plan<'_> {
    /// The companions that can run, if the logs leave `spare_bytes` of the disk.
    pub(super) fn programs(&self, spare_bytes: u64) -> io::Result<Vec<Program>> {
        let this = env::current_exe()?;
        let mut programs = self.companions.to_vec();
        programs.extend((!self.site.no_page).then_some(Program::Api));
        programs.retain(|program| {
            let file = match program {
                Program::Reporter | Program::Days if spare_bytes < self.log_bytes => return false,
                Program::Api => API,
                Program::Fix => FIX,
                Program::Desk => DESK,
                Program::Reporter => REPORTER,
                Program::Metrics => METRICS,
                _ => VENUE,
            };
            let is_installed = this.with_file_name(file).exists();
            if !is_installed && matches!(program, Program::Api | Program::Fix) {
                eprintln!("{file} is missing; to build it: make build");
            }
            if !is_installed && *program == Program::Days && self.market.has_calendar {
                warn(format_args!(
                    "{file} is missing, so the market file's calendar does not apply: there are no \
                     breaks, and the day does not end; to build it: make build"
                ));
            }
            is_installed
        });
        Ok(programs)
    }

    /// A node without snapshots, whose limits let one session send as fast as it can. It is
    /// never started a second time, so no order waits for a disk. Its day goes on at midnight, so
    /// that a test can cross that.
    pub(super) fn node_file(&self, dir: &Path, control: &Path, programs: &[Program]) -> String {
        let Addresses { order_entry, ufo_port, admin, feed, source, requests, snapshots, api } =
            self.at;
        let ufo = ufo_port.map_or_default(|port| format!("ufo_port = {port}\n"));
        let rialto_config::Capacity { orders, accounts, instruments, ports } = self.market.capacity;
        let decimals = self.market.feed_decimals;
        let without = Program::ALL.into_iter().filter(|program| !programs.contains(program));
        let without: Vec<_> = without.map(Program::name).collect();
        let allow = if self.site.listen.is_loopback() { "127.0.0.0/8" } else { "0.0.0.0/0" };
        let control = quoted(control);
        let names = toml::Value::from(self.names.to_vec());
        // The API server trades at the brokers' address, so that a proxy's faults reach it too.
        let connect = reachable(self.site.addresses().order_entry);
        let [secrets, keys, notice] =
            ["secrets", KEYS, NOTICE].map(|name| quoted(&dir.join(WEB_FOLDER).join(name)));
        format!(
            "[venue]\nwithout = {without:?}\nlong_days = true\n\
             [node]\nname = \"local\"\nhost_checks = \"off\"\n\
             [logs]\ndurability = \"memory\"\n\
             command_segment_mib = {SEGMENT_MIB}\nevent_segment_mib = {SEGMENT_MIB}\n\
             refuse_orders_percent = 101\nhand_over_percent = 101\n\
             [snapshots]\nevery_commands = 0\n\
             [control]\ndirectory = {control}\n\
             [order_entry]\nlisten = \"{order_entry}\"\nallow = [\"{allow}\"]\nconnections_max = 256\n\
             connections_per_source_max = 256\nmessages_per_second_max = 1000000\n{ufo}\
             [admin]\nlisten = \"{admin}\"\n\
             [feed]\ngroup = \"{feed}\"\nsource = \"{source}\"\nprice_decimals = {decimals}\n\
             [recovery]\nrequests = \"{requests}\"\nsnapshots = \"{snapshots}\"\nallow = [\"{allow}\"]\n\
             [api]\nlisten = \"{api}\"\nnames = {names}\nallow_plain_http = true\n\
             arguments = [\"--connect={connect}\", \"--user={}\", \"--sign-in={}\", \
             \"--secrets\", {secrets}, \"--keys\", {keys}, \"--notice\", {notice}]\n{}\
             [capacity]\ninstruments = {instruments}\norders = {orders}\naccounts = {accounts}\n\
             ports = {ports}\n",
            WEB.port, WEB.account, self.tables,
        )
    }
}
