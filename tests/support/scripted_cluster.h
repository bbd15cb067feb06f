// ScriptedCluster is one node, named "me", among peers whose responses a test controls.
//
// Peer pN runs on host N, which has its own address. A host acks pings from that address, relays
// indirect pings, accepts connections and acks TCP pings. It never gossips or refutes; the test
// delivers such messages. The cluster records every message and event of the node.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/api/explanation.h"
#include "tests/support/lone_node.h"
#include "tests/support/peer_messages.h"
#include "tests/support/sharded_node.h"

namespace starling::test {

// The abilities of a starling peer that observes its ring successors.
inline constexpr std::uint8_t observer_abilities = ability_extensions | ability_heartbeats;

struct ScriptedHost {
  enum class Tcp : std::uint8_t { accept, accept_and_close, refuse, ignore };
  bool running = true;  // false: the host acks no ping, by any path
  bool direct = true;   // false: datagrams between the node and this host are lost
  Tcp tcp = Tcp::accept;
  Duration round_trip{};
};

struct ScriptedMember {
  std::string name;
  int host = 0;
  std::string detect;  // the value of the detect tag; empty for none
  std::uint8_t abilities = 0;
  std::uint32_t incarnation = 1;
};

// One ping, indirect ping, alive, suspect or dead message from the node.
struct SentMessage {
  Instant at{};
  int host = 0;  // the recipient
  MessageType type{};
  std::string node;  // the member that the message is about
  std::string from;
  std::uint32_t incarnation = 0;
  SequenceNumber sequence{};
  bool brief = false;      // a ping whose ack carries no gossip
  bool ungrouped = false;  // see TxPacket

  bool is_heartbeat() const;
  // Whether this is a ping of a quorum probe. Each datagram of a probe has exactly one.
  bool is_quorum_ping() const;
};

struct RecordedEvent {
  Instant at{};
  CapturedEvent event;
};

// Returns options without push/pulls and reconnects, and with room for 1,024 members.
EngineOptions scripted_options();
// Returns member metadata with a detect tag, or no metadata if `detect` is empty.
ByteVector detect_meta(std::string_view detect);

struct ScriptedSetup {
  int peers = 20;
  std::string detect;        // the detect tag of every peer
  std::string first_detect;  // if not empty, the detect tag of p0
  std::uint8_t abilities = 0;
  std::uint32_t shards = 1;
  Duration warm_up = std::chrono::seconds(3);
  EngineOptions options = scripted_options();
};

class ScriptedCluster {
 public:
  // Announces the peers, runs for setup.warm_up, and clears `sent` and `datagrams`.
  explicit ScriptedCluster(const ScriptedSetup& setup);

  static Endpoint endpoint(int host);
  static std::string name(int peer) { return "p" + std::to_string(peer); }

  // ---- The node ----

  Instant now() const;
  Stats stats();
  Counters counters() { return stats().counters; }
  Explanation explain(std::string_view member);
  void command(const Command& command);
  // Requires a single shard.
  LoneNode& lone() { return *lone_; }

  // ---- Input ----

  void announce(const ScriptedMember& member);
  // Announces peer `peer` again, with its original tag and abilities.
  void refute(int peer, std::uint32_t incarnation);
  template <class Message>
  void deliver(const Message& message, int from = 1) {
    receive(datagram_of(message), from);
  }
  void receive(Bytes datagram, int from);

  // Advances time in steps of `step`, and responds to the node after each.
  void run(Duration duration);
  // Runs until `done` returns true. Returns false if `limit` passes first.
  bool run_until(const std::function<bool()>& done, Duration limit);
  bool run_until_failed(const std::string& member, Duration limit);
  // Runs until the node sends the first ping of a quorum probe.
  bool run_until_quorum_probe(Duration limit);

  // ---- The hosts ----

  ScriptedHost& host(int number) { return hosts_[number]; }
  // The host, or the hosts from `first` to before `end`, stop responding to anything.
  void silence(int number);
  void silence(int first, int end);
  // The host responds again, and acks the pings that it received during a pause().
  void restore(int number);
  // Like silence(), but the host's socket buffers the pings.
  void pause(int number);
  // Only other hosts still reach the host.
  void cut_direct_path(int number);
  // The process exits: its connections end with a FIN, and new ones are refused.
  void kill(int number);
  // Like kill(), but the connections end with a reset, as behind a REJECT rule.
  void reject(int number);
  // Ends the host's connections with a FIN, or with `error_number` if that is not 0.
  void end_connections(int number, int error_number = 0);

  // Further conditions for an ack: to a ping for `member`, and to a ping that `voter` relays.
  std::function<bool(int host, std::string_view member)> acks;
  std::function<bool(int voter, int target)> relays;
  Duration step = std::chrono::milliseconds(1);

  // ---- Output ----

  // Returns the sent messages of one type about `member`.
  std::vector<SentMessage> sent_about(MessageType type, std::string_view member) const;
  // Returns the dead messages about a peer, except those to the peer itself.
  std::vector<SentMessage> deaths_spread(int peer) const;
  std::size_t heartbeats_to(std::string_view member) const;
  std::vector<RecordedEvent> traces(TraceKind kind, std::string_view member) const;
  // Returns the highest number of quorum probe datagrams in any one second.
  std::size_t quorum_datagrams_per_second_peak() const;
  // Returns the hosts of the open liveness connections.
  std::multiset<int> liveness_hosts() const;

  std::vector<SentMessage> sent;
  std::map<int, std::size_t> datagrams;       // by recipient
  std::map<std::string, Instant> failed;      // the first failed event of each member
  std::map<int, std::vector<Instant>> dials;  // by host
  std::vector<ByteVector> stream_writes;

 private:
  struct PendingAck {
    SequenceNumber sequence{};
    int from = 0;
  };
  struct Connection {
    int host = 0;
    bool kept = false;
  };

  void respond();
  bool take_output();
  void take_message(int to, const ByteVector& message);
  void take_ping(int to, const Ping& ping);
  void take_indirect_ping(int voter, const IndirectPing& ping);
  void take_stream_op(const StreamOp& op);
  void take_stream_write(const StreamOp& op);
  void stream_event(const StreamEvent& event);
  bool answers(int number, std::string_view member);
  // Calls `action` with the LoneNode or the ShardedNode.
  template <class Action>
  auto with_node(const Action& action) const {
    return lone_ ? action(*lone_) : action(*sharded_);
  }

  ScriptedSetup setup_;
  std::unique_ptr<LoneNode> lone_;
  std::unique_ptr<ShardedNode> sharded_;
  std::map<int, ScriptedHost> hosts_;
  std::multimap<Instant, PendingAck> pending_;
  std::map<int, std::vector<SequenceNumber>> buffered_;  // by paused host
  std::map<StreamId, Connection> connections_;
  std::vector<RecordedEvent> events_;
};

}  // namespace starling::test
