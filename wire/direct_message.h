// Direct messages: best-effort unicast messages between the applications of two starling peers. The
// engines only carry them, in datagrams that may be lost, duplicated or reordered
// (wire/extension.h).
//
// The first byte of a direct message is its kind. The layout of each kind is defined in
// node/order/, except for the path kinds (agent/status/path_query.h), the bench kinds
// (agent/bench/messages.h) and those whose comment names a place.
#pragma once

#include <cstddef>
#include <cstdint>

namespace starling {

// Append only: the values are part of the wire protocol. The engine attributes 10 to 15 to the
// ordering service, and 16 to 31 to the KV store.
enum class DirectMessageKind : std::uint8_t {
  // Total order. Earlier versions used 1 to 9.
  failed_request = 10,  // a sequencer candidate asks which sequencers have failed
  failed = 11,
  client_frame = 12,  // a packet of a connection to a sequencer
  server_frame = 13,  // a packet of that connection from the sequencer
  head_notice = 14,   // a member knows a position beyond the sequencer's
  // The KV store; see node/kv/kv_messages.h.
  kv_probe = 16,
  kv_offer = 17,
  kv_state = 18,
  kv_invitation = 19,
  kv_taken = 20,
  kv_pull = 21,
  // Path states, for `explain`.
  path_request = 32,  // asks an observer for the state of its path to a member
  path_report = 33,
  // `starling bench`.
  bench_call = 34,
  bench_reply = 35,
  // See node/member/direct/peer_standing.h.
  standing_request = 36,
  standing = 37,
  // The topics of the events in a gap. A member without the ordering service responds too.
  topics_request = 38,
  topics = 39,
  // See node/order/earlier_topics.h.
  earlier_topics_request = 40,
  earlier_topics = 41,
  shared_paths = 42,  // see node/incidents/path_gossip.h
  // Cells; see node/fleet/messages.h.
  contacts_request = 64,
  contacts = 65,
  channel_frame = 66,
  backbone_ping = 67,
  backbone_ack = 68,
  roll_call = 69,
  roll_call_ack = 70,
  relayed_frame = 71,
  bridge_sought = 72,
};

// Maximum size of a direct message, which holds a page with the largest KV entry. One that exceeds
// a datagram is sent in two fragments.
inline constexpr std::size_t direct_message_bytes_max = 1'210;

}  // namespace starling
