// The record of a run: a 64-bit hash of all activity, and optional readable lines.
//
// The hash covers every datagram sent and delivered, stream event, engine event and fault, with its
// time. Two runs of one seed must end with the same hash. Lines are formatted only if there is a
// sink. Owned by the world; single-threaded.
//
//   12.345678 n003 > n007  ping n007 seq=12, alive n002 inc=3
//   12.345678 n003 x n007  lost: ack seq=9
//   12.346012 n007 * suspect-started n002 by n004 (3)
//   13.000000 -- partition 01011 13.000s..19.250s
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "core/api/events.h"
#include "core/api/streams.h"
#include "sim/world/network.h"
#include "sim/world/summary.h"

namespace starling::sim {

using TraceSink = std::function<void(std::string_view line)>;

class Trace {
 public:
  // Times are printed relative to `start`. With an empty sink, only the hash is computed.
  Trace(Instant start, TraceSink sink, const EngineOptions& options);

  void sent(Instant now, NodeId from, const Endpoint& to, Bytes bytes, SendResult fate);
  void delivered(const Datagram& datagram);
  void stream(Instant now, NodeId node, const StreamEvent& event);
  void event(Instant now, NodeId node, const Event& event);
  // Records a fault, a phase change or a violation.
  void note(Instant now, std::string_view text);
  // Prints a line of a node's log, which is not part of the hash.
  void log(Instant now, NodeId node, std::string_view text) const {
    if (sink_) line(now, name_of(node) + " logs: " + std::string(text));
  }
  void close() { sink_ = nullptr; }

  std::uint64_t hash() const { return hash_; }
  // Call when the keyring changes. Later datagrams are decoded with the keys in `options`.
  void learn(const EngineOptions& options) {
    if (sink_) summary_ = std::make_unique<Summary>(options);
  }

 private:
  void mix(Bytes bytes);
  void mix(Instant now, NodeId node, std::uint64_t what);
  std::string stamp(Instant now) const;
  void line(Instant now, std::string_view text) const;

  Instant start_;
  TraceSink sink_;
  std::unique_ptr<Summary> summary_;
  std::uint64_t hash_ = 0;
};

}  // namespace starling::sim
