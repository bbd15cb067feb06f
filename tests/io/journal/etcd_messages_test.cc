// The tests of EtcdClient and EtcdStore check the requests against real servers.
#include "io/journal/etcd_messages.h"

#include <gtest/gtest.h>

namespace starling::order::etcd {
namespace {

// A header, `succeeded`, and the response to a read with one key.
constexpr std::string_view transaction_response =
    "\x0a\x06\x10\x07\x18\x09\x20\x02"
    "\x10\x01"
    "\x1a\x10\x0a\x0e\x12\x0a\x0a\x01k\x18\x05\x2a\x01v\x30\x06\x18\x01";

TEST(EtcdMessages, DecodeTransactionResponse) {
  const auto response = decode_response(transaction_response);
  ASSERT_TRUE(response);
  EXPECT_EQ(std::tuple(response->member, response->revision, response->raft_term),
            std::tuple(7, 9, 2));
  EXPECT_TRUE(response->succeeded && response->more);
  ASSERT_EQ(response->values.size(), 1u);
  const KeyValue& entry = response->values[0];
  EXPECT_EQ(std::tuple(entry.key, entry.value, entry.revision, entry.lease),
            std::tuple(std::string("k"), std::string("v"), 5, 6));
}

TEST(EtcdMessages, RejectTruncatedResponse) {
  for (std::size_t size = 0; size < transaction_response.size(); ++size) {
    const bool ends_with_field = size == 0 || size == 8 || size == 10;
    EXPECT_EQ(decode_response(transaction_response.substr(0, size)).has_value(), ends_with_field);
  }
}

}  // namespace
}  // namespace starling::order::etcd
