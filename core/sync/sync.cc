#include "core/sync/sync.h"

#include "core/state/route.h"
#include "core/sync/digest_sync.h"
#include "core/sync/event_survey.h"
#include "core/sync/local_state_gather.h"
#include "core/sync/member_pull.h"
#include "core/sync/merge.h"
#include "core/sync/peer_choice.h"
#include "core/sync/reconnect.h"
#include "core/sync/state.h"
#include "core/sync/stream_sessions.h"

namespace starling {

namespace {

void apply_merged(SyncState& sync, Instant now, Bytes message) {
  const Bytes body = message.subspan(1);
  Scratch& scratch = sync.shard.decode_scratch;
  scratch.reset();
  switch (static_cast<MessageType>(message.front())) {
    case MessageType::alive:
      if (const auto alive = decode_alive(body, scratch))
        apply_alive(sync.membership, now, *alive, {});
      return;
    case MessageType::suspect:
      if (const auto suspect = decode_suspect(body, scratch))
        apply_suspect(sync.shard, now, *suspect);
      return;
    case MessageType::dead:
      if (const auto dead = decode_dead(body, scratch)) apply_dead(sync.membership, now, *dead, 0);
      return;
    default:
      return;
  }
}

struct SyncMessageVisitor {
  SyncState& sync;
  Instant now;
  ShardId from;

  void operator()(const sync_messages::Merged& incoming) {
    apply_merged(sync, now, incoming.message);
  }
  void operator()(const sync_messages::LeftListed& incoming) {
    list_as_left(sync, incoming.merge, incoming.name, hash_name(incoming.name));
  }
  void operator()(const sync_messages::StatusListed& incoming) {
    apply_listed_status(sync, now, incoming.merge,
                        {incoming.name, hash_name(incoming.name), incoming.time});
  }
  void operator()(const sync_messages::PeerRequest& incoming) {
    report_random_peer(sync.shard, from, incoming);
  }
  void operator()(const sync_messages::Peer& incoming) {
    const bool repair = incoming.use == PeerUse::event_repair;
    const Purpose purpose = repair ? Purpose::repair_peer : Purpose::push_pull_peer;
    if (!record_shard_response(sync.shard, purpose, from, incoming.request) || !incoming.found)
      return;
    if (repair) return repair_events_from(sync, now, incoming.name, incoming.at);
    if (sync.shard.digests) return compare_with(sync, now, incoming.name, incoming.at);
    dial_push_pull(sync, now, incoming.at, {});
  }
  void operator()(const sync_messages::DigestDiffers& incoming) {
    compare_tables_with(sync, now, incoming.name, incoming.at);
  }
  void operator()(const sync_messages::Dial& incoming) {
    dial_join(sync, now, incoming.at, {.join = true});
  }
  void operator()(const sync_messages::LocalStateRequest& incoming) {
    begin_local_state_part(sync, incoming);
  }
  void operator()(const sync_messages::LocalState& incoming) {
    if (receive_local_state_part(sync, from, incoming)) state_gathered(sync);
  }
  void operator()(const sync_messages::PullStart& incoming) { on_pull_start(sync, now, incoming); }
  void operator()(const sync_messages::PullEnd& incoming) {
    on_pull_end(sync, now, from, incoming);
  }
  void operator()(const sync_messages::Wake&) {}
  void operator()(const sync_messages::AskLeft& incoming) { request_left_members(sync, incoming); }
  void operator()(const sync_messages::ServeLeft& incoming) {
    serve_left_members(sync, now, incoming);
  }
};

}  // namespace

SyncState::SyncState(const ComponentSetup& setup, MembershipState& its_membership,
                     EventGossipState& its_event_gossip)
    : shard(setup.shard),
      membership(its_membership),
      event_gossip(its_event_gossip),
      timer{setup.first_timer},
      sessions(setup.arena, shard),
      merging{.left = setup.arena.make<std::uint32_t>(shard.options.capacity.members_max),
              .left_unknown = LeftListed(setup.arena)} {
  if (!shard.alone())
    local_state_gather.parts = setup.arena.make<const LocalStatePart*>(shard.shards);
  if (shard.digests) digest_sync.emplace(setup.given, setup.start);
}

ComponentNeeds sync_needs(const EngineOptions& options) {
  Footprint need;
  need.add(Sessions::footprint(options));
  need.add(LeftListed::footprint());
  need.make<std::uint32_t>(options.capacity.members_max);
  if (options.shards > 1) need.make<const LocalStatePart*>(options.shards);
  return {.timers = ComponentTimers<SyncTimer>::fixed_count + options.capacity.streams_max,
          .arena_bytes = need.total()};
}

Component<SyncState> make_sync(const ComponentSetup& setup, MembershipState& membership,
                               EventGossipState& event_gossip) {
  return own_component(std::make_unique<SyncState>(setup, membership, event_gossip));
}

void on_shard_message(SyncState& sync, Instant now, ShardId from, Bytes record) {
  std::visit(SyncMessageVisitor{sync, now, from}, sync_messages::Codec::read(record));
}

void on_timer(SyncState& sync, Instant now, TimerId id) {
  switch (sync.timer.kind_of(id)) {
    case SyncTimer::push_pull:
      return sync.shard.digests ? sync_tick(sync, now) : push_pull_tick(sync, now);
    case SyncTimer::pull:
      return continue_pull(sync, now);
    case SyncTimer::sync_request:
      return sync_request_due(sync, now);
    case SyncTimer::reconnect:
      return reconnect_tick(sync, now);
    case SyncTimer::survey:
      return continue_survey(sync, now);
    case SyncTimer::count:
      break;
  }
  session_due(sync, now, sync.timer.index_of(id));
}

StreamId next_dial_id(SyncState& sync) {
  return sync.sessions.next_dial_id();
}

std::uint32_t open_streams(const SyncState& sync) {
  return sync.sessions.used();
}

std::uint32_t open_stream_pings(SyncState& sync) {
  return static_cast<std::uint32_t>(
      std::ranges::count_if(sync.sessions.constructed(), [](const Session& session) {
        return session.kind == Session::Kind::ping && session.dial.request_id == 0;
      }));
}

MutableBytes take_idle_stream_pool(SyncState& sync) {
  return sync.sessions.take_idle_pool();
}

MutableBytes take_idle_stream_memory(SyncState& sync) {
  return sync.sessions.take_idle_memory();
}

std::size_t sessions_footprint(const EngineOptions& options) {
  return Sessions::footprint(options);
}

}  // namespace starling
