#include "core/events/head_comparison.h"

#include "core/base/keystream.h"
#include "core/events/heads.h"
#include "core/events/messages.h"

namespace starling {
namespace {

// Each store pairs with the loads of its field. A reader that sees a new value therefore also sees
// that `term` has changed.
template <class Value>
void store_shared(std::atomic<Value>& field, std::type_identity_t<Value> value) {
  field.store(value, std::memory_order_release);
}
// Pairs with store_shared().
auto load_shared(const auto& field) {
  return field.load(std::memory_order_acquire);
}

using OriginWords = std::array<std::uint64_t, LogOrigin::bytes_max / 8 + 1>;

// A pull cannot page through many entries with one key, so no peer may be able to choose the keys.
std::uint64_t comparison_key(const LogId& log) {
  const KeystreamBlock block =
      keystream_block({}, {static_cast<std::uint32_t>(log.sender),
                           static_cast<std::uint32_t>(log.sender >> 32), log.run, 0});
  return Reader(block).u64();
}

Instant time_of_head(const PublishedHead& head) {
  return Instant(Duration(load_shared(head.appended_at)));
}

}  // namespace

HeadComparison::HeadComparison(Arena& arena, LogState& state, TimerId timer)
    : Comparison(state.shard, ComparisonMessage::Set::heads, timer),
      state_(state),
      published_(arena.make_zeroed<PublishedHead>(shard_.options.capacity.logs_max)) {
  store_shared(shard_.view->shard(shard_.id).heads, published_.data());
}

void HeadComparison::publish(const SenderLog& log, std::uint64_t term) {
  PublishedHead& head = published_[log.key.index];
  // Pairs with the load in total().
  state_.shared().checksum.fetch_add(term - load_shared(head.term), std::memory_order_relaxed);
  // Pairs with the load in fleet_checksum().
  if (log.id.is_fleet())
    state_.shared().fleet_checksum.fetch_add(term - load_shared(head.term),
                                             std::memory_order_relaxed);
  store_shared(head.term, 0);
  if (log.id.is_fleet()) {
    OriginWords origin{};
    Writer out(std::as_writable_bytes(std::span(origin)));
    write_fields(log.origin, out);
    for (std::size_t i = 0; i < origin.size(); ++i) store_shared(head.origin[i], origin[i]);
  }
  if (load_shared(head.key) == 0 || load_shared(head.sender) != log.id.sender ||
      load_shared(head.run) != log.id.run) {
    store_shared(head.key, comparison_key(log.id));
    store_shared(head.sender, log.id.sender);
    store_shared(head.run, log.id.run);
  }
  store_shared(head.epoch, log.epoch);
  store_shared(head.packet, log.head.packet);
  store_shared(head.event, log.head.event);
  store_shared(head.appended_at, log.head_at.time_since_epoch().count());
  store_shared(head.term, term);
  ShardView& view = shard_.view->shard(shard_.id);
  if (load_shared(view.head_count) <= log.key.index)
    store_shared(view.head_count, log.key.index + 1);
  if (state_.logs.full())
    store_shared(view.heads_from, state_.logs.horizon().time_since_epoch().count());
}

std::uint64_t HeadComparison::total() const {
  return load_shared(state_.shared().checksum);
}

std::uint32_t HeadComparison::fleet_checksum() const {
  return fingerprint_of(load_shared(state_.shared().fleet_checksum));
}

std::uint64_t HeadComparison::rank_of(Instant appended_at) const {
  return age_ms_of(appended_at + lifetime, now_);
}

std::span<const PublishedHead> HeadComparison::heads_of(std::uint64_t shard) const {
  const ShardView& view = shard_.view->shard(ShardId{static_cast<std::uint8_t>(shard)});
  const std::uint32_t count = load_shared(view.head_count);
  return {load_shared(view.heads), count};
}

std::uint64_t HeadComparison::floor() const {
  Instant::rep from = INT64_MAX;
  for (std::uint8_t shard = 0; shard < shard_.shards; ++shard)
    from = std::min(from, load_shared(shard_.view->shard(ShardId{shard}).heads_from));
  // The margin covers the time by which ranks fall during a pull.
  return from == INT64_MIN ? 0 : rank_of(Instant(Duration(from)) - Pull::silence_max);
}

void HeadComparison::scan(Scan& scan) const {
  for (std::uint64_t shard = 0; shard < shard_.shards; ++shard) {
    std::uint64_t handle = shard << 32;
    for (const PublishedHead& head : heads_of(shard)) {
      const Entry entry{load_shared(head.key), load_shared(head.term), handle++};
      if (entry.term != 0 && scan.range.contains(entry.key) &&
          (!scan.fleet || (load_shared(head.run) & LogId::fleet_bit) != 0))
        scan.add(entry, rank_of(time_of_head(head)));
    }
  }
}

void HeadComparison::write(std::uint64_t handle, Writer& out) {
  const PublishedHead& head = heads_of(handle >> 32)[handle & UINT32_MAX];
  const std::uint64_t term = load_shared(head.term);
  const LogHead copy{{load_shared(head.sender), static_cast<std::uint32_t>(load_shared(head.run))},
                     load_shared(head.epoch),
                     {load_shared(head.packet), load_shared(head.event)},
                     age_ms_of(now_, time_of_head(head))};
  OriginWords words;
  for (std::size_t i = 0; i < words.size(); ++i) words[i] = load_shared(head.origin[i]);
  Reader origin(std::as_bytes(std::span(words)));
  // A change causes further comparisons.
  if (term != 0 && term == load_shared(head.term))
    write_fields(ComparedHead{copy, read_fields<LogOrigin>(origin)}, out);
}

void HeadComparison::on_probe(std::uint64_t floor) {
  const std::chrono::milliseconds rank(std::min<std::uint64_t>(floor, UINT32_MAX));
  state_.horizon.on_round(now_, floor == 0
                                    ? Instant::min()
                                    : std::min(now_, now_ + rank - lifetime + Pull::silence_max));
  store_shared(state_.shared().peers_horizon,
               state_.horizon.latest_of_peers().time_since_epoch().count());
}

void HeadComparison::on_surveyed() {
  state_.surveyed = true;
  for (std::uint8_t shard = 1; shard < shard_.shards; ++shard)
    state_.surveyed &= post_log_message(state_, ShardId{shard}, log_shard_messages::Surveyed{});
}

void HeadComparison::apply(Bytes entries, const Peer& from) {
  Packed<ComparedHead>{entries}.for_each(
      [&](const ComparedHead& head) { route_log_head(state_, now_, head.end, from, head.origin); });
}

}  // namespace starling
