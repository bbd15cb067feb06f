// Neighbours: a fixed-size cache of the next-hop MAC and the source address for each destination.
//
// This is the built-in resolution, for a device without a kernel interface, such as a ring or
// memif. It runs ARP and neighbor discovery itself and treats every destination as on-link. With a
// kernel interface, RouteMonitor applies instead.
//
// Owned by DpdkDatagrams and used only by the shard's thread. Never blocks.
#pragma once

#include <vector>

#include "core/base/time.h"
#include "io/dpdk/discovery.h"

namespace starling::io {

// The destination MAC and the source IP address for an outgoing packet.
struct NextHop {
  MacAddress mac;
  IpAddress source;
};

class Neighbours {
 public:
  // Settings for the constructor.
  struct Options {
    // The bound local address. A wildcard resolves no destination.
    LocalAddress local;
    // Cache capacity: a power of two, at least 8. Each destination hashes to a set of eight
    // entries. If that set is full, the entry that expires first is evicted.
    std::size_t destinations_max = 4096;
    // How long an entry is used before it is resolved again. Entries must expire because the cache
    // is not notified of changes. For comparison, the kernel treats an idle neighbor as reachable
    // for about 30 s.
    Duration entry_ttl = std::chrono::seconds(10);
    // How long resolution may take before the destination is reported as unreachable.
    Duration search_max = std::chrono::seconds(1);
  };
  // The status of a destination.
  enum class Answer : std::uint8_t {
    known,        // resolved: send the packet
    searching,    // resolution is in progress: keep the packet and call find() again
    unreachable,  // no reply: drop the packet
  };
  // The result of find(). `hop` is valid only if `answer` is `known`.
  struct Found {
    Answer answer = Answer::unreachable;
    NextHop hop;
  };

  // Creates an empty cache.
  explicit Neighbours(const Options& options);

  // Looks up `to`, and starts or continues its resolution on a cache miss. A failure is cached for
  // 500 ms.
  Found find(Instant now, const IpAddress& to);

  // Writes the next pending ARP request or neighbor solicitation to `buffer`, which must hold
  // discovery_bytes_max bytes. Returns its size, or 0 if none is pending. Call it after find() and
  // send the frames.
  std::size_t take_request(MutableBytes buffer);
  // Learns from a received ARP or neighbor discovery frame. If the frame requests the local
  // address, writes the reply to `buffer`, which must hold discovery_bytes_max bytes. Returns the
  // reply's size, or 0 for no reply. Does nothing with a wildcard address.
  std::size_t on_discovery(Instant now, Bytes frame, MutableBytes buffer);

 private:
  enum class State : std::uint8_t { empty, searching, known, given_up };
  struct Entry {
    IpAddress to;
    State state = State::empty;
    NextHop hop;
    Instant until{};       // when the current state expires
    Instant solicit_at{};  // while searching: time of the next solicitation
  };
  static constexpr std::size_t ways = 8;

  std::size_t set_of(const IpAddress& to) const;
  Entry& entry_of(const IpAddress& to);
  Entry* existing(const IpAddress& to);
  void request(const IpAddress& to);
  void learn(Instant now, const Neighbour& neighbour, Entry* entry);

  Options options_;
  std::vector<Entry> entries_;
  // Pending requests. A request that does not fit is dropped and repeated by a later find().
  std::array<IpAddress, 16> requests_;
  std::size_t requests_waiting_ = 0;
};

}  // namespace starling::io
