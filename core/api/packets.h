// The datagram types of Shard::poll(): received packets, transmit buffers and the poll result.
//
// The transport owns all buffers, such as a kernel buffer ring or DPDK mbufs. A shard accesses them
// only during poll() and keeps no reference.
#pragma once

#include <cstdint>

#include "core/base/time.h"
#include "wire/base/types.h"

namespace starling {

// The preferred number of received datagrams per poll. If many consecutive polls are given at least
// this many, the shard assumes that it has a backlog and gossips less, so that the cluster can
// catch up.
inline constexpr std::size_t rx_burst_size = 64;

// A received datagram.
struct RxPacket {
  Endpoint from;             // source address
  Bytes bytes;               // UDP payload
  std::uintptr_t user_data;  // the transport's handle for the buffer; the shard ignores it
};

// A transmit buffer, which the shard fills with one datagram.
struct TxPacket {
  Endpoint to;                   // out: destination address
  MutableBytes buffer;           // in: at least EngineOptions::tx_buffer_bytes()
  std::uint32_t bytes = 0;       // out: length of the datagram in `buffer`
  bool ungrouped = false;        // out: this datagram must not begin a UDP_SEGMENT send
  std::uintptr_t user_data = 0;  // the transport's handle for the buffer; the shard ignores it
};

// The outcome of one Shard::poll().
struct PollResult {
  std::uint32_t rx_consumed = 0;  // leading entries of rx that were processed; pass the rest again
  std::uint32_t tx_count = 0;     // leading entries of tx that were filled; send them
  Instant next_due{};             // latest time for the next poll; Instant::max() if none
  std::uint32_t shards_to_wake = 0;  // bit mask of shards that were sent messages; wake them
  bool events_ready = false;  // events were reported or commands consumed; wake the application
};

}  // namespace starling
