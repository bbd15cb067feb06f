#include "node/fleet/relayed_leaves.h"

namespace starling::fleet {

RelayedLeaves::RelayedLeaves(Topology& topology, const Roster& roster, Send to_feeds)
    : topology_(topology), roster_(roster), context_(topology.cell().context()) {
  auto& direct = topology.cell().direct();
  direct.read({DirectMessageKind::relayed_leave},
              [=, this, &direct](const ReplyTo& from, Bytes message) {
                if (!add(message)) return;
                to_feeds(std::string(as_text(message)));
                for (const auto& [hash, bridge] : topology_.ranked_bridges()) {
                  if (from.fleet && bridge != topology_.options().advertise)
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
  const auto leave = read_message<RelayedLeave>(message);
  if (!leave) return false;
  if (left_at_.size() < leaves_max) {
    const Instant time = context_.host.now() - std::chrono::seconds(leave->age_s);
    Instant& kept = left_at_.try_emplace(leave->process, time).first->second;
    kept = std::max(kept, time);
    expire_.after(lifetime / 4);
  } else {
    context_.log.refused("limit:relayed_leaves")
        .warn(
            "fleet: Too many members have left without a directory; start an agent with -view all");
  }
  return true;
}

bool RelayedLeaves::has(const RelayedLeave& listed) const {
  const auto found = left_at_.find(listed.process);
  return found != left_at_.end() && age_s(found->second) <= listed.age_s;
}

void RelayedLeaves::send_all(const Send& send) const {
  for (const auto& [process, time] : left_at_)
    send(encode_fields(RelayedLeave{process, age_s(time)}));
}

std::uint32_t RelayedLeaves::age_s(Instant time) const {
  return static_cast<std::uint32_t>((context_.host.now() - time) / std::chrono::seconds(1));
}

void RelayedLeaves::expire() {
  const Instant now = context_.host.now();
  if (roster_.has_lost_directories()) lacked_directory_at_ = now;
  std::erase_if(left_at_, [&](const auto& entry) {
    return now >= std::max(entry.second, lacked_directory_at_) + lifetime;
  });
  if (!left_at_.empty()) expire_.after(lifetime / 4);
}

}  // namespace starling::fleet
