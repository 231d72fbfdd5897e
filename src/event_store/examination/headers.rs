//! The first and the last frame headers of a stopped log, which date it. No payload is read.

use std::path::Path;

use rialto_protocol::types::FrameHeader;

use crate::StoreError;
use crate::log::{Log, exists, format_of, frame_end};
use crate::reader::lock_to_read;

/// A stopped log, locked against writers.
pub(super) struct Headers(Log);

impl Headers {
    /// `None` if the directory has no log that can be read. Opening the log says why.
    pub(super) fn open(directory: &Path) -> Result<Option<Self>, StoreError> {
        if !exists(directory)? {
            return Ok(None);
        }
        let open =
            |(segment_bytes, kind)| Log::frozen(lock_to_read(directory)?, segment_bytes, kind);
        match format_of(directory).and_then(open) {
            Ok(log) => Ok(Some(Self(log))),
            Err(
                StoreError::NoLog { .. }
                | StoreError::NoFormat { .. }
                | StoreError::Beginning { .. },
            ) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The headers of a segment, up to its first damaged one.
    pub(super) fn of_segment(&self, number: u64) -> impl Iterator<Item = FrameHeader> {
        let log = &self.0;
        let segment = log.segment(number).ok();
        let mut start = log.first_start(number);
        std::iter::from_fn(move || {
            let segment = segment.as_ref().filter(|_| log.segment_number(start) == number)?;
            let header = *segment.header(log, start).ok()?;
            start = log.next_start(frame_end(&header));
            Some(header)
        })
    }

    /// The last header of the newest segment that has frames. Damage can hide later ones.
    pub(super) fn last(&self) -> Result<Option<FrameHeader>, StoreError> {
        let numbers = self.0.segment_numbers()?;
        Ok(numbers.into_iter().rev().find_map(|number| self.of_segment(number).last()))
    }
}
