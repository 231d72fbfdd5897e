//! Block devices for the hosts. Each is a loop device on a file that a process of the checker
//! serves through FUSE, so that it has a volatile write cache, and can hang or be slow.

mod drive;
mod server;

use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;
use std::{env, fs};

use clap::ValueEnum;

use self::server::Order;
pub(crate) use self::server::{Behaviour, serve};
use crate::Failure;
use crate::hosts::{HostFiles, output};
use crate::market::SERVICE;

const DISK_BYTES: u64 = 2 << 30;
/// The start of every script.
const PRELUDE: &str = "host=$0 image=disk$0.img data=host$0/lib/rialto";

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum FileSystem {
    Ext4,
    Xfs,
}

impl FileSystem {
    const fn name(self) -> &'static str {
        match self {
            Self::Ext4 => "ext4",
            Self::Xfs => "xfs",
        }
    }
}

/// A command that runs `sh` where the hosts' disks are served.
pub(crate) fn shell_with_devices(directory: &Path) -> Result<Command, Failure> {
    let check = r#"PATH=$PATH:/usr/sbin:/sbin
        [ "$(id -u)" = 0 ] && losetup -f && ls /dev/fuse && mkfs.xfs -V"#;
    output(Command::new("sh").args(["-c", check])).map_err(|error| {
        format!(
            "--file-system needs xfsprogs, /dev/fuse and the right to mount loop devices, which \
             root has (in a container, with --privileged): {error}"
        )
    })?;
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-c", include_str!("serve.sh")]);
    command.arg(directory).arg(env::current_exe()?).arg("sh");
    Ok(command)
}

/// A disk misbehaves until this is dropped.
#[derive(Debug)]
pub(crate) struct Misbehaviour {
    site: HostFiles,
    host: u32,
}

impl Drop for Misbehaviour {
    fn drop(&mut self) {
        let order = Order::Behave(Behaviour::Works);
        let _else_the_server_has_ended = server::send(&self.site.directory, self.host, &order);
    }
}

impl HostFiles {
    fn run_script(&self, host: u32, text: &str) -> Result<(), Failure> {
        let mut command = Command::new("sh");
        command.args(["-ec", &format!("{PRELUDE}\n{text}"), &host.to_string()]);
        let done = output(command.current_dir(&self.directory).process_group(0));
        done.map(drop).map_err(|error| format!("the disk of host {host}: {error}").into())
    }

    /// Gives a host an empty disk for `/var/lib/rialto`, and a boot id of its own.
    pub(crate) fn format(&self, host: u32, kind: FileSystem) -> Result<(), Failure> {
        let name = kind.name();
        let text =
            format!("mkdir -p $data; truncate -s {DISK_BYTES} $image; mkfs.{name} -q $image");
        self.run_script(host, &text)?;
        fs::create_dir(self.etc(host))?;
        self.boot(host, kind)
    }

    pub(crate) fn misbehave(&self, host: u32, how: Behaviour) -> Result<Misbehaviour, Failure> {
        server::send(&self.directory, host, &Order::Behave(how))?;
        Ok(Misbehaviour { site: self.clone(), host })
    }

    /// Kills all programs of a host whose disk hangs, and saves what the disk keeps: all that was
    /// flushed, and each other sector with a probability of `percent`.
    pub(crate) fn power_off(&self, host: u32, percent: usize, seed: u64) -> Result<(), Failure> {
        let copy = format!("cut{host}.img");
        let text = format!(
            "touch host$host/off
            for _ in 1 2; do kill -s KILL $(ip netns pids node$host) || true; done
            ip -n node$host address flush to {SERVICE}/32
            cp --sparse=always $image {copy}"
        );
        self.run_script(host, &text)?;
        let order = Order::Spill { copy: copy.into(), percent, seed };
        let sectors = server::send(&self.directory, host, &order)?;
        eprintln!("    host {host} keeps {percent} % of {sectors} cached sectors");
        Ok(())
    }

    /// Boots a host from the disk that `power_off` has saved.
    pub(crate) fn power_on(&self, host: u32, kind: FileSystem) -> Result<(), Failure> {
        // Removing the mount point also unmounts it in the other hosts' namespaces. The former
        // file system goes on writing to the removed image.
        let text = "umount --lazy $data; rmdir $data; mkdir $data
            rm $image; cp cut$host.img $image";
        self.run_script(host, text)?;
        self.boot(host, kind)
    }

    fn boot(&self, host: u32, kind: FileSystem) -> Result<(), Failure> {
        // XFS refuses a copy of a file system that the kernel has not yet released.
        let option = if kind == FileSystem::Xfs { "nouuid" } else { "noinit_itable" };
        // With a known name, `mount` would reuse the loop device of the former boot.
        let text = format!(
            "boot=$(cat /proc/sys/kernel/random/uuid)
            mount -t {} -o loop,{option} device$host/$boot $data
            echo $boot >host$host/boot_id; rm -f host$host/off",
            kind.name()
        );
        self.run_script(host, &text)
    }
}
