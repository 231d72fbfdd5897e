//! Ways into the lab. A test starts its own program again, once for each end of the wire; a role
//! tells each process which end it is.
//!
//! Separate processes are also necessary because EAL starts only once in a process. Where no lab
//! can be made, the tests fail with the reason. Each lab has its own network and its own `/run`, so
//! tests share no address, interface or file of DPDK.

use std::net::Ipv4Addr;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use std::{env, fs, thread};

use rialto::counters::CounterBlock;
use rialto::net::{
    ConnectionId, DpdkConfig, DpdkDevice, NetEvent, Stack, StackConfig, StackOptions, Transport,
};
use rialto::types::Nanos;

use crate::LAB;

const ROLE: &str = "RIALTO_LAB_ROLE";
pub(crate) const OURS: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 1);
pub(crate) const THEIRS: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 2);
pub(crate) const PORT: u16 = 7001;
/// The longest that any process here may take. It only bounds a failure.
pub(crate) const PATIENCE: Duration = Duration::from_secs(90);

/// Where the client of a test runs: the words before its command.
pub(crate) const BEYOND_THE_WIRE: &[&str] = &["ip", "netns", "exec", "brokers"];
pub(crate) const BESIDE_THE_SERVER: &[&str] = &[];

/// Runs `scenario` in a new process of this test, after `prefix`. Returns its standard error to the
/// test's first process, and `None` to the new one.
pub(crate) fn apart(prefix: &[&str], scenario: impl FnOnce()) -> Option<String> {
    if env::var_os(ROLE).is_some() {
        scenario();
        return None;
    }
    let mut command = role(prefix, "server");
    let output = command.output().expect("the command can be started");
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success() && stdout.contains("1 passed"),
        "{command:?}: {}\n--- its output\n{stdout}\n--- its errors\n{stderr}",
        output.status,
    );
    Some(stderr.into_owned())
}

/// Runs `server` in a new lab, with the command that runs `client` at `place`.
pub(crate) fn both_ends(place: &[&str], server: impl FnOnce(Command), client: impl FnOnce()) {
    if env::var(ROLE).as_deref() == Ok("client") {
        client();
    } else {
        apart(&[LAB], || server(role(place, "client")));
    }
}

/// The current test, in another role, after `prefix`.
fn role(prefix: &[&str], role: &str) -> Command {
    let (this, thread) = (env::current_exe().unwrap(), thread::current());
    let test = thread.name().expect("the thread of a test has its name");
    let words = [prefix, &[this.to_str().unwrap(), "--exact", test, "--nocapture"]].concat();
    let mut command = Command::new(words[0]);
    command.args(&words[1..]).env(ROLE, role).stdin(Stdio::null());
    command
}

/// Starts the client and runs duty cycles until it has succeeded and `cycle` returns true.
pub(crate) fn serve<T: std::fmt::Debug>(
    transport: &mut T,
    mut client: Command,
    mut cycle: impl FnMut(&mut T) -> bool,
) {
    let mut client = client.spawn().unwrap();
    let start = Instant::now();
    loop {
        assert!(start.elapsed() < PATIENCE, "the test takes too long: {transport:?}");
        let is_done = cycle(transport);
        if let Some(status) = client.try_wait().unwrap() {
            assert!(status.success(), "the client failed: {status}, {transport:?}");
            if is_done {
                return;
            }
        }
    }
}

/// Runs a command that must succeed, and returns its output.
pub(crate) fn run(command: &str) -> String {
    let mut words = command.split(' ');
    let output = Command::new(words.next().unwrap()).args(words).output().unwrap();
    assert!(output.status.success(), "{command}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Inside the lab any user may create a tap, if the kernel has them.
pub(crate) fn require_taps() {
    fs::File::open("/dev/net/tun").expect("a tap needs the kernel's tun: modprobe tun");
}

/// Runs `connect`, and returns its result with the number of SYNs that the kernel of this network
/// namespace repeated meanwhile.
pub(crate) fn repeated_syns<T>(connect: impl FnOnce() -> T) -> (T, u64) {
    let repeated = || rialto_lab::network::tcp_counter("TCPSynRetrans").unwrap();
    let before = repeated();
    (connect(), repeated() - before)
}

/// The arguments of EAL, without huge pages and shared files, followed by `more`.
pub(crate) fn eal(more: &str) -> Vec<String> {
    let text = format!("--no-pci --no-telemetry --no-huge -m 128 --no-shconf {more}");
    text.split_whitespace().map(str::to_owned).collect()
}

pub(crate) fn device(name: &str) -> DpdkDevice {
    let config = DpdkConfig::new(eal(&format!("-l 0 --vdev={name}")));
    DpdkDevice::open(&config, CounterBlock::none()).unwrap()
}

/// Our stack over this device, with the changes that `adapt` makes to its configuration.
pub(crate) fn stack(name: &str, adapt: impl FnOnce(&mut StackConfig)) -> Stack<DpdkDevice> {
    let mut config = StackConfig::new(OURS, 24, PORT);
    adapt(&mut config);
    Stack::new(config, device(name), CounterBlock::none(), StackOptions::default()).unwrap()
}

pub(crate) fn now() -> Nanos {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    Nanos(u64::try_from(now.as_nanos()).unwrap())
}

/// Polls, echoes on all connections, and closes those that the peer has closed.
pub(crate) fn echo(stack: &mut impl Transport) {
    echo_at(stack, now());
}

/// Like [`echo`], with the caller's clock.
pub(crate) fn echo_at(stack: &mut impl Transport, now: Nanos) {
    stack.poll(now);
    while let Some(event) = stack.next_event() {
        match event {
            NetEvent::Readable(id) | NetEvent::Writable(id) => send_back(stack, id),
            NetEvent::Ended(id) => stack.close(id),
            NetEvent::Opened { .. } | NetEvent::Closed(_) => {}
        }
    }
}

/// Sends back what has come, as far as there is room.
fn send_back(stack: &mut impl Transport, id: ConnectionId) {
    loop {
        let room = stack.send_room(id);
        let received = stack.received(id);
        let bytes = received[..received.len().min(room)].to_vec();
        if bytes.is_empty() {
            return;
        }
        assert!(stack.send(id, &bytes));
        stack.consume(id, bytes.len());
    }
}
