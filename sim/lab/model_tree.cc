// The part of the model that spreads an event along the tree of a sender log and repairs it.
#include "sim/lab/model_run.h"

namespace starling::sim::lab {

void Model::relay(Member member, std::uint8_t depth) {
  // After a lost ack, a member may receive the packet again and have to cover a larger branch.
  const std::uint8_t covered = states_[member].depth;
  if (depth >= covered) return;
  states_[member].depth = depth;
  tree_.branches_of(member, depth, branches_);
  const Tree::Branch served = tree_.covered_by(member, covered);
  for (const Tree::Branch& branch : branches_) {
    if (branch.begin >= served.begin && branch.end <= served.end) continue;
    const auto child = branch.begin + static_cast<Member>(random_.below(branch.size()));
    send_to_child(
        {.to = child, .from = member, .kind = Kind::packet, .hop = branch.depth, .step = 1});
  }
}

// Decides now whether the ack will arrive, so that only failed attempts need a timer.
void Model::send_to_child(const Message& packet) {
  count_log_packet(sizes_.log_data);
  ++outcome_.copies;
  ++outcome_.pushed;
  if (!random_.chance(experiment_.loss) && !is(packet.to, away)) {
    calendar_.put(ticks(experiment_.latency.sample(packet.from, packet.to, random_)), packet);
    count_log_packet(sizes_.log_ack);
    if (!random_.chance(experiment_.loss)) return;
  }
  if (packet.step == tree_attempts_max) return;
  const Duration timeout = tree_ack_timeout(2 * experiment_.latency.mean(), packet.step);
  calendar_.put(ticks(timeout), {.to = packet.from,
                                 .from = packet.to,
                                 .kind = Kind::ack_timeout,
                                 .hop = packet.hop,
                                 .step = packet.step});
}

void Model::on_packet(const Message& message) {
  if (!is(message.to, has)) learn(message.to, 1);
  relay(message.to, message.hop);
}

// A parent knows as many candidates of a branch as it makes attempts, so it repeats a candidate
// only in a smaller branch.
void Model::on_ack_timeout(const Message& message) {
  const Tree::Branch branch = tree_.covered_by(message.from, message.hop);
  send_to_child({.to = message.from + 1 < branch.end ? message.from + 1 : branch.begin,
                 .from = message.to,
                 .kind = Kind::packet,
                 .hop = message.hop,
                 .step = static_cast<std::uint8_t>(message.step + 1)});
}

void Model::respond(const Message& message, RepairStep step, std::uint32_t bytes) {
  count_log_packet(bytes);
  deliver({.to = message.from,
           .from = message.to,
           .kind = Kind::log_repair,
           .step = static_cast<std::uint8_t>(step)});
}

// The next comparison replaces an exchange that a loss has interrupted.
void Model::on_log_repair(const Message& message) {
  const bool has_event = is(message.to, has);
  switch (RepairStep{message.step}) {
    case RepairStep::differs:
      return respond(message, RepairStep::buckets, sizes_.log_buckets);
    case RepairStep::buckets:
      if (has_event) respond(message, RepairStep::heads, sizes_.log_heads);
      return respond(message, RepairStep::last_buckets, sizes_.log_buckets);
    case RepairStep::last_buckets:
      if (has_event && !is(message.from, has))
        respond(message, RepairStep::heads, sizes_.log_heads);
      return;
    case RepairStep::heads:
      if (!has_event) respond(message, RepairStep::request, sizes_.log_request);
      return;
    case RepairStep::request:
      ++outcome_.copies;
      count_log_packet(sizes_.log_status);
      return respond(message, RepairStep::data, sizes_.log_data);
    case RepairStep::data:
      if (has_event) return;
      states_[message.to].found = true;
      return learn(message.to, 1);
  }
}

}  // namespace starling::sim::lab
