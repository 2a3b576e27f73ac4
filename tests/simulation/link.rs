//! The client's end of a connection, for the features that have clients of their own.

use bytes::BytesMut;
use resp::{Reply, ReplyDecoder, encode_request};

use crate::checker::{Response, operation};
use crate::features::Feature;
use crate::world::World;

/// A command and its arguments.
pub type Request = Vec<String>;

/// Splits a command at its spaces. A tab stands for a space inside an argument.
pub fn words(line: &str) -> Request {
    line.split(' ').map(|word| word.replace('\t', " ")).collect()
}

/// Returns what a reply says about its request. A request without keys gets READONLY instead of MOVED.
pub fn classify(reply: Reply) -> Response {
    match &reply {
        Reply::Error(text) if text.starts_with("READONLY ") => Response::Refused { master: None },
        _ => operation::classify(reply),
    }
}

/// The state of the pipeline in flight.
pub enum Received {
    Waiting,
    /// The connection has ended or timed out, so the requests may or may not take effect.
    Lost,
    Replies(Vec<Reply>),
}

/// Decodes the replies that arrive on a connection.
pub struct Link {
    pub connection: usize,
    /// The number of received bytes that have been copied into `buffer`.
    taken: usize,
    buffer: BytesMut,
    decoder: ReplyDecoder,
    pub replies: Vec<Reply>,
    /// The number of requests that were last sent with [`Link::send`], and when they time out.
    in_flight: (usize, u64),
    login: Login,
}

/// The state of the login that precedes a link's own requests.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Login {
    Sent,
    Done,
    /// The link shows no replies, so its requests time out.
    Refused,
}

impl Link {
    pub fn new(connection: usize) -> Link {
        let decoder = ReplyDecoder::new(1 << 20, 1 << 20);
        let (buffer, replies) = Default::default();
        Link {
            connection,
            taken: 0,
            buffer,
            decoder,
            replies,
            in_flight: (0, 0),
            login: Login::Done,
        }
    }

    /// Sends a pipeline. The one before it must have had its replies.
    pub fn send(&mut self, world: &mut World, requests: &[Request], timeout_us: u64) {
        let mut bytes = BytesMut::new();
        requests.iter().for_each(|request| encode_request(request, &mut bytes));
        self.in_flight = (requests.len(), world.now_us + timeout_us);
        world.send_to_server(self.connection, bytes.freeze());
    }

    /// Takes the replies to the pipeline once they have all arrived.
    pub fn receive(&mut self, world: &World) -> Received {
        let (connection, (requests, until_us)) =
            (&world.connections[self.connection], self.in_flight);
        self.decode(connection.received());
        if self.replies.len() >= requests {
            Received::Replies(std::mem::take(&mut self.replies))
        } else if connection.open && world.now_us < until_us {
            Received::Waiting
        } else {
            Received::Lost
        }
    }

    /// Adds the new replies to `replies`. `received` is all that the connection has ever received.
    pub fn decode(&mut self, received: &[u8]) {
        self.buffer.extend_from_slice(&received[self.taken..]);
        self.taken = received.len();
        while let Some(reply) = self.decoder.decode(&mut self.buffer).expect("replies are valid") {
            match self.login {
                Login::Sent if reply == Reply::OK => self.login = Login::Done,
                Login::Sent | Login::Refused => self.login = Login::Refused,
                Login::Done => self.replies.push(reply),
            }
        }
    }
}

impl World {
    /// Connects to a node, or in half of the cases to the proxy if the run has one. Logs in if the
    /// run has users.
    pub fn link_to(&mut self, node: usize) -> Link {
        let mut link = Link::new(match self.plan.has(Feature::Proxy) && self.rng.bool() {
            true => self.connect_to_proxy(None),
            false => self.connect(None, node),
        });
        if self.plan.has(Feature::Users) {
            link.send(self, &[crate::users::default_login()], 0);
            link.login = Login::Sent;
        }
        link
    }

    pub fn link_to_master(&mut self) -> Option<Link> {
        self.master().map(|master| self.link_to(master))
    }
}
