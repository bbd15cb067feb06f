#include "sim/scenarios/fleet/senders.h"

#include "sim/world/forger.h"

namespace starling::sim {

ManySenders::ManySenders(FleetCluster& cluster, NodeId source, std::vector<std::size_t> entries,
                         std::size_t senders)
    : Client(cluster.world()),
      cluster_(cluster),
      source_(source),
      entries_(std::move(entries)),
      senders_(senders) {
  send_next();
}

void ManySenders::send_next() {
  const std::size_t number = sent_.size(), entry = entries_[number % entries_.size()];
  const std::uint64_t sender = to_number(hash_name("sender-" + std::to_string(number)));
  sent_[sender] = number;
  const EngineOptions& running = cluster_.host(entry).engine().options();
  EngineOptions options = world_.engine_options(node_id(entry));  // with the keys
  options.label = running.label;
  options.compress = false;  // as for all log packets
  const LogId log{sender, running.fleet_label.empty() ? 1 : LogId::fleet_bit};
  world_.network().send_immediately(world_.now(), source_, node_id(entry),
                                    Forger(options).first_event(log, std::string(64, 'e')));
  if (sent_.size() == senders_) return;
  world_.at_instant(world_.now() + Duration(std::chrono::seconds(1)) / int{events_per_second},
                    [this] { send_next(); });
}

void ManySenders::on_event(NodeId node, const Event& event) {
  const auto* const user = event.as<events::User>();
  const auto* const gap = event.as<events::Gap>();
  if (user == nullptr && gap == nullptr) return;
  Receiver& receiver = receivers_[index_of(node)];
  receiver.has_open_gap |= gap != nullptr && gap->sender == events::Gap::any_sender;
  const auto sent = sent_.find(user != nullptr ? user->sender : gap->sender);
  if (sent == sent_.end()) return;
  receiver.accounted.resize(senders_);
  if (receiver.accounted[sent->second]) {
    repeated_ += user != nullptr;
    return;
  }
  receiver.accounted[sent->second] = true;
  ++receiver.count;
  delivered_ += user != nullptr;
}

bool ManySenders::is_accounted_at(std::size_t agent) const {
  const auto found = receivers_.find(agent);
  if (found == receivers_.end() || sent_.size() < senders_) return false;
  const Receiver& receiver = found->second;
  return receiver.has_open_gap || receiver.count == senders_;
}

}  // namespace starling::sim
