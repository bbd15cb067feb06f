// The envelope: the layers around messages. From the outermost to the innermost, they are label,
// encryption, CRC, compression and compound.
//
// See protocol/memberlist sections 1, 4 and 5. A datagram decodes to a flat list of messages.
// Short stream messages are encoded here; core/stream processes all others incrementally. Nothing
// allocates: the caller provides all working memory, and its size is a hard limit.
#pragma once

#include "wire/aead.h"
#include "wire/base/types.h"
#include "wire/compound.h"
#include "wire/crc.h"
#include "wire/label.h"
#include "wire/lzw.h"
#include "wire/messages.h"

namespace starling {

// The header of an encrypted stream frame: type 10 and the length of what follows (section 5.1).
class FrameHeader {
 public:
  static constexpr std::size_t size = 5;
  // The label is authenticated but is not part of the header.
  FrameHeader(std::uint32_t sealed_bytes, std::string_view label);
  Bytes bytes() const { return Bytes(octets_).first(size); }
  // The additional authenticated data of the frame.
  Bytes associated() const { return Bytes(octets_).first(size_); }

 private:
  std::array<std::byte, size + label_bytes_max> octets_;
  std::size_t size_;
};

// Hard limits on the decoded size of one datagram. Each is an option; these are the defaults.
struct EnvelopeLimits {
  // Total size of all decompressed layers of one datagram. Senders fill a datagram before they
  // compress it, so a legitimate one never inflates beyond the maximum datagram size.
  std::size_t inflated_bytes_max = 1 << 16;
  std::size_t nesting_max = 8;   // nesting depth of compress and compound layers
  std::size_t parts_max = 4096;  // messages in one datagram
};

// The layers that this node applies when sending and requires when receiving (section 18).
struct EnvelopePolicy {
  LabelPolicy label;
  bool verify_incoming = true;  // with keys: reject input that does not decrypt
  bool verify_outgoing = true;  // with keys: encrypt output
  bool compress = true;
  unsigned encryption_version = 1;  // 0 for nodes of protocol version 1
};

// Decodes datagrams into messages. Owned by one shard, which also provides the workspace.
class EnvelopeDecoder {
 public:
  // Returns a workspace size that is sufficient for any single datagram within the limits.
  static std::size_t workspace_bytes(const EnvelopeLimits& limits);
  EnvelopeDecoder(const EnvelopeLimits& limits, MutableBytes workspace);

  struct Result {
    std::size_t parts = 0;  // messages appended to the list
    bool faulty = false;  // if set, `fault` is the first error; the parts are still valid, as in Go
    WireError fault;
    EnvelopeInfo envelope;  // also set if the filter rejects the datagram
  };
  // Appends the messages of one datagram to `parts`, in order. Each is nonempty and starts with its
  // type byte. Only types that are valid in a datagram are returned: 0..5, 8, 11, and starling's
  // sync, extension and log messages. The messages are views into `packet` or the workspace and
  // stay valid until reset(). An error inside a compound drops only the affected part.
  Result decode_envelope(Bytes packet, const EnvelopePolicy& policy, Cipher& cipher,
                         std::span<Bytes> parts, const EnvelopeFilter& filter = {});

  // Releases the workspace, which invalidates every part returned so far.
  void reset() { used_ = 0; }

 private:
  struct Pass;
  void unpack(Pass& pass, Bytes message, std::size_t depth);
  void unpack_compound(Pass& pass, Bytes body, std::size_t depth);
  void unpack_compressed(Pass& pass, Bytes body, std::size_t depth);

  EnvelopeLimits limits_;
  MutableBytes workspace_;
  std::size_t used_ = 0;
  LzwDecoder decoder_;
};

// Adds the envelope to outgoing messages. Owned by one shard.
class EnvelopeEncoder {
 public:
  // Encodes `message` (single or compound, type byte first) as a datagram. Applies, in order:
  // compression if enabled and strictly smaller, the CRC if `with_crc`, encryption, and the label.
  // A contact envelope requires a message whose decoder ignores trailing bytes, such as a ping.
  // Returns the number of bytes written, or 0 if `out` is too small.
  std::size_t datagram(Bytes message, bool with_crc, const EnvelopePolicy& policy, Cipher& cipher,
                       const Sealing& sealing, MutableBytes out);

  // Encodes a whole message for a stream. If compression is enabled and the message is at most
  // `compress_bytes_max` bytes, compresses it even when the result is larger, as Go does. If
  // encryption is enabled, then encrypts it into a frame. Only the dialing side sets `with_label`.
  // `scratch` must hold the compressed form, at most LzwEncoder::bound() bytes. Returns the number
  // of bytes written, or 0 if a buffer is too small.
  std::size_t stream(Bytes message, bool with_label, std::size_t compress_bytes_max,
                     const EnvelopePolicy& policy, Cipher& cipher, const Sealing& sealing,
                     MutableBytes scratch, MutableBytes out);

  // Returns an upper bound on the output of stream() for a message of `message_bytes`.
  static std::size_t stream_bound(std::size_t message_bytes);

 private:
  LzwEncoder encoder_;
  std::array<std::byte, 1 << 16> compressed_;
};

}  // namespace starling
