//! Writes and reads the Parquet files of a table.
//!
//! At most one row group of a table and the metadata of one file are in memory.

use std::fs::{self, File};
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::marker::PhantomData;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parquet::basic::{Compression, Encoding, ZstdLevel};
use parquet::column::reader::get_typed_column_reader;
use parquet::data_type::{ByteArrayType, Int64Type};
use parquet::errors::ParquetError;
use parquet::file::metadata::{ColumnChunkMetaData, KeyValue, RowGroupMetaData};
use parquet::file::properties::{EnabledStatistics, WriterProperties, WriterPropertiesPtr};
use parquet::file::reader::{FileReader, RowGroupReader, SerializedFileReader};
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::types::ColumnPath;
use rialto_runtime::sys::disk::file::drop_cached;
use rialto_text::hex;
use ring::digest::{Context, SHA256};

use crate::ArchiveError;
use crate::format::{Format, ValueHash};
use crate::manifest::FileEntry;
use crate::table::{ColumnKind, Row, Values, schema};

/// How a table is divided into row groups and files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cut {
    /// Rows in a row group, which is held in memory.
    pub group_rows: usize,
    /// Row groups in a file. Their metadata is held in memory until the footer is written.
    pub file_groups: usize,
}

impl Cut {
    /// The usual sizes: about 70 MB of orders in memory, and files of at most 64 Mi rows.
    pub const USUAL: Self = Self { group_rows: 64 << 10, file_groups: 1 << 10 };
}

/// Writes the files of a table.
#[derive(Debug)]
pub(crate) struct TableWriter<R> {
    directory: PathBuf,
    cut: Cut,
    format: Format,
    columns: Vec<Values>,
    file: Option<OpenFile>,
    /// The complete files, which are durable.
    done: Vec<FileEntry>,
    row: PhantomData<R>,
}

#[derive(Debug)]
struct OpenFile {
    path: PathBuf,
    writer: SerializedFileWriter<HashingFile>,
    rows: u64,
    groups: usize,
    content: ValueHash,
}

impl<R: Row> TableWriter<R> {
    /// Creates a writer for the files in `directory` that follow its own among `done`.
    pub(crate) fn new(directory: &Path, (cut, format): (Cut, Format), done: &[FileEntry]) -> Self {
        let is_own = |file: &&FileEntry| file.name.split('-').next() == Some(R::TABLE);
        Self {
            directory: directory.to_owned(),
            cut,
            format,
            columns: R::COLUMNS.iter().map(|column| Values::new(column.kind)).collect(),
            file: None,
            done: done.iter().filter(is_own).cloned().collect(),
            row: PhantomData,
        }
    }

    /// Adds a row.
    ///
    /// # Errors
    /// Errors of the operating system.
    pub(crate) fn push(&mut self, row: R) -> Result<(), ArchiveError> {
        row.spread(&mut self.columns);
        if self.columns[0].len() == self.cut.group_rows { self.end_group() } else { Ok(()) }
    }

    /// Ends the open file and returns all files, which are durable. There is one even without rows.
    ///
    /// # Errors
    /// Errors of the operating system.
    pub(crate) fn finish(mut self) -> Result<Vec<FileEntry>, ArchiveError> {
        if !self.columns[0].is_empty() {
            self.end_group()?;
        }
        if self.file.is_none() && self.done.is_empty() {
            self.file = Some(self.open()?);
        }
        self.end_file()?;
        Ok(self.done)
    }

    /// As [`Self::finish`], but a table without rows gets no file.
    pub(crate) fn finish_if_used(self) -> Result<Vec<FileEntry>, ArchiveError> {
        if self.file.is_none() && self.columns[0].is_empty() {
            Ok(self.done)
        } else {
            self.finish()
        }
    }

    fn end_group(&mut self) -> Result<(), ArchiveError> {
        let mut file = match self.file.take() {
            Some(file) => file,
            None => self.open()?,
        };
        write_group(&mut file.writer, &self.columns).map_err(parquet_error("write", &file.path))?;
        for values in &mut self.columns {
            values.hash_into(&mut file.content);
        }
        file.rows += self.columns[0].len() as u64;
        file.groups += 1;
        self.columns.iter_mut().for_each(Values::clear);
        let is_full = file.groups == self.cut.file_groups;
        self.file = Some(file);
        if is_full { self.end_file() } else { Ok(()) }
    }

    fn open(&self) -> Result<OpenFile, ArchiveError> {
        let path = self.directory.join(format!("{}-{:04}.parquet.part", R::TABLE, self.done.len()));
        let file = File::create_new(&path).map_err(ArchiveError::io("create", &path))?;
        let schema = schema(R::TABLE, R::COLUMNS);
        let writer = SerializedFileWriter::new(
            HashingFile::new(file),
            schema,
            properties::<R>(&self.columns),
        )
        .map_err(parquet_error("write", &path))?;
        Ok(OpenFile { path, writer, rows: 0, groups: 0, content: ValueHash::new(self.format) })
    }

    fn end_file(&mut self) -> Result<(), ArchiveError> {
        let Some(OpenFile { path, writer, rows, content, .. }) = self.file.take() else {
            return Ok(());
        };
        let file = writer.into_inner().map_err(parquet_error("write", &path))?;
        let (bytes, sha256) = file.sync().map_err(ArchiveError::io("sync", &path))?;
        // Only now may a query of all Parquet files find it.
        let whole = path.with_extension("");
        fs::rename(&path, &whole).map_err(ArchiveError::io("rename", &path))?;
        let name = whole.file_name().expect("it was joined").to_string_lossy().into_owned();
        let content = content.text();
        self.done.push(FileEntry { name, rows, bytes, sha256, content });
        Ok(())
    }
}

/// Turns an error of the Parquet library into one of the operating system, or of a damaged file.
fn parquet_error(
    action: &'static str,
    path: &Path,
) -> impl FnOnce(ParquetError) -> ArchiveError + use<> {
    let path = path.to_owned();
    move |error| match error {
        ParquetError::External(source) => match source.downcast::<io::Error>() {
            Ok(source) => ArchiveError::io(action, &path)(*source),
            Err(other) => ArchiveError::damaged(&path, other.to_string()),
        },
        other => ArchiveError::damaged(&path, other.to_string()),
    }
}

/// Whether a column repeats a few values in no order, as prices, quantities and accounts do.
fn suits_a_dictionary(values: &Values) -> bool {
    let Values::Integers(values) = values else { return true };
    // From the end, because a day begins with rows that are not typical.
    let mut sample = values[values.len().saturating_sub(16_384)..].to_vec();
    sample.retain(|value| *value != 0);
    let count = sample.len();
    if sample.is_sorted() && sample.first() != sample.last() || count == 0 {
        return false;
    }
    sample.sort_unstable();
    sample.dedup();
    sample.len() * 4 <= count
}

/// The encoding of each column of a file, chosen by its first row group.
fn properties<R: Row>(first: &[Values]) -> WriterPropertiesPtr {
    let units = R::COLUMNS.iter().filter(|column| !column.unit.is_empty());
    let units =
        units.map(|column| KeyValue::new(format!("unit.{}", column.name), column.unit.to_owned()));
    let mut builder = WriterProperties::builder()
        // Level 1: higher levels take twice the time for a few percent.
        .set_compression(Compression::ZSTD(ZstdLevel::default()))
        .set_statistics_enabled(EnabledStatistics::Chunk)
        .set_offset_index_disabled(true)
        .set_key_value_metadata(Some(units.collect()));
    for (column, values) in R::COLUMNS.iter().zip(first) {
        let path = ColumnPath::new(vec![column.name.to_owned()]);
        builder = match column.kind {
            ColumnKind::Integer if suits_a_dictionary(values) => builder,
            // Sequences and times rise in small steps, and equal values take almost no space.
            ColumnKind::Integer | ColumnKind::Time => builder
                .set_column_dictionary_enabled(path.clone(), false)
                .set_column_encoding(path, Encoding::DELTA_BINARY_PACKED),
            // Minimum and maximum of texts would not help to find rows, and cost two comparisons
            // for each value.
            ColumnKind::Text => {
                builder.set_column_statistics_enabled(path, EnabledStatistics::None)
            }
        };
    }
    Arc::new(builder.build())
}

fn write_group(
    writer: &mut SerializedFileWriter<HashingFile>,
    columns: &[Values],
) -> Result<(), ParquetError> {
    let mut group = writer.next_row_group()?;
    for values in columns {
        let mut column = group.next_column()?.expect("one for each of the schema");
        match values {
            Values::Integers(values) => {
                column.typed::<Int64Type>().write_batch(values, None, None)?;
            }
            Values::Texts(values) => {
                column.typed::<ByteArrayType>().write_batch(values, None, None)?;
            }
        }
        column.close()?;
    }
    group.close()?;
    Ok(())
}

/// Reads a file of a table, passes each row group to `see`, and compares the file with its entry in
/// the manifest. The hash of the bytes is checked before they are parsed.
///
/// # Errors
/// [`ArchiveError::Damaged`] if the file differs from `expected`, and errors of the operating
/// system.
pub(crate) fn read<R: Row>(
    path: &Path,
    expected: &FileEntry,
    format: Format,
    mut see: impl FnMut(&[Values]) -> Result<(), ArchiveError>,
) -> Result<(), ArchiveError> {
    let differs = |what: &str| Err(ArchiveError::damaged(path, what));
    check_bytes(path, expected)?;
    let file = File::open(path).map_err(ArchiveError::io("open", path))?;
    let reader = SerializedFileReader::new(file).map_err(parquet_error("read", path))?;
    if reader.metadata().file_metadata().schema() != schema(R::TABLE, R::COLUMNS).as_ref() {
        return differs("its columns are not those of the table");
    }
    let mut chunks = reader.metadata().row_groups().iter().flat_map(RowGroupMetaData::columns);
    if !chunks.all(|chunk| is_within(chunk, expected.bytes)) {
        return differs("its footer names bytes outside the file");
    }
    let mut content = ValueHash::new(format);
    let mut rows = 0;
    let mut columns: Vec<_> = R::COLUMNS.iter().map(|column| Values::new(column.kind)).collect();
    for number in 0..reader.num_row_groups() {
        let group = reader.get_row_group(number).map_err(parquet_error("read", path))?;
        read_group(group.as_ref(), &mut columns).map_err(parquet_error("read", path))?;
        if columns.iter().any(|values| values.len() != columns[0].len()) {
            return differs("its columns have different lengths");
        }
        for values in &columns {
            values.hash_into(&mut content);
        }
        rows += columns[0].len() as u64;
        see(&columns)?;
    }
    if rows != expected.rows {
        let wanted = expected.rows;
        return differs(&format!("it has {rows} rows, the manifest says {wanted}"));
    }
    if content.text() != expected.content {
        return differs("its values differ from those that were written");
    }
    Ok(())
}

/// Whether the offsets and the size of a column's chunk suit a file of `bytes`. The Parquet library
/// panics at a negative one.
fn is_within(chunk: &ColumnChunkMetaData, bytes: u64) -> bool {
    let dictionary = chunk.dictionary_page_offset().unwrap_or(0);
    let numbers = [dictionary, chunk.data_page_offset(), chunk.compressed_size()];
    numbers.into_iter().all(|number| u64::try_from(number).is_ok_and(|number| number <= bytes))
}

/// Compares size and hash of a file with its entry in the manifest.
///
/// # Errors
/// As [`read`].
pub(crate) fn check_bytes(path: &Path, expected: &FileEntry) -> Result<(), ArchiveError> {
    let (bytes, sha256) = hash_of(path).map_err(ArchiveError::io("read", path))?;
    if bytes != expected.bytes {
        let wanted = expected.bytes;
        let what = format!("it has {bytes} bytes, the manifest says {wanted}");
        return Err(ArchiveError::damaged(path, what));
    }
    if sha256 != expected.sha256 {
        return Err(ArchiveError::damaged(path, "its SHA-256 differs from the manifest"));
    }
    Ok(())
}

fn read_group(group: &dyn RowGroupReader, columns: &mut [Values]) -> Result<(), ParquetError> {
    let rows = usize::try_from(group.metadata().num_rows())?;
    for (index, values) in columns.iter_mut().enumerate() {
        values.clear();
        let reader = group.get_column_reader(index)?;
        match values {
            Values::Integers(values) => {
                let mut reader = get_typed_column_reader::<Int64Type>(reader);
                while values.len() < rows {
                    let (_, read, _) =
                        reader.read_records(rows - values.len(), None, None, values)?;
                    if read == 0 {
                        break;
                    }
                }
            }
            Values::Texts(values) => {
                let mut reader = get_typed_column_reader::<ByteArrayType>(reader);
                while values.len() < rows {
                    let (_, read, _) =
                        reader.read_records(rows - values.len(), None, None, values)?;
                    if read == 0 {
                        break;
                    }
                }
            }
        }
    }
    Ok(())
}

/// A file that is hashed as it is written.
pub(crate) struct HashingFile {
    file: BufWriter<File>,
    hash: Context,
    bytes: u64,
}

impl HashingFile {
    pub(crate) fn new(file: File) -> Self {
        Self {
            file: BufWriter::with_capacity(1 << 20, file),
            hash: Context::new(&SHA256),
            bytes: 0,
        }
    }

    /// Makes the file durable and drops its pages from the page cache, so that the next reader
    /// reads the disk. Returns size and hash of the file.
    pub(crate) fn sync(self) -> io::Result<(u64, String)> {
        let file = self.file.into_inner().map_err(io::IntoInnerError::into_error)?;
        file.sync_all()?;
        drop_cached(&file)?;
        Ok((self.bytes, hex::encode(self.hash.finish().as_ref())))
    }
}

impl Write for HashingFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.file.write(bytes)?;
        self.hash.update(&bytes[..written]);
        self.bytes += written as u64;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Returns size and hash of a file.
fn hash_of(path: &Path) -> io::Result<(u64, String)> {
    let mut file = BufReader::with_capacity(1 << 20, File::open(path)?);
    let mut hash = Context::new(&SHA256);
    let mut bytes = 0;
    let mut buffer = vec![0; 1 << 16];
    loop {
        match file.read(&mut buffer)? {
            0 => return Ok((bytes, hex::encode(hash.finish().as_ref()))),
            read => {
                hash.update(&buffer[..read]);
                bytes += read as u64;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use parquet::schema::types::SchemaDescriptor;

    use super::*;
    use crate::rows::TradeRow;

    #[test]
    fn a_chunk_with_a_negative_or_huge_number_is_outside_its_file() {
        let table = SchemaDescriptor::new(schema(TradeRow::TABLE, TradeRow::COLUMNS));
        let is_accepted = |dictionary, data, size| {
            let chunk = ColumnChunkMetaData::builder(table.column(0))
                .set_dictionary_page_offset(dictionary)
                .set_data_page_offset(data)
                .set_total_compressed_size(size);
            is_within(&chunk.build().unwrap(), 100)
        };
        assert!(is_accepted(Some(4), 20, 50));
        for number in [-1, i64::MAX] {
            assert!(!is_accepted(Some(number), 20, 50));
            assert!(!is_accepted(None, number, 50));
            assert!(!is_accepted(None, 20, number));
        }
    }
}
