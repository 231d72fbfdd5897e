//! Finds what the host lacks for PCI cards before EAL starts. EAL reports all of it as "no port",
//! or aborts the process. Whatever cannot be read is no obstacle: EAL then tries.

use std::fs::{self, OpenOptions};
use std::io::ErrorKind;
use std::path::Path;

use crate::dpdk::{DpdkError, Mempool};

/// Drivers that give a card to DPDK, and drivers of the kernel beside which DPDK uses it.
const USABLE: &[&str] =
    &["vfio-pci", "igb_uio", "uio_pci_generic", "mlx4_core", "mlx5_core", "mana"];
/// `CAP_IPC_LOCK`, which lifts the limit of locked memory.
const MAY_LOCK: u64 = 1 << 14;
const APPLY: &str = "run `rialto hw apply --config FILE` as root, or start rialto-hw.service";

/// Checks the host below `root` for `cards`, by PCI address, whose pools have `buffers` in all.
pub(super) fn check(
    root: &Path,
    cards: &[&str],
    eal_args: &[String],
    buffers: u64,
) -> Result<(), DpdkError> {
    let host = Host(root);
    // A lower bound, so that no start is refused that would work.
    let mib = memory_mib(eal_args).max((buffers * u64::from(Mempool::FRAME_BYTES)) >> 20);
    let has_huge_pages = !eal_args.iter().any(|argument| argument == "--no-huge");
    let find = |check: &dyn Fn(&str) -> Option<String>| {
        let refusal =
            |card: &&str| Some(DpdkError::NotMade { why: check(card)?, device: (*card).into() });
        cards.iter().find_map(refusal).map_or(Ok(()), Err)
    };
    find(&|card| host.unbound(card).or_else(|| host.closed(card)))?;
    find(&|_| host.few_pages(mib).filter(|_| has_huge_pages))?;
    find(&|card| host.low_limit(card, mib))
}

/// The memory that EAL allocates at its start.
fn memory_mib(eal_args: &[String]) -> u64 {
    let pair = eal_args.array_windows().rfind(|[option, _]| option == "-m");
    pair.and_then(|[_, mib]| mib.parse().ok()).unwrap_or(0)
}

/// The directory with `sys`, `proc` and `dev`. Each method returns an obstacle with its remedy.
struct Host<'a>(&'a Path);

impl Host<'_> {
    fn unbound(&self, card: &str) -> Option<String> {
        let driver = self.link(card, "driver");
        if driver.as_deref().is_some_and(|driver| USABLE.contains(&driver)) {
            return None;
        }
        let no_iommu_mode = self.read("sys/module/vfio/parameters/enable_unsafe_noiommu_mode");
        if self.link(card, "iommu_group").is_some() || no_iommu_mode.is_some_and(|on| on == "Y") {
            let driver = driver.as_deref().unwrap_or("no driver");
            return Some(format!(
                "the card is bound to {driver}, and DPDK needs vfio-pci: {APPLY}"
            ));
        }
        let has_table = |name| self.0.join("sys/firmware/acpi/tables").join(name).exists();
        let flags = self.field("proc/cpuinfo", "flags").unwrap_or_default();
        let (state, remedy) = if has_table("DMAR") || has_table("IVRS") {
            ("the kernel has not enabled the IOMMU", "the kernel parameters to add")
        } else if flags.split(' ').any(|flag| flag == "hypervisor") {
            ("this virtual machine has no IOMMU", "the alternatives, such as kernel sockets")
        } else {
            ("the firmware has not enabled the IOMMU", "the setting to change")
        };
        Some(format!("{state}, which vfio-pci needs: `rialto hw nic probe {card}` prints {remedy}"))
    }

    /// An IOMMU group can be open only once.
    fn closed(&self, card: &str) -> Option<String> {
        let group = self.link(card, "iommu_group").filter(|_| self.has_vfio(card))?;
        let path = self.0.join("dev/vfio").join(&group);
        match OpenOptions::new().read(true).write(true).open(path).err()?.kind() {
            ErrorKind::ResourceBusy => Some(
                "the card is in use by another process, such as a node that still runs: stop the \
                 process that `rialto hw nic list` names"
                    .to_owned(),
            ),
            ErrorKind::PermissionDenied => Some(format!(
                "this user may not open /dev/vfio/{group}: start the node as rialto.service, or \
                 join the group rialto, to which 60-rialto.rules of udev gives the file"
            )),
            _ => None,
        }
    }

    fn few_pages(&self, mib: u64) -> Option<String> {
        let mut free_kib = 0;
        for size in fs::read_dir(self.0.join("sys/kernel/mm/hugepages")).ok()?.flatten() {
            let name = size.file_name().into_string().ok()?;
            let kib: u64 = name.strip_prefix("hugepages-")?.strip_suffix("kB")?.parse().ok()?;
            for file in ["free_hugepages", "nr_overcommit_hugepages"] {
                let pages = self.read(size.path().join(file)).and_then(|text| text.parse().ok());
                free_kib = kib.saturating_mul(pages.unwrap_or(0)).saturating_add(free_kib);
            }
        }
        let free = free_kib >> 10;
        (free < mib).then(|| {
            format!("DPDK needs at least {mib} MiB of huge pages, and {free} MiB are free: {APPLY}")
        })
    }

    /// VFIO counts all memory that a card can access as locked.
    fn low_limit(&self, card: &str, mib: u64) -> Option<String> {
        let limits = self.field("proc/self/limits", "Max locked memory")?;
        let limit = limits.split(' ').next()?.parse::<u64>().ok()? >> 20;
        let rights = u64::from_str_radix(&self.field("proc/self/status", "CapEff:")?, 16).ok()?;
        (self.has_vfio(card) && limit < mib && rights & MAY_LOCK == 0).then(|| {
            format!(
                "VFIO needs at least {mib} MiB of locked memory, and the limit is {limit} MiB: start \
                 the node as rialto.service, or raise the limit as `rialto hw nic probe {card}` says"
            )
        })
    }

    fn has_vfio(&self, card: &str) -> bool {
        self.link(card, "driver").is_some_and(|driver| driver == "vfio-pci")
    }

    /// The last component of a link in the card's directory.
    fn link(&self, card: &str, name: &str) -> Option<String> {
        let target =
            fs::read_link(self.0.join("sys/bus/pci/devices").join(card).join(name)).ok()?;
        Some(target.file_name()?.to_str()?.to_owned())
    }

    fn read(&self, path: impl AsRef<Path>) -> Option<String> {
        Some(fs::read_to_string(self.0.join(path)).ok()?.trim().to_owned())
    }

    /// The rest of a file's first line that begins with `name`.
    fn field(&self, path: &str, name: &str) -> Option<String> {
        Some(self.read(path)?.lines().find_map(|line| line.strip_prefix(name))?.trim().to_owned())
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    const CARD: &str = "0000:03:00.0";

    #[test]
    fn each_obstacle_has_its_message_until_the_host_is_ready() {
        let root = std::env::temp_dir().join(format!("rialto-obstacles-{}", std::process::id()));
        let write = |path: &str, text: &str| {
            fs::create_dir_all(root.join(path).parent().unwrap()).unwrap();
            fs::write(root.join(path), text).unwrap();
        };
        let link = |name: &str, target: &str| {
            let path = root.join("sys/bus/pci/devices").join(CARD).join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            let _ = fs::remove_file(&path);
            symlink(target, path).unwrap();
        };
        let run = |buffers| check(&root, &[CARD], &["-m".into(), "128".into()], buffers);
        let says = |buffers, cause: &str, command: &str| {
            let said = run(buffers).unwrap_err().to_string();
            assert!(
                said.contains(cause) && said.contains(&format!("`rialto hw {command}")),
                "{said}"
            );
        };
        link("driver", "../ice");
        says(8191, "the firmware has not enabled the IOMMU", "nic probe 0000:03:00.0");
        write("proc/cpuinfo", "flags\t\t: fpu hypervisor avx\n");
        says(8191, "this virtual machine has no IOMMU", "nic probe");
        write("sys/firmware/acpi/tables/DMAR", "");
        says(8191, "the kernel has not enabled the IOMMU", "nic probe");
        link("iommu_group", "../87");
        says(8191, "is bound to ice", "apply");
        link("driver", "../vfio-pci");
        let pages = "sys/kernel/mm/hugepages/hugepages-2048kB/free_hugepages";
        write(pages, "63\n");
        says(8191, "128 MiB of huge pages, and 126 MiB are free", "apply");
        write(pages, "64\n");
        says(1 << 18, "512 MiB of huge pages", "apply");
        write("proc/self/limits", "Max locked memory         8388608   8388608   bytes\n");
        write("proc/self/status", "CapEff:\t0000000000000000\n");
        says(8191, "128 MiB of locked memory, and the limit is 8 MiB", "nic probe");
        write("proc/self/status", "CapEff:\t0000000000004000\n");
        run(8191).unwrap();
        write("proc/self/status", "CapEff:\t0000000000000000\n");
        link("driver", "../mlx5_core");
        run(8191).unwrap();
        fs::remove_dir_all(root).unwrap();
    }
}
