// Datagrams as a shard sees them: received ones are views, blank ones are rooms to fill.
//
// The buffers belong to the port (a kernel buffer ring, an mbuf, a simulator's vector). A shard
// reads received bytes only during poll() and never keeps a view. Values; one thread.
#pragma once

#include <cstdint>

#include "core/base/time.h"
#include "wire/base/types.h"

namespace starling {

// The datagrams that a shard is best handed in one turn. A caller that hands over so many in each
// of many turns is taken to have more waiting: then the shard gossips less, so that everybody can
// catch up.
inline constexpr std::size_t burst_usual = 64;

struct RxPacket {
  Endpoint from;  // the datagram's source as the port saw it
  Bytes bytes;
  std::uintptr_t user_data;  // the port's own handle on the buffer; the shard does not look at it
};

struct TxPacket {
  Endpoint to;
  MutableBytes buffer;      // at least EngineOptions::tx_buffer_bytes()
  std::uint32_t bytes = 0;  // filled by the shard
  std::uintptr_t user_data = 0;
};

// What one turn of a shard did.
struct PollResult {
  std::uint32_t rx_consumed = 0;     // packets consumed from the front of rx; offer the rest again
  std::uint32_t tx_count = 0;        // packets written into the front of tx
  Instant next_due{};                // poll again no later than this
  std::uint32_t shards_to_wake = 0;  // other shards that were sent mail, as a bit mask: wake them
  bool events_ready = false;  // events were reported or commands taken: wake the engine's owner
};

}  // namespace starling
