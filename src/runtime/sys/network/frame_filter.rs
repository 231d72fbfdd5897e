//! Filters for packet sockets, in classic BPF. The kernel drops unwanted frames before they are
//! queued, so no amount of them displaces a wanted one.

use socket2::SockFilter;

/// Selects received frames.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FrameFilter {
    /// Their `EtherType`.
    pub ether_type: u16,
    /// Their destination. Frames of another VLAN have neither.
    pub destination: Destination,
    /// A frame must match one of these.
    pub patterns: Vec<Pattern>,
}

/// The Ethernet destination of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Destination {
    /// The interface's own address.
    ThisHost,
    /// The broadcast address.
    Broadcast,
}

/// Bytes that a frame must have, each with its offset from the start of the Ethernet header.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pattern(Vec<(usize, u8)>);

impl Pattern {
    /// Also requires `bytes` at `offset`.
    #[must_use]
    pub fn with(mut self, offset: usize, bytes: &[u8]) -> Self {
        self.0.extend((offset..).zip(bytes.iter().copied()));
        self
    }
}

const LOAD_BYTE: u32 = libc::BPF_LD | libc::BPF_B | libc::BPF_ABS;
const JUMP_IF_EQUAL: u32 = libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K;
const RETURN: u32 = libc::BPF_RET | libc::BPF_K;
/// The offset at which a program reads the kernel's class of a frame's destination.
const PACKET_TYPE: u32 = (libc::SKF_AD_OFF + libc::SKF_AD_PKTTYPE).cast_unsigned();
/// A program returns how many bytes of a frame are kept.
const DROP: u32 = 0;
const ACCEPT: u32 = u32::MAX;

impl FrameFilter {
    /// The program that checks the destination and the patterns.
    pub(in crate::sys) fn program(&self) -> Vec<SockFilter> {
        let packet_type = match self.destination {
            Destination::ThisHost => libc::PACKET_HOST,
            Destination::Broadcast => libc::PACKET_BROADCAST,
        };
        let mut program = vec![
            statement(LOAD_BYTE, PACKET_TYPE),
            SockFilter::new(code(JUMP_IF_EQUAL), 1, 0, packet_type.into()),
            statement(RETURN, DROP),
        ];
        for Pattern(bytes) in &self.patterns {
            for (index, &(offset, byte)) in bytes.iter().enumerate() {
                // A mismatch skips two instructions for each further byte, and the acceptance.
                let skipped = 2 * (bytes.len() - 1 - index) + 1;
                let skipped = u8::try_from(skipped).expect("a pattern has a few bytes");
                program.push(statement(LOAD_BYTE, offset.try_into().expect("within a frame")));
                program.push(SockFilter::new(code(JUMP_IF_EQUAL), 0, skipped, byte.into()));
            }
            program.push(statement(RETURN, ACCEPT));
        }
        program.push(statement(RETURN, DROP));
        program
    }
}

fn statement(operation: u32, operand: u32) -> SockFilter {
    SockFilter::new(code(operation), 0, 0, operand)
}

fn code(operation: u32) -> u16 {
    u16::try_from(operation).expect("an instruction's code has 16 bits")
}
