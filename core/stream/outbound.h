// OutboundStream: adds the envelope to one stream message of any size, in steps of bounded cost.
//
// The output equals that of EnvelopeEncoder::stream(). Used on one thread. Does not allocate.
#pragma once

#include "core/stream/block_queue.h"
#include "wire/envelope.h"

namespace starling {

class OutboundStream {
 public:
  struct Options {
    bool with_label = false;
    std::size_t compress_bytes_max = 0;
    Sealing sealing{Nonce{}};
  };
  // The arguments must outlive the object.
  OutboundStream(const EnvelopePolicy& policy, Cipher& cipher, BlockPool& pool)
      : policy_(&policy), cipher_(&cipher), input_(pool), compressed_(pool) {}

  // Takes the blocks of `message`, which has 1 byte to 1 GiB. Until the last step, the cipher must
  // not start another piecewise message.
  void begin(BlockQueue& message, const Options& options);
  // Appends to `out`, and returns true once it is complete. The pool needs three free blocks.
  bool step(BlockQueue& out);
  // Abandons the message.
  void clear();

 private:
  enum class Stage : std::uint8_t { compress, header, body };
  bool encrypts() const { return cipher_->enabled() && policy_->verify_outgoing; }
  void compress();
  void write_header(BlockQueue& out);

  const EnvelopePolicy* policy_;
  Cipher* cipher_;
  Options options_;
  Stage stage_ = Stage::header;
  BlockQueue input_, compressed_;
  LzwEncoder encoder_;
};

}  // namespace starling
