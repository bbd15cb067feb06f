#include "core/messaging/inbox.h"

#include "wire/application_message.h"

namespace starling {

namespace {

// Larger payloads stay in the pool, so that they do not displace other events from the ring.
constexpr std::size_t copied_payload_bytes_max = 4'096;
// Bounds the time of PayloadPool::reserve().
constexpr std::uint32_t unread_payloads_max = 256;

constexpr std::string_view messages_disabled = "recipient does not accept application messages";
constexpr std::string_view payload_too_large = "payload exceeds the recipient's size limit";
constexpr std::string_view inbox_full = "recipient's inbox is full";

std::size_t message_header_bytes_max(const EngineOptions& options) {
  return options.plain_memberlist() ? 0 : application_header_bytes(application_name_bytes_max);
}

PayloadPool::Limits inbox_limits(const EngineOptions& options) {
  if (options.messages.bytes_max == 0) return {};
  const std::size_t header = message_header_bytes_max(options);
  const std::size_t given = options.messages.inbox_bytes;
  return {.bytes = given != 0 ? given + header : 4 * (options.payload_bytes_max() + header),
          .blocks_max = options.capacity.streams_max + unread_payloads_max};
}

}  // namespace

MessageInbox::MessageInbox(Arena& arena, ShardState& shard)
    : shard_(shard),
      pool_(arena, inbox_limits(shard.options)),
      arrivals_(arena.make_zeroed<Arrival>(shard.options.capacity.streams_max)) {}

std::size_t MessageInbox::footprint(const EngineOptions& options) {
  Footprint need;
  need.add(PayloadPool::footprint(inbox_limits(options)));
  need.make_zeroed<Arrival>(options.capacity.streams_max);
  return need.total();
}

template <class Kind>
std::string_view MessageInbox::deliver(Instant now, Kind event, PayloadBlock& block) {
  const bool lend = block && event.payload.size() > copied_payload_bytes_max;
  if (lend) event.loan = {std::exchange(event.payload, {}), block.active};
  if (!shard_.report.send(now, event)) return "recipient's event ring is full";
  if (lend) block = {};
  return {};
}

std::string_view MessageInbox::deliver_message(Instant now, events::Message message,
                                               PayloadBlock& block) {
  if (shard_.options.messages.bytes_max == 0) return messages_disabled;
  if (!shard_.options.plain_memberlist()) {
    const auto decoded = read_message<ApplicationMessage>(message.payload);
    if (!decoded) return "message is malformed";
    // Another member may have taken over the address.
    if (!shard_.hosted.has(NameHash{decoded->to})) return "message is addressed to another member";
    message.from = decoded->from;
    message.payload = decoded->payload;
  }
  if (message.payload.size() > shard_.options.messages.bytes_max) return payload_too_large;
  // Relaxed: the application's store publishes no data.
  const std::atomic<bool>* const paused = shard_.options.messages.paused;
  if (paused != nullptr && paused->load(std::memory_order_relaxed)) return inbox_full;
  return deliver(now, message, block);
}

void MessageInbox::count(Instant now, const Endpoint& from, std::size_t bytes,
                         std::string_view error) {
  if (error.empty()) {
    ++shard_.counters.application_payloads_received;
    return;
  }
  ++shard_.counters.application_payloads_dropped;
  shard_.report.trace(now, TraceKind::payload_dropped,
                      {.endpoint = from, .number = bytes, .text = error}, shard_.counters);
}

bool MessageInbox::on_datagram(Instant now, Bytes message, const Endpoint& from) {
  if (!shard_.options.plain_memberlist() && !is_application_message(message)) return false;
  PayloadBlock none;
  count(now, from, message.size(),
        deliver_message(now, {.at = from, .from = {}, .payload = message}, none));
  return true;
}

std::string_view MessageInbox::check_size(const PayloadStream& stream) const {
  const EngineOptions& options = shard_.options;
  if (options.messages.bytes_max == 0) return messages_disabled;
  const std::size_t limit = stream.is_state
                                ? options.memberlist.state_bytes_max
                                : options.messages.bytes_max + message_header_bytes_max(options);
  return stream.bytes > limit ? payload_too_large : std::string_view{};
}

void MessageInbox::append(const PayloadStream& stream, Bytes part) {
  if (part.empty()) return;
  Arrival& arrival = arrivals_[stream.session];
  if (arrival.received == 0) {
    arrival.typed = is_application_message(part);
    if (check_size(stream).empty()) arrival.block = pool_.reserve(stream.bytes);
  }
  if (arrival.block) Writer(arrival.block.bytes.subspan(arrival.received)).put(part);
  arrival.received += part.size();
}

PayloadReceipt MessageInbox::finish(Instant now, const PayloadStream& stream) {
  if (stream.is_state && stream.bytes == 0) return {};
  const bool plain = shard_.options.plain_memberlist();
  Arrival& arrival = arrivals_[stream.session];
  if (stream.is_state ? arrival.received == 0 : !plain && !arrival.typed) return {};

  const Bytes payload = arrival.block.bytes;
  std::string_view error = check_size(stream);
  if (error.empty() && payload.size() != arrival.received) error = inbox_full;
  if (error.empty() && stream.is_state) {
    error =
        deliver(now, events::PeerState{.at = stream.peer, .join = stream.join, .payload = payload},
                arrival.block);
  } else if (error.empty()) {
    error = deliver_message(
        now, {.at = stream.peer, .reliable = true, .from = {}, .payload = payload}, arrival.block);
  }
  count(now, stream.peer, arrival.received, error);
  discard(stream.session);
  return {.ack = !plain && error.empty(), .error = error};
}

void MessageInbox::discard(std::uint32_t session) {
  Arrival& arrival = arrivals_[session];
  arrival.block.release();
  arrival = {};
}

}  // namespace starling
