//! Finds the messages of a MoldUDP64 session in a pcap capture. Duplicates, as those of a second
//! line, and all other traffic are skipped.

use std::collections::VecDeque;

use rialto_client::{FeedItem, FeedOrder};

use super::input::{Bytes, has_ended, read_exact};
use super::itch::{Framed, Framing};

/// With timestamps in microseconds, and in nanoseconds.
const MAGICS: [u32; 2] = [0xA1B2_C3D4, 0xA1B2_3C4D];
/// The largest snapshot length of tcpdump.
const FRAME_BYTES_MAX: usize = 262_144;
const IPV4: [u8; 2] = [0x08, 0x00];
const VLAN_TAGS: [[u8; 2]; 2] = [[0x81, 0x00], [0x88, 0xA8]];
const UDP: u8 = 17;

#[derive(Clone, Copy)]
enum LinkType {
    Ethernet,
    /// IPv4 follows a header of this many bytes.
    Fixed(usize),
}

pub(super) struct Capture {
    bytes: Bytes,
    number: fn([u8; 4]) -> u32,
    link_type: LinkType,
    order: FeedOrder,
    frame: Vec<u8>,
    /// The rest of the last datagram; `None` is a gap.
    waiting: VecDeque<Option<Vec<u8>>>,
    message: Vec<u8>,
}

impl Capture {
    pub(super) fn is_magic(head: &[u8]) -> bool {
        let is_in = |bytes| [u32::from_le_bytes(bytes), u32::from_be_bytes(bytes)];
        head.first_chunk().is_some_and(|head| is_in(*head).iter().any(|word| MAGICS.contains(word)))
    }

    pub(super) fn open(mut bytes: Bytes) -> Result<Self, String> {
        let mut header = [[0; 4]; 6];
        read_exact(&mut bytes, header.as_flattened_mut())?;
        let is_little = MAGICS.contains(&u32::from_le_bytes(header[0]));
        let number = if is_little { u32::from_le_bytes } else { u32::from_be_bytes };
        let link_type = match number(header[5]) & 0xFFFF {
            1 => LinkType::Ethernet,
            // BSD loopback, raw IP, and both cooked headers of `tcpdump -i any`.
            0 => LinkType::Fixed(4),
            101 | 228 => LinkType::Fixed(0),
            113 => LinkType::Fixed(16),
            276 => LinkType::Fixed(20),
            other => return Err(format!("has the link type {other}; capture Ethernet")),
        };
        let (frame, waiting, message) = Default::default();
        Ok(Self { bytes, number, link_type, order: FeedOrder::new(false), frame, waiting, message })
    }

    fn read_frame(&mut self) -> Result<(), String> {
        let mut header = [[0; 4]; 4];
        read_exact(&mut self.bytes, header.as_flattened_mut())?;
        let length = (self.number)(header[2]) as usize;
        if length > FRAME_BYTES_MAX {
            return Err(format!("a frame claims {length} bytes: the capture is damaged"));
        }
        self.frame.resize(length, 0);
        read_exact(&mut self.bytes, &mut self.frame)?;
        let Some((payload, length)) = udp_payload(self.link_type, &self.frame) else {
            return Ok(());
        };
        let payload = payload.get(..length).ok_or("a datagram is cut off; capture with -s 0")?;
        let first = self.order.session();
        self.order.take(payload, |item| match item {
            FeedItem::Message { message, .. } => self.waiting.push_back(Some(message.to_vec())),
            FeedItem::Gap { .. } => self.waiting.push_back(None),
            FeedItem::SessionBegan(_) | FeedItem::EndOfSession => {}
        });
        match (first, self.order.session()) {
            (Some(first), Some(second)) if first != second => {
                Err(format!("session {second} follows session {first}; replay one day at a time"))
            }
            _ => Ok(()),
        }
    }
}

/// The captured part of a frame's UDP payload, and the payload's whole length.
fn udp_payload(link_type: LinkType, frame: &[u8]) -> Option<(&[u8], usize)> {
    let packet = match link_type {
        LinkType::Fixed(header) => frame.get(header..)?,
        LinkType::Ethernet => {
            let mut rest = frame.get(12..)?;
            while VLAN_TAGS.contains(rest.first_chunk()?) {
                rest = rest.get(4..)?;
            }
            rest.strip_prefix(&IPV4)?
        }
    };
    let header: &[u8; 20] = packet.first_chunk()?;
    let is_fragment = u16::from_be_bytes([header[6], header[7]]) & 0x3FFF != 0;
    if header[0] >> 4 != 4 || header[9] != UDP || is_fragment {
        return None;
    }
    let (udp, payload) =
        packet.get(usize::from(header[0] & 0x0F) * 4..)?.split_first_chunk::<8>()?;
    let length = usize::from(u16::from_be_bytes([udp[4], udp[5]])).checked_sub(udp.len())?;
    // A session id is text. This keeps other protocols from passing for MoldUDP64.
    let is_text = |byte: &u8| byte.is_ascii_alphanumeric() || *byte == b' ';
    payload.first_chunk::<10>()?.iter().all(is_text).then_some((payload, length))
}

impl Framing for Capture {
    fn next(&mut self) -> Result<Framed<'_>, String> {
        loop {
            match self.waiting.pop_front() {
                Some(Some(message)) => {
                    self.message = message;
                    return Ok(Framed::Message(&self.message));
                }
                Some(None) => return Ok(Framed::Gap),
                None if has_ended(&mut self.bytes)? => return Ok(Framed::End),
                None => self.read_frame()?,
            }
        }
    }
}
