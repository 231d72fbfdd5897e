//! `rialto market import`: makes a market file, and the settings of a node for it, from listings.

mod companies;
mod files;
mod numbers;
mod table;
#[cfg(test)]
mod tests;

use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};

use encoding_rs::Encoding;
use rialto_console::eprintln;
use rialto_runtime::sys::disk::file::sync_output;

use self::companies::Import;
use self::table::{Column, Table};
use crate::{AdminError, quiet_end};

/// The largest listing, also after decompression: 1,000 bytes for each possible instrument.
const FILE_BYTES_MAX: u64 = 64 << 20;

/// Arguments of `rialto market import`.
#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// The listings: Nasdaq's symbol directory, or CSV with a header; plain or gzip.
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    /// Write the market to this new file instead of standard output.
    #[arg(long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Also write the configuration of a node on loopback that fits the market, to this new file.
    #[arg(long, value_name = "FILE")]
    new_config: Option<PathBuf>,
    #[command(flatten)]
    options: Options,
}

/// How listings are read, and the rules that their instruments get.
#[derive(Debug, Default, clap::Args)]
struct Options {
    /// Whose currency, time zone, tick table and daily limit apply; `us` for Nasdaq's directory.
    #[arg(long, value_name = "COUNTRY")]
    rules: Option<Country>,
    /// The currency, if neither --rules nor a column gives it.
    #[arg(long, value_name = "CODE")]
    currency: Option<String>,
    /// One tick size for all prices; by default the table of --rules, or else 0.01.
    #[arg(long, value_name = "PRICE")]
    tick_size: Option<String>,
    /// The reference price of the instruments that have no price in the listing.
    #[arg(long, value_name = "PRICE")]
    price: Option<String>,
    /// The header of a column that is not recognised, as in symbol=Kuerzel. The other kinds are
    /// name, price, currency, lot-size, round-lot, category and test.
    #[arg(long, value_name = "KIND=HEADER", value_parser = Column::parse_option)]
    column: Vec<(Column, String)>,
    /// The encoding of a listing that is not UTF-8 and has no byte-order mark, such as cp949 or
    /// windows-1252.
    #[arg(long, value_name = "NAME", value_parser = table::encoding)]
    encoding: Option<&'static Encoding>,
    /// The decimal mark, `.` or `,`, for a listing whose numbers do not show which it is.
    #[arg(long, value_name = "MARK", value_parser = numbers::parse_mark)]
    decimal_mark: Option<char>,
    /// Leave out the rows that have problems, instead of writing nothing.
    #[arg(long)]
    skip_invalid: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Country {
    /// Dollars; ticks of 0.0001 below 1.00, and of 0.01 from there.
    Us,
    /// Won; the Korea Exchange's ticks, and a daily limit of 30 %.
    Kr,
}

pub(super) fn import(args: &Args) -> Result<(), AdminError> {
    let mut outputs = [&args.output, &args.new_config].into_iter().flatten();
    if let Some(path) = outputs.find(|path| path.exists()) {
        let problem = format!("{}: exists already: name a new file", path.display());
        return Err(AdminError::Import(vec![problem]));
    }
    let listings = args.files.iter().map(|path| {
        let bytes = File::open(path).and_then(read);
        (path.display().to_string(), bytes.map_err(|error| format!("cannot be read: {error}")))
    });
    let import = convert(listings, &args.options).map_err(AdminError::Import)?;
    let market = files::market(&import);
    match &args.output {
        Some(path) => create(path, &market)?,
        None => quiet_end(io::stdout().write_all(market.as_bytes()).map_err(AdminError::from))?,
    }
    if let Some(path) = &args.new_config {
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        create(path, &files::node(&import, &name))?;
    }
    for note in &import.notes {
        eprintln!("{note}");
    }
    eprintln!("{} instruments; the node needs {}", import.companies.len(), files::needs(&import));
    Ok(())
}

/// The market file for the bytes of a listing under the rules of the US, or all its problems.
///
/// # Errors
/// The problems, each with its line.
pub fn import_listing(bytes: &[u8]) -> Result<String, Vec<String>> {
    let price = Some("10".to_owned());
    let options = Options { rules: Some(Country::Us), price, ..Options::default() };
    let listing = ("listing".to_owned(), Ok(bytes.to_vec()));
    convert([listing], &options).map(|import| files::market(&import))
}

/// Reads listings, each given by its name and its bytes or why there are none.
fn convert(
    listings: impl IntoIterator<Item = (String, Result<Vec<u8>, String>)>,
    options: &Options,
) -> Result<Import, Vec<String>> {
    let mut tables = Vec::new();
    let mut problems = Vec::new();
    for (name, bytes) in listings {
        match bytes.and_then(unpack).and_then(|bytes| Table::read(&name, &bytes, options)) {
            Ok(table) => tables.push(table),
            Err(problem) => problems.push(format!("{name}: {problem}")),
        }
    }
    if problems.is_empty() { Import::of(&tables, options) } else { Err(problems) }
}

fn unpack(bytes: Vec<u8>) -> Result<Vec<u8>, String> {
    match bytes.as_slice() {
        [0x1F, 0x8B, ..] => read(flate2::read::MultiGzDecoder::new(bytes.as_slice()))
            .map_err(|error| format!("cannot be decompressed: {error}")),
        [b'P', b'K', 3, 4, ..] | [0xD0, 0xCF, 0x11, 0xE0, ..] => {
            Err("is a workbook or a ZIP archive: save the listing as CSV".to_owned())
        }
        _ => Ok(bytes),
    }
}

fn read(source: impl io::Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if source.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)? as u64 > FILE_BYTES_MAX {
        return Err(io::Error::other(format!("it has more than {} MiB", FILE_BYTES_MAX >> 20)));
    }
    Ok(bytes)
}

fn create(path: &Path, text: &str) -> Result<(), AdminError> {
    let written = File::create_new(path).and_then(|mut file| file.write_all(text.as_bytes()));
    let written = written.and_then(|()| sync_output(path));
    let path = path.to_owned();
    Ok(written.map_err(|source| rialto_config::ConfigError::Write { path, source })?)
}
