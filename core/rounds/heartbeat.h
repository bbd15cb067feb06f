// Watching: whether those that follow us still answer, and what follows when one does not.
//
// memberlist is accurate because it waits; here accuracy comes from asking others. A member that
// says how soon its failure is to be known (core/swim/detect_time.h: its time D) is pinged by each
// of its watchers every D / 4. One that does not answer is asked again each D / 16, then a jury is
// called (rounds/quorum_probe.h), and D / 2 after the first ping that nobody answered it has
// failed, if nobody else reaches it either. Whoever is silent for less than that never fails. Any
// answer ends the doubt, and a doubt that passes costs the cluster nothing. The pings are
// memberlist's, so real Serf members are watched like all others. Where round trips are long so are
// the steps; where D / 2 does not hold four of them SWIM alone decides, as it does for members
// without a time.
//
// Who answers, but not half of the time, is judged by a jury that counts: one that is reached less
// than a third as often as its jurors has failed, too. Whoever was called dead twice in a minute
// looks first whether it is reached (flap_damping.h), or it would go in and out.
//
// The pings carry no gossip: that is sent a fixed number of times, and would be spent on three
// members. Who was called dead is told so with each ping, for ten minutes, and can refute.
#pragma once

#include "core/node/shard_state.h"
#include "core/swim/quorum_rules.h"

namespace starling {

// Each member has so many watchers, see rounds/successors.h.
inline constexpr std::uint32_t observers_per_member = 3;

// The list of followers was read anew: times may have changed, and some are new.
void observe_successors(ShardState& shard, Instant now);
// The same for one living member, between two readings.
void observe_new_member(ShardState& shard, Instant now, HeartbeatTarget& row);
// The member is no longer followed.
void stop_heartbeats(ShardState& shard, const HeartbeatTarget& row);
// Something says that the member may be gone: it is asked at once.
void look_now(ShardState& shard, Instant now, Slot slot);
// The last ping once more: the silence is counted as before.
void repeat_ping(ShardState& shard, const HeartbeatTarget& row);
// Its machine says that its process has ended: it has failed, without a jury.
void process_ended(ShardState& shard, Instant now, HeartbeatTarget& row);

// The timer of a row.
void heartbeat_due(ShardState& shard, Instant now, std::uint32_t place);
// An ack with a sequence number of the watch list's.
void apply_heartbeat_ack(ShardState& shard, Instant now, SequenceNumber sequence);
// What a jury found out about a member that did not answer.
void silence_judged(ShardState& shard, Instant now, Slot slot, QuorumResult finding,
                    const QuorumTally& seen);
// The jury was dismissed, because we were late or the member answered.
void silence_unjudged(ShardState& shard, Instant now, Slot slot);

}  // namespace starling
