//! Finds the processes that use a network card or huge pages, which must not be taken from them.
//!
//! Reads `/proc` past [`Host::read`]: a snapshot records no processes.

use std::fs::{self, OpenOptions};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use crate::host::Host;
use crate::nic::PCI;

/// The process that has opened the card's IOMMU group through VFIO. The kernel does not unbind the
/// card until that process ends.
pub(crate) fn of_card(host: &Host, address: &str) -> Option<String> {
    let group = host.link(&format!("{PCI}/{address}/iommu_group"))?;
    let files = [format!("/dev/vfio/{group}"), format!("/dev/vfio/noiommu-{group}")];
    let file = files.into_iter().find(|file| !host.is_snapshot() && host.real(file).exists())?;
    let has_it = |process: &PathBuf| {
        let mut open = fs::read_dir(process.join("fd")).into_iter().flatten().flatten();
        open.any(|entry| fs::read_link(entry.path()).is_ok_and(|path| path == Path::new(&file)))
    };
    if let Some(process) = processes(host).find(has_it) {
        let id = process.file_name().unwrap_or_default().display();
        return Some(format!("{} (process {id})", program(&process)));
    }
    // The files of other users' processes are hidden without CAP_SYS_PTRACE, but a group can be
    // open only once.
    let opened = OpenOptions::new().read(true).write(true).open(host.real(&file));
    let is_busy = opened.is_err_and(|error| error.kind() == ErrorKind::ResourceBusy);
    is_busy.then(|| "another process".to_owned())
}

/// Whether a program of Rialto has mapped huge pages.
pub(crate) fn rialto_has_huge_pages(host: &Host) -> bool {
    processes(host).any(|process| {
        let status = fs::read_to_string(process.join("status")).unwrap_or_default();
        let kib = status.lines().find_map(|line| line.strip_prefix("HugetlbPages:"));
        kib.is_some_and(|kib| kib.trim() != "0 kB") && program(&process).starts_with("rialto")
    })
}

/// The directories of all processes.
fn processes(host: &Host) -> impl Iterator<Item = PathBuf> {
    let entries = fs::read_dir(host.real("/proc")).ok().filter(|_| !host.is_snapshot());
    let entries = entries.into_iter().flatten().flatten();
    let is_id = |name: &[u8]| name.iter().all(u8::is_ascii_digit);
    entries
        .filter(move |entry| is_id(entry.file_name().as_encoded_bytes()))
        .map(|entry| entry.path())
}

/// The name by which a process was started. Its `comm` is `exe` after a node has replaced itself.
fn program(process: &Path) -> String {
    let line = fs::read(process.join("cmdline")).unwrap_or_default();
    let line = String::from_utf8_lossy(&line);
    let path = line.split('\0').next().unwrap_or_default();
    path.rsplit('/').next().unwrap_or_default().escape_debug().to_string()
}
