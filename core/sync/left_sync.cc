#include "core/sync/left_sync.h"

#include <algorithm>

#include "core/digest/record_sender.h"
#include "core/state/route.h"
#include "core/sync/digest_sync.h"
#include "core/sync/shard_records.h"

namespace starling {

void request_left_members(SyncState& sync, Instant now, const Endpoint& peer, SyncCookie cookie) {
  ShardState& shard = sync.shard;
  const SyncHeader request{.exchange = new_exchange_id(shard), .cookie = cookie};
  sync.digest_sync->left_request = request;
  request_left_members_of_shard(sync, now, request, peer);
  if (shard.alone()) return;
  post_all(shard, sync_messages::SyncFailed{.request = request, .peer = peer});
}

void request_left_members_of_shard(SyncState& sync, Instant now, const SyncHeader& request,
                                   const Endpoint& peer) {
  ShardState& shard = sync.shard;
  const std::span<const Slot> failed = shard.serf.failed();
  if (failed.empty()) return;
  ShardRecords records(sync, now);
  SyncOutbox out(records, peer, DigestSyncState::space(shard.options));
  RecordSender sender(out, request, 0);
  // Start at a random index, so that the next request covers other members.
  const std::size_t first = shard.rng.below(failed.size());
  for (std::size_t i = 0; i < std::min<std::size_t>(failed.size(), left_requests_max); ++i) {
    const Slot slot = failed[(first + i) % failed.size()];
    sender.add(left_request_for(shard.members.name(slot), shard.members.hash(slot)));
  }
  sender.finish(false);
}

// Before the first request the header is all zeros, which any sender could match.
bool is_left_response(const SyncState& sync, const SyncMessage& message) {
  const SyncHeader& pending = sync.digest_sync->left_request;
  const SyncHeader& header = message.header;
  return pending.cookie != SyncCookie{} && header.from_responder &&
         header.exchange == pending.exchange && header.cookie == pending.cookie &&
         std::holds_alternative<SyncRecords>(message.body);
}

}  // namespace starling
