#include "lib/c/saved_state.h"

#include <gtest/gtest.h>

namespace starling::test {
namespace {

TEST(SavedStates, RoundTripAndRejectAnyDamagedByte) {
  capi::SavedState state{.incarnation = 7, .event_time = 9, .cursors = {{"log:1:2", "3"}}};
  for (std::uint8_t i = 0; i < Keyring::keys_max; ++i) {
    ASSERT_TRUE(state.keyring.add(*AesKey::from(std::array<std::byte, 32>{std::byte{i}})));
  }
  state.peers.resize(state.peers_max, {IpAddress(std::array<std::byte, 16>{}), 1});
  std::string bytes = capi::encode_state(state);
  EXPECT_EQ(capi::encode_state(capi::decode_state(as_bytes(bytes)).value()), bytes);
  for (char& byte : bytes) {
    byte ^= 1;
    EXPECT_FALSE(capi::decode_state(as_bytes(bytes)));
    byte ^= 1;
  }
}

}  // namespace
}  // namespace starling::test
