#include "core/sync/session_pool.h"

#include <algorithm>

#include "wire/meta_trailer.h"

namespace starling {

namespace {

constexpr std::size_t carry_bytes = 64 << 10;
constexpr std::size_t window_bytes = 64 << 10;
constexpr std::size_t small_bytes = 8 << 10;

InboundLimits limits_of(const EngineOptions& options) {
  InboundLimits limits;
  limits.frame_bytes_max = options.capacity.stream_frame_bytes_max;
  limits.push_pull = options.push_pull_limits;
  return limits;
}

// Returns the buffer size of one session, a multiple of the cache line size.
std::size_t buffer_bytes(const InboundLimits& limits) {
  Footprint need;
  need.bytes(InboundStream::frame_buffer_bytes(limits));
  need.bytes(carry_bytes);
  need.bytes(window_bytes);
  need.bytes(carry_bytes);
  need.bytes(small_bytes);
  return need.total();
}

}  // namespace

std::size_t Sessions::local_state_bytes_max(const EngineOptions& options) {
  // Per member: a node state (under 100 bytes of keys and numbers, plus address, versions, name and
  // metadata), the name again with its status time, and possibly again in the left list.
  const std::size_t member = 160 + wire_meta_bytes_max + 3 * (options.capacity.name_bytes_max + 16);
  const std::size_t all = options.capacity.members_max * member;
  // Larger states are truncated; see local_state.h.
  return 4096 + std::min(all, options.state_limits.bytes_max) +
         2 * options.capacity.event_slab_bytes + options.serf.event_slots * 64 +
         (options.plain_memberlist() ? options.memberlist.state_bytes_max : 0);
}

std::size_t Sessions::footprint(const EngineOptions& options) {
  Footprint need;
  need.pages(memory_bytes(options));
  return need.total();
}

std::size_t Sessions::memory_bytes(const EngineOptions& options) {
  Footprint need;
  need.make<Session>(options.capacity.streams_max);
  need.bytes(options.capacity.streams_max * buffer_bytes(limits_of(options)));
  const std::size_t state_bytes = local_state_bytes_max(options);
  for (std::uint32_t i = 0; i < local_states_max; ++i)
    need.bytes(EnvelopeEncoder::stream_bound(state_bytes));
  need.bytes(state_bytes);
  need.bytes(EnvelopeEncoder::stream_bound(options.capacity.stream_compress_bytes_max));
  return need.total();
}

Sessions::Sessions(Arena& arena, const EngineOptions& options, const EnvelopePolicy& policy,
                   Cipher& cipher)
    : limits_(limits_of(options)),
      policy_(&policy),
      cipher_(&cipher),
      memory_(arena.pages(memory_bytes(options))) {
  static_assert(std::is_trivially_destructible_v<Session>);
  Arena pool(memory_);
  const MutableBytes storage = pool.bytes(options.capacity.streams_max * sizeof(Session));
  sessions_ = {reinterpret_cast<Session*>(storage.data()), std::size_t{0}};
  buffers_ = pool.bytes(options.capacity.streams_max * buffer_bytes(limits_));
  sources_.resize(options.capacity.streams_max);
  const std::size_t state_bytes = local_state_bytes_max(options);
  for (MutableBytes& buffer : local_state_buffers_)
    buffer = pool.bytes(EnvelopeEncoder::stream_bound(state_bytes));
  message_ = pool.bytes(state_bytes);
  compressed_ =
      pool.bytes(EnvelopeEncoder::stream_bound(options.capacity.stream_compress_bytes_max));
}

Session* Sessions::make() {
  const std::size_t bytes = buffer_bytes(limits_);
  const std::size_t number = sessions_.size();
  if ((number + 1) * bytes > buffers_.size()) return nullptr;
  Arena buffers(buffers_.subspan(number * bytes, bytes));
  const InboundMemory memory{.frame = buffers.bytes(InboundStream::frame_buffer_bytes(limits_)),
                             .carry = buffers.bytes(carry_bytes),
                             .window = buffers.bytes(window_bytes)};
  const MutableBytes state_carry = buffers.bytes(carry_bytes);
  sessions_ = {sessions_.data(), number + 1};
  return std::construct_at(&sessions_.back(), limits_, *policy_, *cipher_, memory, state_carry,
                           buffers.bytes(small_bytes));
}

Session* Sessions::acquire(Session::Kind kind) {
  const auto unused = std::ranges::find(sessions_, Session::Kind::unused, &Session::kind);
  Session* const session = unused != sessions_.end() ? &*unused : make();
  if (session == nullptr) return nullptr;
  session->kind = kind;
  session->dial = {};
  session->message = Session::Message::none;
  session->writing = session->answered = session->awaits_state_parts =
      session->local_state_requested = false;
  session->awaits_time = false;
  session->local_state_buffer = 0;
  session->source = 0;
  session->inbound.reset(kind == Session::Kind::inbound);
  session->versions = {};
  session->merge_refused = session->any_admitted = session->any_rejected = false;
  session->payload_bytes = 0;
  session->epoch = 0;
  session->nodes_merged = 0;
  session->state = SerfStateReader(session->state_carry_buffer);
  session->state_started = session->state_broken = false;
  session->error_bytes = 0;
  ++used_;
  return session;
}

void Sessions::return_local_state(Session& session) {
  if (session.local_state_buffer != 0) local_state_lent_[session.local_state_buffer - 1] = false;
  session.local_state_buffer = 0;
}

void Sessions::release(Session& session) {
  return_local_state(session);
  end_waiting(session);
  session.kind = Session::Kind::unused;
  --used_;
  session.inbound.reset(false);
  idle_frames_ = true;
}

MutableBytes Sessions::take_idle_memory() {
  if (!idle_frames_) return {};
  for (Session& session : sessions_) {
    const MutableBytes idle = session.inbound.take_idle_frame();
    if (!idle.empty()) return idle;
  }
  idle_frames_ = false;
  return {};
}

MutableBytes Sessions::take_idle_pool() {
  if (used_ > 0 || sessions_.empty()) return {};
  sessions_ = sessions_.first(0);
  return memory_;
}

void Sessions::begin_waiting(Session& session, const IpAddress& source) {
  auto row = std::ranges::find_if(
      sources_, [&](const Source& known) { return known.waiting > 0 && known.address == source; });
  if (row == sources_.end()) row = std::ranges::find(sources_, 0u, &Source::waiting);
  CHECK(session.source == 0 && row != sources_.end());
  row->address = source;
  ++row->waiting;
  session.source = 1 + static_cast<std::uint32_t>(row - sources_.begin());
}

void Sessions::end_waiting(Session& session) {
  if (session.source == 0) return;
  --sources_[session.source - 1].waiting;
  session.source = 0;
}

std::uint32_t Sessions::waiting(const IpAddress& source) const {
  for (const Source& known : sources_) {
    if (known.waiting > 0 && known.address == source) return known.waiting;
  }
  return 0;
}

std::uint32_t Sessions::sources() const {
  return static_cast<std::uint32_t>(
      std::ranges::count_if(sources_, [](const Source& known) { return known.waiting > 0; }));
}

const Sessions::Source* Sessions::largest_source() const {
  const auto largest = std::ranges::max_element(sources_, {}, &Source::waiting);
  return largest->waiting > 0 ? &*largest : nullptr;
}

Session* Sessions::find(StreamId id) {
  for (Session& session : sessions_) {
    if (session.kind != Session::Kind::unused && session.id == id) return &session;
  }
  return nullptr;
}

StreamId Sessions::next_dial_id() {
  dials_ = (dials_ + 1) & ~stream_accepted_bit;
  return StreamId{dials_};
}

MutableBytes Sessions::lend_local_state(Session& session) {
  for (std::uint32_t i = 0; i < local_states_max; ++i) {
    if (local_state_lent_[i]) continue;
    local_state_lent_[i] = true;
    session.local_state_buffer = i + 1;
    return local_state_buffers_[i];
  }
  return {};
}

}  // namespace starling
