//! Block devices for the hosts. Each is a loop device whose image lies on a backing file system of
//! its own, which `disks.sh` mounts. While that is frozen, the device completes no write.

use std::fs;
use std::io::Read as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use clap::ValueEnum;

use crate::Failure;
use crate::hosts::{Site, output};
use crate::market::SERVICE;

/// The start of every script. Its check keeps a script from freezing any other file system.
const PRELUDE: &str = "host=$0 backing=backing$0 data=host$0/lib/rialto; mountpoint -q $backing";
/// Freezes the backing file system until standard input ends. Every `$1` seconds, unless that is
/// 0, the write that waits gets through.
const STALL: &str = "exec 3>freeze.lock; flock --shared 3
    xfs_io -x -c freeze $backing; echo
    until timeout $1 cat; do xfs_io -x -c thaw -c freeze $backing; done
    fsfreeze --unfreeze $backing";

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum FileSystem {
    Ext4,
    Xfs,
}

/// A command that runs `sh` where the backing file systems are mounted.
pub(crate) fn shell_with_backing(directory: &Path) -> Result<Command, Failure> {
    let check = r#"PATH=$PATH:/usr/sbin:/sbin; [ "$(id -u)" = 0 ] && losetup -f && xfs_io -V"#;
    output(Command::new("sh").args(["-c", check])).map_err(|error| {
        format!(
            "--file-system needs xfsprogs and the right to mount loop devices, which root has \
 (in a container, with --privileged): {error}"
        )
    })?;
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-c", include_str!("disks.sh")]).arg(directory).arg("sh");
    Ok(command)
}

/// A disk hangs or is slow until this is dropped.
#[derive(Debug)]
pub(crate) struct Stall(Child);

impl Drop for Stall {
    fn drop(&mut self) {
        // Waiting closes the script's standard input.
        let _else_the_guard_thaws = self.0.wait();
    }
}

impl Site {
    fn script(&self, host: u32, text: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-ec", &format!("{PRELUDE}\n{text}"), &host.to_string()]);
        command.current_dir(&self.directory).process_group(0);
        command
    }

    fn run_script(&self, host: u32, text: &str) -> Result<(), Failure> {
        let done = output(&mut self.script(host, text));
        done.map(drop).map_err(|error| format!("the disk of host {host}: {error}").into())
    }

    /// Gives a host an empty disk for `/var/lib/rialto`, and a boot id of its own.
    pub(crate) fn format(&self, host: u32, kind: FileSystem) -> Result<(), Failure> {
        let mkfs = if kind == FileSystem::Xfs { "mkfs.xfs" } else { "mkfs.ext4" };
        let text = format!("mkdir -p $data; truncate -s 2G $backing/disk; {mkfs} -q $backing/disk");
        self.run_script(host, &text)?;
        fs::create_dir(self.etc(host))?;
        self.boot(host, kind)
    }

    /// Makes each write to a host's disk take up to this many seconds, or hang with `None`.
    pub(crate) fn stall(&self, host: u32, write_s: Option<u32>) -> Result<Stall, Failure> {
        let mut script = self.script(host, STALL);
        script.arg(write_s.unwrap_or(0).to_string()).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut stall = Stall(script.spawn()?);
        let frozen = stall.0.stdout.as_mut().ok_or("no pipe")?.read_exact(&mut [0]);
        frozen.map_err(|_| format!("cannot stall the disk of host {host}"))?;
        Ok(stall)
    }

    /// Kills all programs of a host whose disk hangs, and saves what has reached the disk.
    pub(crate) fn power_off(&self, host: u32) -> Result<(), Failure> {
        let text = format!(
            "touch host$host/off
            for _ in 1 2; do kill -s KILL $(ip netns pids node$host) || true; done
            ip -n node$host address flush to {SERVICE}/32
            cp --sparse=always $backing/disk cut$host.img"
        );
        self.run_script(host, &text)
    }

    /// Boots a host from the disk that `power_off` has saved.
    pub(crate) fn power_on(&self, host: u32, kind: FileSystem) -> Result<(), Failure> {
        // Removing the mount point also unmounts it in the other hosts' namespaces.
        let text = "umount --lazy $data; rmdir $data; mkdir $data
            rm $backing/disk; cp cut$host.img $backing/disk";
        self.run_script(host, text)?;
        self.boot(host, kind)
    }

    fn boot(&self, host: u32, kind: FileSystem) -> Result<(), Failure> {
        // XFS refuses a copy of a file system that the kernel has not yet released.
        let option = if kind == FileSystem::Xfs { "nouuid" } else { "noinit_itable" };
        let text = format!(
            "mount -o loop,{option} $backing/disk $data
            cat /proc/sys/kernel/random/uuid >host$host/boot_id; rm -f host$host/off"
        );
        self.run_script(host, &text)
    }
}
