#include "node/payload_digest.h"

#include <openssl/evp.h>

#include "wire/base/check.h"

namespace starling {

PayloadHasher::PayloadHasher() : context_(EVP_MD_CTX_new(), EVP_MD_CTX_free) {
  CHECK(context_ != nullptr && EVP_DigestInit_ex2(context_.get(), EVP_sha256(), nullptr) == 1);
}

PayloadHasher& PayloadHasher::add(Bytes bytes) {
  CHECK(EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()) == 1);
  return *this;
}

PayloadDigest PayloadHasher::finish() {
  PayloadDigest digest;
  CHECK(EVP_DigestFinal_ex(context_.get(), reinterpret_cast<unsigned char*>(digest.data()),
                           nullptr) == 1);
  return digest;
}

}  // namespace starling
