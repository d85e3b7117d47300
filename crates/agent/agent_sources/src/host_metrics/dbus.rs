//! A blocking D-Bus client for a few calls, which share one deadline.

mod message;

pub use message::{BusValue, MessageReader, MethodCall};

use message::HEAD_BYTES;
use rustix::net::{AddressFamily, SocketAddrUnix, SocketFlags, SocketType};
use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::{Duration, Instant};

/// A list of units has a few hundred bytes for each.
const MAX_MESSAGE_BYTES: usize = 16 << 20;
const MAX_GREETING_BYTES: u64 = 256;
const BUS: &str = "org.freedesktop.DBus";
const HELLO: MethodCall<'static> =
    MethodCall { destination: BUS, path: "/org/freedesktop/DBus", interface: BUS, member: "Hello", arguments: &[] };

pub struct BusConnection {
    socket: BufReader<DeadlineSocket>,
    serial: u32,
}

struct DeadlineSocket {
    stream: UnixStream,
    deadline: Instant,
}

impl BusConnection {
    /// Connects to a bus, or directly to a service, as the user of this process.
    pub fn open(path: &Path, timeout: Duration) -> io::Result<BusConnection> {
        let mut socket = BufReader::new(DeadlineSocket::connect(path, timeout)?);
        // Without a name, the peer takes the user from the socket, which is right in a user namespace too. `BEGIN` is
        // sent at once, because systemd can overlook a call that arrives together with it.
        socket.get_mut().stream.write_all(b"\0AUTH EXTERNAL\r\nDATA\r\nBEGIN\r\n")?;
        for expected in ["DATA", "OK "] {
            let mut line = String::new();
            socket.by_ref().take(MAX_GREETING_BYTES).read_line(&mut line)?;
            if !line.starts_with(expected) {
                return Err(io::Error::new(ErrorKind::PermissionDenied, "D-Bus refuses the agent's user"));
            }
        }

        let mut connection = BusConnection { socket, serial: 0 };
        // A bus requires this call, and a service answers it with an error.
        connection.call(&HELLO)?;
        Ok(connection)
    }

    /// Returns the reply, which may be an error of the method, at the start of its body.
    pub fn call(&mut self, call: &MethodCall<'_>) -> io::Result<MessageReader> {
        self.serial += 1;
        self.socket.get_mut().stream.write_all(&call.encode(self.serial))?;
        loop {
            let mut message = self.receive()?;
            if message.reply_serial() == Some(self.serial.into()) {
                return Ok(message);
            }
        }
    }

    fn receive(&mut self) -> io::Result<MessageReader> {
        let mut bytes = vec![0; HEAD_BYTES];
        self.socket.read_exact(&mut bytes)?;
        let length = MessageReader::new(bytes.clone()).message_bytes().filter(|length| *length <= MAX_MESSAGE_BYTES);
        let too_large = || io::Error::other(format!("a message is larger than {} MiB", MAX_MESSAGE_BYTES >> 20));
        bytes.resize(length.ok_or_else(too_large)?, 0);
        self.socket.read_exact(&mut bytes[HEAD_BYTES..])?;
        Ok(MessageReader::new(bytes))
    }
}

impl DeadlineSocket {
    fn connect(path: &Path, timeout: Duration) -> io::Result<DeadlineSocket> {
        let deadline = Instant::now() + timeout;
        let socket = rustix::net::socket_with(AddressFamily::UNIX, SocketType::STREAM, SocketFlags::CLOEXEC, None)?;
        let stream = UnixStream::from(socket);
        // This also limits the wait for a peer that accepts no more connections.
        stream.set_write_timeout(Some(timeout))?;
        rustix::net::connect(&stream, &SocketAddrUnix::new(path)?)?;
        Ok(DeadlineSocket { stream, deadline })
    }
}

impl Read for DeadlineSocket {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let left = self.deadline.checked_duration_since(Instant::now()).ok_or(ErrorKind::TimedOut)?;
        self.stream.set_read_timeout(Some(left))?;
        self.stream
            .read(buffer)
            .map_err(|error| if error.kind() == ErrorKind::WouldBlock { ErrorKind::TimedOut.into() } else { error })
    }
}
