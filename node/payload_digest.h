// The SHA-256 digest that represents a large payload in a signature or a token. Unlike those, a
// digest can be computed in steps.
#pragma once

#include <array>
#include <memory>

#include "wire/base/bytes.h"

struct evp_md_ctx_st;

namespace starling {

using PayloadDigest = std::array<std::byte, 32>;

// Returns true if signatures and tokens cover the digest of `payload` instead of its bytes.
inline bool needs_digest(Bytes payload) {
  return payload.size() > (64u << 10);
}

// Computes one digest. Single-threaded.
class PayloadHasher {
 public:
  PayloadHasher();
  PayloadHasher& add(Bytes bytes);
  // Returns the digest of the added bytes. No call may follow.
  PayloadDigest finish();

 private:
  std::unique_ptr<evp_md_ctx_st, void (*)(evp_md_ctx_st*)> context_;
};

}  // namespace starling
