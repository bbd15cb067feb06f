// LZW compression (Welch 1984), compatible with Go's compress/lzw: least significant bit first,
// 8-bit literals.
//
// See protocol/memberlist section 3.4. The encoder and the decoder are incremental and hold all
// their memory inline, so the state of a million members can be streamed in chunks. Neither is
// thread-safe. Each takes tens of KiB, so create it once and reset it for each message.
#pragma once

#include <array>

#include "wire/base/types.h"

namespace starling {

class LzwDecoder {
 public:
  LzwDecoder();
  void reset();

  struct Step {
    std::size_t consumed = 0;  // bytes taken from the front of the input
    std::size_t produced = 0;  // bytes written to the front of the output
    bool done = false;         // the end code was read; remaining input is not consumed
  };
  // Decodes until the input is exhausted or the output is full. An error is sticky until reset().
  // Bytes decoded before an error are returned first and the error by the next call, so the result
  // does not depend on chunk boundaries. If the input ends before `done`, the stream is truncated;
  // the caller must detect that.
  Decoded<Step> decode(Bytes input, MutableBytes output);

  // True if the last call stopped because the output was full or an error is pending. The caller
  // must call decode() again, even without new input.
  bool needs_space() const { return pending_ || failed_; }

 private:
  static constexpr std::size_t codes_max = 4096;

  // The bytes that a code expands to, as a linked list: the expansion of the code `before` (none if
  // `length` <= 8), then `count` bytes of `tail`, stored in memory order. Every link except the
  // last holds eight bytes, so a long expansion is copied a word at a time.
  struct Expansion {
    std::uint64_t tail;
    std::uint16_t length;
    std::uint16_t before;
    std::uint8_t count;
    std::uint8_t first;
  };
  // The hot state, small enough to stay in registers.
  struct State {
    std::uint32_t bits = 0;
    unsigned bit_count = 0;
    unsigned width = 0;
    unsigned high = 0;
    unsigned last = 0;
    void reset_dictionary();
    bool read_code(Bytes input, std::size_t& at, unsigned& code);
  };

  void fill_literals();
  bool update_dictionary(State& state, unsigned code);
  void extend(unsigned code, unsigned prefix, std::uint8_t suffix);
  std::size_t write_whole(unsigned code, std::byte* output) const;
  std::size_t write_pending(MutableBytes output);

  // Left uninitialized, so an unused decoder touches none of its pages. The literals are filled in
  // before the first code is read, and no other code is looked up before it is defined.
  std::array<Expansion, codes_max> expansions_;
  bool literals_filled_ = false;
  std::size_t input_total_;
  std::size_t pending_from_;  // bytes of the pending code already written
  State state_;
  unsigned pending_code_;
  bool pending_;
  bool done_;
  bool failed_;
};

class LzwEncoder {
 public:
  LzwEncoder();
  void reset();

  struct Step {
    std::size_t consumed = 0;
    std::size_t produced = 0;
    bool done = false;  // the final chunk and the end code have been written
  };
  // Encodes until the input is exhausted or the output is full. Set `last` with the final chunk.
  Step encode(Bytes input, MutableBytes output, bool last);

  // Returns an upper bound on the encoded size of `input_bytes` bytes.
  static constexpr std::size_t bound(std::size_t input_bytes) {
    return input_bytes + input_bytes / 2 + 16;
  }

 private:
  enum class Stage : std::uint8_t { begin, run, finish, end, done };
  static constexpr unsigned slot_bits = 13;  // at most half full: 3837 codes in 8192 slots
  static constexpr unsigned codes_max = 4096;

  // The dictionary is a hash table: slots_ maps a slot to a code, and entries_ maps the code back
  // to its slot. A slot is in use only if its code is at most State::high and maps back to it.
  // Clearing the dictionary is therefore O(1): it only resets State::high.
  struct Entry {
    std::uint32_t key;
    std::uint16_t slot;
  };

  // The hot state, small enough to stay in registers.
  struct State {
    std::uint64_t bits = 0;
    unsigned bit_count = 0;
    unsigned width = 0;
    unsigned high = 0;
    unsigned code = 0;
    void reset_dictionary();
    void emit(unsigned number);
    bool count_code();
    bool drain(MutableBytes output, std::size_t& at);
  };

  std::size_t compress(Bytes input, MutableBytes output, std::size_t& produced);

  // Left uninitialized, so that unused pages stay untouched. The first encode() clears slots_, and
  // an entry is written before State::high makes it valid.
  std::array<std::uint16_t, 1U << slot_bits> slots_;
  std::array<Entry, codes_max> entries_;
  State state_;
  Stage stage_;
  bool slots_cleared_ = false;
};

// One-shot functions for datagrams. Both reset the codec first. lzw_decode() fails with too_large
// if `output` is too small, truncated if the end code is missing, and malformed on an invalid code.
Decoded<std::size_t> lzw_decode(LzwDecoder& decoder, Bytes input, MutableBytes output);
// Returns the encoded size, or 0 if the result does not fit in `output`.
std::size_t lzw_encode(LzwEncoder& encoder, Bytes input, MutableBytes output);

}  // namespace starling
