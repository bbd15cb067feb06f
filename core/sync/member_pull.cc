#include "core/sync/member_pull.h"

#include <algorithm>

#include "core/state/cookie.h"
#include "core/state/route.h"
#include "core/state/send.h"
#include "core/sync/digest_sync.h"
#include "core/sync/member_set.h"

namespace starling {
namespace {

using SyncBuffer = std::array<std::byte, sync_message_bytes_max>;

// An id is random, because responses are not matched by their source address.
std::uint32_t new_sync_id(ShardState& shard) {
  return static_cast<std::uint32_t>(shard.id) << 24 | shard.rng.below(narrow_request_bit);
}

MutableBytes page_space(const ShardState& shard, SyncBuffer& buffer) {
  const std::size_t space =
      shard.options.swim.udp_buffer_bytes - envelope_overhead_bytes - shard.options.label.size();
  return std::span(buffer).first(std::min(space, buffer.size()) - SyncMessage::page_header_bytes);
}

void report_pull_end(SyncState& sync, Instant now) {
  const DigestSyncState& state = *sync.digest_sync;
  // A full table has taken all that it can, and node::TableLimit reports it.
  const bool full = state.pull.state() == Pull::State::exhausted &&
                    sync.shard.counters.members_refused > state.refused_before;
  const sync_messages::PullEnd end{
      .request = state.started.request,
      .completed = full || state.pull.state() == Pull::State::completed};
  if (sync.shard.id == shard_zero) return on_pull_end(sync, now, shard_zero, end);
  post(sync.shard, shard_zero, end);
}

struct SyncBodyVisitor {
  SyncState& sync;
  Instant now;
  const Endpoint& from;
  SyncCookie cookie;
  std::uint32_t id;
  MemberSet set{sync, now, from};

  void operator()(const SumsRequest& request) {
    send_sync(sync.shard, from, {cookie, id, SumsResponse{set.sums(request)}});
  }
  void operator()(const PageRequest& request) {
    SyncBuffer buffer;
    send_sync(sync.shard, from, {cookie, id, set.page(request, page_space(sync.shard, buffer))});
  }
  void operator()(const LeftRequest& request) {
    const sync_messages::ServeLeft part{from, cookie, id, request.keys};
    post_all(sync.shard, part);
    serve_left_members(sync, now, part);
  }
  void operator()(const PullInvitation&) { on_pull_invitation(sync, now, from); }
  void operator()(const SumsResponse& response) { pass_to_pull(response); }
  void operator()(const PageResponse& response) {
    if (sync.digest_sync->left_request != std::pair(cookie, id)) return pass_to_pull(response);
    set.merge(response.entries);
  }

  void pass_to_pull(const auto& response) {
    DigestSyncState& state = *sync.digest_sync;
    if (!state.pull.running() || cookie != state.started.source.summary.cookie) return;
    state.pull.on_response(now, id, response, set);
    continue_pull(sync, now);
  }
};

}  // namespace

void send_sync(ShardState& shard, const Endpoint& to, const SyncMessage& message) {
  SyncBuffer buffer;
  Writer out(buffer);
  encode(message, out);
  CHECK(out.ok());
  shard.counters.sync_bytes_out += out.size();
  send_to_peer(shard, to, out.written(), {.narrow = is_narrow_request(message.id)});
}

void begin_pull(SyncState& sync, Instant now, const PullSource& source) {
  sync.digest_sync->running = {.source = source};
  const std::uint64_t request = request_from_shards(
      sync.shard, now, Purpose::pull, other_shards(sync.shard) | bit_of(shard_zero),
      [&sync](ShardState& shard, ShardId to, std::uint64_t number) {
        if (to != shard_zero)
          post(shard, to, sync_messages::PullStart{number, sync.digest_sync->running->source});
      });
  on_pull_start(sync, now, {request, source});
}

void on_pull_start(SyncState& sync, Instant now, const sync_messages::PullStart& start) {
  ShardState& shard = sync.shard;
  DigestSyncState& state = *sync.digest_sync;
  if (start.request != state.started.request) {
    state.started = start;
    state.refused_before = shard.counters.members_refused;
    state.pull.begin(now,
                     {.scope = shard.buckets.keys_of(shard.id),
                      .peer_entries = start.source.summary.count,
                      .round_trip = start.source.round_trip,
                      .window = Pull::window_max / shard.shards,
                      .first_id = new_sync_id(shard)},
                     MemberSet(sync, now));
  }
  continue_pull(sync, now);
}

void continue_pull(SyncState& sync, Instant now) {
  ShardState& shard = sync.shard;
  Pull& pull = sync.digest_sync->pull;
  const PullSource& source = sync.digest_sync->started.source;
  const MemberSet set(sync, now);
  const TimerId timer = sync.timer(SyncTimer::pull);
  shard.walks.cancel(timer);
  while (may_respond(shard) && !shard.walks.pending(timer)) {
    const std::optional<Pull::Request> request = pull.next_request(now, set);
    if (!request) break;
    std::visit(
        [&](const auto& body) {
          send_sync(shard, source.peer, {source.summary.cookie, request->id, body});
        },
        request->body);
    if (shard.walks.budget_spent()) shard.walks.resume(timer);
  }
  shard.pulling = pull.running();
  if (pull.running())
    return shard.wheel.arm(timer, std::max(pull.next_due(), now + std::chrono::milliseconds(1)));
  shard.wheel.cancel(timer);
  report_pull_end(sync, now);
}

void on_pull_end(SyncState& sync, Instant now, ShardId from, const sync_messages::PullEnd& end) {
  if (!awaits(sync.shard, Purpose::pull, from, end.request)) return;
  sync.digest_sync->running->completed &= end.completed;
  if (record_shard_response(sync.shard, Purpose::pull, from, end.request))
    on_pull_ended(sync, now, *std::exchange(sync.digest_sync->running, std::nullopt));
}

void request_left_members(SyncState& sync, const sync_messages::AskLeft& ask) {
  ShardState& shard = sync.shard;
  const std::span<const Slot> failed = shard.serf.failed();
  if (failed.empty()) return;
  std::array<std::byte, LeftRequest::keys_max * sizeof(NameHash)> buffer;
  Writer keys(buffer);
  // Start at a random index, so that the next request covers other members.
  const std::size_t first = shard.rng.below(failed.size());
  for (std::size_t i = 0; i < failed.size() && keys.space() > 0; ++i)
    keys.u64(to_number(shard.members.hash(failed[(first + i) % failed.size()])));
  const std::uint32_t id = new_sync_id(shard);
  sync.digest_sync->left_request = {ask.cookie, id};
  send_sync(shard, ask.peer, {ask.cookie, id, LeftRequest{keys.written()}});
}

void serve_left_members(SyncState& sync, Instant now, const sync_messages::ServeLeft& request) {
  SyncBuffer buffer;
  const PageResponse page =
      MemberSet(sync, now).page(LeftRequest{request.keys}, page_space(sync.shard, buffer));
  if (!page.entries.empty())
    send_sync(sync.shard, request.peer, {request.cookie, request.id, page});
}

void apply_sync(SyncState& sync, Instant now, Bytes message, const Endpoint& from) {
  ShardState& shard = sync.shard;
  const auto decoded = read_message<SyncMessage>(message.subspan(1));
  if (!decoded || !shard.digests) {
    ++shard.counters.messages_dropped;
    if (decoded) return;
    return shard.report.trace(now, TraceKind::message_dropped,
                              {.endpoint = from, .error = decoded.error()}, shard.counters);
  }
  if (!decoded->is_response() && decoded->cookie != cookie_for(shard, from.address)) {
    ++shard.counters.syncs_refused;
    return;
  }
  shard.counters.sync_bytes_in += message.size();
  std::visit(SyncBodyVisitor{sync, now, from, decoded->cookie, decoded->id}, decoded->body);
}

}  // namespace starling
