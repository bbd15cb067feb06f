#include "core/exchange/clock_sync.h"

#include "core/exchange/event_fetch.h"
#include "core/members/lamport_order.h"
#include "core/node/cookie.h"
#include "core/node/send.h"

namespace starling {

namespace {

void send_clocks(ShardState& shard, const Endpoint& to, SyncCookie cookie,
                 const ClockSync& message) {
  std::array<std::byte, 32> buffer;
  Writer out(buffer);
  encode(cookie, message, out);
  send_uncompressed(shard, to, out.written());
}

}  // namespace

void request_clocks(ShardState& shard, const Endpoint& peer) {
  send_clocks(shard, peer, cookie_for(shard, peer.address), {.is_request = true});
}

void send_clock_response(ShardState& shard, const Endpoint& to, SyncCookie cookie) {
  send_clocks(shard, to, cookie,
              {.members = shard.member_time(),
               .events = shard.events.time(),
               .queries = shard.queries.time()});
}

void apply_clocks(ShardState& shard, Instant now, const ClockSync& theirs,
                  const DialOptions& dial) {
  if (dial.enter_time) {
    shard.member_clock.join_clock(theirs.members);
    shard.queries.join_clock(theirs.queries);
  }
  shard.member_clock.witness_clock(theirs.members);
  shard.queries.witness_clock(theirs.queries);
  shard.publish();  // the other shards validate their members' intents against this clock
  apply_event_clock(shard, now, theirs.events, dial);
}

void apply_event_clock(ShardState& shard, Instant now, LamportTime time, const DialOptions& dial) {
  const bool accepted =
      dial.enter_time ? time <= LamportClock::joined_max : shard.events.is_plausible(time);
  if (!accepted) return;
  const bool ignore_old = dial.ignore_old || is_ignoring_old_events(shard);
  if (!ignore_old) expect_events(shard, now, time);
  if (dial.enter_time) shard.events.join_clock(time);
  if (dial.enter_time && shard.events_joined_at == LamportTime{}) shard.events_joined_at = time;
  shard.events.witness_clock(time);
  if (shard.log_listener != nullptr) shard.log_listener->on_peer_event_clock();
  if (ignore_old) shard.events.raise_minimum(time);
  set_past_known(shard);
}

}  // namespace starling
