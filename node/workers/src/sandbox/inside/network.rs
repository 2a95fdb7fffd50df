//! The worker's own network: a loopback device, and on it two listeners that the host accepts from.

use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::os::fd::OwnedFd;

use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType};

/// The port of the proxy to other hosts.
pub(crate) const EGRESS_PORT: u16 = 3128;
/// The port of this node.
pub(crate) const GATEWAY_PORT: u16 = 7600;

/// Switches the loopback device on and listens: the proxy, the node.
pub(super) fn listen() -> io::Result<(TcpListener, TcpListener)> {
    switch_on()?;
    let egress = TcpListener::bind((Ipv4Addr::LOCALHOST, EGRESS_PORT))?;
    let gateway = TcpListener::bind((Ipv4Addr::LOCALHOST, GATEWAY_PORT))?;
    Ok((egress, gateway))
}

/// An unconnected socket. It stays in this network, whichever process connects it.
pub(super) fn socket() -> io::Result<OwnedFd> {
    let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
    let socket = rustix::net::socket_with(AddressFamily::INET, SocketType::STREAM, flags, None);
    Ok(socket?)
}

/// One request of rtnetlink: `RTM_NEWLINK` for device 1, which is always the loopback device, with the flag `IFF_UP`.
fn switch_on() -> io::Result<()> {
    const REQUEST_BYTES: u32 = 32;
    const RTM_NEWLINK: u16 = 16;
    const REQUEST_AND_ACK: u16 = 1 | 4;
    const LOOPBACK: u32 = 1;
    const IFF_UP: u32 = 1;
    let mut request = Vec::with_capacity(REQUEST_BYTES as usize);
    request.extend(REQUEST_BYTES.to_ne_bytes());
    request.extend(RTM_NEWLINK.to_ne_bytes());
    request.extend(REQUEST_AND_ACK.to_ne_bytes());
    // Its number and the sender's; then family and type of the device, any.
    request.extend([0; 12]);
    request.extend(LOOPBACK.to_ne_bytes());
    // The flags, and which of them change.
    request.extend(IFF_UP.to_ne_bytes());
    request.extend(IFF_UP.to_ne_bytes());

    let socket = rustix::net::socket_with(AddressFamily::NETLINK, SocketType::RAW, SocketFlags::CLOEXEC, None)?;
    rustix::net::send(&socket, &request, SendFlags::empty())?;
    let mut answer = [0; 64];
    let (length, _) = rustix::net::recv(&socket, &mut answer, RecvFlags::empty())?;
    // An answer has a header of 16 bytes, and an error number, negative.
    let code =
        answer.get(16..20).filter(|_| length >= 20).and_then(|code| code.try_into().ok()).map(i32::from_ne_bytes);
    match code {
        Some(0) => Ok(()),
        Some(code) => Err(io::Error::from_raw_os_error(-code)),
        None => Err(io::Error::other("the netlink response is too short")),
    }
}
