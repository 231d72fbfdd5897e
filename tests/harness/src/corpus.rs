//! The committed inputs of a target, and random mutations of them from a seed.
//!
//! A failure prints its seed and its input. `RIALTO_SEED=n` repeats it. Add the input to
//! `tests/corpus/TARGET` as a file.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "the seed and bytes of a failure")]

use std::fs;
use std::path::Path;
use std::thread;

use crate::Rng;

/// The most changes in one mutation.
const CHANGES_MAX: usize = 6;
/// The largest size of an input.
const BYTES_MAX: usize = 16 * 1024;

/// Calls `target` with each input in the directory `corpus`, then with `rounds` mutations of them.
pub fn replay(corpus: &Path, target: fn(&[u8]), rounds: usize) {
    let inputs = inputs(corpus);
    for (file, input) in &inputs {
        give(file, input, target);
    }
    let seed = std::env::var("RIALTO_SEED").map_or(1, |text| text.parse().expect("a number"));
    println!("RIALTO_SEED={seed}");
    let mut random = Rng::new(seed);
    for _ in 0..rounds {
        let (file, input) = &inputs[random.index(inputs.len())];
        let mut input = input.clone();
        for _ in 0..=random.index(CHANGES_MAX) {
            let (_, other) = &inputs[random.index(inputs.len())];
            mutate(&mut input, other, &mut random);
        }
        input.truncate(BYTES_MAX);
        give(file, &input, target);
    }
}

/// Every file of the corpus with its name, sorted by name.
fn inputs(directory: &Path) -> Vec<(String, Vec<u8>)> {
    let paths = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let mut inputs: Vec<_> =
        paths.map(|path| (path.display().to_string(), fs::read(path).unwrap())).collect();
    inputs.sort();
    assert!(!inputs.is_empty(), "{}: no corpus", directory.display());
    inputs
}

fn give(file: &str, input: &[u8], target: fn(&[u8])) {
    let _shown = Shown { file, input };
    target(input);
}

/// An input that is printed if the target panics.
struct Shown<'a> {
    file: &'a str,
    input: &'a [u8],
}

impl Drop for Shown<'_> {
    fn drop(&mut self) {
        if thread::panicking() {
            let Self { file, input } = self;
            eprintln!("{file}, or a mutation of it, of {} bytes:", input.len());
            let digits: Vec<_> = input.iter().map(|byte| format!("{byte:02x}")).collect();
            eprintln!("{}", digits.concat());
        }
    }
}

/// Makes one small random change to `input`, possibly with a part of `other`.
fn mutate(input: &mut Vec<u8>, other: &[u8], random: &mut Rng) {
    const BOUNDARIES: [u8; 8] = [0, 1, 2, 0x20, 0x7F, 0x80, 0xFE, 0xFF];
    let at = random.index(input.len().max(1));
    let length = 1 + random.index(64);
    match random.index(10) {
        0 => input.truncate(at),
        1 => input.extend(random.bytes(length)),
        2 => {
            let from = random.index(other.len().max(1));
            input.truncate(at);
            input.extend_from_slice(other.get(from..).unwrap_or_default());
        }
        _ if input.is_empty() => input.extend(random.bytes(1)),
        3 => {
            let end = (at + length).min(input.len());
            input.drain(at..end);
        }
        4 => {
            let end = (at + length).min(input.len());
            let again = input[at..end].to_vec();
            input.splice(at..at, again);
        }
        5 => {
            let end = (at + 4).min(input.len());
            let boundary = BOUNDARIES[random.index(BOUNDARIES.len())];
            input[at..end].fill(boundary);
        }
        6 => input[at] = BOUNDARIES[random.index(BOUNDARIES.len())],
        7 => input[at] = input[at].wrapping_add([1, 0xFF][random.index(2)]),
        8 => input[at] = random.bytes(1)[0],
        _ => input[at] ^= 1 << random.index(8),
    }
}
