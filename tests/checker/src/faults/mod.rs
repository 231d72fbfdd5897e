//! The faults. Each waits until it has had its effect, so that none passes by doing nothing, and
//! then until the venue is whole again.

mod decay;
mod disks;
mod hosts;
mod market;
mod night;
mod rights;
mod slow;
mod venue;

use clap::ValueEnum;

pub(crate) use self::rights::Revoked;
use crate::Failure;
use crate::hosts::{Network, Storage};
use crate::records::Loss;
use crate::run::Run;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Fault {
    /// The leader's host is destroyed with its disk, and an empty one joins in its place.
    DestroyLeader,
    /// The same for a follower.
    DestroyFollower,
    /// All programs of the leader are killed and started again.
    KillLeader,
    /// All programs of a follower are killed and started again.
    KillFollower,
    /// The leader's node is paused until another leads.
    PauseLeader,
    /// The leader is killed, and its successor as soon as it is elected.
    DoubleFailover,
    /// Both followers are paused for ten seconds.
    LoseQuorum,
    /// A follower's node is paused until its API server says so.
    PauseFollower,
    /// A companion, mostly the leader's, is killed.
    KillCompanion,
    /// A companion, mostly the leader's, is paused for some seconds.
    PauseCompanion,
    /// The leader loses its link to the other hosts.
    CutHosts,
    /// The leader loses its link to the brokers.
    CutBrokers,
    /// The leader's switch port to the brokers keeps its link, and passes nothing.
    DeadPort,
    /// The leader loses both links.
    UnplugLeader,
    /// The disk of the leader's logs fills up. Needs --file-system or --durability memory.
    FillDisk,
    /// A journal of the FIX gateway is damaged.
    DamageJournal,
    /// A follower is stopped until the others have retired the frames that it lacks.
    Image,
    /// An operator moves the lead to another host.
    HandOver,
    /// An API key is revoked.
    RevokeKey,
    /// The secret of a port is replaced.
    RevokeSecret,
    /// An account is suspended while the market file is applied and the lead moves.
    Suspend,
    /// Two firms are stopped while programs of theirs flood OUCH and FIX, and are started again.
    StopFirm,
    /// A deposit is made, and earlier ones are repeated.
    RepeatTransfer,
    /// The cluster key is replaced.
    RotateKey,
    /// All hosts are lost some time after a backup, and the venue is restored from it.
    Restore,
    /// All hosts restart, the leader with a clock that is 400 days ahead. Needs a C compiler.
    WrongClock,
    /// All hosts restart as after a power cut. With --durability memory an operator recovers the
    /// quorum.
    PowerCut,
    /// The cluster shrinks to one voter, grows to five, and returns to three.
    Resize,
    /// A backup is tried beside the venue, and its restore is refused.
    Drill,
    /// The share and the market are halted across a failover, and reopen by an auction.
    Halt,
    /// All hosts are down for so long that trading resumes by an auction.
    Outage,
    /// A split and a dividend are announced, and carried out under another leader.
    CorporateActions,
    /// Stop orders and orders that are good till canceled lose their leader in the night.
    Night,
    /// The leader's FIX gateway gets a hundredth of a core, behind a burst of orders.
    SlowFix,
    /// The leader's API server gets a hundredth of a core, behind a burst of orders.
    SlowApi,
    /// The leader's reporter gets a hundredth of a core, behind a burst of orders.
    SlowReporter,
    /// The clock of a running host steps a minute forward, and is corrected. Needs a C compiler.
    ClockForward,
    /// The clock of a running host steps a minute back, and is corrected. Needs a C compiler.
    ClockBack,
    /// A follower receives only 64 kbit/s from the other hosts.
    SlowLine,
    /// A bit flips in a log or in the archive of a host.
    FlipBit,
    /// A block of a log or of the archive of a host becomes zeroes.
    ZeroBlock,
    /// A follower is put back to an earlier image of its disk.
    OldImage,
    /// A host loses its power, and all that was not synced. From here on: only with --file-system.
    BlackoutOne,
    /// All hosts lose their power, and all that was not synced.
    BlackoutAll,
    /// The leader's disk hangs until clients trade on another host.
    HangLeaderDisk,
    /// A follower's disk hangs, and clients must trade meanwhile.
    HangFollowerDisk,
    /// A disk takes a second for each write, and clients must trade meanwhile.
    SlowOneDisk,
    /// All disks take a second for each write, and the lead must not circle.
    SlowAllDisks,
}

impl Fault {
    /// Whether the fault applies to hosts whose logs are there.
    pub(crate) fn applies(self, storage: Storage) -> bool {
        let has_disks = storage == Storage::Device;
        match self {
            // The run's directory is on a file system that others use too.
            Self::FillDisk => storage != Storage::Directory,
            Self::KillLeader | Self::KillFollower | Self::KillCompanion | Self::HandOver => true,
            Self::BlackoutOne
            | Self::BlackoutAll
            | Self::HangLeaderDisk
            | Self::HangFollowerDisk
            | Self::SlowOneDisk
            | Self::SlowAllDisks => has_disks,
            _ => !has_disks,
        }
    }

    /// Whether the fault strikes the brokers' network, which otherwise is that of the hosts.
    pub(crate) const fn needs_service_address(self) -> bool {
        matches!(self, Self::CutBrokers | Self::DeadPort)
    }

    pub(crate) fn name(self) -> String {
        self.to_possible_value().map_or_default(|value| value.get_name().to_owned())
    }
}

impl Run {
    pub(crate) fn cause(&mut self, fault: Fault) -> Result<(), Failure> {
        if matches!(
            fault,
            Fault::DestroyLeader
                | Fault::DestroyFollower
                | Fault::Image
                | Fault::Resize
                | Fault::OldImage
        ) {
            self.await_copies()?;
        }
        self.expect_alert(fault)?;
        match fault {
            Fault::DestroyLeader => self.destroy(true),
            Fault::DestroyFollower => self.destroy(false),
            Fault::KillLeader => self.kill_leader(),
            Fault::KillFollower => self.kill_follower(),
            Fault::PauseLeader => self.pause_leader(),
            Fault::DoubleFailover => self.fail_over_twice(),
            Fault::LoseQuorum => self.lose_quorum(),
            Fault::PauseFollower => self.pause_follower(),
            Fault::KillCompanion => self.kill_companion(),
            Fault::PauseCompanion => self.pause_companion(),
            Fault::CutHosts => self.cut(&[Network::Hosts], "cut off from the hosts"),
            Fault::CutBrokers => self.cut(&[Network::Brokers], Loss::OF_LINK),
            Fault::UnplugLeader => self.cut(&[Network::Hosts, Network::Brokers], "unplugged"),
            Fault::DeadPort => self.kill_switch_port(),
            Fault::FillDisk => self.fill_disk(),
            Fault::DamageJournal => self.damage_journal(),
            Fault::Image => self.force_image(),
            Fault::HandOver => self.hand_over(),
            Fault::RevokeKey => self.revoke_key(),
            Fault::RevokeSecret => self.revoke_secret(),
            Fault::Suspend => self.suspend(),
            Fault::StopFirm => self.stop_firms(),
            Fault::RepeatTransfer => self.repeat_transfer(),
            Fault::RotateKey => self.rotate_key(),
            Fault::Restore => self.restore(),
            Fault::WrongClock => self.restart_with_wrong_clock(),
            Fault::PowerCut => self.cut_power(),
            Fault::Resize => self.resize(),
            Fault::Drill => self.drill(),
            Fault::Halt => self.halt(),
            Fault::Outage => self.outage(),
            Fault::CorporateActions => self.take_actions(),
            Fault::Night => self.park(),
            Fault::SlowFix => self.starve("fix"),
            Fault::SlowApi => self.starve("api"),
            Fault::SlowReporter => self.starve("reporter"),
            Fault::ClockForward => self.step_clock(60),
            Fault::ClockBack => self.step_clock(-60),
            Fault::SlowLine => self.slow_line(),
            Fault::FlipBit => self.decay(false),
            Fault::ZeroBlock => self.decay(true),
            Fault::OldImage => self.restore_old_image(),
            Fault::BlackoutOne => self.black_out_one(),
            Fault::BlackoutAll => self.black_out_all(),
            Fault::HangLeaderDisk => self.hang_disk(true),
            Fault::HangFollowerDisk => self.hang_disk(false),
            Fault::SlowOneDisk => self.slow_one_disk(),
            Fault::SlowAllDisks => self.slow_all_disks(),
        }?;
        self.venue.await_whole()?;
        self.await_trading()?;
        self.try_revoked();
        Ok(())
    }
}
