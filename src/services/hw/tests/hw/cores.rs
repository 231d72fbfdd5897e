//! The tables of `hwconfig/cores` and the kernel parameters of `hwconfig/grub.d` are what
//! `rialto hw topo` and `plan` print for hosts of these sizes. `RIALTO_GOLDEN=write cargo test -p
//! rialto-hw` writes the files; review the difference.

use std::fmt::Write as _;
use std::fs;
use std::ops::Range;
use std::path::Path;
use std::process::Command;

/// A host without hyperthreads, whose sockets have `cores` each and a cache for all of them.
struct Size {
    name: &'static str,
    says: &'static str,
    sockets: u32,
    cores: u32,
    /// Gateways of the node.
    shards: u32,
}

const SIZES: &[Size] = &[
    Size { name: "1-core", says: "one core", sockets: 1, cores: 1, shards: 1 },
    Size { name: "2-cores", says: "2 cores", sockets: 1, cores: 2, shards: 1 },
    Size { name: "8-cores", says: "8 cores", sockets: 1, cores: 8, shards: 1 },
    Size { name: "16-cores", says: "16 cores", sockets: 1, cores: 16, shards: 4 },
    Size {
        name: "two-sockets",
        says: "two sockets with 16 cores each, and the network card at the second",
        sockets: 2,
        cores: 16,
        shards: 4,
    },
];

impl Size {
    /// The snapshot of such a host, with what determines cores and kernel parameters.
    fn snapshot(&self) -> String {
        let list = |cpus: Range<u32>| format!("{}-{}", cpus.start, cpus.end - 1);
        let all = self.sockets * self.cores;
        let mut text = format!(
            "=== /proc/cmdline\nquiet\n=== /sys/devices/system/cpu/online\n{}\n\
             === /sys/devices/system/cpu/isolated\n\n=== /sys/devices/system/cpu/nohz_full\n\n",
            list(0..all)
        );
        for socket in 0..self.sockets {
            let cpus = socket * self.cores..(socket + 1) * self.cores;
            let _ = writeln!(
                text,
                "=== /sys/devices/system/node/node{socket}/cpulist\n{}",
                list(cpus.clone())
            );
            for cpu in cpus.clone() {
                let place = format!("/sys/devices/system/cpu/cpu{cpu}");
                let cache = list(cpus.clone());
                let _ = writeln!(
                    text,
                    "=== {place}/topology/thread_siblings_list\n{cpu}\n\
                     === {place}/cache/index3/shared_cpu_list\n{cache}"
                );
            }
        }
        let card = "/sys/bus/pci/devices/0000:03:00.0";
        let node = self.sockets - 1;
        text + &format!("=== {card}/class\n0x020000\n=== {card}/numa_node\n{node}\n")
    }

    fn run(&self, arguments: &[&str]) -> String {
        let directory = Path::new(env!("CARGO_TARGET_TMPDIR"));
        let root = directory.join(format!("{}.txt", self.name));
        let config = root.with_extension("toml");
        fs::write(&root, self.snapshot()).unwrap();
        let node = format!("order_entry = {{ backend = \"kernel\", shards = {} }}\n", self.shards);
        fs::write(&config, node).unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_rialto-hw"));
        command.arg("--root").arg(root).args(arguments);
        command.args(["--nic", "0000:03:00.0", "--config"]).arg(config);
        let output = command.output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    /// The table for a node's file.
    fn placement(&self) -> String {
        let Self { says, shards, .. } = self;
        let printed = self.run(&["topo", "--format", "toml"]);
        let needs = if *shards == 1 {
            String::new()
        } else {
            format!("\n# Needs order_entry.shards = {shards}.")
        };
        let table = printed.strip_prefix("# node.toml\n").unwrap_or(&printed);
        format!("# Threads of a node on a host with {says}.{needs}\n{table}")
    }
}

fn same(path: &Path, text: &str) {
    if std::env::var("RIALTO_GOLDEN").is_ok_and(|value| value == "write") {
        fs::write(path, text).unwrap();
    }
    let is = fs::read_to_string(path).unwrap_or_default();
    assert_eq!(is, text, "{}", path.display());
}

#[test]
fn files_of_hwconfig_are_what_the_program_prints() {
    let hwconfig = crate::repository("hwconfig");
    for size in SIZES {
        same(&hwconfig.join(format!("cores/{}.toml", size.name)), &size.placement());
        // The only core of a host cannot be isolated.
        if size.cores > 1 {
            let only = "isolated-cores,tickless-cores";
            let parameters = size.run(&["plan", "--format", "grub", "--only", only]);
            same(&hwconfig.join(format!("grub.d/{}.cfg", size.name)), &parameters);
        }
    }
}
