#include "core/detector/liveness_accept.h"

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

bool accept_liveness(DetectorState& detector, const LivenessStream& stream) {
  ShardState& shard = detector.shard;
  const InboundLiveness incoming{.used = true,
                                 .stream = stream.id,
                                 .target = NameHash{stream.hello.target},
                                 .from = NameHash{stream.hello.from},
                                 .source = source_of(stream.peer.address)};
  std::uint32_t of_source = 0;
  for (InboundLiveness& each : detector.liveness.inbound) {
    if (!each.used) continue;
    const bool same_source = each.source == incoming.source;
    // A previous connection from the same observer is dead, although this end has not noticed yet.
    // An encrypted hello can be replayed from many sources, and must hold only one slot.
    const bool again = each.target == incoming.target && each.from == incoming.from &&
                       (same_source || shard.cipher.enabled());
    again ? close_liveness(shard, each) : void(of_source += same_source);
  }
  const auto free = std::ranges::find(detector.liveness.inbound, false, &InboundLiveness::used);
  if (of_source >= LivenessConnections::source_max || free == detector.liveness.inbound.end())
    return false;
  *free = incoming;
  shard.out.stream({.kind = StreamOp::Kind::keep, .stream = stream.id, .to = {}, .bytes = {}});
  return true;
}

void close_inbound_liveness(DetectorState& detector) {
  for (InboundLiveness& each : detector.liveness.inbound) {
    if (each.used) close_liveness(detector.shard, each);
  }
}

bool apply_inbound_liveness_event(DetectorState& detector, const StreamEvent& event) {
  ShardState& shard = detector.shard;
  const auto liveness = std::ranges::find_if(
      detector.liveness.inbound,
      [&](const InboundLiveness& each) { return each.used && each.stream == event.stream; });
  if (liveness == detector.liveness.inbound.end()) return false;
  // No data is expected on a liveness connection.
  if (event.kind == StreamEvent::Kind::readable) close_liveness(shard, *liveness);
  const bool over =
      event.kind == StreamEvent::Kind::closed || event.kind == StreamEvent::Kind::failed;
  if (over) *liveness = {};
  return true;
}

}  // namespace starling
