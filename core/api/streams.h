// The TCP interface of a shard: the transport passes in StreamEvents and performs StreamOps.
//
// The transport owns the sockets. A StreamId identifies each stream. The shard assigns ids to
// outgoing streams, and the transport assigns ids with the top bit set to accepted streams. An id
// may be reused only after the transport has delivered the stream's `closed` or `failed` event, or
// has received its `close` operation.
//
// An outgoing stream starts with `connect`, which results in `connected` or `failed`. Each `write`
// results in `written`, and `readable` may occur any number of times. The shard may issue `close`
// at any time, and `keep` once the stream is connected or accepted. The transport reports no
// further event for a stream after `closed`, `failed` or `close`. The shard enforces all timeouts,
// including the connect timeout, by issuing `close`.
#pragma once

#include <cstdint>

#include "wire/base/types.h"

namespace starling {

// Identifies an open stream.
enum class StreamId : std::uint32_t {};
// Set in the ids of accepted streams.
inline constexpr std::uint32_t stream_accepted_bit = 0x8000'0000U;
// Returns whether `id` belongs to an accepted stream rather than an outgoing one.
constexpr bool is_accepted(StreamId id) {
  return (static_cast<std::uint32_t>(id) & stream_accepted_bit) != 0;
}

// Socket activity, passed to Shard::on_stream().
struct StreamEvent {
  enum class Kind : std::uint8_t {
    accepted,   // a peer connected to this node; `peer` is its address
    connected,  // a `connect` operation succeeded
    readable,   // `bytes` were received; the shard consumes all of them during the call
    written,    // all bytes of the last `write` were passed to the kernel
    closed,     // the peer closed its side; no more data follows
    failed,     // connection refused, reset or unreachable; `error_number` is an errno value
  };
  Kind kind;
  StreamId stream;
  Endpoint peer;
  Bytes bytes;
  int error_number = 0;
};

// A socket operation for the transport to perform, from Shard::take_stream_ops().
struct StreamOp {
  enum class Kind : std::uint8_t {
    connect,  // open a connection to `to`
    write,    // send `bytes`, valid until `written`, `failed` or `close`; one at a time per stream
    close,    // close the stream: a completed write still arrives, and a pending one is discarded
    // The stream is long-lived: it stops counting against the transport's stream limit, and the
    // transport enables TCP keepalive.
    keep,
  };
  Kind kind;
  StreamId stream;
  Endpoint to;
  Bytes bytes;
};

}  // namespace starling
