#include "node/fleet/relayed_leaves.h"

namespace starling::fleet {

RelayedLeaves::RelayedLeaves(Topology& topology, const Roster& roster)
    : topology_(topology), roster_(roster), context_(topology.cell().context()) {
  auto& direct = topology.cell().direct();
  direct.read({DirectMessageKind::relayed_leave},
              [this, &direct](const ReplyTo& from, Bytes message) {
                if (!add(message) || !from.fleet) return;
                for (const auto& [hash, bridge] : topology_.ranked_bridges()) {
                  if (bridge != topology_.options().advertise)
                    direct.reply({.at = bridge}, message);
                }
              });
}

void RelayedLeaves::announce() {
  const FleetOptions& options = topology_.options();
  const std::string message = encode_fields(RelayedLeave{options.advertise});
  for (const Contact& contact : topology_.current_contacts()) {
    if (contact.cell != options.cell)
      topology_.cell().direct().reply({.at = contact.gossip, .fleet = true}, as_bytes(message));
  }
}

bool RelayedLeaves::add(Bytes message) {
  if (!read_message<RelayedLeave>(message)) return false;
  if (expires_at_.size() < leaves_max) {
    expires_at_[std::string(as_text(message))] = context_.host.now() + lifetime;
    expire_.after(lifetime / 4);
  } else {
    context_.log.refused("limit:relayed_leaves")
        .warn(
            "fleet: Too many members have left without a directory; start an agent with -view all");
  }
  return true;
}

void RelayedLeaves::send_all(Channel& feed) const {
  for (const auto& [message, time] : expires_at_) feed.send(message);
}

void RelayedLeaves::expire() {
  const Instant now = context_.host.now();
  if (roster_.has_lost_directories()) {
    for (auto& [message, time] : expires_at_) time = now + lifetime;
  }
  std::erase_if(expires_at_, [&](const auto& entry) { return now >= entry.second; });
  if (!expires_at_.empty()) expire_.after(lifetime / 4);
}

}  // namespace starling::fleet
