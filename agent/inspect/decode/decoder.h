// Decodes a captured datagram, or one direction of a stream, to JSON, layer by layer.
//
// protocol/memberlist sections 4 to 6. The result is an object:
//   {"transport", "bytes", "layers": [...], "messages": [...], "error": {...} when bad}
// Layers are listed outermost first. Items inside a compound message carry "part", their path of
// part indexes ("1.0" is the first part of the second part). Decoding stops at the first error and
// keeps the earlier output. Offsets count from the start of the failing layer's input (for a
// message, from the byte after its type).
//
// Single-threaded. The limits below bound memory use for any input.
#pragma once

#include <memory>

#include "agent/inspect/decode/values.h"
#include "wire/aead.h"
#include "wire/lzw.h"

namespace starling::agent::decode {

inline constexpr std::size_t stream_bytes_max = 64u << 20;

class Decoder {
 public:
  struct Options {
    std::vector<AesKey> keys;          // if not empty, all input must be encrypted with one of them
    std::optional<std::string> label;  // unset accepts any label
  };
  explicit Decoder(Options options);

  Json datagram(Bytes packet);
  // Decodes one direction of a TCP connection. `bytes` must start at its first byte. Any bytes
  // after the message are reported as "surplus_bytes".
  Json stream(Bytes bytes);

 private:
  struct Pass;
  struct Nesting {
    std::string part;
    std::size_t depth = 0;
  };

  // Each removes its layer from the front of `rest`, and returns false on error.
  bool take_label(Pass& pass, Bytes& rest, bool required) const;
  bool open(Pass& pass, Bytes& rest, Bytes associated);
  bool take_frame(Pass& pass, Bytes& rest);
  bool inflate(Pass& pass, Bytes body, const Nesting& nesting, std::vector<std::byte>& inflated);
  void unfold(Pass& pass, Bytes message, const Nesting& nesting);
  void unfold_compound(Pass& pass, Bytes body, const Nesting& nesting);

  Options options_;
  std::vector<Cipher> ciphers_;  // one per key, to report which key matched
  std::unique_ptr<LzwDecoder> lzw_;
};

// Returns whether the object has an "error".
bool is_bad(const Json& decoded);
// "ping: SeqNo: out of range at byte 8"
std::string fault_text(const Json& decoded);
// Never fails: invalid UTF-8 becomes U+FFFD. An `indent` of -1 produces one line.
std::string to_text(const Json& decoded, int indent);

}  // namespace starling::agent::decode
