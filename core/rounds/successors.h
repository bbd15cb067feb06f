// Followers: the members that come after us in the order of their names' hashes, up to the third
// starling.
//
// The problem: everybody is to be watched by a few, without anybody dealing out who. The idea: each
// starling looks after those that follow it, up to the third starling behind it. So every member,
// of whatever kind, has exactly three watchers, in places that chance has chosen; members at its
// own address do not count: they would fail together. While tables differ somebody has two or four
// of them, which does no harm. The member table lies in that order, bucket by bucket, so there is
// nothing to maintain: once a second the rows behind our own hash are read again. A long list is
// read more rarely; in between only those are added who have come with a detection time of their
// own.
//
// Of several shards each looks after the rows that it owns, and shows the others where its first
// starlings are.
#pragma once

#include "core/node/shard_state.h"

namespace starling {

// The timer: reads who follows us. False: the list is as it was.
bool refresh_successors(ShardState& shard, Instant now);

}  // namespace starling
