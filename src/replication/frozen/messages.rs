//! The released messages and inputs. Programs match them exhaustively, so they gain no variant.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::node::environment::{Applied, ReadPurpose};
use crate::node::snapshot::SnapshotInfo;
use crate::node::{
    self, Condition, DiskSpace, HandOverRequest, MemberRequest, PeerMessage, ReadIndex,
    ReadIndexUser, SnapshotChunk, SnapshotId, SnapshotSize, Submission,
};
use crate::paxos::{Ballot, Entry, Incarnation, Index, MemberList, Message, NodeId, SaveId};

/// Defines an enum with some variants of an internal one, and the conversions between the two.
macro_rules! released_enum {
    ($(#[$attribute:meta])* $name:ident of $internal:ty {
        $($variant:ident
            $(($($item:ident: $item_type:ty),*))?
            $({$($field:ident: $field_type:ty),* $(,)?})?,
        )*
    }) => {
        $(#[$attribute])*
        pub enum $name {
            $($variant $(($($item_type),*))? $({$($field: $field_type),*})?,)*
        }

        impl From<$name> for $internal {
            fn from(released: $name) -> Self {
                match released {
                    $($name::$variant $(($($item),*))? $({$($field),*})? => {
                        Self::$variant $(($($item),*))? $({$($field: $field.into()),*})?
                    })*
                }
            }
        }

        impl TryFrom<$internal> for $name {
            type Error = ();

            /// Fails for a variant that the released enum lacks.
            fn try_from(internal: $internal) -> Result<Self, ()> {
                type Internal = $internal;
                match internal {
                    $(Internal::$variant $(($($item),*))? $({$($field),*})? => Ok(
                        Self::$variant $(($($item),*))?
                            $({$($field: $field.try_into().map_err(drop)?),*})?
                    ),)*
                    #[allow(unreachable_patterns, reason = "the enums may have the same variants")]
                    _ => Err(()),
                }
            }
        }
    };
}

released_enum! {
    /// A message between two nodes.
    #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
    NodeMessage of PeerMessage {
        Paxos(value: Message),
        Stamp {
            ballot: Ballot,
            stamp_ms: u64,
            missing_voters: Option<Vec<NodeId>>,
            responsive_voters: Option<Vec<NodeId>>,
            stalled: Option<Vec<NodeId>>,
            cluster_version: Option<u16>,
        },
        SnapshotDigest(value: SnapshotId),
        SnapshotRequest { partial: Option<SnapshotId>, offset_bytes: u64 },
        SnapshotChunk(value: SnapshotChunk),
        AskForMastership { ballot: Ballot },
        WallClock { ahead_ms: i64 },
        Publish { number: Option<u64>, sharded: bool, channel: Bytes, payload: Bytes },
        Received { number: u64, receivers: u64 },
        Skipped { digest: u64, index: Index },
        SkipsRejected { snapshot: Option<SnapshotId> },
        HasUsers,
        HasNoUsers { incarnation: Incarnation },
        ReadIndexRequest { id: u64 },
        ReadIndexReply { id: u64, granted: Option<(Ballot, ReadIndex)> },
        ReportRequest,
        Report { json: Bytes },
        Condition(value: Condition),
        CopyDigest(value: SnapshotId),
        WallTime { wall_ms: u64 },
        Subscribers { number: u64, counts: Vec<(u8, Bytes, u64)> },
        SubscribersMissed,
        PublishBatch { number: Option<u64>, messages: Vec<(bool, Bytes, Bytes)> },
        ReceivedBatch { number: u64, receivers: Vec<u64> },
        WantsMessages { number: u64, is_wanted: bool },
        SendsMessages { number: u64 },
        KeysUsed { number: u64, keys: Vec<((u8, u64), u8)> },
        PublishLogged { ballot: Ballot, index: Index },
        LoggedRequest { index: Index },
        LoggedReply { index: Index, messages: Vec<(bool, Bytes, Bytes)> },
    }
}

impl NodeMessage {
    pub fn encode(&self) -> Bytes {
        PeerMessage::from(self.clone()).encode()
    }

    pub fn is_for_subscribers(&self) -> bool {
        PeerMessage::from(self.clone()).is_for_subscribers()
    }

    pub fn decode(frame: &[u8]) -> Option<NodeMessage> {
        PeerMessage::decode(frame)?.try_into().ok()
    }
}

released_enum! {
    /// An input to the consensus loop.
    #[derive(Debug)]
    Input of node::Input {
        Message { from: NodeId, incarnation: Incarnation, message: NodeMessage },
        Submission(value: Submission),
        Deferred(value: Submission),
        Saved(value: SaveId),
        Read(purpose: ReadPurpose, entries: Vec<Entry>),
        Applied(value: Applied),
        SnapshotWritten { name: SnapshotId, size: SnapshotSize },
        SnapshotFailed(value: Index),
        SnapshotDamaged(value: SnapshotId),
        SnapshotChunkStored { name: SnapshotId, kept_bytes: u64, size_bytes: u64 },
        NoRoomForSnapshot,
        SnapshotInstalled(value: Option<SnapshotInfo>),
        Compacted(value: Index),
        DiskSpace { space: DiskSpace, store_bytes: u64 },
        NewestSnapshotKept,
        StoreReloaded,
        LogFull(value: bool),
        SkipFailedCommands,
        Stop,
        HandOver(value: HandOverRequest),
        AbortHandOver,
        AskForMastership { force: bool },
        WriteSnapshot,
        WriteOwnSnapshot(value: Index),
        RaiseVersion(value: u16),
        ChangeMembers(value: Box<MemberRequest>),
        MembersHeard(value: Box<MemberList>),
        AwaitReadIndex(value: ReadIndexUser),
        WantReadLease,
        WantVotes,
    }
}

impl Input {
    pub fn is_vote(&self) -> bool {
        matches!(
            self,
            Input::Saved(_)
                | Input::Message { message: NodeMessage::Paxos(Message::Accepted { .. }), .. }
        )
    }
}
