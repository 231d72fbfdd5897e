//! `rialto hw snapshot`: gives the same results as the host, and does not identify it.

use std::fs;
use std::process::Command;

use super::Copy;

/// Identifying data in the files of the host.
const SECRETS: &[&str] = &[
    "0050b6aabb",
    "6f0c1b7e",
    "S3CR3T",
    "acme",
    "00000000deadbeef",
    // 10.20.30.0 as the kernel writes it.
    "001E140A",
];

#[test]
fn a_snapshot_gives_the_same_results_without_identifying_data() {
    let host = Copy::changed("snapshot", |text| text.replace("ens3f1", "enx0050b6aabb01"));
    host.write(
        "/proc/cmdline",
        "root=UUID=6f0c1b7e-11 nfsroot=acme:/ password=S3CR3T isolcpus=4-5 quiet",
    );
    host.write("/proc/mounts", "acme:/home /home nfs rw 0 0\nacme-shm /dev/shm tmpfs rw 0 0");
    host.write(
        "/proc/swaps",
        "Filename Type Size Used Priority\n/dev/mapper/acme-swap partition 9 0 -2",
    );
    let cpus = host.read("/proc/cpuinfo");
    host.write("/proc/cpuinfo", &format!("{cpus}\n\nSerial\t\t: 00000000deadbeef"));
    host.write(
        "/proc/net/route",
        "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\n\
         eno1\t00000000\t011E140A\t0003\t0\t0\t0\t00000000\n\
         eno1\t001E140A\t00000000\t0001\t0\t0\t0\t00FFFFFF\n\
         ens3f0\t0000090A\t00000000\t0001\t0\t0\t0\t0000FFFF",
    );
    host.write("/proc/net/tcp", "sl\n 0: 011E140A:0016 0500090A:A001 01");
    let all = host.files();
    let all = all.values().map(|content| String::from_utf8_lossy(content)).collect::<String>();
    let hw = |root: &std::path::Path, command: &str| {
        let mut hw = Command::new(env!("CARGO_BIN_EXE_rialto-hw"));
        let output = hw.arg("--root").arg(root).args(command.split(' ')).output().unwrap();
        assert!(output.stderr.is_empty(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    };
    let snapshot = hw(&host.root, "snapshot");
    for secret in SECRETS {
        assert!(
            all.contains(secret) || *secret == "0050b6aabb",
            "the host does not contain {secret}"
        );
        assert!(!snapshot.contains(secret), "{secret}\n{snapshot}");
    }
    let path = host.root.join("snapshot.txt");
    fs::write(&path, &snapshot).unwrap();
    for command in ["check", "check --nic ens3f0", "topo", "nic list", "plan"] {
        let itself = hw(&host.root, command).replace("enx0050b6aabb01", "enx000000000001");
        let copy = hw(&path, command);
        let differ = copy.lines().zip(itself.lines()).find(|(copy, itself)| copy != itself);
        assert!(copy == itself, "{command}: {differ:?}");
    }
    assert!(
        hw(&path, "nic list").contains("ens3f0 (0000:ca:00.0): ice, NUMA node 1, carries an SSH")
    );
}
