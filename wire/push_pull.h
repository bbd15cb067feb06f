// Streaming codec for push/pull bodies (header, node states, user state) in bounded memory.
//
// See protocol/memberlist section 6.11. The reader accepts chunks of any size and passes each
// complete item to a sink. It buffers at most one partial item. Lengths on the wire never cause an
// allocation.
#pragma once

#include <concepts>

#include "wire/messages.h"
#include "wire/msgpack.h"
#include "wire/value_scanner.h"

namespace starling {

struct PushPullHeader {
  std::int64_t nodes = 0;
  std::int64_t user_state_bytes = 0;
  bool join = false;
  bool digests = false;  // the sender is a starling peer; see wire/digest_summary.h
  // With `digests`: the rows of its table that do not follow; at least 1 while that table loads.
  std::uint32_t omitted = 0;
};

struct NodeState {
  std::string_view name;
  Bytes address;
  std::uint16_t port = 0;
  Bytes meta;
  Incarnation incarnation{};
  std::int64_t state = 0;  // 0..3 are MemberState; receivers ignore others
  Bytes versions;
  std::uint8_t abilities = 0;  // on the wire, part of `meta`; see meta_trailer.h
};

// Header of a user message on a stream (section 6.10).
struct UserHeader {
  std::int64_t bytes = 0;
};

struct PushPullLimits {
  std::int64_t nodes_max = 1'048'576;
  std::int64_t user_state_bytes_max = 20'971'520;
  std::size_t item_bytes_max = 65'536;  // limits one encoded node state, and so the reader's buffer
};

// Each function decodes one item at the start of `input` and, on success, sets `used` to its size.
// The fault `truncated` means that more input may complete the item.
Decoded<PushPullHeader> decode_push_pull_header(Bytes input, std::size_t& used);
Decoded<NodeState> decode_node_state(Bytes input, Scratch& scratch, std::size_t& used);
Decoded<UserHeader> decode_user_header(Bytes input, std::size_t& used);

// The header starts with the type byte (6 or 8); a node state is a bare map.
void encode(const PushPullHeader& header, Writer& out, SignedStyle style);
void encode(const NodeState& node, Writer& out);
void encode(const UserHeader& header, Writer& out, SignedStyle style);

template <class Sink>
concept PushPullSink = requires(Sink sink, const PushPullHeader& header, const NodeState& node,
                                Bytes part) {
  { sink.on_header(header) } -> std::same_as<bool>;  // false rejects the exchange
  { sink.on_node(node) } -> std::same_as<bool>;
  { sink.on_user_state(part) } -> std::same_as<bool>;  // the next chunk, in order
};

// Maximum number of nodes that the reader decodes in one batch before it delivers them.
inline constexpr std::size_t nodes_ahead_max = 16;

// Reads the bytes after type byte 6. If the sink has expect_nodes(std::span<const NodeState>), the
// reader calls it with a batch of nodes before it delivers them one by one, so that the sink can
// prefetch. `carry` buffers an item that spans chunks and must outlive the reader. The result does
// not depend on chunk boundaries, except that an error inside an item is reported only once the
// item is complete.
class PushPullReader {
 public:
  PushPullReader(const PushPullLimits& limits, MutableBytes carry)
      : limits_(limits), carry_(carry.first(std::min(carry.size(), limits.item_bytes_max))) {}

  enum class Progress : std::uint8_t { more, done, refused };
  // Consumes the whole chunk and ignores bytes after the end of the body. An error or a refusal by
  // the sink is final. Besides decoding errors, fails with out_of_range for counts above the
  // limits, and with too_large for an item that exceeds item_bytes_max or the carry buffer.
  template <PushPullSink Sink>
  Decoded<Progress> feed(Bytes chunk, Sink& sink) {
    std::array<NodeState, nodes_ahead_max> ahead;
    for (;;) {
      switch (stage_) {
        case Stage::header:
          if (!next_header(chunk)) break;
          stage_ = sink.on_header(header_) ? Stage::nodes : Stage::refused;
          continue;
        case Stage::nodes: {
          if (nodes_read_ == header_.nodes) {
            stage_ = Stage::user_state;
            continue;
          }
          const std::span<const NodeState> nodes = next_nodes(chunk, ahead);
          if (!nodes.empty()) {
            if constexpr (requires { sink.expect_nodes(nodes); }) sink.expect_nodes(nodes);
            for (const NodeState& node : nodes) {
              ++nodes_read_;
              if (sink.on_node(node)) continue;
              stage_ = Stage::refused;
              break;
            }
            continue;
          }
          NodeState node;
          if (!next_node(chunk, node)) break;
          if (!sink.on_node(node)) stage_ = Stage::refused;
          continue;
        }
        case Stage::user_state: {
          const Bytes piece = next_user_state(chunk);
          if (user_state_read_ == header_.user_state_bytes) stage_ = Stage::done;
          if (!piece.empty() && !sink.on_user_state(piece)) stage_ = Stage::refused;
          if (stage_ == Stage::user_state) return Progress::more;
          continue;
        }
        case Stage::done:
          return Progress::done;
        case Stage::refused:
          return Progress::refused;
        case Stage::failed:
          return std::unexpected(error_);
      }
      // The current item is incomplete or invalid.
      if (stage_ != Stage::failed) return Progress::more;
    }
  }

  const PushPullHeader& header() const { return header_; }
  std::int64_t nodes_read() const { return nodes_read_; }

 private:
  enum class Stage : std::uint8_t { header, nodes, user_state, done, refused, failed };

  bool next_item(Bytes& chunk, Bytes& item);
  bool next_header(Bytes& chunk);
  // Decodes the leading nodes of `chunk` that are complete and in Go's exact layout.
  std::span<const NodeState> next_nodes(Bytes& chunk, std::span<NodeState> buffer);
  bool next_node(Bytes& chunk, NodeState& node);
  Bytes next_user_state(Bytes& chunk);
  bool fail(WireError error);

  PushPullLimits limits_;
  ValueCarry carry_;
  Scratch scratch_;
  PushPullHeader header_;
  std::int64_t nodes_read_ = 0;
  std::int64_t user_state_read_ = 0;
  std::uint64_t offset_ = 0;  // of the current item
  WireError error_;
  Stage stage_ = Stage::header;
};

}  // namespace starling
