// Reassembles captured TCP connections, each direction separately.
//
// Retransmitted bytes count once, and out-of-order segments are buffered. A direction that would
// exceed the memory limit is discarded and reported. Single-threaded.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "agent/inspect/decode/frames.h"

namespace starling::agent::decode {

// The captured bytes of one direction of a connection.
struct TcpStream {
  Endpoint source;
  Endpoint destination;
  std::int64_t time_us = 0;  // capture time of the first bytes
  std::vector<std::byte> bytes;
  bool start_seen = false;  // the capture includes the SYN
  bool gap = false;         // bytes are missing after `bytes`
  bool too_large = false;   // discarded; `bytes` is empty
};

class TcpFlows {
 public:
  struct Limits {
    std::size_t bytes_max = 64u << 20;  // total buffered across all directions
    std::size_t flows_max = 65'536;
  };
  explicit TcpFlows(const Limits& limits) : limits_(limits) {}

  // Returns the non-empty streams that this segment completes by FIN, RST or reuse of the ports.
  std::vector<TcpStream> add(const Packet& segment, std::int64_t time_us);
  // Returns all remaining streams.
  std::vector<TcpStream> finish();
  // Returns the number of segments dropped because of flows_max.
  std::uint64_t refused() const { return refused_; }

 private:
  struct Key {
    Endpoint source;
    Endpoint destination;
    friend auto operator<=>(const Key&, const Key&) = default;
  };
  struct Flow {
    std::uint32_t next = 0;  // sequence number after `bytes`
    std::uint32_t first = 0;
    std::int64_t time_us = 0;
    std::vector<std::byte> bytes;
    std::map<std::uint64_t, std::vector<std::byte>> waiting;  // by offset from `first`
    std::optional<std::uint64_t> end;                         // offset of the FIN
    bool start_seen = false;
    bool too_large = false;
    bool closed = false;  // already returned; kept to ignore retransmissions
  };

  Flow* find_or_open(const Key& key, const TcpHeader& header);
  void take_bytes(Flow& flow, std::uint32_t sequence, Bytes payload);
  void join_waiting(Flow& flow);
  void give_up(Flow& flow);
  void close(const Key& key, Flow& flow, std::vector<TcpStream>& done);

  Limits limits_;
  std::map<Key, Flow> flows_;
  std::size_t bytes_held_ = 0;
  std::size_t closed_ = 0;
  std::uint64_t refused_ = 0;
};

}  // namespace starling::agent::decode
