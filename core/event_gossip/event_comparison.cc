#include "core/event_gossip/event_comparison.h"

#include "core/event_gossip/event_fetch.h"

namespace starling {

EventComparison::EventComparison(EventGossipState& event_gossip, TimerId timer)
    : Comparison(event_gossip.shard, ComparisonMessage::Set::events, timer),
      event_gossip_(event_gossip) {}

bool EventComparison::is_worthwhile(std::uint32_t theirs) {
  constexpr std::uint32_t futile_max = 4, skips_max_log2 = 6;
  const std::uint32_t pair = theirs * 0x9e37'79b1 + checksum();
  if (std::exchange(tried_[pair % tried_.size()], pair) != pair) return true;
  if (skips_ > 0) {
    --skips_;
    return false;
  }
  if (++futile_ > futile_max) skips_ = 1U << std::min(futile_ - futile_max, skips_max_log2);
  return true;
}

void EventComparison::scan(Scan& scan) const {
  constexpr int ring_bits = 9;
  const std::size_t bytes_max = fetched_bytes_max(shard_);
  shard_.events.newest_first(LamportTime{UINT64_MAX}, [&](const EventBuffer::Held& event) {
    const std::uint64_t id = to_number(event.id), time = to_number(event.time);
    if (encoded_bytes_max(event) <= bytes_max)
      scan.add({time << (64 - ring_bits) | id >> ring_bits, term_from_hash(id), id}, time);
    return time >= scan.floor;
  });
}

void EventComparison::write(std::uint64_t handle, Writer& out) {
  const auto event = shard_.events.find(EventId{handle});
  if (!event) return;
  if (encoded_bytes_max(*event) > entry_bytes_max())
    return write_fields(std::tuple(std::uint8_t{sizeof handle}, handle), out);
  const Bytes message = event_message(shard_, now_, *event);
  put_sized(message.subspan(1), out);
  if (out.ok()) count_served(shard_, *event, message);
  futile_ = 0;
}

void EventComparison::apply(Bytes entries, const Peer& from) {
  Packed<Bytes>{entries}.for_each([&](Bytes message) {
    if (const auto id = read_message<EventId>(message))
      return event_gossip_.wants.add(*id, {from.at, from.cookie}, now_);
    if (message.empty() || static_cast<SerfType>(message[0]) != SerfType::user_event) return;
    ++shard_.counters.serf_messages_in;
    shard_.counters.serf_message_bytes_in += message.size();
    shard_.decode_scratch.reset();
    const auto event = decode_user_event(message.subspan(1), shard_.decode_scratch);
    if (!event) return void(++shard_.counters.messages_dropped);
    receive_user_event(event_gossip_, now_, *event, message, EventSource::repaired);
    futile_ = 0;
  });
  request_events(event_gossip_, now_);
}

}  // namespace starling
