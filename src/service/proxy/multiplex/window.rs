//! The flow control of one direction of a stream, at its receiver.
//!
//! The *window* is the sender's credit plus the unread bytes. It has [`WINDOW_BYTES_MIN`] for free, and
//! a reservation covers the rest. It grows for the bytes that the sender announces. While reservations are not
//! scarce, it stays large, which spares the next large request or reply a round trip.

use std::collections::VecDeque;
use std::io;

use tokio::io::ReadBuf;

use super::packet::{Header, violation};
use crate::client_memory::Reservation;

/// The credit with which both sides of a stream begin. It is part of the protocol.
pub const WINDOW_BYTES_MIN: usize = 32 << 10;
/// This lets one stream fill a gigabit link with a round trip of 8 ms.
const WINDOW_BYTES_MAX: usize = 1 << 20;
/// The largest buffer that is kept while it is empty.
const IDLE_BYTES_MAX: usize = 512;

pub struct Window {
    unread: VecDeque<u8>,
    /// How many more bytes may arrive.
    credit: usize,
    /// How many more bytes the sender has announced.
    waiting: usize,
    /// The size that holds the largest write of the sender twice.
    preferred_bytes: usize,
    reservation: Reservation,
}

impl Window {
    pub fn new(reservation: Reservation) -> Window {
        let (credit, preferred_bytes) = (WINDOW_BYTES_MIN, WINDOW_BYTES_MIN);
        Window { unread: VecDeque::new(), credit, waiting: 0, preferred_bytes, reservation }
    }

    /// Checks and records the header of a packet with bytes.
    pub fn expect(&mut self, header: &Header) -> io::Result<()> {
        if header.length as usize > self.credit {
            return Err(violation("more bytes than a stream had credit for"));
        }
        self.waiting =
            (header.length.saturating_add(header.waiting) as usize).min(WINDOW_BYTES_MAX);
        self.preferred_bytes = (2 * self.waiting).clamp(self.preferred_bytes, WINDOW_BYTES_MAX);
        Ok(())
    }

    pub fn receive(&mut self, bytes: &[u8]) {
        self.credit = self.credit.saturating_sub(bytes.len());
        self.waiting = self.waiting.saturating_sub(bytes.len());
        self.unread.extend(bytes);
    }

    pub fn is_empty(&self) -> bool {
        self.unread.is_empty()
    }

    pub fn read(&mut self, into: &mut ReadBuf) {
        let (count, (front, back)) =
            (into.remaining().min(self.unread.len()), self.unread.as_slices());
        into.put_slice(&front[..count.min(front.len())]);
        into.put_slice(&back[..count.saturating_sub(front.len())]);
        self.unread.drain(..count);
        if self.unread.capacity() > 4 * self.unread.len() + IDLE_BYTES_MAX {
            self.unread.shrink_to_fit();
        }
    }

    /// Returns the credit for a packet that is sent anyway.
    pub fn grant(&mut self) -> u32 {
        let bytes = self.resize() - self.used_bytes();
        self.credit += bytes;
        bytes as u32
    }

    /// Returns whether the sender needs a packet with credit now, and not only with the next bytes for it.
    pub fn is_grant_due(&mut self) -> bool {
        let size = self.resize();
        let needed = if self.waiting > self.credit { WINDOW_BYTES_MIN } else { size };
        size - self.used_bytes() >= needed / 2
    }

    fn used_bytes(&self) -> usize {
        self.credit + self.unread.len()
    }

    /// Adjusts the reservation, and returns the size of the window.
    fn resize(&mut self) -> usize {
        let is_large = self.preferred_bytes > WINDOW_BYTES_MIN && !self.reservation.is_scarce();
        let wanted = (self.unread.len() + self.waiting).clamp(
            if is_large { self.preferred_bytes } else { WINDOW_BYTES_MIN },
            WINDOW_BYTES_MAX,
        );
        let reserved = self.reservation.resize(wanted.max(self.used_bytes()) - WINDOW_BYTES_MIN);
        self.used_bytes().max(WINDOW_BYTES_MIN + reserved)
    }
}
