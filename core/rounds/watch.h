// Watching: whether those that follow us still answer, and what follows when one does not.
//
// memberlist is accurate because it waits; here accuracy comes from asking others. A member that
// says how soon its failure is to be known (core/swim/detect_time.h: its time D) is pinged by each
// of its watchers every D / 4. One that does not answer is asked again each D / 16, then a jury is
// called (rounds/jury.h), and D / 2 after the first ping that nobody answered it has failed, if
// nobody else reaches it either. Whoever is silent for less than that never fails. Any answer ends
// the doubt, and a doubt that passes costs the cluster nothing. The pings are memberlist's, so real
// Serf members are watched like all others. Where round trips are long so are the steps; where
// D / 2 does not hold four of them SWIM alone decides, as it does for members without a time.
//
// Who answers, but not half of the time, is judged by a jury that counts: one that is reached less
// than a third as often as its jurors has failed, too. Whoever was called dead twice in a minute
// looks first whether it is reached (comeback.h), or it would go in and out.
//
// The pings carry no gossip: that is sent a fixed number of times, and would be spent on three
// members. Who was called dead is told so with each ping, for ten minutes, and can refute.
#pragma once

#include "core/node/node.h"
#include "core/swim/jury.h"

namespace starling {

// Each member has so many watchers, see rounds/followers.h.
inline constexpr std::uint32_t watchers_of_each = 3;

// The list of followers was read anew: times may have changed, and some are new.
void watch_followers(Node& node, Instant now);
// The same for one living member, between two readings.
void watch_newcomer(Node& node, Instant now, Watched& row);
// The member is no longer followed.
void stop_watching(Node& node, const Watched& row);
// Something says that the member may be gone: it is asked at once.
void look_now(Node& node, Instant now, Slot slot);
// The last ping once more: the silence is counted as before.
void repeat_ping(Node& node, const Watched& row);
// Its machine says that its process has ended: it has failed, without a jury.
void process_ended(Node& node, Instant now, Watched& row);

// The timer of a row.
void watch_due(Node& node, Instant now, std::uint32_t place);
// An ack with a sequence number of the watch list's.
void apply_watch_ack(Node& node, Instant now, SequenceNumber sequence);
// What a jury found out about a member that did not answer.
void silence_judged(Node& node, Instant now, Slot slot, Finding finding, const Evidence& seen);
// The jury was dismissed, because we were late or the member answered.
void silence_unjudged(Node& node, Instant now, Slot slot);

}  // namespace starling
