// Fuzzes Archive with journal batches. Every event of an accepted batch must be retrievable, and a
// rejected batch must leave the archive empty.
#include <memory>
#include <vector>

#include "order/archive.h"
#include "tests/fuzz/fuzz.h"

namespace starling::order {
namespace {

void check_order_batch(Bytes input) {
  Archive archive({.bytes_max = 10'000, .topics_max = 4});
  const auto content = std::make_shared<const std::vector<std::byte>>(input.begin(), input.end());
  if (!archive.add(content)) {
    CHECK(archive.last() == Hlc{} && archive.topics().empty());
    return;
  }
  Hlc last{};
  archive.visit(Hlc{}, Hlc{UINT64_MAX}, [&](const SequencedEvent& event) {
    CHECK(event.hlc > last);
    last = event.hlc;
    CHECK(archive.last_submitted(event.topic, event.sender) >= event.submitted);
    CHECK(archive.find(event.topic, event.sender, event.submitted) != nullptr);
  });
  CHECK(last != Hlc{} && archive.last() >= last);
  CHECK(archive.topics().size() <= 4);
  CHECK(!archive.add(content));
  archive.clear();
  CHECK(archive.add(content));
}

}  // namespace
}  // namespace starling::order

FUZZ_TARGET(starling::order::check_order_batch)
