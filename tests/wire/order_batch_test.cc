#include "wire/order_batch.h"

#include <gtest/gtest.h>

#include "tests/support/vectors.h"

namespace starling::test {
namespace {

ByteVector encoded_order_batch(const Batch& batch) {
  std::array<std::byte, 256> buffer;
  Writer out(buffer);
  put_batch_header(batch, out);
  put_entry({7, 5, "s", "t", "n", "c", 6, as_bytes("p")}, out);
  return to_vector(out.written());
}

TEST(OrderBatches, EncodingMatchesDocumentedLayout) {
  const ByteVector bytes = encoded_order_batch({{1, 2}, 3, 4, 1, true, {}});
  EXPECT_EQ(to_hex(bytes),
            "0000000000000001000000000000000200000000000000030000000000000004"
            "0000000101"
            "030000000000000007050173"
            "0174016e016300000000000000060170");
  const Decoded<Batch> batch = decode_batch(bytes);
  ASSERT_TRUE(batch);
  EXPECT_EQ(batch->end(), (Position{3, 3}));
  Reader in(batch->entries);
  const BatchEntry entry = read_entry(in);
  EXPECT_EQ(std::tuple(entry.run, entry.number, entry.sender, entry.topic, entry.name,
                       entry.client_id, entry.copy_timestamp, as_text(entry.payload)),
            std::tuple(7u, 5u, "s", "t", "n", "c", 6u, "p"));
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(decode_batch(Bytes(bytes).first(size)));
  }
}

TEST(OrderBatches, InconsistentHeaderIsRejected) {
  for (const Batch& batch : {Batch{{1, 2}, 3, 4, 0}, Batch{{1, 2}, 3, 4, 2}, Batch{{4, 2}, 3, 4, 1},
                             Batch{{1, UINT64_MAX}, 3, 4, 1}}) {
    EXPECT_FALSE(decode_batch(encoded_order_batch(batch)));
  }
}

TEST(OrderBatches, ContainsItsStartAndItsEventsOnly) {
  const Batch batch{{1, 2}, 3, 0, 2};
  for (const Position in : {Position{1, 2}, {3, 3}, {3, 4}}) EXPECT_TRUE(batch.contains(in));
  for (const Position out : {Position{1, 3}, {2, 3}, {3, 2}, {3, 5}})
    EXPECT_FALSE(batch.contains(out));
}

}  // namespace
}  // namespace starling::test
