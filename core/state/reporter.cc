#include "core/state/reporter.h"

namespace starling {

namespace {
// Values of Reporter::pending_: 0 if nothing is pending, 1 for a status change without a member
// event, and 2 + MemberEventKind for a member event.
constexpr std::uint8_t status_only = 1;
constexpr std::uint8_t code_of(std::optional<MemberEventKind> change) {
  return change ? static_cast<std::uint8_t>(2 + static_cast<std::uint8_t>(*change)) : status_only;
}
constexpr std::optional<MemberEventKind> change_of(std::uint8_t code) {
  if (code == status_only) return std::nullopt;
  return static_cast<MemberEventKind>(code - 2);
}

// Combines the pending code of a row with a new one. The newer code wins, except that status_only
// never replaces a pending code and an update never replaces a join.
constexpr std::uint8_t merged(std::uint8_t before, std::uint8_t next) {
  constexpr std::uint8_t join = code_of(MemberEventKind::join);
  constexpr std::uint8_t update = code_of(MemberEventKind::update);
  if (before != 0 && next == status_only) return before;
  return before == join && next == update ? join : next;
}

// Space per deferred response, enough for a short error text. Stats responses are larger, but are
// sent only while no response is deferred.
constexpr std::size_t response_bytes_typical = 512;
// Doubled because query responses from peers may use half of the ring.
constexpr std::size_t response_ring_bytes(std::uint32_t answers_max) {
  return 2 * response_bytes_typical * std::size_t{answers_max};
}
}  // namespace

Reporter::Reporter(Arena& arena, const Limits& limits, EventWriter events)
    : Reporter(arena, limits, std::move(events),
               make_ring(arena, response_ring_bytes(limits.answers_max))) {}

Reporter::Reporter(Arena& arena, const Limits& limits, EventWriter events, Ring answers)
    : events_(std::move(events)),
      responses_in_(std::move(answers.first)),
      responses_out_(std::move(answers.second)),
      pending_(arena.make<std::uint8_t>(limits.members_max)),
      queue_(arena.make<Slot>(limits.members_max)),
      shard_(limits.shard),
      shards_(limits.shards) {}

std::size_t Reporter::footprint(const Limits& limits) {
  Footprint sum;
  sum.add(ring_footprint(response_ring_bytes(limits.answers_max)));
  sum.make<std::uint8_t>(limits.members_max);
  sum.make<Slot>(limits.members_max);
  return sum.total();
}

bool Reporter::send_row(Instant now, const MemberTable& members, const SerfMembers& serf, Slot slot,
                        std::optional<MemberEventKind> change) {
  return events_.send(now, events::Member{.change = change,
                                          .status = serf.status(slot),
                                          .number = to_number(slot) * shards_ + shard_,
                                          .time = serf.status_time(slot),
                                          .endpoint = members.endpoint(slot),
                                          .versions = members.versions(slot),
                                          .name = members.name(slot),
                                          .meta = members.meta(slot)});
}

void Reporter::member(Instant now, const MemberTable& members, const SerfMembers& serf, Slot slot,
                      std::optional<MemberEventKind> change, Counters& counters) {
  if (!waits() && send_row(now, members, serf, slot, change)) return;
  std::uint8_t& pending = pending_[static_cast<std::size_t>(slot)];
  const bool queued = pending != 0;
  pending = merged(pending, code_of(change));
  if (queued) return;
  queue_[(queue_head_ + queue_count_) % queue_.size()] = slot;
  ++queue_count_;
  ++counters.member_events_deferred;
}

bool Reporter::flush_responses() {
  for (Bytes record = responses_out_.front(); !record.empty(); record = responses_out_.front()) {
    if (!events_.send_record(record)) return false;
    responses_out_.drain(1, [](Bytes) {});
  }
  return true;
}

std::optional<Slot> Reporter::flush_row(Instant now, const MemberTable& members,
                                        const SerfMembers& serf) {
  const Slot slot = queue_[queue_head_];
  std::uint8_t& pending = pending_[static_cast<std::size_t>(slot)];
  if (!send_row(now, members, serf, slot, change_of(pending))) return std::nullopt;
  pending = 0;
  queue_head_ = (queue_head_ + 1) % static_cast<std::uint32_t>(queue_.size());
  --queue_count_;
  return slot;
}

void Reporter::done(Instant now, std::uint64_t request_id, CommandResult result,
                    std::uint64_t number, std::string_view text, const WireError& error) {
  answer(now, events::Done{.request_id = request_id,
                           .result = result,
                           .number = number,
                           .text = text,
                           .error = error,
                           .payload = {}});
}

void Reporter::trace(Instant now, TraceKind kind, const TraceDetails& details, Counters& counters) {
  if ((traces_ & trace_bit(kind)) == 0) return;
  if (behind() || !events_.has_headroom()) {
    ++counters.traces_lost;
    return;
  }
  events_.send(now, events::Trace{.kind = kind,
                                  .name = details.name,
                                  .from = details.from,
                                  .endpoint = details.endpoint,
                                  .number = details.number,
                                  .text = details.text,
                                  .error = details.error});
}

}  // namespace starling
