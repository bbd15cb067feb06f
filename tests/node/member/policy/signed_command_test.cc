#include "node/member/policy/signed_command.h"

#include <gtest/gtest.h>

#include "node/member/base/go_text.h"

namespace starling::member {
namespace {

// Built from the specification, and signed with `openssl pkeyutl -sign -rawin`.
constexpr std::string_view openssl_command =
    "wVNHMa8Go+"
    "MAAAAAAAAD6AAAAAAAAAfQAAAAAAAAAAdYGHEvEKr1CSU5fU8rlscOqwGETjdltUkhvf09wvwCVA7SUxgQ1lCWD83maoZV"
    "miPI6z3jE/Z8XVAVoJGHRGsAdjI=";

TEST(SignedCommand, SigningMatchesTheOpensslVector) {
  const auto key = Ed25519Key::from_secret(as_bytes(std::string(32, 'a')));
  EXPECT_EQ(base64_encode(sign_command(*key, "prod", {CommandKind::event, "deploy", "", "v2"},
                                       {.issued_us = 1000, .expires_us = 2000, .id = 7})),
            openssl_command);
}

TEST(SignedCommand, PayloadAbove64KiBIsReplacedByItsHash) {
  const auto message = [](const std::string& payload) {
    return std::string(signed_message("", {.payload = payload}, {}));
  };
  const std::string payload(65'536, 'x');
  EXPECT_TRUE(message(payload).ends_with(payload));
  // The length and the hash, from Python's hashlib.
  EXPECT_TRUE(
      message(payload + 'x')
          .ends_with(*base64_decode("AAAAAAABAAEavgjr7PHBjKtx9v4oqt3yAmj4W614u5py+IykfIdGYg==")));
}

TEST(SignedCommand, OnlyACompleteHeaderDecodes) {
  const std::string bytes = *base64_decode(openssl_command);
  EXPECT_EQ(decode_signed_payload(bytes).value().payload, "v2");
  EXPECT_FALSE(decode_signed_payload(bytes.substr(0, SignedPayload::header_bytes - 1)));
  EXPECT_FALSE(decode_signed_payload(bytes.substr(1)));
}

}  // namespace
}  // namespace starling::member
