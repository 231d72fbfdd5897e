//! The copy of a log in an archive.

use std::path::Path;

use rialto::event_store::{Frame, FrameStream, Frames as _};
use rialto::types::{Cause, FrameChain, FrameKind, Line, Nanos};
use rialto_event_store::ColumnWriter;

/// Any bytes are read as a copy without a panic, and as a payload they come back from columns.
pub(crate) fn target(bytes: &[u8]) {
    let mut stream = FrameStream::new(Path::new("copy"), bytes);
    while let Ok(Some(_)) = stream.next_frame() {}

    let lines = bytes.as_chunks().0.iter().take(400).map(|line| Line(*line));
    let payload: Vec<_> = lines.chain([Line::ZERO]).collect();
    let cause = Cause { index: 1, term: 1, time: Nanos(1) };
    let count = payload.len().try_into().unwrap();
    let header = FrameChain::empty(1 << 20).seal(FrameKind::Normal, cause, count, &payload);
    let (mut writer, mut copy) = (ColumnWriter::default(), Vec::new());
    writer.put(&Frame { header: &header, payload: &payload }, &mut copy).unwrap();
    writer.end_block(&mut copy).unwrap();
    let mut stream = FrameStream::new(Path::new("copy"), &copy[..]);
    assert_eq!(stream.next_frame().unwrap().unwrap().payload, payload);
    assert!(stream.next_frame().unwrap().is_none());
}
