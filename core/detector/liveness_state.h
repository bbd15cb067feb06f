// State of liveness connections: idle TCP connections whose close signals that a process exited.
//
// detector/liveness_dial.h handles outbound connections, and detector/liveness_accept.h handles
// inbound ones. They do not use sessions (sync/session_pool.h), because sessions are large, have
// deadlines, and can be exhausted by untrusted senders. Single-threaded; shard 0 holds the
// connections.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>

#include "core/api/streams.h"
#include "core/base/arena.h"
#include "core/base/hash.h"
#include "core/base/time.h"
#include "core/state/bucket_map.h"
#include "core/state/outbox.h"
#include "wire/base/types.h"

namespace starling {

// A member to which a shard requests a liveness connection.
struct LivenessTarget {
  NameHash member{};
  Endpoint at;
  Instant joined_at{};      // if the member has just joined or returned; otherwise zero
  bool has_exited = false;  // see HeartbeatTarget
  std::uint32_t run = 0;
};

// A connection from this node to a member that it observes. All zeros means unused.
struct OutboundLiveness {
  enum class Stage : std::uint8_t {
    unused,
    waiting,     // will be dialed at `due`
    connecting,  // the dial times out at `due`
    connected,
  };
  Stage stage = Stage::unused;
  bool requested = false;            // the observing shard still requests this connection
  bool held = false;                 // the remote process has accepted a connection before
  bool closed_by_peer = false;       // the last lasting connection ended with a FIN
  std::uint8_t failed_attempts = 0;  // consecutive connections that closed immediately
  ShardId observer{};                // the shard that observes the member
  NameHash member{};
  Endpoint at;
  StreamId stream{};
  Instant due{};
  Instant dialed{}, held_since{};
  Instant joined_at{};  // of the last LivenessTarget that had one
  // Of the first LivenessTarget since the connection was accepted. 0 if it was never announced.
  std::optional<std::uint32_t> run;
};

// A connection from an observer of a hosted member. All zeros means unused.
struct InboundLiveness {
  bool used = false;
  StreamId stream{};
  NameHash target{}, from{};
  IpAddress source;  // see core/base/source.h
};

struct LivenessConnections {
  // A member normally has three observers and observes three members. The numbers are higher while
  // member tables differ, and in a Serf cluster with few starling peers.
  static constexpr std::uint32_t outbound_max = liveness_connections_max;
  static constexpr std::uint32_t inbound_max = 64;
  // Limit on inbound connections from one source. It lets all observers share an address, but stops
  // an untrusted sender from filling the table.
  static constexpr std::uint32_t source_max = 8;

  // Buffer for the hello message, large enough for encryption and the longest label.
  using HelloBuffer = std::array<std::byte, 384>;

  explicit LivenessConnections(Arena& arena)
      : outbound(arena.make_zeroed<OutboundLiveness>(outbound_max)),
        hellos(arena.make_zeroed<HelloBuffer>(outbound_max)),
        inbound(arena.make_zeroed<InboundLiveness>(inbound_max)) {}
  static std::size_t footprint() {
    Footprint sum;
    sum.make_zeroed<OutboundLiveness>(outbound_max);
    sum.make_zeroed<HelloBuffer>(outbound_max);
    sum.make_zeroed<InboundLiveness>(inbound_max);
    return sum.total();
  }

  std::span<OutboundLiveness> outbound;
  std::span<HelloBuffer> hellos;  // one per outbound connection, valid until it is written
  std::span<InboundLiveness> inbound;
  // Connections that recently showed a process exit, and the time of the last one.
  std::uint32_t exits = 0;
  Instant last_exit{};
  bool has_targets = false;  // this shard's last list of targets was not empty
};

}  // namespace starling
