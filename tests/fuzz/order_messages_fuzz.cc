// Fuzzes the total order message decoder. Lists must stay in bounds, and a decoded message must
// re-encode to the same bytes.
#include <vector>

#include "order/messages.h"
#include "tests/fuzz/fuzz.h"

namespace starling::order {
namespace {

template <class Item>
void put_all(const Items<Item>& items, Writer& out) {
  for (const Item& item : items) put_item(item, out);
}

void check_order_message(Bytes input) {
  const auto message = decode_order_message(input);
  if (!message) return;
  std::vector<std::byte> buffer(input.size() + 16);
  Writer out(buffer);
  if (const auto* const submission = std::get_if<Submission>(&*message)) {
    begin_submission(submission->topic, submission->sender, out);
    put_all(submission->events, out);
  } else if (const auto* const accepted = std::get_if<Accepted>(&*message)) {
    begin_accepted(accepted->topic, out);
    put_all(accepted->events, out);
  } else if (const auto* const refused = std::get_if<Refused>(&*message)) {
    put_refused(*refused, out);
    CHECK(!to_text(refused->why).empty());
  } else if (const auto* const after = std::get_if<FetchRequest>(&*message)) {
    put_after(*after, out);
  } else if (const auto* const events = std::get_if<Events>(&*message)) {
    begin_events(*events, out);
    put_all(events->events, out);
  } else if (const auto* const heads_query = std::get_if<HeadsRequest>(&*message)) {
    begin_heads(DirectMessageKind::heads_request, out);
    put_all(heads_query->heads, out);
  } else if (const auto* const optimistic = std::get_if<OptimisticMessage>(&*message)) {
    begin_optimistic(*optimistic, out);
    put_all(optimistic->events, out);
  } else if (const auto* const failed_query = std::get_if<FailedSequencersRequest>(&*message)) {
    put_failed_request(*failed_query, out);
  } else if (const auto* const failed = std::get_if<Failed>(&*message)) {
    begin_failed(out);
    put_all(failed->sequencers, out);
  } else {
    begin_heads(DirectMessageKind::heads, out);
    put_all(std::get<Heads>(*message).heads, out);
  }
  CHECK(out.ok());
  // Either encoding may end in zero padding.
  const std::size_t same = std::min(input.size(), out.size());
  CHECK(equal(out.written().first(same), input.first(same)));
  for (const Bytes longer : {input, out.written()}) {
    for (const std::byte padding : longer.subspan(same)) CHECK(padding == std::byte{0});
  }
}

}  // namespace
}  // namespace starling::order

FUZZ_TARGET(starling::order::check_order_message)
