// Fuzzes decode_record() and Archive. The input is a list of sized journal records. An archive that
// loads must return consecutive batches up to its head, and must be able to drop all of them.
#include "node/order/archive.h"
#include "tests/fuzz/fuzz.h"

namespace starling::order {
namespace {

void check_order_batch(Bytes input) {
  std::vector<Journal::Record> records;
  for (Reader in(input); in.ok() && in.left() > 0;) {
    const Bytes bytes = read_sized(in, input.size());
    records.push_back(
        {records.size() + 1, std::make_shared<const Buffer>(bytes.begin(), bytes.end())});
  }
  auto archive = Archive::load(std::move(records));
  if (!archive) return;
  const Fetched fetched = archive->read({.start = Fetch::Start::oldest}, {}, SIZE_MAX);
  Position position = fetched.start;
  for (const Bytes bytes : fetched.batches) {
    const Decoded<Batch> batch = decode_batch(bytes);
    CHECK(batch && batch->contains(position));
    position = batch->end();
    for (Reader in(batch->entries); in.left() > 0;) archive->find(read_entry(in), Position{});
  }
  CHECK(position == archive->head());

  Buffer last;
  append_encoded(last, record_header_bytes, [&](Writer& out) {
    out.u32(batch_header_bytes);
    put_batch_header({.previous = position, .epoch = position.epoch}, out);
  });
  const std::uint64_t needed = archive->complete_record(last, {}, 0);
  archive->add(decode_record(std::make_shared<const Buffer>(last)).value(), needed);
  CHECK(archive->start() == position && archive->last_events() == nullptr);
}

}  // namespace
}  // namespace starling::order

FUZZ_TARGET(order_batch, starling::order::check_order_batch)
