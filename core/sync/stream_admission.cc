#include "core/sync/stream_admission.h"

#include <algorithm>

#include "core/base/source.h"

namespace starling {

namespace {

// A stream counts as idle if it receives fewer bytes than this within the idle timeout.
constexpr std::size_t activity_bytes_min = 1024;

bool scarce(const SyncState& sync) {
  const std::uint32_t limit = sync.shard.options.capacity.streams_max;
  return sync.sessions.used() + (limit + 7) / 8 >= limit;
}
bool is_last_session(const SyncState& sync) {
  return sync.sessions.used() + 1 >= sync.shard.options.capacity.streams_max;
}

// With the default stream timeout of 10 s, these are 1.25 s, 100 ms and 20 ms.
Duration short_stream_timeout(const ShardState& shard) {
  return shard.options.swim.stream_timeout / 8;
}
Duration idle_timeout(const ShardState& shard) {
  return shard.options.swim.stream_timeout / 100;
}
Duration short_idle_timeout(const ShardState& shard) {
  return shard.options.swim.stream_timeout / 500;
}

Instant accepted_at(const ShardState& shard, const Session& session) {
  return session.due - shard.options.swim.stream_timeout;
}

std::uint32_t share(const SyncState& sync) {
  const std::uint32_t alone = sync.shard.options.capacity.source_streams();
  if (!scarce(sync)) return alone;
  return std::max(1u, alone / std::max(1u, sync.sessions.sources()));
}

bool beyond_share(const SyncState& sync, const Session& session) {
  return sync.sessions.source_of(session).waiting > share(sync);
}

// Returns the waiting session with the lowest `rank`, restricted to `source` if that is not null.
// Returns nullptr if none is waiting.
template <class Rank>
Session* first_by(SyncState& sync, const IpAddress* source, Rank rank) {
  Session* first = nullptr;
  for (Session& session : sync.sessions.constructed()) {
    // Buffered input waits for this node, not for its sender.
    if (session.source == 0 || session.has_input()) continue;
    if (source != nullptr && sync.sessions.source_of(session).address != *source) continue;
    if (first == nullptr || session.*rank < first->*rank) first = &session;
  }
  return first;
}

}  // namespace

Session* eviction_victim(SyncState& sync, Instant now, const IpAddress& source) {
  ShardState& shard = sync.shard;
  const std::uint32_t limit = share(sync);
  const bool over = sync.sessions.waiting(source) >= limit;
  if (!over && !scarce(sync)) return nullptr;
  const Sessions::Source* const largest = sync.sessions.largest_source();
  if (largest == nullptr) return nullptr;
  if (over || largest->waiting > limit) {
    Session* const idlest =
        first_by(sync, over ? &source : &largest->address, &Session::last_progress);
    // Require some idle time before evicting. A source beyond its share would only replace one of
    // its own streams, and may just be sending a burst.
    Duration idle_min = idle_timeout(shard);
    if (is_last_session(sync)) idle_min = over ? short_idle_timeout(shard) : Duration::zero();
    if (idlest != nullptr && now - idlest->last_progress > idle_min) return idlest;
  }
  if (!scarce(sync)) return nullptr;
  Session* const oldest = first_by(sync, nullptr, &Session::due);
  return oldest != nullptr && now - accepted_at(shard, *oldest) >= short_stream_timeout(shard)
             ? oldest
             : nullptr;
}

Session* ping_eviction_victim(SyncState& sync) {
  if (sync.sessions.used() < sync.shard.options.capacity.streams_max) return nullptr;
  const std::span<Session> all = sync.sessions.constructed();
  Session& idlest = *std::ranges::min_element(all, {}, [](const Session& session) {
    return session.source == 0 ? Instant::max() : session.last_progress;
  });
  return idlest.source != 0 ? &idlest : nullptr;
}

Instant next_admission_check(const SyncState& sync, Instant now, const Session& session) {
  const ShardState& shard = sync.shard;
  if (beyond_share(sync, session)) return std::min(now + idle_timeout(shard), session.due);
  const Instant early = accepted_at(shard, session) + short_stream_timeout(shard);
  return scarce(sync) && now < early ? early : session.due;
}

bool overdue(const SyncState& sync, Instant now, const Session& session) {
  const ShardState& shard = sync.shard;
  const bool beyond = beyond_share(sync, session);
  if (beyond && now - session.last_progress >= idle_timeout(shard)) return true;
  return (beyond || scarce(sync)) &&
         now - accepted_at(shard, session) >= short_stream_timeout(shard);
}

Session* buffer_eviction_victim(SyncState& sync, Instant now) {
  Session* idlest = nullptr;
  Session* slowest = nullptr;
  const auto rate = [&](const Session& one) {
    const Duration taken = std::max<Duration>(now - one.started, Duration(1));
    return static_cast<double>(one.input_bytes()) / static_cast<double>(taken.count());
  };
  for (Session& one : sync.sessions.constructed()) {
    if (one.source == 0 || one.input_bytes() == 0 || one.inbound.reads_frame()) continue;
    const bool is_idle = !one.has_input() && now - one.last_progress > idle_timeout(sync.shard);
    if (is_idle && (idlest == nullptr || one.last_progress < idlest->last_progress)) idlest = &one;
    if (slowest == nullptr || rate(one) < rate(*slowest)) slowest = &one;
  }
  return idlest != nullptr ? idlest : slowest;
}

OutputLoad::OutputLoad(SyncState& sync)
    : bytes_max_(sync.shard.options.capacity.stream_output_bytes_max()),
      free_bytes_(sync.sessions.buffers().free_bytes()) {
  for (const Session& one : sync.sessions.constructed()) {
    if (one.output != Session::Output::writing) continue;
    bytes_ += one.outgoing.size();
    if (one.kind == Session::Kind::message) continue;
    sources_[states_++] = source_of(one.peer.address);
    largest_state_bytes_ = std::max(largest_state_bytes_, one.output_bytes);
  }
}

bool OutputLoad::admits(const Session& session) const {
  if (bytes_ == 0) return true;
  if (session.kind == Session::Kind::message) {
    // A message waits for the other writes rather than evict a request.
    return bytes_ + session.borrowed.size() <= bytes_max_ &&
           2 * session.borrowed.size() <= free_bytes_;
  }
  const bool has_state =
      std::ranges::count(std::span(sources_).first(states_), source_of(session.peer.address)) > 0;
  const std::size_t needed = has_state ? 2 : 1;
  return states_ + needed <= states_max && bytes_ + needed * largest_state_bytes_ <= bytes_max_;
}

void record_stream_activity(Session& session, Instant now, Bytes bytes) {
  session.bytes_since_progress += bytes.size();
  if (session.bytes_since_progress < activity_bytes_min) return;
  session.bytes_since_progress = 0;
  session.last_progress = now;
}

}  // namespace starling
