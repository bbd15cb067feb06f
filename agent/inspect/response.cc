#include "agent/inspect/response.h"

#include <fmt/format.h>

#include "core/base/endpoint.h"
#include "core/swim/versions.h"
#include "node/member/base/go_text.h"
#include "wire/serf_state.h"

namespace starling::agent::inspect {
namespace {

constexpr std::size_t item_bytes = 64U << 10, table_bytes_max = 128U << 20, first_bytes_max = 16;
// The keys, the address and the numbers of an encoded node.
constexpr std::size_t node_overhead_bytes = 70;
// A sample is not marked. With the default StateLimits, a starling agent fills it beyond this size.
constexpr std::size_t sample_bytes_min = 10U << 20;

InboundLimits response_limits(bool ping) {
  InboundLimits limits;
  limits.inflated_bytes_max = limits.plain_bytes_max = ping ? item_bytes : table_bytes_max;
  if (ping) limits.frame_bytes_max = item_bytes;
  return limits;
}

std::size_t input_footprint(const InboundLimits& limits) {
  return BlockPool::footprint(limits.frame_bytes_max) + cache_line_bytes;
}

// Collects the members in Serf's user state.
struct SerfMembers {
  void on_member_clock(LamportTime) {}
  void on_event_clock(LamportTime) {}
  void on_query_clock(LamportTime) {}
  void on_event(const UserEvent&) {}
  void on_left_member(std::string_view name) { add(name, true); }
  void on_status(std::string_view name, LamportTime) { add(name, false); }
  void add(std::string_view name, bool left) {
    if (std::ssize(has_left) < PushPullLimits{}.nodes_max) has_left[std::string(name)] |= left;
  }
  std::map<std::string, bool> has_left;
};

// Adds the failed and left members that only Serf retains. Ignores the state of other programs.
void add_serf_members(Bytes state, MutableBytes carry, Table& table) {
  if (state.empty() || state[0] != static_cast<std::byte>(SerfType::push_pull)) return;
  SerfMembers serf;
  SerfStateReader reader(carry);
  if (reader.feed(state.subspan(1), serf) != SerfStateReader::Progress::done) return;
  for (const auto& [name, left] : serf.has_left) {
    Record& record = table[name];
    if (left && !record.live()) record.state = MemberState::left;
  }
}

bool starts_response(char first) {
  const auto type = static_cast<MessageType>(first);
  return type == MessageType::push_pull || type == MessageType::ack || type == MessageType::error ||
         type == MessageType::compress || type == MessageType::encrypt;
}

std::string diagnose_fault(const WireError& error, bool labeled) {
  switch (error.fault) {
    case WireFault::no_key:
      return "key required: the peer encrypts its gossip. Set -keyring-file, -encrypt or "
             "STARLING_ENCRYPT_KEY.";
    case WireFault::not_encrypted:
      return "key not needed: the peer responded without encryption. Omit the key.";
    case WireFault::mismatch:
      return fmt::format(
          "wrong key: the peer's response does not decrypt. Use the cluster's primary key.{}",
          labeled ? " If the key is correct, the peer does not support labels: omit -label." : "");
    default:
      return fmt::format("invalid response: {}: layer={} field={}", to_text(error.fault),
                         error.layer, error.field);
  }
}

}  // namespace

ResponseReader::ResponseReader(const EnvelopePolicy& policy, Cipher& cipher,
                               std::optional<SequenceNumber> ping)
    : ping_(ping),
      labeled_(!policy.label.label.empty()),
      limits_(response_limits(ping.has_value())),
      memory_(std::make_unique_for_overwrite<std::byte[]>(input_footprint(limits_))),
      arena_({memory_.get(), input_footprint(limits_)}),
      input_(arena_, limits_.frame_bytes_max),
      carry_(item_bytes),
      window_(item_bytes),
      stream_(limits_, policy, cipher, {.input = input_, .carry = carry_, .window = window_}) {
  stream_.reset(false);
}

bool ResponseReader::feed(Bytes chunk) {
  first_bytes_ += as_text(chunk).substr(0, first_bytes_max - first_bytes_.size());
  progress_ = stream_.feed(chunk, *this);
  return progress_ != StreamProgress::more;
}

std::string ResponseReader::error() const {
  if (peer_error_) return "request rejected: " + member::go_quote(*peer_error_);
  if (progress_ == StreamProgress::done) return "";
  if (first_bytes_.empty()) {
    return fmt::format("closed without a response: either {}, or this is not a gossip port.",
                       labeled_ ? "-label is wrong" : "the cluster requires -label");
  }
  if (first_bytes_.starts_with("HTTP/")) return "not a gossip port: the peer is an HTTP server.";
  if (!starts_response(first_bytes_[0]))
    return "not a gossip port: the response starts with " + member::go_quote(first_bytes_) + ".";
  if (!progress_) return diagnose_fault(progress_.error(), labeled_);
  if (*progress_ == StreamProgress::refused) return "invalid response: unexpected message.";
  return "incomplete response: the peer closed the connection.";
}

View ResponseReader::take_view() {
  add_serf_members(as_bytes(user_state_), carry_, table_);
  return {.address = {},
          .table = std::move(table_),
          .maybe_sampled = starling_peer_ && nodes_bytes_ + user_state_.size() > sample_bytes_min};
}

bool ResponseReader::on_push_pull_header(const PushPullHeader& header) {
  starling_peer_ = header.digests;
  return !ping_;
}

bool ResponseReader::on_node(const NodeState& node) {
  if (node.state < 0 || node.state >= std::ssize(state_names)) return true;  // as memberlist does
  Record record{.state = static_cast<MemberState>(node.state),
                .incarnation = node.incarnation,
                .endpoint = {unmapped(IpAddress(node.address)), node.port},
                .meta = std::string(as_text(node.meta))};
  if (node.versions.size() >= versions_bytes)
    record.versions = versions_in(node.versions, node.abilities);
  table_[std::string(node.name)] = std::move(record);
  nodes_bytes_ += node.name.size() + node.meta.size() + node_overhead_bytes;
  return true;
}

bool ResponseReader::on_user_state(Bytes part) {
  user_state_ += as_text(part);
  return true;
}

bool ResponseReader::on_error_message(const ErrorMessage& message) {
  peer_error_ = std::string(message.text);
  return true;
}

std::string port_advice(std::uint16_t port) {
  const auto advice = [&](std::string_view program, std::string_view gossip) {
    return fmt::format("By default, {} uses port {} for another purpose and gossips on {}.",
                       program, port, gossip);
  };
  if (port == 8300 || port == 8600 || (port >= 8500 && port <= 8503))
    return advice("Consul", "8301 (LAN) and 8302 (WAN)");
  if (port == 4646 || port == 4647) return advice("Nomad", "4648");
  if (port == 9093) return advice("Alertmanager", "9094");
  if (port == 7373) return advice("Serf", "7946");
  return "";
}

}  // namespace starling::agent::inspect
