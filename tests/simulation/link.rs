//! The client's end of a connection, for the scenarios that have clients of their own.

use bytes::BytesMut;
use resp::{Reply, ReplyDecoder};

/// Decodes the replies that arrive on a connection.
pub struct Link {
    pub connection: usize,
    /// The number of received bytes that have been copied into `buffer`.
    taken: usize,
    buffer: BytesMut,
    decoder: ReplyDecoder,
    pub replies: Vec<Reply>,
}

impl Link {
    pub fn new(connection: usize) -> Link {
        let decoder = ReplyDecoder::new(1 << 20, 1 << 20);
        Link { connection, taken: 0, buffer: BytesMut::new(), decoder, replies: Vec::new() }
    }

    /// Adds the new replies to `replies`. `received` is all that the connection has ever received.
    pub fn decode(&mut self, received: &[u8]) {
        self.buffer.extend_from_slice(&received[self.taken..]);
        self.taken = received.len();
        while let Some(reply) = self.decoder.decode(&mut self.buffer).expect("replies are valid") {
            self.replies.push(reply);
        }
    }
}
