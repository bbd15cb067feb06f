// The machine of one node: its process when one runs, its socket's buffer, and when it is due.
//
// The world puts datagrams and stream events in and polls; what the shard produces goes to the
// outlet. Owned by the world; one thread.
#pragma once

#include <deque>
#include <memory>
#include <vector>

#include "sim/network.h"
#include "sim/process.h"
#include "sim/random.h"

namespace starling::sim {

// Where a shard's products go. Bytes and events are valid during the call only, except that the
// bytes of a stream write stay valid as StreamOp says.
class HostOutlet {
 public:
  virtual ~HostOutlet() = default;
  virtual void on_packet(NodeId from, const Endpoint& to, Bytes bytes) = 0;
  virtual void on_stream_ops(NodeId from, std::span<const StreamOp> ops) = 0;
  virtual void on_event(NodeId from, const Event& event) = 0;
};

class Machine {
 public:
  // `tx_buffer_bytes` as EngineOptions asks for it. `short_polls`: the share of polls in which
  // the port takes but a few packets.
  Machine(NodeId id, std::size_t tx_buffer_bytes, HostOutlet& outlet, double short_polls = 0.05);

  bool running() const { return process_ != nullptr; }
  bool paused() const { return paused_ > 0; }
  void start(const EngineOptions& options, Instant now);
  void stop();
  // Nest. True when the state changed.
  bool pause();
  bool resume();
  // The same for its messages alone: what it is sent waits in the socket, what it sends waits
  // behind it, and its timers run. Nest. What has waited goes out at the end.
  void stall();
  void go_on();
  bool stalled() const { return stalled_ > 0; }

  bool send(const Command& command);
  // Into the socket's buffer; lost when it is full or nobody listens.
  void put(Datagram&& datagram, Network& network);
  void on_stream(Instant now, const StreamEvent& event);
  // A slow owner takes no events until it is told otherwise.
  void set_application_slow(bool slow);
  bool application_slow() const { return application_slow_; }
  // Datagrams that the shard polled last has not taken yet.
  std::size_t unread() const { return unread_; }

  // Instant::max() when it waits for the outside only.
  Instant next_due() const;
  bool ready(Instant now) const { return running() && !paused() && next_due() <= now; }
  // Polls until the shard comes to rest; how many polls that took. Gives up after `polls_max`.
  std::uint32_t poll(Instant now, Random& random, Network& network, std::uint32_t polls_max);

 private:
  // One shard of the process: its socket's buffer, and when it wants to be polled.
  struct Seat {
    std::deque<Datagram> holdback;
    Instant due = Instant::max();
    bool dirty = false;  // has commands or stream events to look at
  };

  // Which shard a datagram reaches: the system hashes addresses.
  Seat& seat_for(const Datagram& datagram);
  bool has_input(const Seat& seat) const {
    return seat.dirty || (!stalled() && !seat.holdback.empty());
  }
  void poll_once(Instant now, Random& random, Network& network);
  void poll_shard(std::size_t shard, Instant now, Random& random, Network& network);

  NodeId id_;
  HostOutlet& outlet_;
  double short_polls_;
  std::unique_ptr<Process> process_;
  std::uint32_t paused_ = 0;
  bool application_slow_ = false;
  std::size_t unread_ = 0;
  std::uint32_t stalled_ = 0;
  std::vector<std::pair<Endpoint, std::vector<std::byte>>> unsent_;  // while it is stalled
  std::vector<Seat> seats_;
  std::vector<std::vector<std::byte>> buffers_;
  std::vector<TxPacket> tx_buffers_;
  std::vector<RxPacket> received_;
};

}  // namespace starling::sim
