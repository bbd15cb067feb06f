#include "core/sync/clock_sync.h"

#include "core/event_gossip/event_gossip.h"
#include "core/state/cookie.h"
#include "core/state/send.h"
#include "core/sync/digest_sync.h"

namespace starling {

void send_clock_response(ShardState& shard, const Endpoint& to, SyncCookie cookie) {
  send_extension(shard, to, cookie,
                 ClockSync{.members = shard.member_time(),
                           .events = shard.events.time(),
                           .queries = shard.queries.time()});
}

void apply_clocks(SyncState& sync, Instant now, const ClockSync& theirs, const DialOptions& dial) {
  ShardState& shard = sync.shard;
  if (dial.enter_time) {
    shard.member_clock.join_clock(theirs.members);
    shard.queries.join_clock(theirs.queries);
  }
  shard.member_clock.witness_clock(theirs.members);
  shard.queries.witness_clock(theirs.queries);
  if (dial.first_join) shard.queries.raise_minimum(theirs.queries);
  shard.publish();  // the other shards validate their members' intents against this clock
  apply_event_clock(sync.event_gossip, now, theirs.events,
                    {.enter_time = dial.enter_time, .ignore_old = dial.ignore_old});
}

void apply_clock_sync(SyncState& sync, Instant now, const Endpoint& from, SyncCookie cookie,
                      const ClockSync& message) {
  ShardState& shard = sync.shard;
  if (message.is_request) return send_clock_response(shard, from, cookie);
  if (shard.options.swim.streams || apply_join_clocks(sync, now, cookie, message)) return;
  if (cookie == cookie_for(shard, from.address)) apply_clocks(sync, now, message);
}

}  // namespace starling
