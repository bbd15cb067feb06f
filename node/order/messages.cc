#include "node/order/messages.h"

#include <utility>

namespace starling::order {

[[gnu::flatten]] Decoded<Request> decode_request(Bytes message) {
  return read_message<Request>(message);
}

[[gnu::flatten]] Decoded<Response> decode_response(Bytes message) {
  return read_message<Response>(message);
}

Decoded<JournalRecord> decode_record(Journal::Content content) {
  Reader in(*content, "journal record");
  const Bytes bytes = in.take(in.u32());
  const Bytes tail = in.rest();
  while (in.ok() && in.left() > 0 && in.rest().front() != std::byte{}) read_fields<Commit>(in);
  if (!in.ok()) return std::unexpected(in.error());
  const Bytes dropped = in.rest(), commits = tail.first(tail.size() - dropped.size());
  if (const auto marks = read_message<DroppedMarks>(dropped); !marks && !dropped.empty())
    return std::unexpected(marks.error());
  const Decoded<Batch> batch = decode_batch(bytes);
  if (!batch) return std::unexpected(batch.error());
  return JournalRecord{{std::move(content), bytes, *batch}, commits, dropped};
}

}  // namespace starling::order
