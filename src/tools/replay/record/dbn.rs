//! Databento's binary encoding. Its makers' crate turns it into the CSV that `dbn --csv` prints, so
//! one parser reads both.

use std::collections::VecDeque;
use std::io::{self, Read};

use dbn::decode::{DbnDecoder, DbnMetadata as _, DecodeRecordRef as _};
use dbn::encode::{CsvEncoder, EncodeRecordTextExt as _};
use dbn::{
    MboMsg, Mbp1Msg, Mbp10Msg, PitSymbolMap, Record as _, Schema, TsSymbolMap, VersionUpgradePolicy,
};

use super::input::{Bytes, cause};

/// The magic, the version and the length of the metadata.
const PRELUDE_BYTES: u64 = 8;
/// Enough for the symbols of a whole venue. The decoder allocates what the file claims.
const METADATA_BYTES_MAX: u32 = 256 << 20;
const BATCH: usize = 1_024;

pub(super) struct DbnAsCsv {
    decoder: DbnDecoder<Strict>,
    schema: Schema,
    /// A download has its symbols in the metadata, a recorded live stream in its records.
    symbols: (TsSymbolMap, PitSymbolMap),
    /// The bytes of the metadata and of all whole records.
    consumed: u64,
    text: VecDeque<u8>,
    /// How the file ends, once that is known.
    end: Option<Result<(), String>>,
}

/// The decoder takes a cut for the end of the file, so this counts the bytes.
struct Strict(Bytes, u64);

impl Read for Strict {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.0.read(buffer).map_err(|error| io::Error::other(cause(&error)))?;
        self.1 += count as u64;
        Ok(count)
    }
}

fn explain(error: dbn::Error) -> String {
    match error {
        dbn::Error::Io { source, .. } => cause(&source),
        other => format!("the file is damaged, or of a newer DBN: {other}"),
    }
}

impl DbnAsCsv {
    pub(super) fn new(bytes: Bytes, metadata_bytes: u32) -> Result<Self, String> {
        if metadata_bytes > METADATA_BYTES_MAX {
            return Err(format!("the file is damaged: its metadata claims {metadata_bytes} bytes"));
        }
        let decoder = DbnDecoder::with_upgrade_policy(Strict(bytes, 0), VersionUpgradePolicy::AsIs)
            .map_err(explain)?;
        let schema = decoder.metadata().schema.unwrap_or(Schema::Mbo);
        let mut text = VecDeque::new();
        let mut out = encoder(&mut text).map_err(explain)?;
        match schema {
            Schema::Mbo => out.encode_header::<MboMsg>(true),
            Schema::Mbp1 => out.encode_header::<Mbp1Msg>(true),
            Schema::Mbp10 => out.encode_header::<Mbp10Msg>(true),
            other => return Err(format!("has the schema {other}; orders are in the schema mbo")),
        }
        .map_err(explain)?;
        drop(out);
        let symbols = (decoder.metadata().symbol_map().unwrap_or_default(), PitSymbolMap::new());
        let consumed = PRELUDE_BYTES + u64::from(metadata_bytes);
        Ok(Self { decoder, schema, symbols, consumed, text, end: None })
    }

    /// Returns whether more records may follow.
    fn encode_batch(&mut self) -> dbn::Result<bool> {
        let mut out = encoder(&mut self.text)?;
        for _ in 0..BATCH {
            let Some(record) = self.decoder.decode_record_ref()? else { return Ok(false) };
            self.consumed += record.record_size() as u64;
            let ((dated, live), id) = (&mut self.symbols, record.header().instrument_id);
            live.on_record(record)?;
            let symbol = |time| dated.get_for_ts(time, id).or(live.get(id)).map(String::as_str);
            macro_rules! row {
                ($kind:ty) => {
                    if record.has::<$kind>() {
                        let row = record.try_get::<$kind>()?;
                        out.encode_record_with_sym(row, symbol(row.ts_recv))?;
                    }
                };
            }
            match self.schema {
                Schema::Mbp1 => row!(Mbp1Msg),
                Schema::Mbp10 => row!(Mbp10Msg),
                _ => row!(MboMsg),
            }
        }
        Ok(true)
    }
}

fn encoder(text: &mut VecDeque<u8>) -> dbn::Result<CsvEncoder<&mut VecDeque<u8>>> {
    CsvEncoder::builder(text).use_pretty_px(true).with_symbol(true).write_header(false).build()
}

impl Read for DbnAsCsv {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.text.is_empty() {
            if let Some(end) = self.end.clone() {
                return end.map(|()| 0).map_err(io::Error::other);
            }
            self.end = match self.encode_batch() {
                Ok(true) => None,
                Ok(false) if self.consumed == self.decoder.get_ref().1 => Some(Ok(())),
                Ok(false) => Some(Err(cause(&io::ErrorKind::UnexpectedEof.into()))),
                Err(error) => Some(Err(explain(error))),
            };
        }
        self.text.read(buffer)
    }
}
