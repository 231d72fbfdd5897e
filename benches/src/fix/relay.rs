//! Passes the bytes of one connection on. An order that comes this way takes the least time that it
//! can take through a program between broker and exchange.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::thread;

/// Passes the bytes of the next connection to the returned address on to `exchange`, and back.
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
        scope.spawn(|| pass_on(&broker, &exchange));
        pass_on(&exchange, &broker)
    })
}

fn pass_on(mut from: &TcpStream, mut to: &TcpStream) -> io::Result<()> {
    let mut bytes = [0; 4_096];
    loop {
        match from.read(&mut bytes)? {
            0 => return to.shutdown(Shutdown::Write),
            size => to.write_all(&bytes[..size])?,
        }
    }
}
