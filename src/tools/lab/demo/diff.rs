//! `rialto books-diff`: compares two dumps of books, line by line. It uses no code of the exchange
//! or the feed, so it cannot share their faults.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use rialto_text::lines::Lines;

/// Arguments of `rialto books-diff`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  \
    rialto books-diff node.books feed.books && echo equal\n\n\
    Ends with 0 if the dumps are equal, with 1 if not, and shows the first difference.")]
pub struct Args {
    /// A dump, as `rialto run --books-out` writes it.
    left: PathBuf,
    /// Another, as `rialto feed --books-out` writes it.
    right: PathBuf,
}

/// Why two dumps were not found equal.
#[derive(Debug, thiserror::Error)]
pub enum DiffError {
    /// Two dumps of books differ.
    #[error("the books differ at {0}")]
    BooksDiffer(Difference),
    /// A dump cannot be read.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Where two dumps differ first. A dump that has ended has no line.
#[derive(Debug, PartialEq, Eq)]
pub struct Difference {
    line: u64,
    left: Option<String>,
    right: Option<String>,
}

impl std::fmt::Display for Difference {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let shown =
            |line: &Option<String>| line.clone().unwrap_or_else(|| "(ends here)".to_owned());
        write!(f, "line {}:\n< {}\n> {}", self.line, shown(&self.left), shown(&self.right))
    }
}

/// Compares.
///
/// # Errors
/// [`DiffError::BooksDiffer`], and when one cannot be read; the message says which.
pub fn run(args: &Args) -> Result<(), DiffError> {
    difference(args)?.map_or(Ok(()), |difference| Err(DiffError::BooksDiffer(difference)))
}

fn difference(args: &Args) -> io::Result<Option<Difference>> {
    let [mut left, mut right] = [open(&args.left)?, open(&args.right)?];
    let mut line = 0;
    loop {
        line += 1;
        let left = left.next().transpose()?;
        let right = right.next().transpose()?;
        match (left, right) {
            (None, None) if line == 1 => {
                return Err(io::Error::other("both files are empty, so neither is a dump"));
            }
            (None, None) => return Ok(None),
            (left, right) if left == right => {}
            (left, right) => return Ok(Some(Difference { line, left, right })),
        }
    }
}

fn open(path: &Path) -> io::Result<impl Iterator<Item = io::Result<String>>> {
    let named = move |error: io::Error| {
        io::Error::new(error.kind(), format!("{}: {error}", path.display()))
    };
    let lines = Lines::new(File::open(path).map_err(named)?);
    Ok(lines.map(move |line| line.map_err(named)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compare(left: &str, right: &str) -> Option<String> {
        let folder = tempfile::tempdir().unwrap();
        let args = Args { left: folder.path().join("left"), right: folder.path().join("right") };
        std::fs::write(&args.left, left).unwrap();
        std::fs::write(&args.right, right).unwrap();
        let difference = difference(&args).unwrap();
        difference.map(|difference| difference.to_string())
    }

    #[test]
    fn equal_dumps_have_no_difference() {
        assert_eq!(compare("sequence 7\nACME B 1\n", "sequence 7\nACME B 1\n"), None);
        assert_eq!(compare("sequence 7\nACME B 1\n", "\u{feff}sequence 7\r\nACME B 1"), None);
    }

    #[test]
    fn the_first_difference_is_shown() {
        let shown = compare("sequence 7\nACME B 1\n", "sequence 7\nACME S 1\nmore\n");
        assert_eq!(shown.unwrap(), "line 2:\n< ACME B 1\n> ACME S 1");
    }

    #[test]
    fn a_dump_cut_short_differs() {
        assert_eq!(compare("a\nb\nc\n", "a\nb\n").unwrap(), "line 3:\n< c\n> (ends here)");
    }

    #[test]
    fn two_empty_files_are_no_equal_dumps() {
        let args = Args { left: "/dev/null".into(), right: "/dev/null".into() };
        assert!(difference(&args).unwrap_err().to_string().starts_with("both files are empty"));
    }

    #[test]
    fn a_dump_that_is_not_there_is_named() {
        let args = Args { left: "/nowhere/a".into(), right: "/nowhere/b".into() };
        assert!(difference(&args).unwrap_err().to_string().starts_with("/nowhere/a: No such file"));
    }
}
