// Fuzzes the record parser of the sender logs with a stream of records. A decoded event must stay
// within the bounds, and must decode to the same event after it is encoded again.
#include <vector>

#include "tests/fuzz/fuzz.h"
#include "wire/log_event.h"

namespace starling {
namespace {

void check_record(Bytes record) {
  const auto event = decode_log_event(record);
  if (!event) return;
  CHECK(event->name.size() <= event_name_bytes_max);
  LogEventPrefix prefix;
  std::vector<std::byte> buffer(record.size());
  Writer out(buffer);
  out.put(encode_log_event_prefix(*event, prefix));
  out.put(as_bytes(event->sender));
  out.put(event->stamp);
  out.put(as_bytes(event->name));
  out.put(event->payload);
  CHECK(out.ok() && log_event_length(out.written()).value_or(0) == out.size());
  const auto again = decode_log_event(out.written());
  CHECK(again && again->time == event->time && again->name == event->name);
  CHECK(equal(again->payload, event->payload) && again->coalesce == event->coalesce);
  CHECK(again->benchmark == event->benchmark && again->serf_copy == event->serf_copy);
  CHECK(again->sender == event->sender);
  CHECK(equal(again->stamp, event->stamp) && again->auxiliary == event->auxiliary);
}

void check_log_events(Bytes input) {
  check_record(input);
  while (const auto length = log_event_length(input)) {
    CHECK(*length > 0 &&
          *length <= event_bytes_upper + event_sender_bytes_max + 2 * LogEventPrefix().size());
    if (*length > input.size()) return;
    check_record(input.first(*length));
    input = input.subspan(*length);
  }
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(log_event, starling::check_log_events)
