// Test helpers for streams between a test and a node, or between two nodes, without a network.
#pragma once

#include <gtest/gtest.h>

#include <vector>

#include "core/stream/inbound.h"
#include "tests/support/lone_node.h"

namespace starling::test {

// The id of an accepted stream, and the address of the peer that dialed it.
inline const StreamId accepted{stream_accepted_bit | 1};
inline const Endpoint dialer{IpAddress::v4(127, 0, 0, 9), 40000};

// Runs the stream that `from` has dialed: each write of one node becomes a read event of the other.
inline void exchange(LoneNode& from, LoneNode& to) {
  const std::vector<StreamOp> dialled = from.take_stream_ops();
  ASSERT_EQ(dialled.size(), 1u);
  ASSERT_EQ(dialled[0].kind, StreamOp::Kind::connect);
  const StreamId id = dialled[0].stream;
  to.stream_event(
      {.kind = StreamEvent::Kind::accepted, .stream = accepted, .peer = dialer, .bytes = {}});
  from.stream_event(
      {.kind = StreamEvent::Kind::connected, .stream = id, .peer = dialled[0].to, .bytes = {}});
  for (int i = 0; i < 8'192; ++i) {  // a message takes one write per block
    for (const StreamOp& op : from.take_stream_ops()) {
      if (op.kind != StreamOp::Kind::write) continue;
      to.stream_event({.kind = StreamEvent::Kind::readable,
                       .stream = accepted,
                       .peer = dialer,
                       .bytes = op.bytes});
      from.stream_event(
          {.kind = StreamEvent::Kind::written, .stream = id, .peer = op.to, .bytes = {}});
    }
    for (const StreamOp& op : to.take_stream_ops()) {
      if (op.kind != StreamOp::Kind::write) continue;
      from.stream_event({.kind = StreamEvent::Kind::readable,
                         .stream = id,
                         .peer = dialled[0].to,
                         .bytes = op.bytes});
      to.stream_event(
          {.kind = StreamEvent::Kind::written, .stream = accepted, .peer = dialer, .bytes = {}});
    }
  }
}

}  // namespace starling::test
