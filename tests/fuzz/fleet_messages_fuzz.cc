// Fuzzes the decoders of the messages between cells.
#include "fleet/messages.h"
#include "tests/fuzz/fuzz.h"

namespace starling::fleet {
namespace {

void check_fleet_messages(Bytes input) {
  if (const auto contacts = decode_contacts(input))
    CHECK(decode_contacts(as_bytes(encode_contacts(*contacts))).has_value());
  if (const auto row = decode_row(input)) {
    CHECK(decode_row(as_bytes(encode_row(*row))).has_value());
    if (const auto contact = contact_of(*row)) CHECK(contact->gossip.port != 0);
  }
  Reader in(input);
  const EventStamp stamp = read_event_stamp(in);
  CHECK(!in.ok() || encode_event_stamp(stamp).size() <= in.offset());
}

}  // namespace
}  // namespace starling::fleet

FUZZ_TARGET(starling::fleet::check_fleet_messages)
