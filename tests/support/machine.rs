//! Shares the machine between tests.
//!
//! Tests with clusters run beside each other, and one that depends on timing runs alone. Each test has a
//! thread of its own, and keeps its claim until that thread ends.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::sync::{Mutex, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use rustix::net::sockopt::set_socket_reuseaddr;
use rustix::net::{AddressFamily, SocketFlags, SocketType, bind, socket_with};

use crate::PORT_OFFSETS;

static MACHINE: RwLock<()> = RwLock::new(());

thread_local! {
    static SHARED: RefCell<Option<RwLockReadGuard<'static, ()>>> = const { RefCell::new(None) };
    static ALONE: RefCell<Option<RwLockWriteGuard<'static, ()>>> = const { RefCell::new(None) };
    /// A test holds the UDP port with the number of each of its TCP ports. That keeps the tests of
    /// other processes from choosing the port while no server is bound to it.
    static PORTS: RefCell<Vec<UdpSocket>> = const { RefCell::new(Vec::new()) };
}

/// Waits until no other test runs a cluster, and keeps the others waiting. It is for a test that measures
/// time or processor use, or that loads the machine enough to cause elections in other clusters.
pub fn run_alone() {
    SHARED.take();
    ALONE.with_borrow_mut(|claim| {
        claim.get_or_insert_with(|| MACHINE.write().unwrap_or_else(PoisonError::into_inner));
    });
}

/// Waits while another test runs alone. [`crate::Cluster`] calls this itself.
pub fn share_machine() {
    if ALONE.with_borrow(Option::is_none) {
        SHARED.with_borrow_mut(|claim| {
            claim.get_or_insert_with(|| MACHINE.read().unwrap_or_else(PoisonError::into_inner));
        });
    }
}

/// Returns the first of `count` consecutive free ports whose peer and HTTP ports are free too.
///
/// No port is returned twice, and all are below the ephemeral range. So neither another test nor an
/// outgoing connection takes the port of a node while that node is down.
pub fn free_ports(count: u16) -> u16 {
    for _ in 0..1000 {
        let first = fastrand::u16(10_000..31_000);
        let ports = (first..first + count).flat_map(|port| PORT_OFFSETS.map(|it| port + it));
        if claim_ports(&ports.collect::<Vec<u16>>()) {
            return first;
        }
    }
    panic!("cannot find {count} consecutive free ports");
}

/// Keeps `ports` from all other tests. Returns false, and keeps none, if one of them is not free.
pub fn claim_ports(ports: &[u16]) -> bool {
    static TAKEN: Mutex<BTreeSet<u16>> = Mutex::new(BTreeSet::new());
    let mut taken = TAKEN.lock().unwrap_or_else(PoisonError::into_inner);
    let claim = |port: &u16| {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, *port)).ok()?;
        (!taken.contains(port) && try_bind(*port).is_ok()).then_some(socket)
    };
    let Some(sockets) = ports.iter().map(claim).collect::<Option<Vec<_>>>() else { return false };
    PORTS.with_borrow_mut(|held| held.extend(sockets));
    taken.extend(ports);
    true
}

/// The socket must not listen. A process that another test has just forked keeps a copy until its
/// `exec`, and that copy would accept connections and keep the real server from binding.
fn try_bind(port: u16) -> rustix::io::Result<()> {
    let socket = socket_with(AddressFamily::INET, SocketType::STREAM, SocketFlags::CLOEXEC, None)?;
    set_socket_reuseaddr(&socket, true)?;
    bind(&socket, &SocketAddr::from((Ipv4Addr::LOCALHOST, port)))
}
