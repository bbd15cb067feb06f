// Fuzzes the sync message and record decoders. A decoded message must re-encode to the same bytes.
// Records must stay inside the datagram and must round-trip.
#include <string>
#include <vector>

#include "tests/fuzz/fuzz.h"
#include "wire/sync.h"
#include "wire/sync_records.h"

namespace starling {
namespace {

using ByteVector = std::vector<std::byte>;

struct Row {
  std::string name, meta;
  Incarnation incarnation{};
  MemberState state{};
  Endpoint endpoint;
  Versions versions;
  LamportTime status_time{};
  bool operator==(const Row&) const = default;
};

std::vector<Row> unpack(Bytes records) {
  std::vector<Row> rows;
  SyncRecordReader reader(records);
  for (SyncRecord record; reader.next(record);) {
    CHECK(!record.name.empty() && record.name.size() <= sync_name_bytes_max);
    CHECK(record.meta.size() <= meta_bytes_max);
    rows.push_back({std::string(record.name), std::string(as_text(record.meta)), record.incarnation,
                    record.state, record.endpoint, record.versions, record.status_time});
  }
  return rows;
}

void check_records(Bytes records) {
  const std::vector<Row> rows = unpack(records);
  ByteVector buffer(rows.size() * sync_record_bytes_max);
  Writer out(buffer);
  SyncRecordWriter writer(out);
  for (const Row& row : rows) {
    CHECK(writer.add({row.name, row.incarnation, row.state, row.endpoint, row.versions,
                      as_bytes(row.meta), row.status_time}));
  }
  CHECK(unpack(out.written()) == rows);
}

void check_sync(Bytes input) {
  const auto message = read_message<SyncMessage>(input);
  if (!message) {
    CHECK(message.error().offset <= input.size());
    check_records(input);
    return;
  }
  ByteVector buffer(input.size() + 1);
  Writer out(buffer);
  encode(*message, out);
  CHECK(out.ok() && equal(out.written().subspan(1), input));
  if (const auto* const page = std::get_if<PageResponse>(&message->body))
    check_records(page->entries);
}

}  // namespace
}  // namespace starling

FUZZ_TARGET(sync, starling::check_sync)
