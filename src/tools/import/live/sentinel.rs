//! Finds out whether Sentinel has replaced a source's master.
//!
//! A replaced master calls itself a master for up to 20 s more, and gets no writes. But every Sentinel publishes
//! its choice there every 2 s, so the replication stream shows it. The announced address is never contacted, because
//! any client can publish one, and it would get the source's password.

use std::net::ToSocketAddrs;
use std::time::{Duration, Instant};

use anyhow::ensure;
use bytes::Bytes;

/// Within this time, every Sentinel announces its master.
pub(super) const ANNOUNCEMENT_TIME: Duration = Duration::from_millis(2500);
/// After this time without an announcement, the Sentinels count as cut off.
const SILENCE_MAX: Duration = Duration::from_secs(10);
/// Within this time, Sentinel demotes a replaced master. So a server that stays a master for longer is the announced
/// one, even if the importer knows it under another address.
pub(super) const DEMOTION_TIME: Duration = Duration::from_secs(30);

/// What the Sentinels have announced in the stream of one server.
pub(super) struct Announced {
    master: String,
    epoch: u64,
    /// The master of the epoch before.
    former: Option<String>,
    first: Instant,
    latest: Instant,
}

/// Records a PUBLISH of the stream, if it is from a Sentinel.
pub(super) fn observe(announced: &mut Option<Announced>, args: &[Bytes]) {
    let Some((master, epoch)) = parse(args) else { return };
    let now = Instant::now();
    match announced {
        Some(old) if epoch < old.epoch => {}
        Some(old) if master == old.master => (old.epoch, old.latest) = (epoch, now),
        Some(old) if epoch == old.epoch => {}
        _ => {
            let former = announced.take().map(|old| old.master);
            *announced = Some(Announced { master, epoch, former, first: now, latest: now });
        }
    }
}

/// Returns the master and its epoch from `ip,port,id,epoch,name,master's ip,master's port,master's epoch`.
fn parse(args: &[Bytes]) -> Option<(String, u64)> {
    let [_, channel, message] = args else { return None };
    let message = str::from_utf8(message).ok().filter(|_| channel == "__sentinel__:hello")?;
    let [_, _, _, _, _, host, port, epoch] = message.split(',').collect::<Vec<_>>()[..] else {
        return None;
    };
    let (host, port) = (host.escape_default().to_string(), port.parse::<u16>().ok()?);
    let address =
        if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
    Some((address, epoch.parse().ok()?))
}

impl Announced {
    /// Returns whether the Sentinels have confirmed `master` after `since`, and false if that is still open. Fails if
    /// they have replaced it, or are silent.
    pub fn confirms(&self, master: &str, since: Instant) -> anyhow::Result<bool> {
        let is_named = is_same(&self.master, master);
        ensure!(
            is_named || !self.former.as_ref().is_some_and(|former| is_same(former, master)),
            "Sentinel has replaced the master {master} by {}, so the copy may lack writes; wait until the \
             source follows the new master",
            self.master
        );
        ensure!(
            self.latest.elapsed() < SILENCE_MAX || since.elapsed() < ANNOUNCEMENT_TIME,
            "the Sentinels no longer reach the master {master}, so they may have replaced it; ask them for the \
             master, or go on if you have stopped them"
        );
        Ok(self.latest >= since && (is_named || self.latest - self.first >= DEMOTION_TIME))
    }
}

fn is_same(one: &str, other: &str) -> bool {
    let resolve =
        |address: &str| address.to_socket_addrs().into_iter().flatten().collect::<Vec<_>>();
    one == other || resolve(one).iter().any(|address| resolve(other).contains(address))
}

#[test]
fn only_a_recent_announcement_of_the_latest_epoch_confirms_a_master() {
    let (start, mut announced) = (Instant::now(), None);
    let mut announce = |port: u16, epoch: u64, master: &str| {
        let message = format!("127.0.0.1,26379,id,9,shop,127.0.0.1,{port},{epoch}");
        observe(&mut announced, &["PUBLISH".into(), "__sentinel__:hello".into(), message.into()]);
        let announced = announced.as_ref().expect("an announcement");
        assert!(!announced.confirms(master, start + Duration::from_secs(3600)).unwrap_or(false));
        announced.confirms(master, start).ok()
    };
    assert_eq!(announce(1, 0, "127.0.0.1:1"), Some(true));
    assert_eq!(announce(1, 0, "127.0.0.1:3"), Some(false));
    assert_eq!(announce(2, 1, "127.0.0.1:1"), None);
    assert_eq!(announce(1, 0, "127.0.0.1:1"), None);
    assert_eq!(announce(2, 1, "127.0.0.1:2"), Some(true));
}
