// An in-memory model of TCP: connect, accept, refuse, ordered chunks, windows, slow links, resets.
//
// The world submits the shards' operations and pops events, with the semantics of
// core/api/streams.h. The model acts as the kernel: it retransmits a chunk if the link is closed,
// answers data for an exited process with a reset, and keeps the window of a paused process closed.
// Like a transport, it reads the bytes of a write from the shard's memory, so they must stay valid
// until the `written` event. The window and the shards' session limits bound its memory.
//
// Owned by the world; single-threaded.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "core/api/streams.h"
#include "core/base/time.h"
#include "sim/world/links.h"
#include "sim/world/network.h"
#include "sim/world/node_id.h"
#include "sim/world/random.h"
#include "sim/world/report.h"

namespace starling::sim {

struct StreamConditions {
  std::uint64_t bytes_per_s = 0;  // 0: as fast as the window allows
  double loss = 0;                // probability that a chunk is retransmitted after a timeout
};

struct StreamDelivery {
  NodeId node{};
  StreamEvent event;
};

class Streams {
 public:
  using WriteHook = std::function<void(NodeId from, NodeId to, std::size_t bytes)>;

  // Segments share the bottlenecks of `network` with its datagrams.
  Streams(Links& links, Network& network, Random random, Report& report);

  StreamConditions& conditions() { return conditions_; }
  // The hook sees every write when it is submitted.
  void set_write_hook(WriteHook hook) { write_hook_ = std::move(hook); }

  void submit(Instant now, NodeId node, std::span<const StreamOp> ops);

  // Returns Instant::max() if nothing is scheduled.
  Instant next_due() const { return actions_.empty() ? Instant::max() : actions_.front().at; }
  // Returns the next event due at or before `now`. Its bytes are valid until the next call.
  std::optional<StreamDelivery> pop_due(Instant now);

  // Sets whether a process listens on `node`. When the process exits, the kernel closes its
  // streams with a FIN, and resets those with unread data. A machine without power sends neither.
  void set_running(Instant now, NodeId node, bool running);
  // Events for a paused process are queued in order.
  void set_paused(Instant now, NodeId node, bool paused);
  // Call when a partition begins. Each stream across it is either reset on both sides or stalls.
  void on_partition(Instant now);

  // Returns the peer of a long-lived stream (StreamOp::Kind::keep) that `node` has dialed, if any.
  std::optional<NodeId> kept_peer(NodeId node) const;
  std::size_t open_connections() const { return connections_.size(); }

 private:
  // accepted, written, broken and keepalive come from the local kernel. The others need an open
  // link.
  enum class ActionKind : std::uint8_t {
    syn,
    accepted,
    connected,
    refused,
    chunk,
    written,
    fin,
    reset,
    broken,
    keepalive
  };
  struct Action {
    Instant at;
    std::uint64_t order;
    std::uint64_t connection;
    std::uint8_t side;  // the side of `connection` that receives the event
    ActionKind what;
    std::uint8_t attempts;
    int error_number;
  };
  struct Side {
    NodeId node{};
    StreamId id{};
    bool live = false;  // the shard knows the id
    bool fin_sent = false;
    bool writing = false;
    bool established = false;  // the handshake has ended on this side
    bool kept = false;
    bool fin_early = false;  // the peer's FIN has overtaken a segment that is retransmitted
    Bytes rest{};            // unsent bytes of the current write, in the shard's memory
    std::list<std::vector<std::byte>> flight{};  // chunks in flight to the other side
    std::size_t flight_bytes = 0;
    Instant last_arrival{};
  };
  struct Connection {
    std::array<Side, 2> sides;  // 0: dialer, 1: acceptor
  };
  struct Key {
    NodeId node;
    StreamId id;
    friend auto operator<=>(const Key&, const Key&) = default;
  };

  using SideId = std::pair<std::uint64_t, std::uint8_t>;  // a connection and one of its sides

  // Returns the sides that the node's shard knows, oldest connection first.
  std::vector<SideId> live_sides(NodeId node) const;
  void schedule(Instant at, std::uint64_t connection, std::uint8_t side, ActionKind what,
                int error_number = 0, std::uint8_t attempts = 0);
  bool arrives(Instant now, const Action& action, const Connection& connection);
  bool retry(Instant now, Action action);
  std::optional<StreamDelivery> apply(Instant now, const Action& action);
  void on_syn(Instant now, const Action& action, Connection& connection);
  std::optional<StreamDelivery> on_chunk(Instant now, const Action& action, Connection& connection);
  void on_keepalive(Instant now, const Action& action, const Connection& connection);
  void release_early_fin(Instant now, const Action& action, Connection& connection);
  bool has_unread(std::uint64_t number, std::uint8_t side, NodeId node) const;
  void connect(Instant now, NodeId node, const StreamOp& op);
  void pump(Instant now, std::uint64_t number, std::uint8_t side);
  void send_fin(Instant now, std::uint64_t number, std::uint8_t side);
  void release(Side& side);
  void erase_if_over(std::uint64_t number);
  // Returns when a segment with `bytes` of data arrives. One that a bottleneck drops takes one
  // retransmission timeout, also if it exceeds the MTU: the model assumes MTU probing (RFC 4821).
  Instant transmit(Instant now, NodeId from, NodeId to, std::size_t bytes = 0);

  Links& links_;
  Network& network_;
  Random random_;
  Report& report_;
  StreamConditions conditions_;
  WriteHook write_hook_;
  std::uint64_t order_ = 0;
  std::uint64_t connections_made_ = 0;
  std::uint32_t accepted_made_ = 0;
  std::vector<Action> actions_;  // a heap, earliest first
  std::map<std::uint64_t, Connection> connections_;
  std::map<Key, SideId> by_id_;
  std::vector<bool> running_;
  std::vector<bool> paused_;
  std::vector<std::vector<Action>> held_;
  std::vector<std::byte> delivered_;
};

}  // namespace starling::sim
