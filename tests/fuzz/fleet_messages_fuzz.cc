// Fuzzes the decoders of the messages between cells.
#include "node/fleet/feed_server.h"
#include "node/fleet/placement.h"
#include "node/fleet/request_server.h"
#include "tests/fuzz/fuzz.h"

namespace starling::fleet {
namespace {

template <class Message>
void check_fields(Bytes input) {
  const auto message = decode_fields<Message>(input);
  if (!message) return;
  const std::string encoded = encode_fields(*message);
  CHECK(encode_fields(decode_fields<Message>(as_bytes(encoded)).value()) == encoded);
}

void check_fleet_messages(Bytes input) {
  check_fields<CellInfo>(input);
  check_fields<PlacementRequest>(input);
  check_fields<Placement>(input);
  check_fields<CellQuery>(input);
  check_fields<CellKeyResult>(input);
  if (const auto contacts = decode_contacts(input))
    CHECK(decode_contacts(as_bytes(encode_contacts(*contacts))).has_value());
  if (const auto row = decode_row(input)) {
    CHECK(decode_row(as_bytes(encode_row(*row))).has_value());
    if (row->status != MemberStatus::none) member::decode_tags(row->tags);
    has_subscribed_tag(row->tags, row->name);
    if (const auto contact = contact_of(*row)) CHECK(contact->gossip.port != 0);
  }
  Reader in(input);
  const EventStamp stamp = read_event_stamp(in);
  CHECK(!in.ok() || encode_event_stamp(stamp).size() <= in.offset());
}

}  // namespace
}  // namespace starling::fleet

FUZZ_TARGET(fleet_messages, starling::fleet::check_fleet_messages)
