// RequestServer: executes queries, key requests and forced leaves in a bridge's cell, on behalf of
// an agent of another cell (node/fleet/requests.h). Each member still applies its own policy.
// Control thread only.
#pragma once

#include "node/fleet/calls.h"
#include "node/fleet/topology.h"

namespace starling::fleet {

struct CellQuery {
  member::QueryParams params;
  std::int64_t timeout_ns = 0;
  std::uint32_t result_bytes_max = 0;  // the bridge only counts further results
  static auto fields(auto& self) {
    return std::tie(self.params.name, self.params.payload, self.params.nodes, self.params.tags,
                    self.params.want_acks, self.params.relay_factor, self.timeout_ns,
                    self.result_bytes_max);
  }
};
struct CellQueryResult {
  bool ack = false;
  std::string from, payload;
  static auto fields(auto& self) { return std::tie(self.ack, self.from, self.payload); }
};

struct CellKeyRequest {
  std::string change;    // to_text(member::KeyChange), or empty to list the keys
  std::string argument;  // as for member::KeyManager
  static auto fields(auto& self) { return std::tie(self.change, self.argument); }
};
struct CellKeyResult {
  std::uint32_t members = 0, responses = 0, failures = 0;
  std::map<std::string, std::uint32_t> keys;  // only fingerprints leave a cell
  member::Tags messages;                      // of the first few members
  static auto fields(auto& self) {
    return std::tie(self.members, self.responses, self.failures, self.keys, self.messages);
  }
};

// A name with this prefix stands for the failed bridges of a cell.
inline constexpr std::string_view cell_name_prefix = "cell:";
struct CellForceLeave {
  std::string name;
  bool prune = false;
  bool on_backbone = false;  // apply it to the backbone instead of the cell
  static auto fields(auto& self) { return std::tie(self.name, self.prune, self.on_backbone); }
};

// Executes `request` in the cell of `member`.
void request_keys(member::Member& member, const CellKeyRequest& request,
                  member::KeyManager::Done done);

class RequestServer {
 public:
  static constexpr std::uint32_t result_bytes_max = 4u << 20;

  // Both arguments must outlive the server.
  RequestServer(Topology& topology, Channels& channels);

 private:
  template <class Request>
  CallServer::Options options_for(ChannelKind kind);
  void serve(CellQuery query, const std::shared_ptr<Reply>& reply);
  void serve(const CellKeyRequest& request, const std::shared_ptr<Reply>& reply);
  void serve(const CellForceLeave& request, const std::shared_ptr<Reply>& reply);

  Topology& topology_;
  std::size_t key_requests_ = 0;  // pending; they outlast their calls
  CallServer queries_, keys_, leaves_;
};

}  // namespace starling::fleet
