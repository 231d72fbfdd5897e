//! Publishes the age of the newest snapshot and of the archive, and when certificates expire, and
//! watches a venue's companions. A thread of its own does it, so that a slow file system delays no
//! hand-over.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use std::{fs, io};

use rialto_config::Config;
use rialto_event_store::manifest::MANIFEST;
use rialto_event_store::{Reader, Snapshots};
use rialto_protocol::types::{LINE_BYTES, Position};
use rialto_runtime::agent::real_time;
use rialto_runtime::counters::{CounterBlock, CounterFile};
use rialto_text::pem;
use x509_cert::Certificate;
use x509_cert::der::Decode as _;

use super::Health;
use super::gateways::Gateways;
use super::services::Companions;
use crate::NodeError;
use crate::monitoring::graces::FixPorts;
use crate::ticker::Ticker;

const ROUND: Duration = Duration::from_secs(1);
/// Snapshots, archive and certificates are read in one of this many rounds.
const FILES_EVERY: u64 = 5;

/// The counters of upkeep. Each exists only if the node is configured for its subject.
#[derive(Debug)]
pub(crate) struct UpkeepCounters {
    snapshots: Option<(Snapshots, u64, CounterBlock)>,
    archive: Option<(PathBuf, CounterBlock)>,
    /// With the files that API server and FIX gateway would read if they were restarted.
    certificates: Option<(Vec<PathBuf>, CounterBlock)>,
    pub(crate) companions: Companions,
    gateways: Option<Gateways>,
    renewed: RenewedCertificate,
}

/// When the first of the certificates expires that were read at the start or by the last reload; 0
/// without one. A renewed file counts only once it is served.
#[derive(Clone, Debug, Default)]
pub(crate) struct RenewedCertificate(Arc<AtomicU64>);

impl RenewedCertificate {
    pub(crate) fn update(&self, config: &Config) {
        let entry = config.service().and_then(|service| service.order_entry.tls.as_ref());
        let servers = config.venue().into_iter().flat_map(|v| v.api.tls.iter().chain(&v.fix.tls));
        let files = servers.map(|tls| &tls.certificate).chain(entry.map(|tls| &tls.certificate));
        if let Some(ends) = files.filter_map(|path| expiry(path).ok()).min() {
            self.0.store(ends, Ordering::Relaxed);
        }
    }

    fn expiry(&self) -> Option<u64> {
        Some(self.0.load(Ordering::Relaxed)).filter(|ends| *ends != 0)
    }
}

impl UpkeepCounters {
    pub(crate) const SNAPSHOTS: &[&str] = &["snapshot_age_s", "snapshots_missed"];
    pub(crate) const ARCHIVE: &[&str] = &["archive_age_s"];
    pub(crate) const CERTIFICATES: &[&str] = &["certificate_expires_s"];

    pub(crate) fn new(
        config: &Config,
        health: &Health,
        renewed: RenewedCertificate,
        fix_ports: FixPorts,
        counters: &mut CounterFile,
    ) -> Self {
        let venue = config.venue();
        let companions = venue
            .map_or_default(|venue| Companions::new(venue, config.cluster().is_some(), counters));
        for (_, hangs) in companions.hanging() {
            health.watch(hangs);
        }
        let gateways = Gateways::new(config, fix_ports, counters);
        let mut block = |names| counters.block("health", names);
        let every = config.snapshots().every_commands;
        let snapshots = Snapshots::new(&config.snapshots().directory);
        let api = config.companions().api.as_deref().and_then(certificate_option);
        let servers = venue.into_iter().flat_map(|venue| [&venue.api.tls, &venue.fix.tls]);
        let reloaded: Vec<_> =
            servers.flatten().map(|tls| tls.certificate.clone()).chain(api).collect();
        Self {
            snapshots: (every > 0).then(|| (snapshots, every, block(Self::SNAPSHOTS))),
            archive: config.archive().map(|directory| (directory.into(), block(Self::ARCHIVE))),
            certificates: (renewed.expiry().is_some() || !reloaded.is_empty())
                .then(|| (reloaded, block(Self::CERTIFICATES))),
            companions,
            gateways,
            renewed,
        }
    }

    /// Without a snapshot or an archived day, the age is that of the log.
    fn poll(&mut self, commands: &mut Reader) {
        let publish = |block: &mut CounterBlock, values: &[u64]| {
            block.rewind();
            for value in values {
                block.put(*value);
            }
        };
        let begun = commands.frame_containing(commands.beginning().end).ok();
        let log_age = begun.map_or(0, |frame| real_time().since(frame.header.time).second());
        if let Some((snapshots, every, block)) = &mut self.snapshots {
            let newest = snapshots.newest_first().unwrap_or_default().into_iter().next();
            let mark = newest.as_deref().and_then(|path| Snapshots::mark(path).ok());
            let taken = mark.map_or(1, |mark| mark.commands.next_sequence);
            let last = Position(commands.committed().0.saturating_sub(LINE_BYTES as u64));
            let reached = commands.frame_containing(last).map(|frame| frame.header.first_sequence);
            let missed = reached.unwrap_or(0).saturating_sub(taken) / *every;
            publish(block, &[newest.as_deref().and_then(age).unwrap_or(log_age), missed]);
        }
        commands.release_segments();
        if let Some((directory, block)) = &mut self.archive {
            publish(block, &[archive_age(directory).unwrap_or(log_age)]);
        }
        if let Some((reloaded, block)) = &mut self.certificates {
            let ends = reloaded.iter().filter_map(|path| expiry(path).ok());
            publish(block, &[ends.chain(self.renewed.expiry()).min().unwrap_or(0)]);
        }
    }

    /// Starts the threads that have anything to do. The probes have their own, which reads no file.
    pub(crate) fn start(mut self, config: &Config) -> Result<Vec<Ticker>, NodeError> {
        let mut threads = Vec::from_iter(self.companions.start_probes(ROUND)?);
        if let Self { snapshots: None, archive: None, certificates: None, companions, .. } = &self
            && companions.is_empty()
        {
            return Ok(threads);
        }
        let directory = config.logs().commands();
        let mut round = 0_u64;
        threads.push(Ticker::start("upkeep", ROUND, move || {
            self.companions.poll();
            if let Some(gateways) = &mut self.gateways {
                gateways.poll();
            }
            // A new reader each time shares no lock with a stage, and keeps no old segment.
            if round.is_multiple_of(FILES_EVERY)
                && let Ok(mut commands) = Reader::open(&directory)
            {
                self.poll(&mut commands);
            }
            round += 1;
        })?);
        Ok(threads)
    }
}

/// Seconds since a file was written.
fn age(path: &Path) -> Option<u64> {
    Some(fs::metadata(path).ok()?.modified().ok()?.elapsed().unwrap_or_default().as_secs())
}

/// Seconds since the latest day was archived. The directories of days are named by their session
/// ids; those of unfinished days begin with a dot.
fn archive_age(directory: &Path) -> Option<u64> {
    let names = fs::read_dir(directory).ok()?.flatten().map(|entry| entry.file_name());
    let mut days: Vec<_> = names.filter(|name| !name.to_string_lossy().starts_with('.')).collect();
    days.sort();
    days.iter().rev().find_map(|day| age(&directory.join(day).join(MANIFEST)))
}

/// The file of `--tls-certificate` among the API server's arguments.
fn certificate_option(arguments: &[String]) -> Option<PathBuf> {
    arguments.iter().enumerate().find_map(|(at, argument)| {
        match argument.strip_prefix("--tls-certificate")? {
            "" => arguments.get(at + 1).map(PathBuf::from),
            rest => rest.strip_prefix('=').map(PathBuf::from),
        }
    })
}

/// When the first certificate of a chain expires, in seconds since 1970.
fn expiry(path: &Path) -> io::Result<u64> {
    let ends = pem::certificates(path)?.into_iter().map(|bytes| {
        let certificate = Certificate::from_der(&bytes).map_err(|_| io::ErrorKind::InvalidData)?;
        Ok(certificate.tbs_certificate().validity().not_after.to_unix_duration().as_secs())
    });
    let ends = ends.collect::<io::Result<Vec<_>>>()?;
    Ok(ends.into_iter().min().ok_or(io::ErrorKind::InvalidData)?)
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use rialto_protocol::types::Date;

    use super::*;

    #[test]
    fn the_expiry_is_read_from_the_certificate_that_the_api_server_is_given() {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/tls/certificate.pem");
        let joined = format!("--tls-certificate={file}");
        for words in [&["--rate", "9", "--tls-certificate", file][..], &[&joined]] {
            let words: Vec<_> = words.iter().map(ToString::to_string).collect();
            let ends = expiry(&certificate_option(&words).unwrap()).unwrap();
            assert_eq!(
                Date::of(rialto_protocol::types::Nanos::from_secs(ends)).to_string(),
                "2126-10-30"
            );
        }
        assert_eq!(certificate_option(&["--tls-key=k".to_owned()]), None);
        assert!(expiry(&Path::new(file).with_file_name("key.pem")).is_err());
    }

    #[test]
    fn the_archive_is_as_old_as_its_latest_finished_day() {
        let archive = tempfile::tempdir().unwrap();
        assert_eq!(archive_age(archive.path()), None);
        for (day, hours) in [("2611230001", 48), ("2611240001", 24), (".2611250001", 0)] {
            fs::create_dir(archive.path().join(day)).unwrap();
            let manifest = fs::File::create(archive.path().join(day).join(MANIFEST)).unwrap();
            manifest.set_modified(SystemTime::now() - Duration::from_hours(hours)).unwrap();
        }
        fs::create_dir(archive.path().join("lost+found")).unwrap();
        assert_eq!(archive_age(archive.path()).map(|seconds| seconds / 3_600), Some(24));
    }
}
