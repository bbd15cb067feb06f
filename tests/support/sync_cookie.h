// Test helpers that obtain a node's cookie for an address. Sync requests must echo that cookie
// (wire/sync.h).
#pragma once

#include "tests/support/lone_node.h"
#include "tests/support/peer_messages.h"
#include "tests/support/sharded_node.h"
#include "wire/digest_summary.h"

namespace starling::test {

// The default sender address of LoneNode and ShardedNode.
inline const Endpoint default_sender{IpAddress::v4(127, 0, 0, 9), 7946};

inline ByteVector ping_with_digest_summary() {
  DigestSummaryBuffer digest_summary;
  std::array<std::byte, 64> buffer;
  Writer out(buffer);
  encode(Ping{.sequence = SequenceNumber{5},
              .node = {},
              .source = {},
              .digest_summary = write_digest_summary({}, digest_summary)},
         out);
  return to_vector(out.written());
}

inline SyncCookie cookie_in(const std::vector<ByteVector>& acks) {
  CHECK(acks.size() == 1);
  Scratch scratch;
  const auto ack = decode_ack(body_of(acks[0]), scratch);
  CHECK(ack.has_value());
  return read_digest_summary(ack->digest_summary).value().cookie;
}

inline SyncCookie cookie_of(LoneNode& node, const Endpoint& from = default_sender) {
  node.take_packets();
  node.receive(ping_with_digest_summary(), from);
  return cookie_in(node.take_messages(MessageType::ack));
}
inline SyncCookie cookie_of(ShardedNode& node, std::size_t shard = 0) {
  node.take_packets();
  node.receive(shard, ping_with_digest_summary());
  return cookie_in(node.take_messages(MessageType::ack));
}

}  // namespace starling::test
