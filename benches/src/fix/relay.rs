//! A plain TCP relay: the lower bound on the latency of any gateway between broker and exchange.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::thread;

/// Listens on the returned address, and relays the first connection to `exchange`.
pub(super) fn start(exchange: SocketAddr) -> io::Result<SocketAddr> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    thread::Builder::new().name("relay".to_owned()).spawn(move || relay(&listener, exchange))?;
    Ok(address)
}

fn relay(listener: &TcpListener, exchange: SocketAddr) -> io::Result<()> {
    let (broker, _) = listener.accept()?;
    let exchange = TcpStream::connect(exchange)?;
    broker.set_nodelay(true)?;
    exchange.set_nodelay(true)?;
    thread::scope(|scope| {
        scope.spawn(|| forward(&broker, &exchange));
        forward(&exchange, &broker)
    })
}

fn forward(mut from: &TcpStream, mut to: &TcpStream) -> io::Result<()> {
    let mut bytes = [0; 4_096];
    loop {
        match from.read(&mut bytes)? {
            0 => return to.shutdown(Shutdown::Write),
            size => to.write_all(&bytes[..size])?,
        }
    }
}
