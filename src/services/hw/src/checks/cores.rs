//! Checks of the node's cores: isolation, clock rate, sleep states and location.

use std::collections::BTreeMap;
use std::path::Path;

use rialto_runtime::counters::CounterReader;

use super::{Check, Finding, Skip, Weight, parameter};
use crate::change::Change;
use crate::cpus::Cpus;
use crate::host::Host;
use crate::target::{Target, isolated};

const CPU: &str = "/sys/devices/system/cpu";
const NOHZ_FULL: &str = "/sys/devices/system/cpu/nohz_full";
/// Limit of the wake-up latency in microseconds: C1 has about 2, C1E 10, C6 over 100.
const WAKE_MAX_US: i64 = 10;

pub(super) const CHECKS: &[Check] = &[
    Check {
        id: "isolated-cores",
        weight: Weight::Warn,
        reads: "/sys/devices/system/cpu/isolated /sys/fs/cgroup/*/cpuset.cpus.partition",
        wants: "include the node's cores",
        why: "On other cores the scheduler can run any process instead of the node's thread, \
              which then waits for milliseconds.",
        cost: "Other processes use these cores only if they are pinned to them.",
        judge: isolated_cores,
    },
    Check {
        id: "pins",
        weight: Weight::Warn,
        reads: "the node's file, and its counters",
        wants: "each thread that spins is pinned to its core",
        why: "A thread without its pin leaves its isolated core, and competes with other programs \
              or with another thread of the node.",
        cost: "None.",
        judge: pins,
    },
    Check {
        id: "tickless-cores",
        weight: Weight::Warn,
        reads: "/sys/devices/system/cpu/nohz_full",
        wants: "include the node's cores",
        why: "The scheduler's tick interrupts a core 100 to 1000 times a second for a few \
              microseconds.",
        cost: "System calls on these cores take longer. The kernel needs CONFIG_NO_HZ_FULL.",
        judge: tickless,
    },
    Check {
        id: "rcu-callbacks",
        weight: Weight::Warn,
        reads: "/proc/cmdline /sys/devices/system/cpu/nohz_full",
        wants: "offloaded from the node's cores",
        why: "The kernel frees memory in RCU callbacks, which run in bursts on the core that \
              released the memory.",
        cost: "Other cores run the callbacks.",
        judge: rcu_callbacks,
    },
    Check {
        id: "governor",
        weight: Weight::Warn,
        reads: "/sys/devices/system/cpu/cpu*/cpufreq/scaling_governor",
        wants: "performance on the node's cores",
        why: "Other governors lower the clock rate of a core and raise it milliseconds after the \
              load returns.",
        cost: "Higher power consumption.",
        judge: governor,
    },
    Check {
        id: "sleep-states",
        weight: Weight::Warn,
        reads: "/sys/devices/system/cpu/cpu*/cpuidle/state*/{name,latency,disable}",
        wants: "no enabled state with a wake-up latency above 10 us on the node's cores",
        why: "A core needs up to 200 us to wake from deep sleep. Cores sleep with placement.idle \
              = \"backoff\" and whenever a thread blocks.",
        cost: "Higher power consumption. Other cores may reach a lower turbo clock rate.",
        judge: sleep_states,
    },
    Check {
        id: "turbo",
        weight: Weight::Info,
        reads: "/sys/devices/system/cpu/{intel_pstate/no_turbo,cpufreq/boost}",
        wants: "any value",
        why: "Turbo makes cores faster, but the clock rate then depends on temperature and on \
              the load of other cores. A fixed clock rate varies less.",
        cost: "Compare both settings with rialto hw jitter.",
        judge: turbo,
    },
    Check {
        id: "uncore-clock",
        weight: Weight::Info,
        reads: "/sys/devices/system/cpu/intel_uncore_frequency/*/{min,max}_freq_khz",
        wants: "minimum equal to maximum",
        why: "The clock rate of the last-level cache, the memory controller and PCIe drops under \
              low load, which delays the next packet.",
        cost: "Higher power consumption.",
        judge: uncore_clock,
    },
    Check {
        id: "hyperthreads",
        weight: Weight::Warn,
        reads: "/sys/devices/system/cpu/cpu*/topology/thread_siblings_list",
        wants: "none on the node's cores, or isolated and idle",
        why: "Two hyperthreads share the caches and execution units of a core. Each is slower \
              while the other one runs.",
        cost: "Fewer processors for other work.",
        judge: hyperthreads,
    },
    Check {
        id: "numa",
        weight: Weight::Fail,
        reads: "/sys/bus/pci/devices/*/numa_node /sys/devices/system/node/node*/cpulist",
        wants: "the node's cores and its network card on the same NUMA node",
        why: "Each access across NUMA nodes takes about 100 ns longer and varies with other \
              traffic.",
        cost: "None.",
        judge: numa,
    },
];

/// The node's cores. Skips the check if there are none.
pub(super) fn trading(target: &Target) -> Result<&Cpus, Skip> {
    let none = || {
        Skip(match target.cores_from {
            "--config" => "the node's file assigns no cores".to_owned(),
            _ => "this host has no core that it can reserve for the node".to_owned(),
        })
    };
    (!target.cores.is_empty()).then_some(&target.cores).ok_or_else(none)
}

/// Judges whether `good` includes all `cores`.
fn covered(cores: &Cpus, good: &Cpus) -> Finding {
    let now = if good.is_empty() { "none".to_owned() } else { good.to_string() };
    Finding::judged(good.contains_all(cores), now).wanted(format!("includes {cores}"))
}

fn isolated_cores(host: &Host, target: &Target) -> Result<Finding, Skip> {
    let found = covered(trading(target)?, &isolated(host)?);
    Ok(found.boot(isolating(target)))
}

fn pins(host: &Host, target: &Target) -> Result<Finding, Skip> {
    let node = &target.node;
    let cores = node.pinned_cores();
    if cores.is_empty() {
        return Err(Skip("needs a node's file that assigns cores".to_owned()));
    }
    let counters = node.logs_directory().filter(|_| host.is_machine());
    let counters = counters.and_then(|logs| CounterReader::open(Path::new(logs)).ok());
    let counters = counters.filter(CounterReader::is_running);
    let counter = |name: &str| Some(counters.as_ref()?.counters().find(|it| it.0 == name)?.1);
    let found = match counter("node.lost_pins").zip(counter("node.lost_pin_core")) {
        None => Finding::good(format!("{cores} in the node's file")),
        Some((0, _)) => Finding::good(format!("{cores} in the node's file, none lost")),
        Some((lost, core)) => Finding::wrong(format!("{lost} lost, the first that of core {core}"))
            .by_hand("stop what moves the node's threads, such as taskset or tuned; restart it"),
    };
    if node.spins() && node.has_aeron_feed() && node.aeron_feed_core().is_none() {
        let unpinned = Finding::wrong("none for the feed over Aeron");
        return Ok(found.and(unpinned.by_hand("set recovery.aeron.core to a free core")));
    }
    Ok(found)
}

/// The kernel parameter that isolates the node's cores with their hyperthread siblings.
pub(super) fn isolating(target: &Target) -> String {
    format!("isolcpus=managed_irq,domain,{}", target.spared())
}

fn tickless(host: &Host, target: &Target) -> Result<Finding, Skip> {
    let cores = trading(target)?;
    let tickless = host.read(NOHZ_FULL)?.parse().unwrap_or_default();
    Ok(covered(cores, &tickless).boot(format!("nohz_full={}", target.spared())))
}

fn rcu_callbacks(host: &Host, target: &Target) -> Result<Finding, Skip> {
    let cores = trading(target)?;
    let tickless = host.read(NOHZ_FULL);
    let highest = target.topology.online.iter().last().unwrap_or_default();
    let list = match parameter(host, "rcu_nocbs")?.as_deref() {
        Some("all") => target.topology.online.to_string(),
        Some(list) => list.replace('N', &highest.to_string()),
        None => String::new(),
    };
    // nohz_full includes rcu_nocbs.
    let name = if tickless.is_ok() { "nohz_full" } else { "rcu_nocbs" };
    let [list, tickless] =
        [list, tickless.unwrap_or_default()].map(|list| list.parse::<Cpus>().unwrap_or_default());
    Ok(covered(cores, &list.and(&tickless)).boot(format!("{name}={}", target.spared())))
}

/// Formats values with the processors that have them.
fn by_value(values: &BTreeMap<String, Vec<u32>>) -> Vec<String> {
    let on = |cpus: &Vec<u32>| cpus.iter().copied().collect::<Cpus>();
    values.iter().map(|(value, cpus)| format!("{value} on {}", on(cpus))).collect()
}

fn governor(host: &Host, target: &Target) -> Result<Finding, Skip> {
    const GOOD: &str = "performance";
    let mut values = BTreeMap::<_, Vec<_>>::new();
    let mut found = Finding::default();
    for cpu in trading(target)?.iter() {
        let path = format!("{CPU}/cpu{cpu}/cpufreq/scaling_governor");
        let now = host
            .read(&path)
            .map_err(|_| Skip("the kernel does not control the clock rate".to_owned()))?;
        found.is_wrong |= now != GOOD;
        found.changes.extend((now != GOOD).then(|| Change::file(path, GOOD)));
        values.entry(now).or_default().push(cpu);
    }
    found.now = by_value(&values);
    Ok(found)
}

fn sleep_states(host: &Host, target: &Target) -> Result<Finding, Skip> {
    let mut values = BTreeMap::<_, Vec<_>>::new();
    let mut found = Finding::default();
    for cpu in trading(target)?.iter() {
        let directory = format!("{CPU}/cpu{cpu}/cpuidle");
        let states = host.names(&directory);
        if states.is_empty() {
            return Err(Skip("the kernel does not control sleep states".to_owned()));
        }
        for state in states {
            let path = |file| format!("{directory}/{state}/{file}");
            let is_deep = host.number(&path("latency"))? > WAKE_MAX_US;
            if is_deep && host.read(&path("disable"))? == "0" {
                found.is_wrong = true;
                found.changes.push(Change::file(path("disable"), "1"));
                values.entry(host.read(&path("name"))?).or_default().push(cpu);
            }
        }
    }
    found.now = by_value(&values);
    Ok(if found.is_wrong { found } else { Finding::good("none") })
}

fn turbo(host: &Host, _: &Target) -> Result<Finding, Skip> {
    let intel = host.read(&format!("{CPU}/intel_pstate/no_turbo"));
    let is_on = if let Ok(off) = intel {
        off == "0"
    } else {
        let other = host.read(&format!("{CPU}/cpufreq/boost"));
        other.map_err(|_| Skip("the kernel does not control turbo".to_owned()))? == "1"
    };
    Ok(Finding::good(if is_on { "on" } else { "off" }))
}

fn uncore_clock(host: &Host, _: &Target) -> Result<Finding, Skip> {
    let directory = format!("{CPU}/intel_uncore_frequency");
    let packages = host.names(&directory).into_iter().filter(|name| name.starts_with("package"));
    let mut found = Finding::default();
    for package in packages {
        let path = |file| format!("{directory}/{package}/{file}");
        let min = host.number(&path("min_freq_khz"))?;
        let max = host.number(&path("max_freq_khz"))?;
        let now = format!("{} to {} MHz", min / 1000, max / 1000);
        let change = Change::file(path("min_freq_khz"), max.to_string());
        found = found.and(Finding::judged(min == max, now).change(change));
    }
    let none = || Skip("the kernel does not control the uncore clock rate".to_owned());
    (!found.now.is_empty()).then_some(found).ok_or_else(none)
}

fn hyperthreads(host: &Host, target: &Target) -> Result<Finding, Skip> {
    let siblings = target.topology.siblings(trading(target)?);
    let busy = siblings.without(&isolated(host)?);
    Ok(if siblings.is_empty() {
        Finding::good("none on the node's cores")
    } else if busy.is_empty() {
        Finding::good(format!("{siblings}, isolated"))
    } else {
        Finding::wrong(format!("{busy}, available to all processes"))
            .boot(isolating(target))
            .by_hand("alternatively disable all hyperthreads with the kernel parameter nosmt")
    })
}

fn numa(_: &Host, target: &Target) -> Result<Finding, Skip> {
    let cores = trading(target)?;
    if target.topology.nodes.len() == 1 {
        return Ok(Finding::good("one NUMA node"));
    }
    let card = target.nics.iter().find_map(|card| Some((card, card.node?)));
    let (card, node) =
        card.ok_or_else(|| Skip("the NUMA node of the network card is unknown".to_owned()))?;
    let is_far = |cpu: &u32| target.topology.node_of(*cpu) != Some(node);
    let far: Cpus = cores.iter().filter(is_far).collect();
    let now = if far.is_empty() {
        format!("cores and {card} at node {node}")
    } else {
        format!("{card} at node {node}, cores {far} at another node")
    };
    let near = target.topology.proposal(Some(node), target.node.cores_max());
    Ok(Finding::judged(far.is_empty(), now)
        .by_hand(format!("use cores such as {near} in [placement]")))
}
