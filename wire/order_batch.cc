#include "wire/order_batch.h"

#include "wire/log_event.h"
#include "wire/varint.h"

namespace starling {

namespace {

constexpr std::uint8_t entry_flag_client_id = 1, entry_flag_copy = 2;
constexpr std::uint8_t batch_flag_copies = 1;

}  // namespace

std::size_t entry_bytes_max(const BatchEntry& entry) {
  constexpr std::size_t fixed_bytes = 48;  // flags, numbers and five lengths
  return fixed_bytes + entry.sender.size() + entry.topic.size() + entry.name.size() +
         entry.client_id.size() + entry.payload.size();
}

void put_entry(const BatchEntry& entry, Writer& out) {
  out.u8(static_cast<std::uint8_t>((entry.client_id.empty() ? 0 : entry_flag_client_id) |
                                   (entry.copy_timestamp == 0 ? 0 : entry_flag_copy)));
  out.u64(entry.run);
  put_varint(entry.number, out);
  put_sized(as_bytes(entry.sender), out);
  put_sized(as_bytes(entry.topic), out);
  put_sized(as_bytes(entry.name), out);
  if (!entry.client_id.empty()) put_sized(as_bytes(entry.client_id), out);
  if (entry.copy_timestamp != 0) out.u64(entry.copy_timestamp);
  put_sized(entry.payload, out);
}

[[gnu::flatten]] BatchEntry read_entry(Reader& in) {
  const std::uint8_t flags = in.u8();
  const std::uint64_t run = in.u64(), number = read_varint(in);
  const Bytes sender = read_sized(in, sender_bytes_max), topic = read_sized(in, topic_bytes_max);
  const Bytes name = read_sized(in, event_name_bytes_max);
  const Bytes client_id =
      (flags & entry_flag_client_id) != 0 ? read_sized(in, client_id_bytes_max) : Bytes();
  const std::uint64_t copy_timestamp = (flags & entry_flag_copy) != 0 ? in.u64() : 0;
  const Bytes payload = read_sized(in, sequenced_bytes_max);
  // Building the entry last saves clearing it first.
  return {run,
          number,
          as_text(sender),
          as_text(topic),
          as_text(name),
          as_text(client_id),
          copy_timestamp,
          payload};
}

void put_batch_header(const Batch& batch, Writer& out) {
  out.u64(batch.previous.epoch);
  out.u64(batch.previous.counter);
  out.u64(batch.epoch);
  out.u64(batch.timestamp);
  out.u32(batch.count);
  out.u8(batch.has_copies ? batch_flag_copies : 0);
}

Decoded<Batch> decode_batch(Bytes bytes) {
  Reader in(bytes, "batch");
  const Batch batch{.previous = {.epoch = in.u64(), .counter = in.u64()},
                    .epoch = in.u64(),
                    .timestamp = in.u64(),
                    .count = in.u32(),
                    .has_copies = (in.u8() & batch_flag_copies) != 0,
                    .entries = in.rest()};
  if (batch.epoch < batch.previous.epoch || batch.end().counter < batch.previous.counter) {
    in.fail(WireFault::out_of_range);
  }
  in.set_field("entries");
  for (std::uint32_t i = 0; i < batch.count && in.ok(); ++i) read_entry(in);
  if (in.left() > 0) in.fail(WireFault::malformed);
  if (!in.ok()) return std::unexpected(in.error());
  return batch;
}

}  // namespace starling
