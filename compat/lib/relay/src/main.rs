//! A TCP proxy that delays every byte by a fixed time. It simulates network latency between nodes
//! that run on one machine.
//!
//!     relay <delay in microseconds> <from port>=<to port> ...
//!
//! All ports are on 127.0.0.1. The delay applies in both directions.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{sleep, spawn};
use std::time::{Duration, Instant};

/// The maximum number of bytes per read.
const READ_BYTES: usize = 256 << 10;

fn main() {
    let mut arguments = std::env::args().skip(1);
    let delay_us = arguments.next().and_then(|text| text.parse().ok()).expect("a delay");
    let delay = Duration::from_micros(delay_us);
    let ways: Vec<_> = arguments.map(|way| ports(&way).expect("two ports, as in 1=2")).collect();
    let doors: Vec<_> = ways.into_iter().map(|way| spawn(move || pass_on(way, delay))).collect();
    println!("ready");
    doors.into_iter().for_each(|door| drop(door.join()));
}

fn ports(way: &str) -> Option<(u16, u16)> {
    let (from, to) = way.split_once('=')?;
    Some((from.parse().ok()?, to.parse().ok()?))
}

fn pass_on((from, to): (u16, u16), delay: Duration) {
    let listener = TcpListener::bind(("127.0.0.1", from)).expect("the port is free");
    for near in listener.incoming().flatten() {
        // If the target port refuses the connection, close the incoming connection at once.
        let Ok(far) = TcpStream::connect(("127.0.0.1", to)) else { continue };
        for (source, sink) in [(&near, &far), (&far, &near)] {
            let (Ok(source), Ok(sink)) = (source.try_clone(), sink.try_clone()) else { continue };
            let (sender, receiver) = channel();
            drop((source.set_nodelay(true), sink.set_nodelay(true)));
            spawn(move || receive(source, &sender, delay));
            spawn(move || send(sink, &receiver));
        }
    }
}

fn receive(mut source: TcpStream, to: &Sender<(Instant, Vec<u8>)>, delay: Duration) {
    let mut buffer = vec![0; READ_BYTES];
    while let Ok(count @ 1..) = source.read(&mut buffer) {
        if to.send((Instant::now() + delay, buffer[..count].to_vec())).is_err() {
            return;
        }
    }
}

fn send(mut sink: TcpStream, from: &Receiver<(Instant, Vec<u8>)>) {
    while let Ok((due, bytes)) = from.recv() {
        sleep(due.saturating_duration_since(Instant::now()));
        if sink.write_all(&bytes).is_err() {
            break;
        }
    }
    // Close the connection only after all delayed bytes have been forwarded.
    let _ = sink.shutdown(Shutdown::Both);
}
