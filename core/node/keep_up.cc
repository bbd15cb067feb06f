#include "core/node/keep_up.h"

#include <algorithm>

#include "core/node/broadcast.h"
#include "core/swim/scaling.h"

namespace starling {

void note_turn(Node& node, Instant now) {
  node.pace.turn = now;
  if (node.pace.turn_due < now) note_delay(node, now, node.pace.turn_due);
}

void note_delay(Node& node, Instant now, Instant due) {
  const Duration timeout = node.options.swim.probe_timeout;
  if (now - due <= timeout / 2) return;
  node.counters.late_turns += now >= node.pace.late_until;
  node.pace.late_until = now + timeout;
}

bool keeps_up(const Node& node, Instant now) {
  return now >= node.pace.late_until && !node.overrun();
}

bool news_drain(const Node& node) {
  const Dissemination& news = node.broadcasts;
  const SwimOptions& swim = node.options.swim;
  // In a full queue each statement drives another out.
  if (news.bytes() > node.options.capacity.queue_slab_bytes / 2) return false;
  const std::size_t tick_bytes = swim.gossip_nodes * swim.udp_buffer_bytes;
  if (news.bytes() <= tick_bytes || swim.gossip_interval <= Duration::zero()) return true;
  const auto seconds = [](Duration time) { return std::chrono::duration<double>(time).count(); };
  const double of_ticks = static_cast<double>(tick_bytes) / seconds(swim.gossip_interval);
  const double rate =
      node.overrun() ? of_ticks
                     : std::max(of_ticks, static_cast<double>(swim.gossip_bytes_per_second_max));
  const double waiting = static_cast<double>(news.bytes()) * membership_transmits(node);
  return waiting / rate <
         seconds(suspicion_timeout(swim.suspicion_mult, node.nodes(), swim.probe_interval));
}

}  // namespace starling
