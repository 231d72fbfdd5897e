//! Read throughput, measured with wrk in a closed loop.

use std::io;
use std::process::Command;

use rialto_harness::process;

use super::error::Error;
use super::report::Reads;
use super::site::ApiVenue;

/// Concurrent connections.
const CONNECTIONS: &str = "32";

pub(super) fn is_missing() -> bool {
    let tried = Command::new("wrk").arg("--version").output();
    tried.is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
}

pub(super) fn read(site: &ApiVenue, path: &str, seconds: u32) -> Result<Reads, Error> {
    let before = process::cpu_ns(site.api);
    let mut wrk = Command::new("wrk");
    wrk.args(["--threads", "1", "--connections", CONNECTIONS]);
    wrk.arg("--duration")
        .arg(format!("{seconds}s"))
        .arg(format!("http://{}{path}", site.caller.address));
    let output = wrk.output().map_err(Error::NoWrk)?;
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    let per_second = per_second(&printed).filter(|_| output.status.success());
    let server_cpu_percent = site.cpu_percent_since(before, seconds)?;
    per_second.map(|per_second| Reads { per_second, server_cpu_percent }).ok_or(Error::Wrk(printed))
}

/// Requests per second, rounded down. `None` if wrk counted errors.
fn per_second(printed: &str) -> Option<u64> {
    let value = |name: &str| printed.lines().find_map(|line| line.trim().strip_prefix(name));
    let has_errors = value("Non-2xx").or_else(|| value("Socket errors")).is_some();
    let rate = value("Requests/sec:").filter(|_| !has_errors)?;
    rate.trim().split('.').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_counts_only_if_no_request_failed() {
        let good =
            "  203 requests in 1.00s, 1.05MB read\nRequests/sec:  20345.67\nTransfer/sec: 1MB\n";
        assert_eq!(per_second(good), Some(20_345));
        assert_eq!(per_second(&format!("{good}  Non-2xx or 3xx responses: 7\n")), None);
        assert_eq!(per_second("unable to connect"), None);
    }
}
