// RequestServer: executes queries, key requests and forced leaves in a bridge's cell, on behalf of
// an agent of another cell (node/fleet/requests.h). Each member still applies its own policy.
// Control thread only.
#pragma once

#include "node/fleet/calls.h"
#include "node/fleet/view.h"

namespace starling::fleet {

struct CellQuery {
  member::QueryParams params;
  std::int64_t timeout_ns = 0;
  std::uint32_t ack_bytes_max = 0, response_bytes_max = 0;  // the bridge only counts the rest
  std::uint16_t end_delay_ms = 0;

  static constexpr const char* label = "cell_query";
  static void fields(auto& self, auto&& field) {
    field("name", self.params.name);
    field("payload", self.params.payload);
    field("nodes", self.params.nodes);
    field("tags", self.params.tags);
    field("want_acks", self.params.want_acks);
    field("relay_factor", self.params.relay_factor);
    field("timeout_ns", self.timeout_ns);
    field("ack_bytes_max", self.ack_bytes_max);
    field("response_bytes_max", self.response_bytes_max);
    field("end_delay_ms", self.end_delay_ms);
    field("sender", self.params.sender, field::Sized{.max = 1024});
    field("id", self.params.id);
  }
  bool valid() const { return params.id < 1u << 31; }
};
// An ack without a sender has the number of unnamed acks as its payload, a u32.
struct CellQueryResult {
  bool ack = false;
  std::string from, payload;

  static constexpr const char* label = "cell_query_result";
  static void fields(auto& self, auto&& field) {
    field("ack", self.ack);
    field("from", self.from);
    field("payload", self.payload);
  }
};

struct CellKeyRequest {
  std::string change;    // to_text(member::KeyChange), or empty to list the keys
  std::string argument;  // as for member::KeyManager

  static constexpr const char* label = "cell_key_request";
  static void fields(auto& self, auto&& field) {
    field("change", self.change);
    field("argument", self.argument);
  }
};
struct CellKeyResult {
  std::uint32_t members = 0, responses = 0, failures = 0;
  std::map<std::string, std::uint32_t> keys;  // only fingerprints leave a cell
  member::Tags messages;                      // of the first few members
  // The live members with bridge_never that the server lists. A connected bridge has reached all
  // of its cell, and keeps the default, which exceeds any directory's count.
  std::uint64_t decliners = UINT32_MAX;

  static constexpr const char* label = "cell_key_result";
  static void fields(auto& self, auto&& field) {
    field("members", self.members);
    field("responses", self.responses);
    field("failures", self.failures);
    field("keys", self.keys);
    field("messages", self.messages);
    field("decliners", self.decliners, field::Varint{});
  }
};

// A name with this prefix stands for the failed bridges of a cell.
inline constexpr std::string_view cell_name_prefix = "cell:";
struct CellForceLeave {
  // `copies` are the rows that no gossip updates: those of a View, and inherited ones.
  enum class Target : std::uint8_t { cell = 0, backbone = 1, copies = 2 };

  std::string name;
  bool prune = false;
  Target target = Target::cell;  // the server's table to which it applies

  static constexpr const char* label = "cell_force_leave";
  static void fields(auto& self, auto&& field) {
    field("name", self.name, field::Sized{.max = 1024});
    field("prune", self.prune);
    field("target", self.target);
  }
  bool valid() const { return target <= Target::copies; }
};

// The response is the gossip address of the live starling member with this name, if there is one.
struct LocateRequest {
  std::string name;
  bool in_fleet = false;   // search all cells, which only a directory can
  bool with_serf = false;  // also find a Serf member

  static constexpr const char* label = "locate_request";
  static void fields(auto& self, auto&& field) {
    field("name", self.name);
    field("in_fleet", self.in_fleet);
    field("with_serf", self.with_serf);
  }
};

// Returns true for the calls that last until the members of a cell have replied.
constexpr bool collects_replies(ChannelKind kind) {
  return kind == ChannelKind::query || kind == ChannelKind::keys;
}

// Executes `request` in the cell of `member`.
void request_keys(member::Member& member, const CellKeyRequest& request,
                  member::KeyManager::Origin origin, member::KeyManager::Done done);

class RequestServer {
 public:
  static constexpr std::uint32_t result_bytes_max = 4u << 20;  // of named acks, and of responses

  // The arguments must outlive the server.
  RequestServer(Topology& topology, Channels& channels, const CellMajority& majority, View& view);

  // Returns true while a caller awaits the results of a query or key request. The members send them
  // to this agent, so they are lost if it exits. Once it departs, it accepts no further ones.
  bool is_collecting() const { return queries_.has_calls() || keys_.has_calls(); }

  // Returns true if this agent has just lost most of its cell, so that it would miss their replies.
  std::function<bool()> lacks_majority = [] { return false; };
  // Returns why the replies that it has collected may cover only a part of the cell, or "".
  std::string split_error() const;

 private:
  template <class Request>
  CallServer::Options options_for(ChannelKind kind);
  bool accepts(ChannelKind kind) const;
  void serve(CellQuery query, const std::shared_ptr<Reply>& reply);
  void serve(const CellKeyRequest& request, const std::shared_ptr<Reply>& reply);
  void serve(const CellForceLeave& request, const std::shared_ptr<Reply>& reply);
  void serve(const LocateRequest& request, const std::shared_ptr<Reply>& reply);

  Topology& topology_;
  const CellMajority& majority_;
  View& view_;
  std::size_t key_requests_ = 0;  // pending; they outlast their calls
  CallServer queries_, keys_, leaves_, locations_;
};

}  // namespace starling::fleet
