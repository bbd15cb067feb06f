#include "lib/c/unread_events.h"

#include "core/base/hash.h"
#include "wire/fields.h"

namespace starling::capi {
namespace {

constexpr std::uint8_t unread_version = 1;

struct UnreadEvent {
  std::uint8_t kind = 0, order = 0;
  std::uint32_t flags = 0;
  std::uint64_t count = 0, lamport_time = 0, timestamp_us = 0, tentative_id = 0;
  std::string_view name, sender, payload, topic, id, signer;

  static constexpr const char* label = "unread_event";
  static void fields(auto& self, auto&& field) {
    field("kind", self.kind, field::Number{.max = STARLING_OVERFLOW});
    field("order", self.order, field::Number{.max = STARLING_ORDER_TOTAL});
    field("flags", self.flags, field::Varint{});
    field("count", self.count, field::Varint{});
    field("lamport_time", self.lamport_time, field::Varint{});
    field("timestamp_us", self.timestamp_us, field::Varint{});
    field("tentative_id", self.tentative_id, field::Varint{});
    field("name", self.name);
    field("sender", self.sender, field::Sized{.max = UINT16_MAX});
    field("payload", self.payload);
    field("topic", self.topic);
    field("id", self.id);
    field("signer", self.signer);
  }
  bool valid() const { return is_resumed(static_cast<starling_event_kind>(kind)); }
};

void queue_unread(const UnreadEvent& saved, PendingEvents& pending) {
  if (saved.kind == STARLING_USER_EVENT && saved.id.empty() && saved.signer.empty() &&
      saved.name.size() + saved.payload.size() <= PlainEvent::bytes_max) {
    return pending.push_plain({saved.name, saved.sender, saved.payload, saved.lamport_time,
                               (saved.flags & STARLING_EVENT_COALESCE) != 0});
  }
  pending.push_view({.fields = {.kind = static_cast<starling_event_kind>(saved.kind),
                                .count = saved.count,
                                .lamport_time = saved.lamport_time,
                                .flags = saved.flags,
                                .order = static_cast<starling_order>(saved.order),
                                .timestamp_us = saved.timestamp_us,
                                .tentative_id = saved.tentative_id},
                     .name = saved.name,
                     .sender = saved.sender,
                     .payload = saved.payload,
                     .topic = saved.topic,
                     .id = saved.id,
                     .signer = saved.signer});
}

}  // namespace

std::string save_unread(PendingEvents& pending) {
  std::string content(1, char{unread_version});
  pending.on_ordered_read = nullptr;
  for (starling_event event{}; pending.pop({&event, 1}) == 1;) {
    if (!is_resumed(event.kind)) continue;
    append_fields(UnreadEvent{.kind = static_cast<std::uint8_t>(event.kind),
                              .order = static_cast<std::uint8_t>(event.order),
                              .flags = event.flags,
                              .count = event.count,
                              .lamport_time = event.lamport_time,
                              .timestamp_us = event.timestamp_us,
                              .tentative_id = event.tentative_id,
                              .name = event.name,
                              .sender = event.sender,
                              .payload = {event.payload, event.payload_bytes},
                              .topic = event.topic,
                              .id = event.id,
                              .signer = event.pair_count > 0 ? event.pairs->value : ""},
                  content);
  }
  append_fields(hash_bytes(as_bytes(content), 0), content);
  return content;
}

bool restore_unread(std::string_view content, PendingEvents& pending) {
  if (content.size() < sizeof(std::uint64_t)) return false;
  const Bytes hashed = as_bytes(content).first(content.size() - sizeof(std::uint64_t));
  Reader in(hashed), hash(as_bytes(content).subspan(hashed.size()));
  if (hash.u64() != hash_bytes(hashed, 0) || in.u8() != unread_version) return false;
  Packed<UnreadEvent> events;
  field::Records{}.read(in, events);
  if (in.ok()) events.for_each([&](const UnreadEvent& saved) { queue_unread(saved, pending); });
  return in.ok();
}

}  // namespace starling::capi
