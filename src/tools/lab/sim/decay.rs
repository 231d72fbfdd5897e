//! Damage to the disks of hosts. A repair takes only time here; the checker tests the real one.

use rialto_consensus::FrameLog as _;
use rialto_protocol::types::Nanos;

use super::host::{Host, Loss, SimNode};
use super::world::{Event, World};

impl World {
    /// Repairs all hosts, and then flips a bit or zeroes a block on one, often the leader.
    pub(super) fn decay(&mut self) {
        let hosts: Vec<_> = self.numbers().collect();
        let any = self.rng.pick(&hosts);
        let victim = self.rng.pick(&[any, self.leader().unwrap_or(any)]);
        for host in &mut self.hosts {
            let applied = host.machine.applied;
            let is_victim = host.id.host == victim && !self.calm;
            let images = host.images.clone();
            images.note_damage(None);
            let Some(log) = host.node_mut().map(SimNode::log_mut) else { continue };
            let first = self.rng.between(log.base().0.min(applied), applied);
            let count = if is_victim { self.rng.pick(&[1, 1, 30]) } else { 0 };
            log.damaged = (first..applied.min(first + count), count > 1 || self.rng.permille(500));
            images.note_damage((!log.damaged.0.is_empty()).then_some(log.damaged.0.end));
        }
        let is_running = self.host(any).process.is_some();
        if !self.calm && self.rng.permille(100) && is_running && self.may_lose(any) {
            self.crash(any);
            let behind = self.rng.below(50);
            self.damage_end(any, behind);
        }
        let next = self.rng.millis(100, 1_500);
        self.schedule(next, Event::Decay);
    }

    /// Blanks the log of a stopped host from before its durable position to its end, and repairs
    /// it up to that position. The control file was `behind` the log by this many frames.
    pub(super) fn damage_end(&mut self, host: u32, behind: u64) {
        let Host { disk, loss, images, .. } = self.host_mut(host);
        let (log, _) = disk.as_mut().expect("it was stopped");
        let durable = log.committed().min(log.synced()).saturating_sub(behind);
        // The log is synced before each image.
        log.lose_after(durable.max(images.newest_index()));
        *loss = Loss::End.max(*loss);
    }

    /// Puts a follower back to an earlier image of its disk, while the leader and its quorum stay
    /// up. It may have had further incarnations since. Returns whether there was such a follower.
    pub(super) fn restore_old_image(&mut self) -> bool {
        let leader = self.leader();
        let voters = &self.operator.voters;
        let follower = voters.iter().find(|it| Some(**it) != leader && voters.len() > 2);
        let Some(&host) = follower else { return false };
        let (log, file) = self.host(host).files();
        let mut disk = (log.clone(), file.clone());
        let images = self.host(host).images.copy();
        for _ in 0..self.rng.below(3) {
            self.stop(host);
            self.host_mut(host).loss = Loss::Log;
            self.start(host);
            self.run_until(self.now.after(Nanos::SECOND));
        }
        self.run_until(self.now.after(Nanos::from_millis(500)));
        self.stop(host);
        disk.0.lose_power(&mut self.rng);
        let target = self.host_mut(host);
        (target.disk, target.images, target.loss) = (Some(disk), images, Loss::Cache);
        self.has_old_image = true;
        self.start(host);
        true
    }
}
