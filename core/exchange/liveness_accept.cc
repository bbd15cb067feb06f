#include "core/exchange/liveness_accept.h"

#include <algorithm>

#include "core/base/source.h"

namespace starling {

namespace {

void close_liveness(ShardState& shard, InboundLiveness& liveness) {
  shard.out.stream(
      {.kind = StreamOp::Kind::close, .stream = liveness.stream, .to = {}, .bytes = {}});
  liveness = {};
}

}  // namespace

bool accept_liveness(ShardState& shard, const Session& session) {
  const InboundLiveness incoming{.used = true,
                                 .stream = session.id,
                                 .target = NameHash{session.liveness.target},
                                 .from = NameHash{session.liveness.from},
                                 .source = source_of(session.peer.address)};
  std::uint32_t of_source = 0;
  for (InboundLiveness& each : shard.liveness_connections.inbound) {
    if (!each.used || each.source != incoming.source) continue;
    // A previous connection from the same observer is dead, although this end has not noticed yet.
    const bool again = each.target == incoming.target && each.from == incoming.from;
    again ? close_liveness(shard, each) : void(++of_source);
  }
  const auto free =
      std::ranges::find(shard.liveness_connections.inbound, false, &InboundLiveness::used);
  if (of_source >= LivenessConnections::source_max ||
      free == shard.liveness_connections.inbound.end())
    return false;
  *free = incoming;
  shard.out.stream({.kind = StreamOp::Kind::keep, .stream = session.id, .to = {}, .bytes = {}});
  return true;
}

void apply_inbound_liveness_event(ShardState& shard, const StreamEvent& event) {
  const auto liveness = std::ranges::find_if(
      shard.liveness_connections.inbound,
      [&](const InboundLiveness& each) { return each.used && each.stream == event.stream; });
  if (liveness == shard.liveness_connections.inbound.end()) return;
  // No data is expected on a liveness connection.
  if (event.kind == StreamEvent::Kind::readable) return close_liveness(shard, *liveness);
  const bool over =
      event.kind == StreamEvent::Kind::closed || event.kind == StreamEvent::Kind::failed;
  if (over) *liveness = {};
}

}  // namespace starling
