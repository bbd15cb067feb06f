#include "core/sync/session_pool.h"

#include <algorithm>

namespace starling {

namespace {

constexpr std::size_t carry_bytes = 64 << 10;
// One step merges at most 50 members from this many bytes.
constexpr std::size_t window_bytes = 4 << 10;
constexpr std::size_t small_bytes = 4 << 10;
constexpr std::size_t session_bytes = 2 * carry_bytes + window_bytes + small_bytes;
// Ordinary messages reuse this much of the buffers.
constexpr std::size_t buffers_kept_bytes = 256 << 10;

}  // namespace

std::size_t Sessions::footprint(const EngineOptions& options) {
  Footprint need;
  need.pages(memory_bytes(options));
  return need.total();
}

std::size_t Sessions::memory_bytes(const EngineOptions& options) {
  Footprint need;
  need.bytes(options.capacity.streams_max * session_bytes);
  need.make<Encoder>(1);
  need.add(BlockPool::footprint(options.capacity.stream_buffer_bytes));
  need.make<Session>(options.capacity.streams_max);
  return need.total();
}

Sessions::Sessions(Arena& arena, ShardState& shard)
    : Sessions(shard, Arena(arena.pages(memory_bytes(shard.options)))) {}

Sessions::Sessions(ShardState& shard, Arena&& arena)
    : shard_(shard),
      memory_(arena.memory()),
      session_memory_(arena.bytes(shard.options.capacity.streams_max * session_bytes)),
      encoder_memory_(arena.bytes(sizeof(Encoder))),
      buffers_(arena, shard.options.capacity.stream_buffer_bytes),
      sources_(shard.options.capacity.streams_max) {
  static_assert(std::is_trivially_destructible_v<Session> &&
                std::is_trivially_destructible_v<Encoder>);
  const MutableBytes storage = arena.bytes(sources_.size() * sizeof(Session));
  sessions_ = {reinterpret_cast<Session*>(storage.data()), std::size_t{0}};
}

Sessions::Encoder& Sessions::encoder() {
  if (encoder_ == nullptr) encoder_ = new (encoder_memory_.data()) Encoder(shard_, buffers_);
  return *encoder_;
}

Session* Sessions::make() {
  const EngineOptions& options = shard_.options;
  const std::size_t number = sessions_.size();
  if (number == options.capacity.streams_max) return nullptr;
  Arena own(session_memory_.subspan(number * session_bytes, session_bytes));
  const InboundMemory memory{
      .input = buffers_, .carry = own.bytes(carry_bytes), .window = own.bytes(window_bytes)};
  const InboundLimits limits{.frame_bytes_max = options.capacity.stream_frame_bytes_max,
                             .push_pull = options.push_pull_limits};
  const MutableBytes state_carry = own.bytes(carry_bytes);
  sessions_ = {sessions_.data(), number + 1};
  return std::construct_at(&sessions_.back(), limits, shard_.policy, shard_.cipher, memory,
                           state_carry, own.bytes(small_bytes));
}

Session* Sessions::acquire(Session::Kind kind) {
  const auto unused = std::ranges::find(sessions_, Session::Kind::unused, &Session::kind);
  Session* const session = unused != sessions_.end() ? &*unused : make();
  if (session == nullptr) return nullptr;
  session->kind = kind;
  session->dial = {};
  session->message = Session::Message::none;
  session->received = session->awaits_time = false;
  session->ended.reset();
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

void Sessions::discard_output(Session& session) {
  if (session.holds_encoder()) {
    encoder().state.clear();
    encoder().envelope.clear();
  }
  if (session.output == Session::Output::writing) abandoned_.splice(session.outgoing);
  session.output = Session::Output::none;
  session.outgoing.clear();
  session.borrowed = {};
}

void Sessions::release(Session& session) {
  discard_output(session);
  end_waiting(session);
  session.kind = Session::Kind::unused;
  --used_;
  session.inbound.reset(false);
  session.payload.clear();
}

MutableBytes Sessions::take_idle_memory() {
  return buffers_.take_idle_memory(buffers_kept_bytes);
}

MutableBytes Sessions::take_idle_pool() {
  if (used_ > 0 || sessions_.empty() || !buffers_.unused()) return {};
  buffers_.take_idle_memory(0);
  encoder_ = nullptr;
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
    if (session.kind != Session::Kind::unused && session.id == id && !session.ended)
      return &session;
  }
  return nullptr;
}

StreamId Sessions::next_dial_id() {
  dials_ = (dials_ + 1) & ~stream_accepted_bit;
  return StreamId{dials_};
}

}  // namespace starling
