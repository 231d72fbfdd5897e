//! Checks of the kernel's clocks, timers and watchdogs, and of the services of the host.

use super::{Check, Finding, Skip, Weight, file};
use crate::change::Change;
use crate::host::Host;
use crate::target::Target;

const CLOCKSOURCE: &str = "/sys/devices/system/clocksource/clocksource0";
/// Clock sources that need no system call.
const FAST_CLOCKS: &[&str] =
    &["tsc", "kvm-clock", "hyperv_clocksource_tsc_page", "arch_sys_counter"];
/// Programs that synchronise the system clock.
const CLOCK_SERVICES: &[&str] =
    &["chronyd", "ptp4l", "phc2sys", "ntpd", "timemaster", "systemd-timesyncd"];

pub(super) const CHECKS: &[Check] = &[
    Check {
        id: "clocksource",
        weight: Weight::Fail,
        reads: "/sys/devices/system/clocksource/clocksource0/current_clocksource",
        wants: "tsc, or a paravirtual clock that needs no system call",
        why: "The node reads the clock in each cycle. A reading takes over 1 us with hpet or \
              acpi_pm, and 20 ns with tsc. The kernel stops using tsc if it seems unstable, and \
              logs the reason.",
        cost: "If the TSC really is unstable, the clock drifts. tsc=reliable selects it at boot.",
        judge: clocksource,
    },
    Check {
        id: "tsc",
        weight: Weight::Fail,
        reads: "/proc/cpuinfo",
        wants: "constant_tsc and nonstop_tsc",
        why: "Without these features the TSC changes its rate with the clock rate or stops in \
              sleep states. The kernel then uses a slower clock.",
        cost: "Needs another processor or hypervisor setting.",
        judge: tsc,
    },
    Check {
        id: "time-service",
        weight: Weight::Warn,
        reads: "pidof chronyd ptp4l phc2sys ntpd timemaster systemd-timesyncd",
        wants: "running",
        why: "Orders expire by the system clock, and regulators require fast trading venues to \
              stay within 100 us of UTC (MiFID II, RTS 25). This check does not measure the \
              offset: rialto doctor shows the kernel's estimate of it.",
        cost: "None.",
        judge: time_service,
    },
    Check {
        id: "nmi-watchdog",
        weight: Weight::Warn,
        reads: "/proc/sys/kernel/nmi_watchdog",
        wants: "0",
        why: "The watchdog interrupts each core every few seconds and occupies a performance \
              counter.",
        cost: "The kernel does not detect cores that hang with interrupts disabled.",
        judge: |host, _| file(host, "/proc/sys/kernel/nmi_watchdog", "0"),
    },
    Check {
        id: "timer-migration",
        weight: Weight::Info,
        reads: "/proc/sys/kernel/timer_migration",
        wants: "0",
        why: "The kernel moves timers from idle cores to busy ones. Cores that poll always count \
              as busy.",
        cost: "Idle cores wake more often.",
        judge: |host, _| file(host, "/proc/sys/kernel/timer_migration", "0"),
    },
    Check {
        id: "statistics",
        weight: Weight::Info,
        reads: "/proc/sys/vm/stat_interval",
        wants: "at least 10 s",
        why: "At this interval the kernel updates memory statistics on each core.",
        cost: "Tools such as vmstat show older values.",
        judge: statistics,
    },
    Check {
        id: "realtime-limit",
        weight: Weight::Info,
        reads: "/proc/sys/kernel/sched_rt_runtime_us",
        wants: "any value",
        why: "Unless it is -1, the kernel pauses threads with real-time priority for a part of \
              each second. The node's threads have normal priority unless a systemd unit changes \
              it.",
        cost: "With -1 a real-time thread that never sleeps blocks its core.",
        judge: realtime_limit,
    },
    Check {
        id: "mitigations",
        weight: Weight::Info,
        reads: "/sys/devices/system/cpu/vulnerabilities/*",
        wants: "any value",
        why: "Mitigations of processor vulnerabilities make system calls slower. The order path \
              over DPDK makes no system calls and gains little without them.",
        cost: "mitigations=off allows processes to read each other's memory.",
        judge: mitigations,
    },
    Check {
        id: "memory-errors",
        weight: Weight::Info,
        reads: "/sys/devices/system/machinecheck/machinecheck0/ignore_ce",
        wants: "1",
        why: "The kernel polls each core for corrected memory errors every few minutes.",
        cost: "The kernel does not report failing memory modules. The server's management \
              controller usually does.",
        judge: |host, _| {
            file(host, "/sys/devices/system/machinecheck/machinecheck0/ignore_ce", "1")
        },
    },
    Check {
        id: "virtual-machine",
        weight: Weight::Info,
        reads: "/proc/cpuinfo /proc/stat",
        wants: "no",
        why: "A hypervisor can take cores away at any time. No setting of the virtual machine \
              prevents it.",
        cost: "Needs a physical machine.",
        judge: virtual_machine,
    },
    Check {
        id: "open-files",
        weight: Weight::Warn,
        reads: "/proc/self/limits",
        wants: "at least the connections that the node's file allows, plus 256",
        why: "Each connection over kernel sockets needs a file descriptor. At the limit the node \
              accepts no connection.",
        cost: "None.",
        judge: open_files,
    },
];

fn clocksource(host: &Host, _: &Target) -> Result<Finding, Skip> {
    let path = format!("{CLOCKSOURCE}/current_clocksource");
    let now = host.read(&path)?;
    let available = host.read(&format!("{CLOCKSOURCE}/available_clocksource")).unwrap_or_default();
    let better = FAST_CLOCKS.iter().find(|fast| available.split(' ').any(|clock| clock == **fast));
    let found = Finding::judged(FAST_CLOCKS.contains(&now.as_str()), now);
    Ok(match better {
        Some(clock) => found.change(Change::file(path, *clock)),
        None => found.by_hand(
            "find out why the kernel does not use tsc: dmesg | grep -i -e tsc -e clocksource",
        ),
    })
}

/// The flags of the first processor.
fn flags(host: &Host) -> Result<String, Skip> {
    let text = host.read("/proc/cpuinfo")?;
    let line = text.lines().find(|line| line.starts_with("flags"));
    let flags = line.and_then(|line| line.split_once(": ")).map(|(_, flags)| format!(" {flags} "));
    flags.ok_or_else(|| Skip("/proc/cpuinfo has no flags, as on ARM".to_owned()))
}

fn tsc(host: &Host, _: &Target) -> Result<Finding, Skip> {
    let flags = flags(host)?;
    let missing = ["constant_tsc", "nonstop_tsc"].into_iter();
    let missing: Vec<_> = missing.filter(|flag| !flags.contains(&format!(" {flag} "))).collect();
    let now = if missing.is_empty() {
        "constant and never stops".to_owned()
    } else {
        format!("without {}", missing.join(" and "))
    };
    Ok(Finding::judged(missing.is_empty(), now)
        .by_hand("in a virtual machine, enable the flags in the hypervisor"))
}

fn time_service(host: &Host, _: &Target) -> Result<Finding, Skip> {
    let mut running = Vec::new();
    for service in CLOCK_SERVICES {
        if !host.output(&format!("pidof {service}"))?.is_empty() {
            running.push(*service);
        }
    }
    Ok(if running.is_empty() {
        Finding::wrong("not running").by_hand("install chrony, or linuxptp if the network has PTP")
    } else {
        Finding::good(running.join(", "))
    })
}

fn statistics(host: &Host, _: &Target) -> Result<Finding, Skip> {
    const PATH: &str = "/proc/sys/vm/stat_interval";
    let seconds = host.number(PATH)?;
    Ok(Finding::judged(seconds >= 10, format!("{seconds} s")).change(Change::file(PATH, "10")))
}

fn realtime_limit(host: &Host, _: &Target) -> Result<Finding, Skip> {
    let micros = host.number("/proc/sys/kernel/sched_rt_runtime_us")?;
    Ok(Finding::good(match micros {
        -1 => "no limit".to_owned(),
        _ => format!("real-time threads run for {} ms of each second", micros / 1000),
    }))
}

fn mitigations(host: &Host, _: &Target) -> Result<Finding, Skip> {
    const DIRECTORY: &str = "/sys/devices/system/cpu/vulnerabilities";
    let names = host.names(DIRECTORY);
    let texts = names.iter().filter_map(|name| host.read(&format!("{DIRECTORY}/{name}")).ok());
    let open = texts.filter(|text| text.starts_with("Vulnerable")).count();
    if names.is_empty() {
        return Err(Skip(format!("{DIRECTORY} is empty")));
    }
    Ok(Finding::good(format!("{open} of {} vulnerabilities are unmitigated", names.len())))
}

pub(super) fn is_virtual_machine(host: &Host) -> bool {
    flags(host).is_ok_and(|flags| flags.contains(" hypervisor "))
}

fn virtual_machine(host: &Host, _: &Target) -> Result<Finding, Skip> {
    if !flags(host)?.contains(" hypervisor ") {
        return Ok(Finding::good("no"));
    }
    // user nice system idle iowait irq softirq steal, in hundredths of a second since the boot
    let stat = host.read("/proc/stat")?;
    let times = stat.lines().next().unwrap_or_default().split_whitespace().skip(1);
    let times: Vec<u64> = times.take(8).filter_map(|time| time.parse().ok()).collect();
    let all = times.iter().sum::<u64>().max(1);
    let stolen = times.get(7).copied().unwrap_or(0);
    let permille = stolen * 1000 / all;
    let now = format!("yes; steal time {}.{} %", permille / 10, permille % 10);
    Ok(Finding::wrong(now))
}

fn open_files(host: &Host, target: &Target) -> Result<Finding, Skip> {
    let needed = target.node.connections_max() + 256;
    let limit = super::limit(host, "Max open files")?;
    let now =
        limit.map_or_else(|| "no limit".to_owned(), |limit| format!("{limit} in this session"));
    Ok(Finding::judged(limit.is_none_or(|limit| limit >= needed), now)
        .wanted(format!("at least {needed}"))
        .by_hand(format!("ulimit -n {needed}, or LimitNOFILE={needed} in the systemd unit")))
}
