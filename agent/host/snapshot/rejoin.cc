#include "agent/host/snapshot/rejoin.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "agent/base/dns/addresses.h"

namespace starling::agent {

std::optional<Endpoint> snapshot_endpoint(std::string_view text) {
  const auto parts = io::split_host_port(text);
  if (!parts) return std::nullopt;
  const auto address = io::parse_address(parts->host);
  const auto port = io::parse_port(parts->port);
  if (!address || !port || *port == 0) return std::nullopt;
  return Endpoint{*address, *port};
}

bool SnapshotRejoin::start(std::vector<SnapshotNode> nodes, const SnapshotNode& own, Done done) {
  std::erase_if(nodes, [&](const SnapshotNode& node) {
    return node.name == own.name || node.address == own.address;
  });
  std::ranges::reverse(nodes);
  nodes_ = std::move(nodes);
  done_ = std::move(done);
  if (nodes_.empty()) return false;
  advance();
  return true;
}

void SnapshotRejoin::advance() {
  SnapshotNode node;
  std::optional<Endpoint> endpoint;
  while (!endpoint) {
    if (nodes_.empty()) {
      log_.warn("serf: Failed to re-join any previously known node");
      return done_(false);
    }
    node = std::move(nodes_.back());
    nodes_.pop_back();
    endpoint = snapshot_endpoint(node.address);
    if (!endpoint) {
      log_.routine("rejoin-address")
          .warn("serf: Cannot re-join {}: invalid address: {}", node.name, node.address);
    }
  }
  const std::string text = node.name + ": " + node.address;
  log_.info("serf: Attempting re-join to previously known node: {}", text);
  engine_.commands().send(commands::Join{.at = *endpoint},
                          [this, text](const events::Done& answer) {
                            if (answer.result == CommandResult::ok) {
                              log_.info("serf: Re-joined to previously known node: {}", text);
                              return done_(true);
                            }
                            if (answer.result == CommandResult::not_alive)
                              nodes_.clear();  // the local member is leaving
                            advance();
                          });
}

}  // namespace starling::agent
