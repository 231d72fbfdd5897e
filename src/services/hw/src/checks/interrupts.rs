//! Checks of the work that the kernel runs on the node's cores: interrupts and workqueues.

use super::cores::{isolating, trading};
use super::{Check, Finding, Skip, Weight};
use crate::change::Change;
use crate::cpus::Cpus;
use crate::host::{Host, Unread};
use crate::target::Target;

const IRQ: &str = "/proc/irq";
const WORKQUEUE: &str = "/sys/devices/virtual/workqueue";
/// Lists the interrupts that the kernel does not let move. Older kernels make all these files
/// writable, and refuse the write.
const FIXED: &str = "find /proc/irq -name smp_affinity_list ! -perm -u+w";
/// The names of other disk controllers' interrupts begin with these.
const DISK_CONTROLLERS: [&str; 5] = ["ahci", "ata_piix", "blkif", "hpsa", "vmw_pvscsi"];
/// Configuration of irqbalance on Debian and on Red Hat.
const IRQBALANCE: [&str; 2] = ["/etc/default/irqbalance", "/etc/sysconfig/irqbalance"];

pub(super) const CHECKS: &[Check] = &[
    Check {
        id: "interrupts",
        weight: Weight::Fail,
        reads: "/proc/irq/*/{effective,smp}_affinity_list /proc/irq/default_smp_affinity",
        wants: "none on the node's cores",
        why: "An interrupt occupies a core for 2 to 20 us. Network and disk traffic can cause \
              thousands a second.",
        cost: "Other cores handle the interrupts.",
        judge: interrupts,
    },
    Check {
        id: "disk-queues",
        weight: Weight::Warn,
        reads: "/proc/irq/*/{effective,smp}_affinity_list, and whether they are writable",
        wants: "no interrupt on the node's cores for the disk requests of other cores",
        why: "Each write of the journal ends with an interrupt, thousands of times a second. NVMe, \
              virtio and SAS disks have a queue for each core or group of cores, usually with a \
              managed interrupt that cannot be moved. It fires only for requests of these cores, \
              so it is harmless if they all run the node's agents.",
        cost: "Other cores handle the interrupts. A managed one needs a reboot with \
               isolcpus=managed_irq.",
        judge: disk_queues,
    },
    Check {
        id: "irqbalance",
        weight: Weight::Warn,
        reads: "pidof irqbalance; /etc/default/irqbalance or /etc/sysconfig/irqbalance",
        wants: "not running, or configured to exclude the node's cores",
        why: "irqbalance reassigns interrupts to cores every ten seconds and overrides manual \
              settings.",
        cost: "Without irqbalance the assignment of interrupts is static.",
        judge: irqbalance,
    },
    Check {
        id: "kernel-work",
        weight: Weight::Warn,
        reads: "/sys/devices/virtual/workqueue/{cpumask,writeback/cpumask}",
        wants: "none on the node's cores",
        why: "Kernel workqueues run deferred work, such as writing to disks, on any core of \
              their mask.",
        cost: "Other cores run this work.",
        judge: kernel_work,
    },
];

/// An interrupt that a driver uses.
struct Interrupt {
    number: u32,
    /// The name that the driver gave it.
    name: String,
    /// The processors in its mask, and those of them that get it.
    allowed: Cpus,
    used: Cpus,
    /// Whether the kernel refuses to change its mask; `None` if it does not tell.
    is_fixed: Option<bool>,
}

impl Interrupt {
    fn all(host: &Host) -> Result<Vec<Self>, Skip> {
        let mut numbers: Vec<u32> =
            host.names(IRQ).iter().filter_map(|name| name.parse().ok()).collect();
        numbers.sort_unstable();
        let fixed = host.output(FIXED).ok().filter(|paths| !paths.is_empty());
        let mut all = Vec::new();
        for number in numbers {
            let directory = format!("{IRQ}/{number}");
            // Only interrupts in use have a directory with their name.
            let mut names = host.names(&directory).into_iter();
            let Some(name) = names.find(|name| !KNOWN_FILES.contains(&name.as_str())) else {
                continue;
            };
            // An interrupt usually goes to one of the processors in its mask. Old kernels do not
            // tell which.
            let mask = format!("{directory}/smp_affinity_list");
            let allowed = host.read(&mask)?;
            let allowed: Cpus = allowed.parse().unwrap_or_default();
            let used = host.read(&format!("{directory}/effective_affinity_list"));
            let used =
                used.ok().and_then(|list| list.parse().ok()).filter(|cpus: &Cpus| !cpus.is_empty());
            // After a change of the mask, the old processor is listed until the next interrupt.
            let used = used.map_or_else(|| allowed.clone(), |used| used.common(&allowed));
            let is_fixed = fixed.as_ref().map(|paths| paths.lines().any(|path| path == mask));
            all.push(Self { number, name, allowed, used, is_fixed });
        }
        let none = || Skip(format!("{IRQ} lists no interrupt in use"));
        (!all.is_empty()).then_some(all).ok_or_else(none)
    }

    /// Whether a disk sends it when it has done a request.
    fn is_of_disk(&self, target: &Target) -> bool {
        self.is_disk_queue(target) || DISK_CONTROLLERS.iter().any(|it| self.name.starts_with(it))
    }

    /// Whether it is a disk's interrupt that cannot be moved. Unless the kernel tells, those of
    /// queues count as managed.
    fn is_managed(&self, target: &Target) -> bool {
        self.is_of_disk(target) && self.is_fixed.unwrap_or_else(|| self.is_disk_queue(target))
    }

    /// Whether it belongs to a disk's queue for a core or a group of cores.
    fn is_disk_queue(&self, target: &Target) -> bool {
        let kind: String = self.name.chars().filter(|c| !c.is_ascii_digit()).collect();
        match kind.as_str() {
            // Queue 0 is for administration.
            "nvmeq" => !self.name.ends_with("q0"),
            "virtio-req." | "virtio-request" | "virtio-requests." => true,
            // The first vectors of these controllers are ordinary ones, for a whole NUMA node.
            "megasas-msix" | "mptsas-msix" | "mpimr-msix" => {
                !target.topology.nodes.values().any(|node| self.allowed.contains_all(node))
            }
            _ => false,
        }
    }

    fn is_on(&self, cpus: &Cpus) -> bool {
        !self.used.common(cpus).is_empty()
    }

    fn finding(&self) -> Finding {
        Finding::wrong(format!("{} ({}) on {}", self.number, self.name, self.used))
    }

    /// The finding, with the change that moves it off the node's cores.
    fn moved(&self, target: &Target) -> Finding {
        let path = format!("{IRQ}/{}/smp_affinity_list", self.number);
        self.finding().change(Change::file(path, elsewhere(target, &self.allowed).to_string()))
    }
}

fn disk_queues(host: &Host, target: &Target) -> Result<Finding, Skip> {
    trading(target)?;
    // The journal's thread waits for these interrupts, so they may have its core.
    let journal = target.of_journal();
    let of_agents = target.spared().without(&journal);
    let mut of_disks = Interrupt::all(host)?;
    of_disks.retain(|interrupt| interrupt.is_of_disk(target));
    let remedy = |interrupt: &Interrupt| {
        let submitters = interrupt.allowed.without(&of_agents);
        if !interrupt.is_managed(target) {
            Some(interrupt.moved(target))
        } else if submitters.is_empty() {
            None
        } else if journal.contains_all(&submitters) {
            // `isolcpus` has no effect on a queue whose processors are all isolated.
            let outside = &interrupt.allowed;
            Some(
                interrupt
                    .finding()
                    .by_hand(format!("set placement.journal_core outside {outside}")),
            )
        } else {
            Some(interrupt.finding().boot(isolating(target)))
        }
    };
    let harmful = of_disks.iter().filter(|interrupt| interrupt.is_on(&of_agents));
    let mut found = harmful.filter_map(remedy).fold(Finding::default(), Finding::and);
    found.boot.dedup();
    Ok(if found.is_wrong { found } else { Finding::good(format!("none of {}", of_disks.len())) })
}

fn interrupts(host: &Host, target: &Target) -> Result<Finding, Skip> {
    trading(target)?;
    let spared = target.spared();
    let mut movable = Interrupt::all(host)?;
    movable.retain(|interrupt| !interrupt.is_managed(target));
    let count = movable.len();
    let mut found = Finding::default();
    for interrupt in movable.iter().filter(|interrupt| interrupt.is_on(&spared)) {
        found = found.and(interrupt.moved(target));
    }
    let path = format!("{IRQ}/default_smp_affinity");
    let mask = host.read(&path)?;
    let new = Cpus::from_mask(&mask).unwrap_or_default();
    if !new.common(&spared).is_empty() {
        let change = Change::file(path, new.without(&spared).to_mask(&mask));
        found = found.and(Finding::wrong(format!("default {new}")).change(change));
    }
    Ok(if found.is_wrong { found } else { Finding::good(format!("none of {count}")) }
        .wanted(format!("none on {spared}")))
}

/// Processors for an interrupt that has to leave the node's cores: others in its mask, else others
/// on the same NUMA node, else any other.
fn elsewhere(target: &Target, allowed: &Cpus) -> Cpus {
    let others = target.others();
    let node = allowed.first().and_then(|cpu| target.topology.node_of(cpu));
    let near = node.and_then(|node| target.topology.nodes.get(&node));
    let choices = [allowed.common(&others), near.map_or_default(|near| near.common(&others))];
    choices.into_iter().find(|choice| !choice.is_empty()).unwrap_or(others)
}

/// Files in the directory of every interrupt.
const KNOWN_FILES: &[&str] = &[
    "affinity_hint",
    "effective_affinity",
    "effective_affinity_list",
    "node",
    "smp_affinity",
    "smp_affinity_list",
    "spurious",
];

/// Whether a path is one of these files.
pub(crate) fn is_in_every_interrupt(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or_default();
    path.starts_with("/proc/irq/") && KNOWN_FILES.contains(&name)
}

fn irqbalance(host: &Host, target: &Target) -> Result<Finding, Skip> {
    trading(target)?;
    let spared = target.spared();
    if host.output("pidof irqbalance")?.is_empty() {
        return Ok(Finding::good("not running"));
    }
    let settings = IRQBALANCE.iter().find_map(|path| Some((*path, host.read(path).ok()?)));
    let (path, settings) = settings.unwrap_or((IRQBALANCE[0], String::new()));
    let value = |name: &str| {
        let lines = settings.lines().filter_map(|line| line.trim().strip_prefix(name));
        let value = lines.filter_map(|rest| rest.strip_prefix('=')).next_back()?;
        let value = value.trim_matches(['"', '\'']);
        (!value.is_empty()).then(|| value.to_owned())
    };
    // IRQBALANCE_BANNED_CPUS takes precedence.
    let banned = match (value("IRQBALANCE_BANNED_CPUS"), value("IRQBALANCE_BANNED_CPULIST")) {
        (Some(mask), _) => Cpus::from_mask(&mask).unwrap_or_default(),
        (None, Some(list)) => list.parse().unwrap_or_default(),
        // By default irqbalance excludes isolated and tickless processors.
        (None, None) => {
            let boot = ["isolated", "nohz_full"];
            let lists = boot.map(|file| host.read(&format!("/sys/devices/system/cpu/{file}")));
            let lists = lists.into_iter().flatten().filter_map(|list| list.parse::<Cpus>().ok());
            lists.fold(Cpus::default(), |all, list| all.and(&list))
        }
    };
    let now = if banned.is_empty() {
        "running on all cores".to_owned()
    } else {
        format!("running, excludes {banned}")
    };
    Ok(Finding::judged(banned.contains_all(&spared), now)
        .by_hand("systemctl disable --now irqbalance")
        .by_hand(format!(
            "or set IRQBALANCE_BANNED_CPULIST={spared} in {path} and restart irqbalance"
        )))
}

fn kernel_work(host: &Host, target: &Target) -> Result<Finding, Skip> {
    trading(target)?;
    let spared = target.spared();
    let mut found = Finding::default();
    for (what, file) in [("workqueues", "cpumask"), ("writeback", "writeback/cpumask")] {
        let path = format!("{WORKQUEUE}/{file}");
        let mask = match host.read(&path) {
            Ok(mask) => mask,
            Err(Unread::Missing(_)) if !found.now.is_empty() => continue,
            Err(error) => return Err(error.into()),
        };
        let cpus = Cpus::from_mask(&mask).unwrap_or_default();
        let change = Change::file(path, target.others().to_mask(&mask));
        let is_good = cpus.common(&spared).is_empty();
        found = found.and(Finding::judged(is_good, format!("{what} on {cpus}")).change(change));
    }
    Ok(found.wanted(format!("none on {spared}")))
}
