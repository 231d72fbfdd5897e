//! The directory of `--days`, which gets each archived day once. A backup has hard links to its
//! files, so it is whole by itself.

use std::fs::{self, File, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, lchown};
use std::path::Path;

use rialto_event_store::manifest::{CLOSING, MANIFEST, Summary};
use rialto_runtime::sys::disk::file::{create_directory, sync_directory};

use super::Filling;
use super::manifest::{Sum, copy, open, write_new};
use crate::Failure;
use crate::copies::Copies;

/// Gives a copy the owner of the archive, and lets its group read it, whatever the umask is. A file
/// server may refuse either.
fn share(path: &Path, owner: &Metadata) {
    let mode = if path.is_dir() { 0o750 } else { 0o640 };
    drop(fs::set_permissions(path, Permissions::from_mode(mode)));
    drop(lchown(path, Some(owner.uid()), Some(owner.gid())));
}

/// Makes the directory. One that an earlier release has made for root alone goes to the venue.
pub(super) fn prepare(Copies { directory, archive, .. }: Copies<'_>) -> io::Result<()> {
    let is_new = !directory.exists();
    create_directory(directory)?;
    let found = directory.metadata()?;
    let is_roots = (found.uid(), found.gid()) == (0, 0) && found.mode() & 0o005 == 0;
    if let Some(owner) = archive.metadata().ok().filter(|it| is_new || is_roots && it.uid() != 0) {
        share(directory, &owner);
    }
    Ok(())
}

/// Copies the files of `day` that `days` lacks.
fn store(day: &Path, summary: &Summary, days: &Path, stored: &Path) -> Result<(), Failure> {
    let lacks = |name: &&str| !stored.join(name).exists() && day.join(name).exists();
    let is_new = lacks(&MANIFEST);
    if !is_new && !lacks(&CLOSING) {
        return Ok(());
    }
    rialto_day_archive::verify_closing(day)?;
    // Two levels down, no reader takes what a killed backup has left for a day.
    let staging = tempfile::Builder::new().prefix(".copying").tempdir_in(days)?;
    let staged = staging.path().join("day");
    let owner = day.metadata()?;
    let files = summary.files.iter().map(|file| (file.name.as_str(), Some(&file.sha256)));
    let files = files.chain([(MANIFEST, None)]).filter(|_| is_new);
    for (name, sha256) in files.chain(Some(CLOSING).filter(lacks).map(|name| (name, None))) {
        let from = plain(day, name)?;
        let sum = write_new(&staged.join(name), open(&from)?)?;
        if sha256.is_some_and(|sha256| *sha256 != sum.sha256) {
            return Err(format!("{} is damaged: replace it by a sound copy", from.display()).into());
        }
        share(&staged.join(name), &owner);
    }
    share(&staged, &owner);
    if is_new {
        fs::rename(staged, stored)?;
    } else {
        fs::rename(staged.join(CLOSING), stored.join(CLOSING))?;
    }
    Ok(sync_directory(stored).and_then(|()| sync_directory(days))?)
}

/// A companion writes the archive, and must not get other files of the host into a backup.
fn plain(day: &Path, name: &str) -> Result<std::path::PathBuf, Failure> {
    let path = day.join(name);
    if name.contains('/') || path.is_symlink() {
        return Err(format!("{} is no file of its day", path.display()).into());
    }
    Ok(path)
}

impl Filling<'_> {
    /// Adds a day of the archive as `name`. The files that `days` has already are only checked.
    pub(super) fn add_shared(
        &mut self,
        name: &Path,
        (day, summary): (&Path, &Summary),
        days: &Path,
    ) -> Result<(), Failure> {
        let stored = days.join(day.file_name().unwrap_or_default());
        let mut add = || {
            store(day, summary, days, &stored)?;
            rialto_day_archive::verify_closing(&stored)
                .map_err(|why| format!("{why}. Move this copy of the day away, and repeat"))?;
            let folder = self.backup.join(name);
            fs::create_dir_all(&folder)?;
            let listed = Summary::read(&stored)?.files.into_iter();
            let mut files: Vec<_> =
                listed.map(|it| (it.name, Sum { bytes: it.bytes, sha256: it.sha256 })).collect();
            for file in [MANIFEST, CLOSING].into_iter().filter(|file| stored.join(file).exists()) {
                files.push((file.to_owned(), copy(File::open(stored.join(file))?, io::sink())?));
            }
            for (file, sum) in files {
                let path = plain(&stored, &file)?;
                if !File::open(&path).is_ok_and(|it| copy(it, io::sink()).is_ok_and(|it| it == sum))
                {
                    return Err(
                        format!("{file} is damaged: move this copy away, and repeat").into()
                    );
                }
                match fs::hard_link(&path, folder.join(&file)) {
                    Ok(()) => drop(self.files.insert(name.join(file), sum)),
                    // Another file system, or one without links.
                    Err(_) => self.add(name.join(file), open(&path)?)?,
                }
            }
            Ok(())
        };
        add().map_err(|why: Failure| format!("{}: {why}", stored.display()).into())
    }

    /// Makes the links of [`Filling::add_shared`] durable. After all days, that is one commit.
    pub(super) fn sync_shared(&self, archive: &str) -> Result<(), Failure> {
        let archive = self.backup.join(archive);
        let Ok(mut days) = fs::read_dir(&archive) else { return Ok(()) };
        days.try_for_each(|day| sync_directory(&day?.path()))?;
        Ok(sync_directory(&archive)?)
    }
}
