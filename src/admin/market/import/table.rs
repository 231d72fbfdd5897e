//! Reads a listing as people save it: finds its delimiter, header and columns.

use std::collections::BTreeMap;

use clap::ValueEnum as _;
use encoding_rs::{Encoding, UTF_8};
use rialto_text::csv::{DELIMITERS, bare, reader};

use super::Options;

/// Lines at the beginning of a file in which the header is searched. Titles may precede it.
const TITLE_LINES_MAX: usize = 50;

/// The last line of Nasdaq's directory begins with this.
const NASDAQ_FOOTER: &str = "File Creation Time";

/// The meaning of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub(super) enum Column {
    Symbol,
    Name,
    Price,
    Currency,
    LotSize,
    RoundLot,
    Category,
    Test,
}

impl Column {
    /// The headers that it is recognised by, the best first, without case, spaces and punctuation.
    /// Those in Hangul are the Korea Exchange's.
    const fn headers(self) -> &'static [&'static str] {
        match self {
            Self::Symbol => &[
                "symbol",
                "actsymbol",
                "ticker",
                "tickersymbol",
                "stocksymbol",
                "code",
                "stockcode",
                "\u{b2e8}\u{cd95}\u{cf54}\u{b4dc}",
                "\u{c885}\u{baa9}\u{cf54}\u{b4dc}",
            ],
            Self::Name => &[
                "displaysymbol",
                "securityname",
                "name",
                "companyname",
                "company",
                "security",
                "description",
                "\u{c885}\u{baa9}\u{ba85}",
                "\u{d55c}\u{ae00}\u{c885}\u{baa9}\u{c57d}\u{ba85}",
                "\u{d68c}\u{c0ac}\u{ba85}",
            ],
            Self::Price => &[
                "referenceprice",
                "close",
                "closeprice",
                "closingprice",
                "price",
                "last",
                "lastprice",
                "lastsale",
                "previousclose",
                "\u{c885}\u{ac00}",
            ],
            Self::Currency => &["currency", "ccy"],
            Self::LotSize => &["lotsize", "boardlot"],
            Self::RoundLot => &["roundlotsize", "roundlot"],
            Self::Category => &["marketcategory"],
            Self::Test => &["testissue", "test"],
        }
    }

    /// Parses `symbol=Kuerzel`.
    pub(super) fn parse_option(text: &str) -> Result<(Self, String), String> {
        let known = text.split_once('=').and_then(|(kind, header)| {
            Some((Self::from_str(&kind.replace('_', "-"), true).ok()?, header.to_owned()))
        });
        known
            .ok_or_else(|| "must be a kind of column, `=` and its header, as in symbol=Code".into())
    }
}

/// The rows of a listing, with the cells of the columns that have a meaning.
#[derive(Debug)]
pub(super) struct Table {
    /// The file's name.
    pub(super) name: String,
    pub(super) delimiter: u8,
    pub(super) is_nasdaq_directory: bool,
    pub(super) rows: Vec<Row>,
    columns: BTreeMap<Column, usize>,
}

#[derive(Debug)]
pub(super) struct Row {
    pub(super) line: usize,
    /// Why its cells cannot be trusted to be in their columns.
    pub(super) damage: Option<String>,
    cells: BTreeMap<Column, String>,
}

impl Row {
    /// The cell of a column; empty if the listing has no such column.
    pub(super) fn get(&self, column: Column) -> &str {
        self.cells.get(&column).map_or("", String::as_str)
    }
}

impl Table {
    /// Reads the bytes of a file, or says why they are no listing.
    pub(super) fn read(name: &str, bytes: &[u8], options: &Options) -> Result<Self, String> {
        let text = decode(bytes, options)?.replace("\r\n", "\n");
        let Header { line, start, delimiter, cells: header, columns } =
            Header::find(&text, options)?;
        let has = |wanted: &str| header.iter().any(|cell| key(cell) == wanted);
        let is_nasdaq_directory = has("testissue") && has("roundlotsize");
        let body = &text[start..];
        let (mut rows, mut line, mut counted) = (Vec::new(), line, 0);
        for record in reader(body.as_bytes(), delimiter).records() {
            let record = record.map_err(|error| error.to_string())?;
            // The reader's position is before the empty lines that it skips.
            let at = record.position().and_then(|at| usize::try_from(at.byte()).ok()).unwrap_or(0);
            let at = body.len() - body[at..].trim_start_matches('\n').len();
            (line, counted) = (line + body[counted..at].matches('\n').count(), at);
            let cells: Vec<_> = record.iter().map(clean).collect();
            let first = cells.first().map_or("", String::as_str);
            let is_no_row = cells.iter().all(String::is_empty)
                || cells == header
                || cells.iter().any(|cell| cell.starts_with(NASDAQ_FOOTER))
                || first.starts_with('#') && cells.len() != header.len();
            if !is_no_row {
                let damage = damage(&record, &header);
                let cell =
                    |(&column, &place): (_, &usize)| Some((column, cells.get(place)?.clone()));
                rows.push(Row { line, damage, cells: columns.iter().filter_map(cell).collect() });
            }
            if rows.len() > usize::from(u16::MAX) {
                return Err(format!("has more than {} rows, the most of a market", u16::MAX));
            }
        }
        if rows.is_empty() {
            return Err("has a header, but no rows".to_owned());
        }
        Ok(Self { name: name.to_owned(), delimiter, is_nasdaq_directory, rows, columns })
    }

    pub(super) fn has(&self, column: Column) -> bool {
        self.columns.contains_key(&column)
    }
}

/// Why the cells of a record may not be those of the header's columns.
fn damage(record: &csv::StringRecord, header: &[String]) -> Option<String> {
    // Columns at the end may have no header, or come from a delimiter that ends each line.
    let columns = header.iter().rposition(|cell| !cell.is_empty()).map_or(0, |last| last + 1);
    let count = record.len();
    if record.iter().any(|cell| cell.matches('\n').count() > 1) {
        Some("has a cell of several lines: is a quote not closed?".to_owned())
    } else if count < columns {
        Some(format!("has {count} of the header's {columns} cells: is the row cut off?"))
    } else if count != header.len()
        && record.iter().skip(columns).any(|cell| !cell.trim().is_empty())
    {
        Some(format!("has {count} cells, the header {columns}: quote cells that have a delimiter"))
    } else {
        None
    }
}

struct Header {
    /// Its line, from 1, and the offset of that line.
    line: usize,
    start: usize,
    delimiter: u8,
    cells: Vec<String>,
    columns: BTreeMap<Column, usize>,
}

impl Header {
    /// The first line that has a column of symbols.
    fn find(text: &str, options: &Options) -> Result<Self, String> {
        let mut start = 0;
        for (line, words) in (1..=TITLE_LINES_MAX).zip(text.split_inclusive('\n')) {
            let headers = DELIMITERS.into_iter().rev().filter_map(|delimiter| {
                let record = reader(words.as_bytes(), delimiter).records().next()?.ok()?;
                let cells: Vec<_> = record.iter().map(clean).collect();
                let columns = columns(&cells, options);
                let header = Self { line, start, delimiter, cells, columns };
                header.columns.contains_key(&Column::Symbol).then_some(header)
            });
            if let Some(header) = headers.max_by_key(|header| header.columns.len()) {
                let is_missing = |(column, _): &&(Column, _)| !header.columns.contains_key(column);
                return match options.column.iter().find(is_missing) {
                    Some((_, name)) => {
                        Err(format!("line {line}: the header has no column {name:?}"))
                    }
                    None => Ok(header),
                };
            }
            start += words.len();
        }
        let first = text.lines().find(|line| !line.trim().is_empty()).ok_or("is empty")?;
        Err(format!(
            "has no header with a column of symbols, and begins with {:?}: add a header such as \
             Symbol,Name,Price, or name the column with --column symbol=HEADER",
            &first[..first.floor_char_boundary(80)]
        ))
    }
}

fn columns(header: &[String], options: &Options) -> BTreeMap<Column, usize> {
    let keys: Vec<_> = header.iter().map(|cell| key(cell)).collect();
    let place = |wanted: &str| keys.iter().position(|key| key == wanted);
    let find = |&column: &Column| match options.column.iter().rfind(|(kind, _)| *kind == column) {
        Some((_, name)) => {
            let place = header.iter().position(|cell| cell == name).or_else(|| place(&key(name)));
            Some((column, place?))
        }
        None => Some((column, column.headers().iter().find_map(|known| place(known))?)),
    };
    Column::value_variants().iter().filter_map(find).collect()
}

/// A header without case, spaces, punctuation, and a unit in parentheses.
fn key(header: &str) -> String {
    let name = header.split(['(', '[']).next().unwrap_or_default();
    name.chars().filter(|letter| letter.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

/// A cell with single spaces between its words, and without invisible characters.
fn clean(cell: &str) -> String {
    let is_space = |letter: char| letter.is_whitespace() || letter.is_control();
    let cell = cell.replace(['\u{feff}', '\u{200b}'], "");
    let words: Vec<_> = cell.split(is_space).filter(|word| !word.is_empty()).collect();
    bare(&words.join(" ")).to_owned()
}

/// The encoding with this name. The Encoding Standard has no labels for these code pages.
pub(super) fn encoding(name: &str) -> Result<&'static Encoding, String> {
    let label = match name.to_lowercase().as_str() {
        "cp949" | "uhc" => "windows-949".to_owned(),
        "cp932" => "shift_jis".to_owned(),
        "cp936" => "gbk".to_owned(),
        "cp950" => "big5".to_owned(),
        other => other.to_owned(),
    };
    let known = Encoding::for_label_no_replacement(label.as_bytes());
    known.ok_or_else(|| "is no known encoding, such as cp949, shift_jis or windows-1252".into())
}

fn decode(bytes: &[u8], options: &Options) -> Result<String, String> {
    rialto_text::file::decode_as(bytes, options.encoding.unwrap_or(UTF_8)).map_err(|why| {
        if options.encoding.is_some() && str::from_utf8(bytes).is_ok() {
            return why;
        }
        format!("{why}, or name its encoding, as in --encoding cp949 or --encoding windows-1252")
    })
}
