//! A client's connection to one node.

use std::io;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use resp::{Reply, ReplyDecoder, encode_request};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

const CONNECT_WITHIN: Duration = Duration::from_millis(500);
const BULK_BYTES_MAX: usize = 32 << 20;
const ITEMS_MAX: usize = 1 << 20;

pub struct Connection {
    stream: TcpStream,
    decoder: ReplyDecoder,
    received: BytesMut,
    /// The push messages that have arrived and have not been taken yet.
    pub pushes: Vec<Vec<Reply>>,
}

impl Connection {
    pub async fn open(address: &str) -> io::Result<Connection> {
        let stream = timeout(CONNECT_WITHIN, TcpStream::connect(address)).await??;
        stream.set_nodelay(true)?;
        let decoder = ReplyDecoder::new(BULK_BYTES_MAX, ITEMS_MAX);
        Ok(Connection { stream, decoder, received: BytesMut::new(), pushes: Vec::new() })
    }

    /// Sends requests as one pipeline and waits for all replies. The connection must not be used
    /// after an error or cancellation.
    pub async fn pipeline(&mut self, requests: &[Vec<Bytes>]) -> io::Result<Vec<Reply>> {
        self.exchange(requests, requests.len()).await
    }

    /// Like [`Connection::pipeline`], for requests of which only `count` get a reply that is no push.
    pub async fn exchange(
        &mut self,
        requests: &[Vec<Bytes>],
        count: usize,
    ) -> io::Result<Vec<Reply>> {
        let mut bytes = BytesMut::new();
        requests.iter().for_each(|request| encode_request(request, &mut bytes));
        self.stream.write_all(&bytes).await?;
        let mut replies = Vec::with_capacity(count);
        loop {
            let reply = self.decoder.decode(&mut self.received);
            match reply.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))? {
                Some(Reply::Push(push)) => self.pushes.push(push),
                Some(reply) => replies.push(reply),
                None if self.stream.read_buf(&mut self.received).await? == 0 => {
                    return Err(io::ErrorKind::UnexpectedEof.into());
                }
                None => {}
            }
            if replies.len() == count {
                return Ok(replies);
            }
        }
    }
}
