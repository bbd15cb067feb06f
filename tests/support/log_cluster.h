// LogCluster is a set of engines that exchange datagrams in memory, for tests of the sender logs.
//
// A test can inspect and drop each log message. There are no streams: the cluster announces the
// members to each other. Node i is named "n<i>".
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "core/transport/reassembly.h"
#include "tests/support/lone_node.h"
#include "wire/log_messages.h"

namespace starling::test {

struct LogSetup {
  int nodes = 3;
  std::uint32_t shards = 1;
  int zones = 0;  // node i is in zone i % zones
  Duration latency = std::chrono::microseconds(200);
  std::function<void(int node, EngineOptions& options)> configure;
};

// A user event or a gap, as the application received it.
struct Delivered {
  std::string payload;
  LamportTime time{};
  std::uint64_t gap = 0;
  std::string stamp;
  std::uint64_t gap_sender = 0;
};

class LogCluster {
 public:
  explicit LogCluster(const LogSetup& setup = {});

  static Endpoint endpoint(int node);
  static std::uint64_t sender_of(int node);
  // Returns a payload of `bytes` bytes that starts with `number`.
  static std::string numbered(std::size_t number, std::size_t bytes = 64);

  Instant now() const { return now_; }
  // Starts a node, or restarts it without any state, and announces it to the running nodes.
  void start(int node);
  void stop(int node);
  // Runs the other nodes for `duration`. Datagrams for `node` wait in its socket.
  void pause(int node, Duration duration);
  // Makes `node` learn of `member` as a Serf peer that never responds.
  void add_serf_peer(int node, int member);

  // Queue commands; run() passes them to the ring as it has space.
  void send(int node, std::string payload, const commands::UserEvent& options = {});
  // Sends the next `count` numbered events.
  void burst(int node, std::size_t count, std::size_t bytes = 64);
  void receive(int node, Bytes datagram, int from);
  void receive(int node, const LogMessage& message, int from);

  void run(Duration duration);
  // Returns false if `limit` passes before `done` is true.
  bool run_until(const std::function<bool()>& done, Duration limit);
  // Runs until every running node has accounted for `count` events.
  bool run_until_delivered(std::size_t count, Duration limit);

  const std::vector<Delivered>& delivered(int node) const { return nodes_.at(node).delivered; }
  const std::vector<Delivered>& auxiliary(int node) const { return nodes_.at(node).auxiliary; }
  // Returns the number of events that were delivered or covered by a gap.
  std::size_t accounted(int node) const { return nodes_.at(node).accounted; }
  std::size_t missed(int node) const { return nodes_.at(node).missed; }
  // Whether the numbered events arrived in order from `first` on, with exact gaps between them.
  bool is_in_order(int node, std::size_t first = 0) const;
  const std::vector<CapturedEvent>& completions(int node) const { return nodes_.at(node).done; }
  Stats stats(int node);
  Counters counters(int node) { return stats(node).counters; }
  void command(int node, const commands::Any& what);

  // Sees each log message that is sent. Returns false to drop it.
  std::function<bool(int from, int to, const LogMessage& message)> on_log_message;
  // Likewise for the comparisons of log heads.
  std::function<bool(int from, int to, const ComparisonMessage& message)> on_comparison;
  // Sees each other message that is sent, including its type byte.
  std::function<void(int from, int to, Bytes message)> on_other_message;
  // Limits a node's application to this many events per millisecond.
  std::map<int, std::size_t> events_per_ms;
  Budget budget;  // of every poll

 private:
  struct Datagram {
    int from = 0;
    ByteVector bytes;
  };
  struct Queued {
    std::shared_ptr<std::string> payload;
    commands::UserEvent options;
  };
  struct Node {
    std::unique_ptr<ArenaBlock> memory;
    std::optional<Engine> engine;
    EngineOptions options;
    Instant due{}, paused_until{};
    std::multimap<Instant, Datagram> inbox;
    std::vector<Queued> queued;
    std::size_t submitted = 0, numbered = 0, accounted = 0, missed = 0, allowance = 0;
    std::vector<Delivered> delivered, auxiliary;
    std::vector<CapturedEvent> done;
    std::optional<Stats> stats;
  };

  void announce(int to, const EngineOptions& member, std::uint8_t abilities);
  void step(int index, Node& node);
  void transmit(int from, const TxPacket& packet);
  void drain(int index, Node& node);

  LogSetup setup_;
  Instant now_{std::chrono::seconds(1'000)};
  std::uint32_t incarnation_ = 0;
  std::map<int, Node> nodes_;
  std::vector<std::byte> buffers_, workspace_;
  std::vector<TxPacket> tx_;
  Cipher cipher_{Keyring{}};
  EnvelopeDecoder decoder_;
  ArenaBlock fragment_memory_{Reassembly::footprint(2'048)};
  Reassembly fragments_{fragment_memory_.arena(), 2'048};
};

}  // namespace starling::test
