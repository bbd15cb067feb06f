// Helpers for the query tests: a node that knows the peer "origin", a query from that peer, and
// accessors for the node's packets and events.
#pragma once

#include <gtest/gtest.h>

#include "core/serf/query_filter.h"
#include "tests/support/node_helpers.h"

namespace starling::test {

inline const Peer origin{.name = "origin", .host = 2};

inline ByteVector query_datagram(const Query& query) {
  std::array<std::byte, 2048> buffer;
  Writer out(buffer);
  out.u8(static_cast<std::uint8_t>(MessageType::user));
  encode(query, out, SignedStyle::unsigned_form);
  EXPECT_TRUE(out.ok());
  return to_vector(out.written());
}

// Returns a query from `origin` with id 77 and Lamport time 4.
inline Query load_query() {
  return {.time = LamportTime{4},
          .id = 77,
          .address = origin.address.bytes(),
          .port = 7946,
          .source_node = "origin",
          .flags = Query::flag_ack,
          .timeout_ns = 1'000'000'000,
          .name = "load",
          .payload = as_bytes("now")};
}

// Returns the Serf messages of `type` in `packets` with their destinations, without memberlist's
// type byte.
inline std::vector<std::pair<Endpoint, ByteVector>> serf_messages(
    const std::vector<SentPacket>& packets, SerfType type) {
  std::vector<std::pair<Endpoint, ByteVector>> found;
  for (const SentPacket& packet : packets) {
    for (const ByteVector& message : packet.messages) {
      if (message.size() > 1 && message[0] == std::byte{8} &&
          message[1] == static_cast<std::byte>(type)) {
        found.emplace_back(packet.to, to_vector(body_of(message)));
      }
    }
  }
  return found;
}

inline QueryResponse decoded(const ByteVector& message, Scratch& scratch) {
  const auto response = decode_query_response(body_of(message), scratch);
  EXPECT_TRUE(response);
  return response.value_or(QueryResponse{});
}

template <class Kind>
std::vector<CapturedEvent> events_of(LoneNode& node) {
  std::vector<CapturedEvent> found;
  for (CapturedEvent& kept : node.take_events()) {
    if (kept.is<Kind>()) found.push_back(std::move(kept));
  }
  return found;
}

inline LoneNode node_with_origin() {
  LoneNode node = quiet_node();
  node.receive_message(origin.alive(1));
  node.take_packets();
  node.take_events();
  return node;
}

inline Done respond(LoneNode& node, std::uint64_t query, std::string_view payload) {
  node.command(
      {.request_id = 31, .what = commands::Respond{.query = query, .payload = as_bytes(payload)}});
  const std::vector<Done> done = finished(node);
  EXPECT_EQ(done.size(), 1u);
  return done.empty() ? Done{} : done.front();
}

// Encoded filters, valid for the lifetime of this object.
struct Filters {
  Filters(std::vector<std::string_view> names, std::vector<TagFilter> tags = {}) {
    Writer out{MutableBytes(buffer)};
    count = write_filters(names, tags, out, scratch).value_or(0);
    bytes = out.written();
  }
  BytesList list() const { return BytesList(bytes, count); }
  std::array<std::byte, 512> buffer, scratch;
  Bytes bytes;
  std::uint32_t count = 0;
};

}  // namespace starling::test
